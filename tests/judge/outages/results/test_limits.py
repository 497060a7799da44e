"""The recovery time of a run, and what keeps a limit on it from holding."""

from dataclasses import replace

import pytest

from swarmproof.judge import UNKNOWN, VALID
from swarmproof.judge.checks.availability.recovery_time import (
    doubts_of,
    recovery_of,
    stall_in_recovery,
    why_script_may_miss,
)
from swarmproof.judge.outages.decision.rule import State
from swarmproof.judge.outages.doubts import Doubt, DoubtKind
from swarmproof.judge.outages.message_ages import bursts_without_ages, names_with_ages
from swarmproof.judge.outages.periods import FAILED, HUNG, SILENT
from swarmproof.judge.outages.reconnects import Omission, ScriptCause
from swarmproof.judge.outages.recovery import UserRecovery
from swarmproof.judge.stall_discount import REPEAT_WITHOUT_STALLS
from swarmproof.records.measurements.connection_account import DropCause
from swarmproof.records.measurements.latency import LatencyRecorder
from swarmproof.records.measurements.roles import Role
from tests.judge.outages.results.cases import (
    BRIEF,
    NEVER,
    START_S,
    Sent,
    fault,
    incident,
    ns,
    recorded,
    recovery_time,
    slowdown,
    undecided,
    unserved,
    with_impact,
    with_incidents,
)
from tests.judge.outages.simulator.scenario import READ, WRITE
from tests.judge.outages.simulator.user import CLASS, DIAL, TICK
from tests.judge.outages.simulator.world import checked
from tests.judge.outages.stated import outage_in

DOUBT = Doubt(DoubtKind.UNRECORDED)


@pytest.mark.parametrize(
    ("run", "found", "after_s", "remark"),
    [
        ({"faults": []}, [], 0, "no fault"),
        ({"faults": []}, [incident(5, 8)], 3, "unplanned"),
        ({"faults": []}, [incident(5, 8, doubt=DOUBT)], 0, "no fault"),
        ({"faults": []}, [incident(25)], None, "had not recovered"),
        ({"faults": [fault(took_effect=False)]}, [], None, "not measured"),
        ({"faults": [fault(took_effect=False)]}, [incident(5, 8)], 3, "unplanned"),
    ],
)
def test_without_a_fault_the_longest_outage_is_the_recovery_time(run, found, after_s, remark):
    recovery = recovery_of(with_incidents(recorded(**run), *found))
    assert (recovery.seconds, remark in recovery.remark) == (after_s, True)


def test_a_server_that_never_worked_has_no_recovery_time():
    assert recovery_of(recorded(Sent(fails=(0, NEVER)), faults=[])).seconds is None


def test_users_can_show_an_outage_that_the_requests_leave_in_doubt():
    case = with_incidents(recorded(faults=[]), incident(5, 8, doubt=DOUBT))
    assert recovery_of(with_impact(case, user_bounds_s={READ: (4, 5)})).seconds == 5


@pytest.mark.parametrize(
    ("impact", "remark"),
    [
        ({"unserved": [unserved()], "users": UserRecovery(present=5, unserved=2)}, "2 of 5 users"),
        ({"slowdowns": slowdown()}, "still slow"),
        ({"outages": {READ: outage_in(State.UNTRIED)}}, "not measured"),
    ],
)
def test_a_missing_recovery_time_has_its_reason(impact, remark):
    recovery = recovery_of(with_impact(recorded(), **impact))
    assert (recovery.seconds, remark in recovery.remark) == (None, True)


@pytest.mark.parametrize(("is_hidden", "after_s"), [(False, 2), (True, None)])
def test_an_unproven_recovery_has_no_time(is_hidden, after_s):
    found = outage_in(State.WORKS, incident(10, 12), has_stall_at_deadline=is_hidden)
    recovery = recovery_time(with_impact(recorded(), {READ: found}))
    assert (recovery.after_s, recovery.faults[0].after_s, list(recovery.users)) == (after_s, 2, [])


@pytest.mark.parametrize(("kind", "timed_out_s"), [("kill", 5), ("rolling-restart", 0)])
def test_a_rolling_fault_has_no_moment_to_count_timeouts_from(kind, timed_out_s):
    case = with_impact(recorded(faults=[fault(kind=kind)]), {READ: replace(BRIEF, timed_out_s=START_S + 15)})
    assert recovery_time(case).timed_out_s == timed_out_s


@pytest.mark.parametrize(("relapse_s", "first_after_s"), [(13, 0), (16, 2)])
def test_a_first_recovery_counts_if_it_lasted(relapse_s, first_after_s):
    found = outage_in(State.WORKS, incident(10, 12), incident(relapse_s, 18))
    assert recovery_time(with_impact(recorded(), {READ: found})).first_after_s == first_after_s


def holders(dropped, reopened, **run):
    """Five users that only hold a connection. They replace dropped ones in the second after 13 s."""
    case = recorded(Sent(DIAL, 0, 1, role=Role.CONNECT), Sent(DIAL, 13, 14, per_s=reopened, role=Role.CONNECT), **run)
    account = case.latency.evidence.load.classes[CLASS]
    account.running.update(dict.fromkeys(range(START_S, START_S + 30), 5))
    account.connections.opened.update({START_S: 5, START_S + 13: reopened})
    account.connections.count_drop(DropCause(None, "reset"), START_S + 10, dropped)
    return case


