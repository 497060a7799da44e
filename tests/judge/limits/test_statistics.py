"""A statistic that is added as one row is right, or refused, wherever limits are read. The truth is numpy's."""

import math
from dataclasses import replace

import numpy as np
import pytest

from swarmproof.judge.checks.performance import thresholds
from swarmproof.judge.checks.performance.measuring import measure
from swarmproof.judge.limit_language.limits import ThresholdError, parse
from swarmproof.judge.limit_language.statistics import STATISTICS, Better, Source, Statistic, Unit
from swarmproof.load.control.abort_thresholds import AbortWatch
from swarmproof.records.measurements import metrics
from swarmproof.records.measurements.histogram import highest_equivalent_us
from swarmproof.records.measurements.latency import OK
from swarmproof.report.comparison import gate
from swarmproof.supervisor.plan.errors import PlanError
from swarmproof.supervisor.search.capacity.goal import Goal, combine_limits
from swarmproof.supervisor.search.capacity.sample_size import sample_size
from swarmproof.supervisor.search.capacity.window import MeasuredWindow
from tests.judge.checks.cases.metrics import add, contents, limit, run
from tests.judge.limits.load import Load, judged
from tests.judge.limits.redirects import Visits
from tests.judge.limits.selectors.given_requests import ZERO, case_of, delta_of, result, steady
from tests.judge.limits.stalls.simulation import Stalling, held
from tests.judge.outages.slowdowns.handwritten import replies, slowdowns
from tests.judge.synthetic import S


def deviation(values, counts):
    return math.sqrt(np.average((values - np.average(values, weights=counts)) ** 2, weights=counts))


STDDEV = Statistic(
    "stddev",
    Source.DISTRIBUTION,
    Unit.OF_SAMPLES,
    of_times=lambda times: deviation(highest_equivalent_us(times.indices), times.counts) / 1e6,
    of_values=lambda values: deviation(values.values(), values.counts),
    better=Better.LOWER,
    least_samples=10,
    most_shift=0.5,
)
#: Only what every row must have.
BARE = Statistic("bare", Source.DISTRIBUTION, Unit.OF_SAMPLES, of_times=STDDEV.of_times, of_values=STDDEV.of_values)
#: A level, which a longer wait can only raise.
MIDRANGE = Statistic(
    "midrange",
    Source.DISTRIBUTION,
    Unit.OF_SAMPLES,
    of_times=lambda times: (times.min_us + times.max_us) / 2e6,
    of_values=lambda values: (values.minimum + values.maximum) / 2,
    rank_percent=90,
)
#: By second, 50 times in ms. They scatter most in the seconds 6 and 7.
TIMES_MS = np.random.default_rng(0).normal(200, np.array([[10]] * 6 + [[40]] * 2 + [[10]] * 2), (10, 50)).astype(int)


@pytest.fixture(autouse=True)
def added_rows(monkeypatch):
    for row in (STDDEV, BARE, MIDRANGE):
        monkeypatch.setitem(STATISTICS, row.name, row)


def requests(times_ms=TIMES_MS, sender="A", name="GET /"):
    return [(sender, name, at * 1000 + place, int(took), OK) for (at, place), took in np.ndenumerate(times_ms)]


def store_of(times_ms):
    return case_of("", delta_of(requests(times_ms))).latency


def seconds(figure_ms):
    return pytest.approx(figure_ms / 1000, rel=0.005)


def compared(text, base, run):
    (outcome,) = gate.judge_changes([gate.read_change(text)], contents(base), contents(run))
    return outcome


