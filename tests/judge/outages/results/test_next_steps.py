"""Why a name is not known to have recovered from a fault, and what the user can do about it."""

from dataclasses import replace

import pytest

from swarmproof.core.message import SEE_EXAMPLES
from swarmproof.judge import INVALID, UNKNOWN, VALID, kinds
from swarmproof.judge.checks.availability.longer_runs import how_to_decide
from swarmproof.judge.checks.availability.outages import of_impacts
from swarmproof.judge.outages.decision.rule import State
from swarmproof.judge.outages.doubts import Doubt, DoubtKind
from swarmproof.judge.outages.periods import SILENT, STALLED
from swarmproof.judge.outages.reconnects import Omission, ScriptCause
from swarmproof.judge.outages.recovery import SlowdownDoubt, UserRecovery
from swarmproof.records.measurements.roles import Role
from swarmproof.records.run.phases import BY_HAND
from swarmproof.records.service.interruptions import Interruption, InterruptionEnd, InterruptionKind
from tests.judge.outages.results.cases import (
    DOWN,
    LATE,
    NEVER,
    START_S,
    UNDECIDED,
    Sent,
    fault,
    incident,
    ns,
    recorded,
    scheduled,
    slowdown,
    undecided,
    unserved,
    with_impact,
)
from tests.judge.outages.simulator.scenario import READ, WRITE
from tests.judge.outages.simulator.user import CLASS, TICK
from tests.judge.outages.simulator.world import checked
from tests.judge.outages.stated import outage_in

#: The run had no run time, and ended its load by itself.
AUTOMATIC = {"ending": {"cap_s": 60}}
REPEATED = {"plan": {"fault": [{"every": "20s"}]}}
QUIET = incident(10, symptom=STALLED)
CEASED = undecided(doubts=(incident(10, symptom=SILENT, doubt=Doubt(DoubtKind.UNRECORDED)),))


def advice(case):
    headline = checked(case).headline
    return f"{headline.sentence}; {headline.next_step}"


@pytest.mark.parametrize(
    ("run", "step"),
    [
        ({"end_s": 15}, "use -t 35s"),
        ({}, "use -t 145s"),
        ({"end_s": 145}, "add users"),
        (AUTOMATIC, "add users"),
        ({"ending": {"cause": BY_HAND}}, "let the load run"),
        (REPEATED | {"end_s": 15}, "list single faults"),
        (REPEATED, "use -t"),
        ({"end_s": 15, "load": scheduled("5 for 15s")}, "work until 30 s"),
        ({"load": scheduled("5 for 30s")}, "last 145 s, with longer stages"),
        (AUTOMATIC | {"faults": [fault(10, None)]}, "give the fault an end, with `restart_after`"),
        (AUTOMATIC | {"faults": [fault(10, None, "pause")]}, "give the fault an end, with `for`"),
        ({"faults": [fault(10, 31)], "plan": {"fault": [{"kind": "kill"}]}}, "with `restart_after`"),
        ({"faults": [fault(10, 31)], "plan": {"fault": [{"kind": "kill", "restart_after": 60}]}}, "the fault's end"),
        ({"faults": [fault(10, 31)]}, "beyond the fault's end"),
        ({"faults": [fault(10, 31, figures={"away_s": 2})]}, "use -t"),
        ({"load": {"has_shape": True}}, "load shape"),
        ({"load": {"stages_s": 30}}, "stages of the rate"),
        ({"load": scheduled("5") | {"stages_s": 30}}, "use -t"),
    ],
)
def test_the_advice_for_a_longer_load_changes_what_ended_it(run, step):
    assert step in how_to_decide(recorded(**run))


@pytest.mark.parametrize(
    ("found", "fact"),
    [
        (replace(UNDECIDED, failed=3), SEE_EXAMPLES),
        (undecided(script_cause=ScriptCause(Omission.TIMEOUT, 0)), "a timeout well below 10 s"),
        (undecided(script_cause=ScriptCause(Omission.CALLS, 0)), "showed no recovery in time"),
        (undecided(has_planned_silence=True), "that class work until"),
        (undecided(may_be_idle=True), "sent_at"),
        (CEASED, "script no longer sends"),
        (outage_in(State.OPEN, QUIET), "these streams"),
        (outage_in(State.OPEN), "it still hung"),
        (DOWN, "why it still fails"),
        (outage_in(State.FAILS, incident(10, 12), QUIET), "these streams"),
        (
            outage_in(State.FAILS, QUIET, doubts=(incident(23, doubt=Doubt(DoubtKind.LAST_REQUESTS_FAILED, 7, 9)),)),
            "7 of its last 9",
        ),
        (replace(DOWN, stuck_since_s=START_S + 11), "timeout="),
    ],
)
def test_the_advice_follows_from_the_symptom(found, fact):
    assert fact in advice(with_impact(recorded(), {READ: found}))


@pytest.mark.parametrize("has_ceased", [False, True])
def test_pushes_that_ceased_point_to_the_server(has_ceased):
    case = with_impact(recorded(Sent(TICK, role=Role.PUSH)), {TICK: CEASED if has_ceased else UNDECIDED})
    assert ("stopped pushing" in advice(case)) == has_ceased


