"""Which fact leads the liveness check after a fault, and what it lists as not checked."""

import pytest

from swarmproof.core.message import SEE_REQUESTS
from swarmproof.judge import INVALID, UNKNOWN, VALID, kinds
from swarmproof.judge.outages.decision.rule import State
from swarmproof.judge.outages.doubts import Doubt, DoubtKind
from swarmproof.judge.outages.periods import FAILED, TOO_RARE
from swarmproof.judge.outages.reconnects import Omission, ScriptCause
from swarmproof.judge.outages.recovery import SlowdownDoubt, UserRecovery
from swarmproof.judge.outages.subjects import ALL_NAMES
from swarmproof.judge.stall_discount import REPEAT_WITHOUT_STALLS
from swarmproof.judge.traffic.dependence import USE_ALL_NODES
from swarmproof.records.measurements.roles import Role
from swarmproof.records.run.load_kinds import ACCEPTED_ERRORS
from swarmproof.records.run.traffic import Listener, Traffic
from tests.judge.outages.cases.targets import target
from tests.judge.outages.results.cases import (
    BRIEF,
    DOWN,
    LATE,
    NEVER,
    START_S,
    UNDECIDED,
    Sent,
    fault,
    incident,
    ns,
    observe,
    recorded,
    recovery_time,
    scheduled,
    slowdown,
    undecided,
    unexplained,
    unserved,
    with_impact,
)
from tests.judge.outages.simulator.scenario import LOGIN, READ, WRITE
from tests.judge.outages.simulator.user import TICK
from tests.judge.outages.simulator.world import checked
from tests.judge.outages.stated import outage_in

TWO_OF_FIVE = {"unserved": [unserved()], "users": UserRecovery(present=5, unserved=2)}
UNTRIED = outage_in(State.UNTRIED)
FAILING = Sent(fails=(10, NEVER))


def names_in(text):
    return {name for name in (READ, WRITE, LOGIN) if name in text}


@pytest.mark.parametrize(
    ("found", "more", "verdict", "named"),
    [
        pytest.param({READ: DOWN, WRITE: DOWN}, {}, INVALID, {READ, WRITE}, id="both down"),
        pytest.param({READ: DOWN, WRITE: LATE}, {}, INVALID, {READ}, id="down before late"),
        pytest.param({READ: DOWN, WRITE: UNDECIDED}, {}, INVALID, {READ}, id="down before undecided"),
        pytest.param({READ: LATE, WRITE: UNDECIDED}, {}, INVALID, {READ}, id="late before undecided"),
        pytest.param({READ: UNDECIDED, LOGIN: DOWN}, {}, UNKNOWN, {READ}, id="the worse one is tolerated"),
        pytest.param({LOGIN: DOWN}, {}, VALID, {LOGIN}, id="the only one is tolerated"),
        pytest.param({WRITE: UNDECIDED}, TWO_OF_FIVE, UNKNOWN, {WRITE}, id="all users before some"),
        pytest.param({WRITE: BRIEF}, TWO_OF_FIVE, UNKNOWN, {READ}, id="some users"),
        pytest.param({WRITE: DOWN}, {"slowdowns": slowdown()}, INVALID, {WRITE}, id="down before slow"),
        pytest.param({WRITE: LATE}, {"slowdowns": slowdown()}, INVALID, {READ}, id="slow before late"),
        pytest.param({}, {"slowdowns": slowdown(LOGIN)}, VALID, {LOGIN}, id="slow is tolerated"),
        pytest.param({}, {"slowdowns": slowdown(is_in_time=True, after_s=5.0)}, VALID, set(), id="briefly slow"),
    ],
)
def test_the_worst_trouble_leads(found, more, verdict, named):
    check = checked(with_impact(recorded(tolerate=[f"unrecovered{{{LOGIN}}}"]), found, **more))
    assert (check.verdict, names_in(check.reason)) == (verdict, named)
    assert ("tolerated" in check.reason) == (named == {LOGIN})


def test_a_tolerated_outage_leads_before_a_tolerated_slowdown():
    case = with_impact(recorded(tolerate=["unrecovered"]), {WRITE: DOWN}, slowdowns=slowdown())
    assert names_in(checked(case).reason) == {WRITE}


def test_a_recovery_from_an_earlier_fault_does_not_describe_the_later_one():
    case = recorded(Sent(fails=(3, 8)), faults=[fault(3, 4), fault(15, 17)])
    with_impact(case, {READ: outage_in(State.WORKS, has_stall_at_deadline=True)})
    assert checked(case).headline.next_step == REPEAT_WITHOUT_STALLS