@pytest.mark.parametrize("name", ["stddev", "bare"])
@pytest.mark.parametrize(
    ("scope", "truth_ms"),
    [
        ("", TIMES_MS.std()),
        ("{GET /}", TIMES_MS.std()),
        ("{class:A}", TIMES_MS.std()),
        (" over 2s", max(TIMES_MS[at : at + 2].std() for at in range(9))),
        (" before faults", TIMES_MS[:3].std()),
        (" after faults", TIMES_MS[5:].std()),
    ],
)
def test_a_threshold_is_right(name, scope, truth_ms):
    for factor, holds in ((1.02, True), (0.98, False)):
        row = result(f"{name}{scope} < {truth_ms * factor:.3f}ms", delta_of(requests()), [(3, 4)])
        assert (row["holds"], row["measured"]) == (holds, seconds(truth_ms))


def test_only_a_level_can_be_limited_during_faults():
    with pytest.raises(ThresholdError):
        limit("stddev during faults < 1s")
    assert result("midrange during faults < 1s", delta_of(requests()), [(3, 4)])["holds"]


def test_a_spread_of_each_name_is_not_failed_by_that_of_all():
    delta = delta_of([*steady("A", "GET /", 10), *steady("A", "GET /slow", 500)])
    assert [result(f"stddev{name} < 1ms", delta)["holds"] for name in ("", "{GET /}", "{*}")] == [False, True, None]


def test_a_run_is_aborted_in_the_first_window_that_misses_the_limit():
    watch, store = AbortWatch({"thresholds": {"stddev over 2s": "< 20ms abort"}}), store_of(TIMES_MS)
    aborts = [bool(watch.missed(store, ZERO + end * S, ZERO - S, has_workers=False)) for end in range(2, 11)]
    assert aborts == [TIMES_MS[end - 2 : end].std() >= 20 for end in range(2, 11)]
    assert set(aborts) == {True, False}


def test_a_metric_and_a_group_are_right():
    values = TIMES_MS[6] - 200
    store = add(add(run(), "x", values), "block", TIMES_MS[6] / 1000, (metrics.TIME, metrics.GROUP, metrics.COMPLETE))
    assert judged(store, "stddev{x} < 100") == (True, pytest.approx(values.std()))
    assert judged(store, "stddev{x} over 3s < 10") == (False, pytest.approx(values.std()))
    assert judged(store, "stddev{block} < 100ms") == (True, seconds(values.std()))


def test_failed_blocks_leave_a_spread_unknown():
    base, store = (
        add(run(), "block", TIMES_MS[0] / 1000, (metrics.TIME, metrics.GROUP, metrics.COMPLETE)) for _ in "ab"
    )
    assert compared("stddev{block} > +10%", base, store).outcome == gate.KEPT
    add(store, "block", [5], (metrics.TIME, metrics.GROUP, metrics.FAILED), at=[1005])
    assert judged(store, "stddev{block} < 100ms")[0] is None
    assert compared("stddev{block} > +10%", base, store).outcome == gate.UNKNOWN


def test_requests_without_a_known_time_leave_a_spread_unknown():
    assert judged(Visits().reached(200, 0.1).store(), "stddev{/account} < 5ms")[0] is True
    assert judged(Visits().reached(200, 0.1).diverted(1, 0.1).store(), "stddev{/account} < 5ms")[0] is None
    assert judged(Load().refused("GET /cart", 5, 1).store(), "stddev < 5ms")[0] is None
    assert result("stddev < 1s", delta_of(requests(), hanging=[("A", "GET /")]))["holds"] is None
    doubtful = delta_of([*requests(), *steady("", "GET /other", 200)], custom=["GET /other"])
    assert result("stddev{class:A} < 50ms", doubtful)["holds"] is None


def test_a_stall_excuses_no_more_than_the_row_allows():
    limits = "stddev<5ms", "bare<5ms"
    assert held(Stalling(0).busy().case(*limits)) == [True, True]
    assert held(Stalling(0, (10, 11)).busy().case(*limits)) == [None, None]
    world = Stalling(0, (10, 10.5)).busy()
    for _ in range(200):
        world.recorder.record("GET /a", world.ns(15), world.ns(15), world.ns(20))
    assert held(world.case(*limits)) == [False, None]