@pytest.mark.parametrize(
    ("dropped", "reopened", "verdict", "after_s"), [(5, 5, VALID, 4), (5, 4, UNKNOWN, None), (0, 0, UNKNOWN, None)]
)
def test_users_that_hold_a_connection_recover_by_replacing_it(dropped, reopened, verdict, after_s):
    case = holders(dropped, reopened)
    assert checked(case).verdict == verdict
    assert recovery_of(case).seconds == recovery_time(case).faults[0].after_s == after_s


def test_held_connections_have_no_recovery_to_measure_without_a_fault():
    assert recovery_of(holders(0, 0, faults=[])).at_least_s is None


@pytest.mark.parametrize(
    ("kind", "found", "is_excused"),
    [
        ("rolling-restart", [], True),
        ("kill", [], False),
        ("rolling-restart", [incident(1, 8)], False),
    ],
)
def test_the_script_excuses_a_missed_limit_only_if_all_else_met_it(kind, found, is_excused):
    prolonged = undecided(script_cause=ScriptCause(Omission.DIAL, START_S + 12))
    case = recorded(faults=[fault(10, 20, kind)])
    with_impact(case, {READ: outage_in(State.WORKS, incident(18, 20)), WRITE: prolonged})
    assert bool(why_script_may_miss(with_incidents(case, *found), lambda took_s: took_s < 5)) == is_excused


@pytest.mark.parametrize(("stall", "is_named"), [((11, 13), True), ((20, 22), False)])
def test_only_a_stall_in_the_outage_blurs_the_recovery(stall, is_named):
    assert bool(stall_in_recovery(recorded(Sent(fails=(10, 12)), stalls=[stall]))) == is_named


def doubts(case, settled=()):
    return [most_s for most_s, _ in doubts_of(case, settled)]


@pytest.mark.parametrize(
    ("run", "stall_s", "hangs_s"),
    [
        pytest.param({}, 3, {3}, id="before a fault"),
        pytest.param({"faults": [fault(5, 6)]}, 3, {2}, id="across a fault"),
        pytest.param({}, 0.6, set(), id="too short"),
        pytest.param({"load": {"warm_up_end_ns": ns(8)}}, 3, set(), id="in the warm-up"),
    ],
)
def test_a_stall_may_hide_a_hang(run, stall_s, hangs_s):
    requests = Sent(end_s=4), Sent(READ, 4, 4.1, takes_s=stall_s), Sent(begin_s=4 + stall_s)
    case = recorded(*requests, stalls=[(4, 4 + stall_s), (25, 26)], **run)
    assert set(map(round, doubts(case))) == hangs_s


@pytest.mark.parametrize(("faults", "most_s"), [([], [4]), ([fault()], [])])
def test_an_open_breaker_may_hide_an_outage_unless_a_fault_opened_it(faults, most_s):
    case = recorded(Sent(end_s=10), Sent(begin_s=12), faults=faults)
    case.latency.refused.add(READ, START_S + 10, 5)
    assert doubts(with_incidents(case)) == most_s


def test_events_without_a_response_time_may_hide_an_outage():
    assert doubts(recorded(Sent(end_s=20), Sent(begin_s=20, takes_s=None), faults=[])) == [10]


COLD = {"is_suspicion": True, "is_cold_start": True}


@pytest.mark.parametrize(
    ("found", "most_s", "fact"),
    [
        (incident(1, 4, HUNG, is_suspicion=True), 3, f"{READ} hung for up to 3 s"),
        (incident(1, 4, HUNG, is_suspicion=True), 3, "outages{"),
        (incident(1, 4, HUNG, **COLD), 3, 'warm_up = "5s"'),
        (incident(5, 8, HUNG, **COLD), 3, "outages{"),
        (incident(1, 4, HUNG, has_ended=False, **COLD), 3, "outages{"),
        (incident(20, 23, HUNG, is_suspicion=True), 3, REPEAT_WITHOUT_STALLS),
        (incident(20, 23, SILENT, doubt=DOUBT), NEVER, "outages{"),
        (incident(28, is_suspicion=True), NEVER, "too few later requests"),
    ],
)
def test_a_possible_outage_has_a_bound_and_a_remedy(found, most_s, fact):
    ((bound_s, message),) = doubts_of(with_incidents(recorded(faults=[], stalls=[(21, 22)]), found), ())
    assert bound_s == most_s
    assert fact in f"{message.sentence}; {message.next_step}"


@pytest.mark.parametrize(("symptom", "expected"), [(FAILED, []), (SILENT, [(3, "")])])
def test_an_expected_silence_still_counts_with_its_length(symptom, expected):
    case = with_incidents(recorded(faults=[]), incident(5, 8, symptom, doubt=DOUBT))
    assert [(most_s, message.next_step) for most_s, message in doubts_of(case, [READ])] == expected


@pytest.mark.parametrize(
    ("sent_s", "ending", "is_reported", "is_age"),
    [
        pytest.param(-60, "record", True, True, id="from before the load"),
        pytest.param(-0.5, "record", True, False, id="from a worker that began early"),
        pytest.param(-60, "record", False, False, id="timed by our client"),
        pytest.param(-60, "cancelled", True, False, id="never answered"),
    ],
)
def test_the_age_of_a_message_is_no_wait(sent_s, ending, is_reported, is_age):
    latency, recorder = recorded().latency, LatencyRecorder()
    getattr(recorder, ending)(TICK, ns(sent_s), ns(sent_s), ns(5))
    latency.add(recorder.take())
    latency.evidence.heard.update([TICK] * is_reported)
    (burst,) = bursts_without_ages(latency, TICK)
    assert burst.first_sent_s - START_S == pytest.approx(5 if is_age else sent_s, abs=0.01)
    assert names_with_ages(latency) == [TICK] * is_age