@pytest.mark.parametrize(
    ("write", "tolerate", "is_named"),
    [
        pytest.param(Sent(WRITE, fails=(10, NEVER), per_s=0.2), [], True, id="only fails"),
        pytest.param(Sent(WRITE, fails=(10, NEVER), per_s=0.2), [f"unrecovered{{{WRITE}}}"], False, id="tolerated"),
        pytest.param(Sent(WRITE, fails=(24, 25), per_s=0.5), [], False, id="also succeeds"),
        pytest.param(Sent(WRITE, end_s=5, per_s=0.5), [], False, id="not sent"),
    ],
)
def test_a_rare_name_that_only_fails_is_named_beside_one_that_is_down(write, tolerate, is_named):
    check = checked(with_impact(recorded(FAILING, write, tolerate=tolerate), {WRITE: UNTRIED}))
    assert (WRITE in check.reason, "41 of their 41" in check.reason) == (is_named, is_named)


@pytest.mark.parametrize(
    ("names", "doubts", "fact"),
    [
        ([READ], (incident(23, doubt=Doubt(DoubtKind.LAST_REQUESTS_FAILED, 7, 9)),), "7 of its last 9"),
        ([READ, WRITE], (incident(23, doubt=Doubt(DoubtKind.LAST_REQUESTS_FAILED, 7, 9)),), "80 of their 80"),
        ([READ, WRITE], (), "18 s"),
    ],
)
def test_the_count_of_one_name_is_not_given_for_several(names, doubts, fact):
    case = recorded(*(FAILING._replace(name=name) for name in names))
    down = outage_in(State.FAILS, incident(10), doubts=doubts)
    assert fact in checked(with_impact(case, dict.fromkeys(names, down))).reason


@pytest.mark.parametrize(
    ("found", "more", "fact"),
    [
        ({}, {}, "no outage"),
        ({READ: BRIEF}, {}, "outage 2.00 s"),
        ({READ: BRIEF}, TWO_OF_FIVE, "2 of 5 users"),
        ({WRITE: DOWN}, TWO_OF_FIVE, f"{WRITE} had not recovered"),
        ({}, {"is_blackout": True}, "not measured"),
        ({READ: UNTRIED}, {"is_blackout": True}, "after the last fault"),
        ({}, {"slowdowns": slowdown()}, "still slow"),
    ],
)
def test_the_brief_says_what_was_measured(found, more, fact):
    assert fact in checked(with_impact(recorded(), found, **more)).brief


@pytest.mark.parametrize(
    ("found", "slow", "recovered"),
    [
        (BRIEF, slowdown(WRITE), True),
        (BRIEF, slowdown(), False),
        (BRIEF, slowdown(doubt=SlowdownDoubt.UNSENT), None),
        (LATE, slowdown(doubt=SlowdownDoubt.UNSENT), False),
    ],
)
def test_the_row_of_a_name_has_the_worse_of_its_outage_and_its_slowdown(found, slow, recovered):
    (row,) = checked(with_impact(recorded(), {READ: found}, slowdowns=slow)).evidence["requests"]
    assert row["recovered"] is recovered


def test_the_row_of_a_name_says_what_the_script_omitted():
    found = undecided(script_cause=ScriptCause(Omission.DIAL, START_S + 12))
    assert checked(with_impact(recorded(), {READ: found})).evidence["requests"][0]["script_omitted"] == "dial"


PUSHES = Sent(TICK, role=Role.PUSH)


@pytest.mark.parametrize(
    ("requests", "working"),
    [
        pytest.param([Sent(), Sent(takes_s=None)], 1, id="some responses are timed"),
        pytest.param([Sent(end_s=11), Sent(begin_s=11, takes_s=None)], 0, id="none is timed after the heal"),
        pytest.param([Sent(), Sent(LOGIN, end_s=1)], 1, id="a name is not sent again"),
        pytest.param([PUSHES], 1, id="only pushes"),
        pytest.param([PUSHES, Sent(fails=(10, 14))], 2, id="pushes and replies"),
        pytest.param([PUSHES, Sent(fails=(0, NEVER))], 0, id="pushes while every request fails"),
    ],
)
def test_only_a_response_shows_a_recovery(requests, working):
    check = checked(recorded(*requests))
    assert check.verdict == (VALID if working else UNKNOWN)
    assert check.reason.startswith(f"{working or 'no'} request name")
    assert any("response time" in text for text in check.not_checked) == (requests[0].end_s == 11)


@pytest.mark.parametrize(("errors", "verdict"), [(149, VALID), (150, UNKNOWN)])
def test_accepted_errors_alone_show_no_recovery(errors, verdict):
    observe(case := recorded(), ACCEPTED_ERRORS, READ, 15, errors)
    assert checked(case).verdict == verdict


