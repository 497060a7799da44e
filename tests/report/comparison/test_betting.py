"""The test of `compare` keeps its error rates, although it is looked at after every observation."""

import numpy as np
import pytest

from swarmproof.report.comparison.betting import END_ERROR, FALSE_ALARMS, Observations, bounds, rank_weight

TRIALS = 200


def observed(rng, periods, values, factor=1.0, lasting=0.2):
    """The machine triples its times for long. Each side also has heavy tails, and a noise of its own.

    A `lasting` part of that outlives its period, which the test assumes not to happen.
    """
    machine = np.repeat(rng.choice([1.0, 3.0], periods // 5), 5)[:, np.newaxis]

    def side():
        own = rng.normal(0, 0.02, (periods + 1, 1))
        scatter = np.sort(rng.standard_t(2, (periods, values)).clip(-50, 50))
        return machine * np.exp(own[1:] + lasting * own[:-1] + 0.05 * scatter)

    return Observations(side(), factor * side(), np.full(periods, rank_weight(values, values)))


@pytest.mark.parametrize("is_paired", [True, False])
@pytest.mark.parametrize("values", [1, 8])
def test_each_end_misses_the_truth_no_more_often_than_stated(values, is_paired):
    rng = np.random.default_rng(0)
    trials = (observed(rng, 30, values, 1.1, lasting=0) for _ in range(TRIALS))
    low, high = np.array([bounds(trial, 1, is_paired=is_paired) for trial in trials]).T
    assert max(np.mean(low > 0.1), np.mean(high < 0.1)) <= END_ERROR


@pytest.mark.further
def test_ten_names_have_few_false_alarms_pass_when_unchanged_and_are_caught_when_slower():
    rng = np.random.default_rng(1)
    unchanged = np.array([[bounds(observed(rng, 30, 8), 10, is_paired=True) for _ in range(10)] for _ in range(80)])
    assert np.mean((unchanged[..., 0] > 0).any(axis=1)) <= FALSE_ALARMS
    assert np.mean((unchanged[..., 1] <= 0.1).all(axis=1)) >= 0.8
    assert all(bounds(observed(rng, 30, 8, 1.25), 10, is_paired=True)[0] > 0.1 for _ in range(20))


def test_an_interval_of_paired_runs_only_narrows():
    whole = observed(np.random.default_rng(2), 40, 8)
    parts = (Observations(whole.base[:size], whole.run[:size], whole.weights[:size]) for size in range(1, 41))
    low, high = np.array([bounds(part, 1, is_paired=True) for part in parts]).T
    assert (list(low), list(high)) == (sorted(low), sorted(high, reverse=True))
    assert (low[0], high[0]) == (-np.inf, np.inf)


@pytest.mark.parametrize("limit", [-0.05, 0, 0.1])
def test_a_quick_look_puts_the_ends_on_the_same_side_of_a_limit(limit):
    rng = np.random.default_rng(3)
    for factor in np.linspace(0.85, 1.25, 30):
        trial = observed(rng, 20, 8, factor)
        exact, quick = (bounds(trial, 3, is_paired=True, limit=near) for near in (None, limit))
        assert (quick[0] > limit, quick[1] < limit) == (exact[0] > limit, exact[1] < limit)


def test_more_names_need_more_evidence():
    ones = np.ones((10, 1))
    doubled = Observations(ones, 2 * ones, np.ones(10))
    assert [bounds(doubled, names, is_paired=True)[0] > 0 for names in (1, 100)] == [True, False]
