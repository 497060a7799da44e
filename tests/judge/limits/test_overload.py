"""A rate limit or an open circuit breaker is not a server's failure to recover. The load lasts 25 s."""

import pytest

from swarmproof.judge.checks.performance import thresholds
from swarmproof.judge.judging import verdict_of
from swarmproof.judge.verdict import INVALID, UNKNOWN
from swarmproof.records.measurements.latency import FAILED
from tests.judge.outages.cases.sessions import CALL, Session


def answer(load):
    verdict = verdict_of(load.case())
    return verdict.verdict, verdict.decision.problems[0].next_step


@pytest.mark.parametrize(
    ("faults", "overloaded", "verdict"),
    [
        ((), range(5, 25), UNKNOWN),
        ((), (), INVALID),
        ((), range(5, 10), INVALID),  # and then it died
        (((5, 8),), [3, *range(8, 25)], UNKNOWN),
        (((5, 8),), range(8, 25), INVALID),  # it bore this load before
        (((5, 8),), [3], INVALID),
    ],
)
def test_failures_until_the_end(faults, overloaded, verdict):
    load = Session(faults=faults).at(CALL, range(5), count=100).at(CALL, [3, *range(5, 25)], FAILED)
    for at_s in [*overloaded] * 10:
        load.evidence.note_overload(CALL, load.ns(at_s + 0.001))
    found, next_step = answer(load)
    assert (found, "--rate" in next_step) == (verdict, 24 in overloaded)


@pytest.mark.parametrize(("is_overload", "verdict"), [(True, UNKNOWN), (False, INVALID)])
def test_a_rare_request_is_judged_by_its_last_failures(is_overload, verdict):
    load = Session(faults=()).at(CALL, range(25), count=100).at("rare", range(3)).at("rare", range(3, 15), FAILED)
    for at_s in [*range(3, 15)] * 10 * is_overload:
        load.evidence.note_overload("rare", load.ns(at_s + 0.001))
    found, next_step = answer(load)
    assert (found, "--rate" in next_step) == (verdict, is_overload)


@pytest.mark.parametrize("faults", [(), ((5, 8),)])
@pytest.mark.parametrize(("trials", "verdict"), [([5], UNKNOWN), (range(5, 25), INVALID)])
def test_behind_a_breaker_only_failed_trials_convict(faults, trials, verdict):
    load = Session(faults=faults).at(CALL, [tick / 10 for tick in range(50)]).at(CALL, trials, FAILED)
    for at_s in range(5, 25):
        load.recorder.record_refused(CALL, load.ns(at_s))
    found, next_step = answer(load)
    assert (found, "--breaker-reset" in next_step) == (verdict, verdict == UNKNOWN)


def refused_from_the_start(until_s):
    load = Session(faults=()).at(CALL, [0], count=100).at(CALL, [0.1], FAILED, count=5).at(CALL, range(until_s, 25))
    for at_s in range(until_s):
        load.recorder.record_refused(CALL, load.ns(at_s + 0.2))
    return load


def test_a_breaker_that_opens_at_once_and_stays_open_is_no_pass():
    found, next_step = answer(refused_from_the_start(25))
    assert (found, "--breaker-reset" in next_step) == (UNKNOWN, True)


@pytest.mark.parametrize(("until_s", "limit", "is_met"), [(25, "< 20s", False), (3, "< 2s", False), (3, "< 12s", True)])
def test_the_time_behind_an_open_breaker_counts_for_the_recovery(until_s, limit, is_met):
    assert thresholds.evaluate(refused_from_the_start(until_s).case(), "recovery", limit)[1] is is_met
