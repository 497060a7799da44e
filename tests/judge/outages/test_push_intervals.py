"""The interval before a push proves an outage only in a regular feed. The fault lasts from 10 s to 13 s of 40 s."""

from itertools import pairwise

import pytest

from swarmproof.judge.checks.availability import liveness
from swarmproof.judge.checks.performance import thresholds
from swarmproof.judge.verdict import INVALID, MISSED, UNKNOWN, VALID
from swarmproof.records.measurements.latency import FAILED, OK
from tests.judge.outages.cases.sessions import CALL, LOGIN, TICK, Session

with_and_without_calls = pytest.mark.parametrize("has_calls", [True, False])


def pushed(times, *, has_calls=True, fault=(10, 13)):
    load = Session(faults=(fault,))
    load.end_s, load.facts["load"]["end_ns"] = 40, load.ns(40)
    for previous_s, at_s in pairwise([0, *times]):
        load.recorder.record(TICK, load.ns(previous_s), load.ns(previous_s), load.ns(at_s), OK)
    return load.send(CALL, 20) if has_calls else load


def batches(*times):
    """So many pushes at once that the p99 of their intervals hides the idle time."""
    return [at_s + number / 10_000 for at_s in times for number in range(200)]


def feed(rate, *gaps):
    times = (number / rate for number in range(1, int(40 * rate)))
    return [at_s for at_s in times if not any(begin_s < at_s < end_s for begin_s, end_s in gaps)]


@with_and_without_calls
@pytest.mark.parametrize("times", [batches(*range(1, 40, 7)), [0.1, 15, 27, 39]], ids=["batches", "rare"])
def test_idle_time_raises_only_the_upper_bound(times, has_calls):
    case = pushed(times, has_calls=has_calls).case(recovery="< 4s")
    (impact,) = case.impacts
    assert thresholds.assess(case).verdict == UNKNOWN
    assert (impact.outage_at_least_s, impact.recovery_at_least_s) == (0, 0)
    assert impact.recovery_s >= 4.9


@with_and_without_calls
@pytest.mark.parametrize("times", [batches(1, 9, 26, 33, 39), [0.1, 26, 39]], ids=["batches", "rare"])
def test_idle_time_beyond_the_deadline_is_unknown(times, has_calls):
    assert liveness.assess(pushed(times, has_calls=has_calls).case()).verdict == UNKNOWN


@with_and_without_calls
@pytest.mark.parametrize("rate", [1, 50])
@pytest.mark.parametrize(
    ("gaps", "of_limit", "of_liveness"),
    [
        ([], VALID, VALID),
        ([(10, 16)], MISSED, VALID),
        ([(10, 16), (18, 22)], MISSED, VALID),
        ([(10, 26)], MISSED, INVALID),
    ],
)
def test_a_gap_in_a_regular_feed_is_an_outage(rate, has_calls, gaps, of_limit, of_liveness):
    case = pushed(feed(rate, *gaps), has_calls=has_calls).case(recovery="< 4s")
    assert (thresholds.assess(case).verdict, liveness.assess(case).verdict) == (of_limit, of_liveness)


def test_later_pushes_show_that_a_feed_is_regular_after_an_early_fault():
    assert thresholds.assess(pushed(feed(1, (3, 9)), fault=(3, 6)).case(recovery="< 4s")).verdict == MISSED


@pytest.mark.parametrize(("limit", "verdict"), [("< 1s", MISSED), ("< 4s", UNKNOWN)])
def test_failures_of_a_rare_push_still_count(limit, verdict):
    load = pushed(batches(*range(1, 40, 7))).at(TICK, [10.1, 11, 12], FAILED)
    assert thresholds.assess(load.case(recovery=limit)).verdict == verdict


@pytest.mark.parametrize("tolerance", ["outages", "overload"])
def test_a_tolerance_of_outages_does_not_excuse_a_gap_beyond_the_deadline(tolerance):
    load = pushed(batches(1, 9, 26, 33, 39))
    load.facts["tolerate"] = [tolerance]
    assert liveness.assess(load.case()).verdict == UNKNOWN


@pytest.mark.parametrize(
    ("figure", "limit", "logins", "verdict"),
    [
        ("p95", "< 500ms", [0], VALID),
        ("p95", "< 0.5ms", [0], MISSED),
        ("p95", "< 500ms", [], UNKNOWN),
        ("p95", "< 5s", [], UNKNOWN),
        (f"p95{{{TICK}}}", "< 500ms", [0], MISSED),
    ],
)
def test_intervals_count_only_in_a_limit_that_names_them(figure, limit, logins, verdict):
    load = pushed(feed(0.5), has_calls=False).at(LOGIN, logins)
    assert thresholds.assess(load.case(**{figure: limit})).verdict == verdict
