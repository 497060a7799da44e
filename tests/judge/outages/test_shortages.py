"""Requests that the generator could not send prove no outage, and excuse none at another time."""

from collections import Counter

import pytest

from swarmproof.judge import INVALID, UNKNOWN
from swarmproof.judge.judging import assess_run
from swarmproof.records.measurements.evidence import SHORTAGES, Place, Raised
from tests.judge.outages.cases.curves import Load, between

KILL = ((5, 8),)


def assessed(faults, failing, short, **facts):
    """Requests fail in the periods `failing`. In the period `short`, if there is one, for lack of ports."""
    load = Load(0, 30, faults)
    load.send("GET /", 20, lambda at_s: max(between(*period)(at_s) for period in failing))
    load.facts |= facts
    case = load.case()
    for second in range(load.ns(short[0]) // 10**9, load.ns(short[1]) // 10**9 + 1) if short else ():
        case.latency.evidence.refused["local ports"] += 20
        case.latency.evidence.activity[SHORTAGES][second] += 20
    return case, {check.name: check.verdict for check in assess_run(case)}


@pytest.mark.parametrize(
    ("faults", "failing", "short", "verdict"),
    [
        ((), [(10, 30)], None, INVALID),
        ((), [(10, 30)], (10, 30), UNKNOWN),
        ((), [(10, 30)], (15, 30), UNKNOWN),  # an outage, whose end the shortage hides
        ((), [(3, 5), (10, 30)], (3, 5), INVALID),
        (KILL, [(5, 30)], None, INVALID),
        (KILL, [(5, 30)], (9, 30), UNKNOWN),
        (KILL, [(5, 9), (20, 30)], (20, 30), UNKNOWN),
        (KILL, [(5, 30)], (1, 2), INVALID),
    ],
)
def test_only_failures_apart_from_a_shortage_accuse_the_server(faults, failing, short, verdict):
    _, verdicts = assessed(faults, failing, short)
    assert (INVALID in verdicts.values()) == (verdict == INVALID), verdicts
    assert (verdicts["generator"] == UNKNOWN) == bool(short)


def test_a_shortage_that_ended_is_not_listed_as_an_outage():
    case, _ = assessed((), [(5, 9), (20, 24)], (5, 9))
    assert [round(outage.first_s - case.latency.span().begin_s) for outage in case.unplanned_outages] == [20]


@pytest.mark.parametrize(("short", "verdict"), [(None, "missed"), ((5, 9), UNKNOWN)])
def test_a_shortage_leaves_a_missed_limit_undecided(short, verdict):
    assert assessed((), [(5, 9)], short, thresholds={"fail_ratio": "< 1%"})[1]["thresholds"] == verdict


@pytest.mark.parametrize(("failed_s", "after_successes", "is_invalid"), [(7, 0, False), (7, 1, True), (20, 0, True)])
def test_an_assert_on_a_request_that_was_not_sent_accuses_nobody(failed_s, after_successes, is_invalid):
    case, _ = assessed((), [(5, 9)], (5, 9))
    after_loss = Counter({int(case.latency.span().begin_s) + failed_s: 3})
    place = Place(True, "AssertionError", "shop.py:9", "Visitor.look")
    case.latency.evidence.raised[place] = Raised(3 + after_successes, "", after_loss)
    verdicts = {check.name: check.verdict for check in assess_run(case)}
    assert (verdicts["user code"] == INVALID, verdicts["generator"]) == (is_invalid, UNKNOWN)
