"""The confidence interval, against published values and against its own definition."""

from math import comb

import pytest

from swarmproof.supervisor.search.intervals import confidence_interval


@pytest.mark.parametrize(
    ("hits", "runs", "expected"),
    # 0 and 20 of 20 have the closed form 0.025 ** (1 / 20); the others are the usual tables' values.
    [(0, 20, (0, 0.1684)), (20, 20, (0.8316, 1)), (8, 10, (0.4439, 0.9748)), (1, 10, (0.0025, 0.445)), (0, 0, (0, 1))],
)
def test_known_intervals(hits, runs, expected):
    assert confidence_interval(hits, runs) == pytest.approx(expected, abs=2e-4)


@pytest.mark.parametrize("runs", [1, 7, 20, 60])
def test_it_contains_the_true_share_in_95_percent_of_all_outcomes(runs):
    intervals = [confidence_interval(hits, runs) for hits in range(runs + 1)]
    for share in (percent / 100 for percent in range(1, 100)):
        chances = [comb(runs, hits) * share**hits * (1 - share) ** (runs - hits) for hits in range(runs + 1)]
        assert (
            sum(chance for chance, (low, high) in zip(chances, intervals, strict=True) if low <= share <= high) >= 0.95
        )


def test_thousands_of_runs_do_not_overflow():
    assert confidence_interval(2500, 5000) == pytest.approx((0.486, 0.514), abs=1e-3)
