"""A few errors among many other outcomes change no verdict. The load lasts 25 s."""

import pytest

from swarmproof.judge.checks.accounting import Accounting
from swarmproof.judge.checks.user_code import assess
from swarmproof.judge.judging import verdict_of
from swarmproof.judge.kinds import FAILED_NAME
from swarmproof.judge.outages.baseline import Counts
from swarmproof.judge.outages.decision.background_errors import are_background, were_rejected
from swarmproof.judge.verdict import INVALID, UNKNOWN, VALID
from swarmproof.records.measurements.evidence import Place
from swarmproof.records.measurements.latency import FAILED
from swarmproof.records.run.observations import Observation
from swarmproof.records.service.failure_places import TaskFailure
from tests.judge.outages.cases.sessions import CALL, Session


@pytest.mark.parametrize(
    ("found", "elsewhere", "is_background"),
    [
        ((312, 1), (10_000, 0), True),
        ((3, 1), (10_000, 0), True),
        ((1, 1), (10_000, 0), False),
        ((0, 0), (0, 0), True),
        ((900, 100), (900, 100), True),
        ((900, 100), (1000, 0), False),
        ((700, 300), (700, 300), False),
        ((700, 300), (0, 0), False),
    ],
)
def test_background_errors_are_few_and_usual(found, elsewhere, is_background):
    assert are_background(Counts(*found), Counts(*elsewhere)) == is_background


def rejected(load, seconds, count=10):
    for at_s in [*seconds] * count:
        load.evidence.note_rejection(CALL, load.ns(at_s))
    return load.at(CALL, seconds, FAILED, count)


@pytest.mark.parametrize(
    ("errors", "verdict"),
    [([], UNKNOWN), ([2], UNKNOWN), ([9], UNKNOWN), ([1, 3, 9, 16, 24], UNKNOWN), ([*range(5, 25)] * 10, INVALID)],
)
def test_a_few_errors_among_rejections_convict_nobody(errors, verdict):
    load = rejected(Session(faults=()).at(CALL, range(5)), range(5, 25)).at(CALL, errors, FAILED, 1)
    assert verdict_of(load.case()).decision.verdict == verdict


def test_a_server_that_dies_after_many_rejections_is_convicted():
    load = rejected(Session(faults=()).at(CALL, range(3)), range(3, 8), 2000).at(CALL, range(8, 25), FAILED)
    assert verdict_of(load.case()).decision.verdict == INVALID


def test_earlier_rejections_do_not_excuse_an_outage():
    load = rejected(Session(faults=()).at(CALL, range(5), count=5000), range(5), 1000).at(CALL, range(5, 25), FAILED)
    assert verdict_of(load.case()).decision.verdict == INVALID


@pytest.mark.parametrize(("status", "count", "is_explained"), [(503, 1, False), (429, 1, False), (429, 100, True)])
def test_a_stray_error_does_not_make_a_rejected_request_overloaded(status, count, is_explained):
    load = rejected(Session(faults=()), range(25)).at(CALL, [9], FAILED, count)
    load.facts["tolerate"] = ["overload"]
    load.note_status(status, [9], count)
    assert bool(Accounting(load.case()).explanation(Observation(FAILED_NAME, CALL, ""))) == is_explained


def test_statuses_without_times_count_only_where_they_must_have_been():
    load = rejected(Session(faults=()).at(CALL, range(5)), range(5, 25)).at(CALL, [9], FAILED, 1)
    load.evidence.rejections.clear()
    assert were_rejected(load.case().latency, [CALL], load.ns(5) // 10**9)
    load = rejected(Session(faults=()), range(5), 40).at(CALL, range(5, 25), FAILED)
    load.evidence.rejections.clear()
    assert not were_rejected(load.case().latency, [CALL], load.ns(5) // 10**9)


@pytest.mark.parametrize(
    ("limits", "failed_s", "others", "verdict"),
    [
        ({"fail_ratio": "< 5%"}, 2, 0, VALID),
        ({"fail_ratio": "< 5%"}, 2, 1, UNKNOWN),
        ({"fail_ratio": "<= 100%"}, 2, 0, UNKNOWN),
        ({"fail_ratio": "> 0%"}, 2, 0, UNKNOWN),
        ({"unknown_ratio": "< 5%"}, 2, 0, UNKNOWN),
        ({"fail_ratio{class:Other}": "< 5%"}, 2, 0, UNKNOWN),
        ({"fail_ratio{task:Shopper.other}": "< 5%"}, 2, 0, UNKNOWN),
        ({"fail_ratio{task:Shopper.buy}": "< 5%"}, 2, 0, VALID),
        ({"fail_ratio before faults": "< 5%"}, 2, 0, VALID),
        ({"fail_ratio after faults": "< 5%"}, 2, 0, UNKNOWN),
    ],
)
def test_an_exception_needs_a_limit_that_counts_its_request(limits, failed_s, others, verdict):
    load, place = Session().at(CALL, range(25)).at(CALL, [failed_s], FAILED, 1), Place(False, "KeyError", "a.py:9", "")
    for _ in range(1 + others):
        load.evidence.add_raised(place, "", None)
    failure = TaskFailure(CALL, "Shopper", "Shopper.buy")
    load.evidence.raised[place].after_failure[failure] = load.seconds([failed_s])
    load.faults[0].effect_ns = load.faults[0].requested_ns
    assert assess(load.case(**limits)).verdict == verdict