def test_all_names_together_can_show_a_recovery():
    check = checked(with_impact(recorded(), {READ: UNTRIED, ALL_NAMES: BRIEF}))
    assert (check.verdict, list(map(names_in, check.not_checked))) == (VALID, [{READ}])


@pytest.mark.parametrize("healed_s", [12, 31])
def test_a_heal_after_the_load_is_listed_as_not_checked(healed_s):
    check = checked(recorded(faults=[fault(10, healed_s)]))
    assert (check.verdict, len(check.not_checked)) == (VALID, healed_s > 30)
    assert ("before the restart" in check.reason) == (healed_s > 30)


def test_a_fault_before_any_success_tests_nothing():
    check = checked(recorded(Sent(begin_s=15), faults=[fault(10, 31)]))
    assert (check.verdict, check.not_checked) == (UNKNOWN, ())
    assert "inject the fault later" in check.headline.next_step


def test_a_later_fault_is_not_advised_if_no_request_ever_succeeds():
    check = checked(recorded(Sent(fails=(0, NEVER)), faults=[fault(10, 31)]))
    assert (check.verdict, check.headline.next_step) == (UNKNOWN, SEE_REQUESTS)


@pytest.mark.parametrize(
    ("stages", "end_s", "cause", "verdict"),
    [
        ("5 for 30s", 30, fault(), VALID),
        ("5 for 21s", 21, fault(), UNKNOWN),
        ("5 for 21s", 21, fault(kind="spike", is_scheduled_load=True), VALID),
        ("5 for 21s", 21, fault(10, None), VALID),
        ("5 for 19s", 19, fault(10, None), UNKNOWN),
        ("5 for 11s, 0 for 12s, 5", 30, fault(), UNKNOWN),
    ],
)
def test_a_schedule_must_ask_for_work_at_the_deadline(stages, end_s, cause, verdict):
    assert checked(recorded(end_s=end_s, faults=[cause], load=scheduled(stages))).verdict == verdict


@pytest.mark.parametrize(
    ("sent", "found", "symptom", "is_rare"),
    [
        (Sent(WRITE), BRIEF, FAILED, False),
        (Sent(WRITE), BRIEF, TOO_RARE, True),
        (Sent(WRITE), UNTRIED, FAILED, True),
        (Sent(WRITE, per_s=0.05), BRIEF, FAILED, True),
        (Sent(WRITE, per_s=0.05), DOWN, FAILED, False),
    ],
)
def test_a_name_that_shows_nothing_is_too_rare(sent, found, symptom, is_rare):
    case = with_impact(recorded(Sent(), sent), {WRITE: found})
    case.outages.incidents.append(incident(10, 12, symptom, WRITE))
    assert list(recovery_time(case).too_rare) == [WRITE] * is_rare


def test_a_stream_needs_no_further_requests():
    case = recorded(Sent(), Sent(WRITE, end_s=1))
    for second in range(30):
        case.latency.evidence.streams.add_short(WRITE, 10**9, START_S + second)
    assert not recovery_time(case).too_rare


@pytest.mark.parametrize(("until_s", "examined"), [(30, 5), (9, 0)])
def test_streams_that_were_opened_before_the_fault_are_examined_while_they_deliver(until_s, examined):
    case = recorded(Sent(end_s=1), faults=[fault(kind="pause")])
    for second in range(until_s):
        case.latency.evidence.streams.add_short(READ, 10**9, START_S + second)
    assert checked(case).examined.operations == examined


@pytest.mark.parametrize(
    ("fails", "healed_s", "end_s", "is_noted", "is_advised"),
    [
        pytest.param((0, 0), 12, 30, False, False, id="no outage"),
        pytest.param((10, 12), 12, 30, True, False, id="waited for the restart"),
        pytest.param((10, 12), None, 30, True, False, id="came back by itself"),
        pytest.param((10, NEVER), 12, 15, True, False, id="still down after the restart"),
        pytest.param((10, NEVER), None, 30, True, True, id="no restart"),
    ],
)
def test_users_that_know_only_the_victim_test_no_failover(fails, healed_s, end_s, is_noted, is_advised):
    faults = [fault(10, healed_s, target="n1")]
    case = recorded(Sent(fails=fails), end_s=end_s, faults=faults, targets=[target("db", 1, "n1", "n2")])
    case.traffic = Traffic(ns(-5), ns(31), [Listener(f"n{port}", "db", [f"127.0.0.1:{port}"]) for port in (1, 2)])
    case.latency.evidence.destinations["127.0.0.1:1"] = 5
    check = checked(case)
    assert ((kinds.NO_FAILOVER, "n1") in unexplained(check)) == is_noted
    assert (check.headline.next_step == USE_ALL_NODES) == is_advised