def test_lateness_excuses_no_more_than_the_row_allows():
    case = case_of(f"stddev < {TIMES_MS.std() - 0.5:.2f}ms; stddev < 5ms; bare < 5ms", delta_of(requests()))
    assert held(case) == [False] * 3
    case.latency.evidence.lateness.longest_us[ZERO // S + 5] = 1000
    assert held(case) == [None, False, None]


@pytest.mark.parametrize("name", ["", "{GET /}", "{class:A}", "{*}"])
def test_compare_is_right(name):
    calm = np.random.default_rng(1).normal(200, 10, (10, 50)).astype(int)
    scattered, slower = 200 + 3 * (calm - 200), calm + 100
    found = compared(f"stddev{name} > +50%", store_of(calm), store_of(scattered))
    assert (found.outcome, found.base, found.run) == (gate.FAILED, seconds(calm.std()), seconds(scattered.std()))
    assert compared(f"stddev{name} > +50%", store_of(calm), store_of(slower)).outcome == gate.KEPT
    assert compared(f"stddev{name} > +50%", store_of(calm[:, :3]), store_of(calm[:, :3])).outcome == gate.UNKNOWN


def test_compare_is_right_for_a_metric():
    found = compared("stddev{x} > +50%", add(run(), "x", TIMES_MS[0]), add(run(), "x", TIMES_MS[6]))
    assert (found.outcome, [found.base, found.run]) == (gate.FAILED, pytest.approx(TIMES_MS[[0, 6]].std(axis=1)))


def test_compare_refuses_a_row_that_does_not_say_how_many_samples_it_needs():
    with pytest.raises(gate.GateError):
        gate.read_change("bare > +10%")


def test_capacity_refuses_a_spread():
    with pytest.raises(PlanError):
        combine_limits([], ["stddev < 50ms"])
    kept, notes = combine_limits([limit("stddev < 50ms")], ["p99 < 1s"])
    assert ([one.metric for one in kept], len(notes)) == (["p99"], 1)


def test_capacity_is_right_for_a_level():
    goal = Goal(combine_limits([], ["midrange < 1s"])[0])
    window = MeasuredWindow(store_of(TIMES_MS), ZERO // S, ZERO // S + 10, ZERO // S + 10)
    assert window.measure(goal.latency_limit) == seconds((TIMES_MS.min() + TIMES_MS.max()) / 2)
    assert sample_size(window, goal, []).present == TIMES_MS.size


@pytest.mark.parametrize(
    ("limits", "is_accepted"),
    [
        ({"stddev": "< 1s"}, False),  # it holds, but says nothing about how slow a request may be
        ({"p95": "< 1s", "stddev": "< 1ms"}, True),
        ({"midrange": "< 550ms"}, True),  # the maximum is higher
        ({"midrange": "< 350ms"}, False),
    ],
)
def test_only_a_level_accepts_a_slowdown(limits, is_accepted):
    after = replies(12, 40, 0.54, per_s=20) + replies(12, 40, 0.7, per_s=2) + replies(12, 40, 0.1, per_s=1)
    assert bool(slowdowns(replies(1, 10, 0.01, per_s=23) + after, thresholds=limits)) != is_accepted


def test_a_statistic_that_requests_lack_has_no_figure():
    store, stretches = store_of(TIMES_MS), [(ZERO // S, ZERO // S + 10)]
    assert [measure(store, parse(name, "< 1"), stretches) for name in ("sum", "recovery")] == [None, None]
    assert thresholds.evaluate(case_of("", delta_of(requests())), "sum", "< 1")[:2] == (None, False)


@pytest.mark.parametrize("source", [Source.DISTRIBUTION, Source.AMOUNT, Source.OUTCOMES])
def test_a_row_without_its_figure_is_refused(source):
    with pytest.raises(ValueError, match="needs"):
        replace(STATISTICS["memory"], source=source)
