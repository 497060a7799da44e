"""What is reported about users that were not served again while others were."""

import pytest

from swarmproof.judge.checks.availability.unserved_users import silent_listeners, unserved_users
from swarmproof.judge.outages.reconnects import Omission
from swarmproof.judge.outages.recovery import UserRecovery
from swarmproof.records.measurements.roles import Role
from swarmproof.records.run.load_kinds import NOT_RECONNECTED
from swarmproof.records.service.interruptions import Activity, InterruptionEnd, InterruptionKind
from tests.judge.outages.results.cases import (
    START_S,
    Sent,
    incident,
    observe,
    recorded,
    unserved,
    with_impact,
    with_incidents,
)
from tests.judge.outages.simulator.scenario import READ
from tests.judge.outages.simulator.user import CLASS, TICK
from tests.judge.outages.simulator.world import checked

PUSH, STOPPED = InterruptionKind.PUSH, InterruptionEnd.STOPPED
STREAM, CALL = "GET /events", "rpc call"


def reported(case, users, total=0):
    with_impact(case, unserved=[users], users=UserRecovery(present=5, unserved=total or users.users))
    return "".join(f"{found.text}; {found.next_step}" for found in unserved_users(case))


@pytest.mark.parametrize(
    ("users", "facts"),
    [
        (unserved(), ["2 of 5 users did not recover", "db: they kept failing"]),
        (unserved(users=1, has_relapsed=True), ["1 of 5 users did not recover", "it kept failing"]),
        (unserved(served_s=25), ["13.0 s after the restart of db"]),
        (unserved(ending=STOPPED), [f"stopped after {READ} failed"]),
        (unserved(activity=Activity.IDLE), ["sent nothing more"]),
        (unserved(failures=0), ["sent nothing more"]),
        (unserved(kind=InterruptionKind.WAIT), ["timeout"]),
        (unserved(kind=InterruptionKind.REDIRECT, destination="/login"), ["to /login", "keep the sessions"]),
        (
            unserved(kind=InterruptionKind.REDIRECT, was_regular=False),
            ["5 users never reached", "check its login"],
        ),
        (unserved(TICK, PUSH), ["did not recover", "on_connect"]),
        (unserved(TICK, PUSH, users=1, has_relapsed=True), ["not fully recover", "it received", "less often"]),
        (unserved(STREAM, PUSH), [f"events of {STREAM}", "stopped; if"]),
    ],
)
def test_the_report_says_what_the_users_did(users, facts):
    case = recorded()
    case.latency.evidence.streams.add_short(STREAM, 1, START_S)
    text = reported(case, users)
    assert [fact for fact in facts if fact not in text] == []


def test_the_users_of_one_route_are_a_part_of_all():
    assert "2 of them" in reported(recorded(), unserved(), total=3)


@pytest.mark.parametrize(("end_s", "is_advised"), [(11, False), (18, True), (30, False)])
def test_a_longer_load_is_advised_between_the_heal_and_the_deadline(end_s, is_advised):
    assert ("outlast" in reported(recorded(end_s=end_s), unserved())) == is_advised


def test_users_that_kept_a_lost_connection_are_advised_to_replace_it():
    observe(case := recorded(Sent(CALL)), NOT_RECONNECTED, CALL, 15)
    assert Omission.DIAL.value.text in reported(case, unserved(CALL))


@pytest.mark.parametrize("ending", [STOPPED, InterruptionEnd.OPEN])
def test_an_early_end_excuses_only_users_that_gave_up(ending):
    assert bool(reported(recorded(tolerate=["early-end"]), unserved(ending=ending))) == (ending is not STOPPED)


@pytest.mark.parametrize("served_s", [0, 25])
def test_visitors_are_not_counted_as_users(served_s):
    case = with_impact(recorded(), unserved=[unserved(served_s=served_s)], waiting=[unserved(TICK, PUSH)])
    case.latency.evidence.load.classes[CLASS].counts_failed_visits = True
    texts = [found.text for found in (*unserved_users(case), *silent_listeners(case))]
    assert [("visitors" in text, " of them" in text) for text in texts] == [(True, False)] * 2
    assert ("visitors" in checked(case).brief) == (not served_s)


@pytest.mark.parametrize("is_overdue", [False, True])
@pytest.mark.parametrize(
    ("tolerate", "others", "incidents", "is_noted"),
    [
        pytest.param([], [], [], True, id="alone"),
        pytest.param(["unrecovered"], [], [], False, id="tolerated"),
        pytest.param([], [unserved(TICK, PUSH)], [], False, id="others were never served"),
        pytest.param([], [unserved(TICK, PUSH, served_s=25)], [], True, id="others were served late"),
        pytest.param([], [], [incident(25, name=TICK)], False, id="a lasting outage"),
        pytest.param([], [], [incident(5, 8, name=TICK)], True, id="an outage that ended"),
    ],
)
def test_missing_pushes_are_noted_unless_a_finding_covers_them(is_overdue, tolerate, others, incidents, is_noted):
    listeners = unserved(TICK, PUSH, activity=Activity.WAITING)
    case = with_incidents(recorded(Sent(TICK, role=Role.PUSH), tolerate=tolerate), *incidents)
    with_impact(case, unserved=others, waiting=[] if is_overdue else [listeners])
    case.outages.requests.interruptions = [listeners.example] if is_overdue else []
    case.latency.evidence.load.classes[CLASS].has_service = True
    fact = "no more" if is_overdue else "after the fault"
    assert [(found.subject, fact in found.text) for found in silent_listeners(case)] == [(TICK, True)] * is_noted