@pytest.mark.parametrize(
    ("user_class", "ending", "end_s", "is_advised"),
    [
        (CLASS, InterruptionEnd.SERVED, 13, True),
        (CLASS, InterruptionEnd.SERVED, 5, False),
        (CLASS, InterruptionEnd.OPEN, 30, False),
        ("Other", InterruptionEnd.SERVED, 13, False),
    ],
)
def test_pushes_that_ceased_with_a_reconnection_point_to_the_subscription(user_class, ending, end_s, is_advised):
    case = recorded(Sent(TICK, end_s=10, role=Role.PUSH))
    times = [START_S + min(10, end_s)] * 3 + [START_S + end_s]
    lost = Interruption(user_class, InterruptionKind.CONNECTION, "rpc listen", ending, *times)
    case.latency.evidence.interruptions.add_ended(lost)
    step = advice(with_impact(case, {TICK: CEASED}))
    assert ("on_connect" in step, "stopped pushing" in step) == (is_advised, not is_advised)


@pytest.mark.parametrize(("end_s", "fact"), [(15, "3.0 s after the restart"), (11.5, "before the restart")])
def test_an_early_end_is_dated_from_the_heal(end_s, fact):
    assert fact in advice(recorded(Sent(fails=(10, NEVER)), end_s=end_s))


@pytest.mark.parametrize(
    ("run", "has_resumed", "is_advised"),
    [({}, False, True), ({}, True, False), ({"end_s": 90}, False, False), (AUTOMATIC, False, False)],
)
def test_a_longer_run_is_advised_if_the_server_may_still_be_starting(run, has_resumed, is_advised):
    case = with_impact(recorded(**run), {READ: replace(DOWN, has_resumed=has_resumed)})
    assert ("use -t" in advice(case)) == is_advised


def test_a_late_recovery_is_not_timed_by_a_name_that_stayed_down():
    late, _ = of_impacts(with_impact(recorded(), {READ: LATE, WRITE: DOWN}))
    assert (late.kind, "13.0 s" in late.text) == (kinds.LATE_RECOVERY, True)


def test_names_that_work_do_not_hide_that_the_others_hang():
    assert "timeout=" in advice(with_impact(recorded(), {WRITE: replace(DOWN, stuck_since_s=START_S + 11)}))


@pytest.mark.parametrize(("has_resumed", "verdict"), [(True, VALID), (False, INVALID)])
def test_overload_excuses_a_late_recovery_only_after_a_relapse(has_resumed, verdict):
    case = with_impact(recorded(tolerate=["overload"]), {READ: replace(LATE, has_resumed=has_resumed)})
    assert checked(case).verdict == verdict


def test_an_outage_is_observed_from_when_it_began():
    (found,) = of_impacts(with_impact(recorded(), {READ: outage_in(State.WORKS, incident(11, 13))}))
    assert (found.kind, found.from_ns, found.to_ns) == (kinds.OUTAGE, ns(11), ns(13))


@pytest.mark.parametrize(("statuses", "is_rejected"), [(40, True), (39, True), (25, False)])
def test_4xx_statuses_must_cover_the_failures_after_the_deadline(statuses, is_rejected):
    case = recorded(Sent(end_s=10, fails=(0, 1)), Sent(begin_s=10, fails=(10, NEVER)))
    for _ in range(statuses):
        case.latency.evidence.note_rejection(READ, ns(25))
    assert ("4xx" in advice(case)) == is_rejected


@pytest.mark.parametrize(
    ("fails", "found", "is_blamed"),
    [((10, NEVER), DOWN, True), ((10, 12), DOWN, False), ((10, 25), LATE, False)],
    ids=["fails", "hangs", "recovers"],
)
def test_a_logout_explains_only_lasting_failures(fails, found, is_blamed):
    redirected = unserved(READ, InterruptionKind.REDIRECT, destination="/login")
    users = UserRecovery(present=5, unserved=2, redirected=2)
    case = with_impact(recorded(Sent(), Sent(WRITE, fails=fails)), {WRITE: found}, unserved=[redirected], users=users)
    assert ("2 of 5 users were redirected to /login" in advice(case)) == is_blamed


@pytest.mark.parametrize(
    ("run", "slow", "verdict", "fact"),
    [
        ({}, {}, INVALID, "slowdown_factor = 150"),
        ({}, {"after_s": 15.0}, INVALID, "13.0 s after the restart of db"),
        ({}, {"is_falling": True}, INVALID, "run longer"),
        (AUTOMATIC, {"is_falling": True}, INVALID, "recovery_within_s"),
        ({}, {"doubt": SlowdownDoubt.UNSENT}, UNKNOWN, "at the end of the load (p50 2.00 s"),
        ({}, {"doubt": SlowdownDoubt.UNSENT, "after_s": 15.0}, UNKNOWN, "more than 10 s after"),
    ],
)
def test_the_advice_for_a_slowdown_follows_from_its_course(run, slow, verdict, fact):
    case = with_impact(recorded(**run), slowdowns=slowdown(**slow))
    assert checked(case).verdict == verdict
    assert fact in advice(case)
