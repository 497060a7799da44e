"""What the timeline of one name shows about a fault. By default that lasts from 10 s to 12 s, with deadline 22 s."""

from dataclasses import replace

import pytest

from swarmproof.judge.outages.decision.rule import State
from swarmproof.judge.outages.detection import Outage, UnservedUsers, examine, only_slows, waits_after_fault
from swarmproof.judge.outages.periods import IDLE, STALLED
from swarmproof.judge.outages.recovery import Slowdown
from swarmproof.records.measurements.latency import CANCELLED, FAILED, OK
from swarmproof.records.run.faults import FaultRecord
from swarmproof.records.service.interruptions import Activity, Interruption, InterruptionEnd, InterruptionKind
from tests.judge.outages.simulator.scenario import READ, WRITE
from tests.judge.outages.simulator.trace import Trace, incident

SLOWING = {"kind": "cpu-limit"}
#: The victim takes until 18 s to exit.
GRACEFUL = {"faults": [(10, 20)], "figures": {"exit_s": 8}}
TWO_FAULTS = (10, 12), (20, 22)


def examined(trace, *stalls):
    requests, impacts = trace.windows()
    line = requests.timeline([READ], usual_until=10)
    examine(READ, line, line, impacts, stalls)
    return impacts[0]


def outage_of(trace, *stalls):
    return examined(trace, *stalls).outages[READ]


def harmed_until_s(trace):
    return round(examined(trace).harmed_until_s.get(READ, 0), 1)


def one_user(sent_s, takes_s, outcome=OK, **settings):
    """All its other requests succeed at once."""
    return Trace(**settings).ok(1, sent_s).send(sent_s, takes_s, outcome).ok(sent_s + takes_s + 0.1)


@pytest.mark.parametrize(
    ("fields", "expected"),
    [
        (SLOWING, True),
        (SLOWING | {"figures": {"new_leader_s": 1}}, False),
        ({"kind": "link", "toxic_names": ["latency"]}, True),
        ({"kind": "link", "toxic_names": ["latency", "reset"]}, False),
        ({"kind": "link"}, False),
        ({"kind": "of-a-plugin", "toxic_names": ["latency"]}, False),
    ],
)
def test_the_faults_that_only_slow(fields, expected):
    assert only_slows(FaultRecord(1, target="db", **fields)) == expected


@pytest.mark.parametrize(
    ("back_s", "state", "is_late", "recovery_s"),
    [(15, State.WORKS, False, 5), (24, State.FAILS, True, 14), (30, State.FAILS, False, None)],
)
def test_a_recovery_is_in_time_late_or_missing(back_s, state, is_late, recovery_s):
    impact = examined(Trace().down(10, back_s))
    assert (impact.outages[READ].state, impact.outages[READ].is_late) == (state, is_late)
    assert impact.recovery_s == pytest.approx(recovery_s, abs=0.02)


def test_a_rolling_fault_is_charged_with_its_longest_outage_or_slowdown():
    def bounds_s(kind):
        impact = examined(Trace(faults=[(10, 20)], kind=kind).ok(1, 17).fail(17, 19).ok(19))
        at_least_s = impact.recovery_at_least_s
        impact.slowdowns[READ] = Slowdown(began_after_s=10, began_by_s=10, at_least_s=13, after_s=14)
        return round(at_least_s, 1), impact.slow_bounds_s

    assert (bounds_s("kill"), bounds_s("rolling-kill")) == ((8.5, (13, 14)), (1.5, (3, 4)))


def test_only_the_parts_after_the_fault_count_and_a_suspicion_proves_nothing():
    outage = Outage()
    outage.set_incidents([incident(5, 8), incident(9, 12), incident(15, 16, is_suspicion=True)], 10)
    assert (outage.periods, outage.proven_until_s) == ([(10, 12), (15, 16)], 12)


@pytest.mark.parametrize(("periods", "is_exact"), [([], True), ([(10, 12)], False)])
def test_whole_seconds_matter_only_for_a_name_with_an_outage(periods, is_exact):
    impact = examined(Trace().down(10, 12))
    impact.outages[WRITE] = Outage(periods=periods, is_exact=False)
    assert impact.is_exact == is_exact


def test_users_that_were_served_after_all_have_recovered_and_did_not_give_up():
    idle = Interruption(
        "Shopper", InterruptionKind.FAILURE, READ, InterruptionEnd.OPEN, 10, 10, 11, 30, activity=Activity.IDLE
    )
    impact = examined(Trace().ok(1))
    impact.unserved = [UnservedUsers(idle, 1), UnservedUsers(replace(idle, name=WRITE, resumed_s=25), 1, 25)]
    assert (impact.unrecovered, [users.have_given_up for users in impact.unserved]) == ([READ], [True, False])


@pytest.mark.parametrize(
    ("stall", "settings", "state"),
    [
        (incident(10, 13, READ, STALLED), {}, State.WORKS),
        (incident(10, 13, READ, STALLED), SLOWING, None),
        (incident(10, 30, READ, STALLED, has_ended=False), SLOWING, State.FAILS),
        (incident(10, 30, READ, IDLE, has_ended=False), {}, State.OPEN),
        (incident(5, 8, READ, STALLED), {}, None),
        (incident(24, 27, READ, STALLED), {}, None),
    ],
)
def test_a_stream_that_never_completed_has_an_outage_if_the_fault_stalled_it(stall, settings, state):
    outage = examined(Trace(**settings), stall).outages.get(READ)
    assert (outage and outage.state) is state


@pytest.mark.parametrize(
    ("trouble", "is_charged"),
    [
        (lambda trace: trace.ok(1, 19.5).send(19.5, 2.5), False),
        (lambda trace: trace.ok(1, 17).send(17, 5), True),
        (lambda trace: trace.ok(1, 19.2).fail(19.2, 22), True),
        (lambda trace: trace.ok(1, 19.2).fail_at(5.2).fail(19.7, 22, per_s=5), False),
    ],
    ids=["in flight", "already hanging", "already failing", "ordinary failures"],
)
def test_a_fault_is_not_charged_with_what_the_next_one_caught(trouble, is_charged):
    assert bool(outage_of(trouble(Trace(faults=TWO_FAULTS)).ok(22)).periods) == is_charged


@pytest.mark.parametrize(
    ("earlier_s", "per_s", "takes_s", "is_outage", "is_harm"),
    [
        ([], 2, 0.01, True, True),
        ([5.2], 2, 0.01, False, False),  # it fails now and then anyway
        ([], 20, 0.01, False, False),  # one among many
        ([], 20, 1, True, False),  # a timeout kept its user from failing more often
    ],
)
def test_a_single_failure_in_the_middle_of_a_fault(earlier_s, per_s, takes_s, is_outage, is_harm):
    trace = Trace(faults=[(10, 16)]).ok(1, 14).ok(14, 15, per_s=per_s).ok(15).fail_at(*earlier_s)
    impact = examined(trace.send(14.22, takes_s, FAILED))
    assert (bool(impact.outages[READ].periods), bool(impact.harmed_until_s[READ])) == (is_outage, is_harm)


def has_waited(trace):
    requests, (impact,) = trace.windows()
    return any(waits_after_fault(requests.timeline([READ], usual_until=8), impact))


@pytest.mark.parametrize(
    ("sent_s", "takes_s", "outcome", "settings", "is_outage"),
    [
        (8, 1.5, OK, {}, False),
        (10.5, 0.5, OK, {}, True),  # any wait of the first requests
        (12.5, 0.5, OK, {}, False),
        (12.5, 2, OK, {}, True),  # a hang soon after the heal
        (15, 2, OK, {}, False),
        (15, 11, OK, {}, True),  # longer than a recovery may take
        (25, 5, CANCELLED, {}, True),
        (29.5, 2, CANCELLED, {}, False),  # it may have met the shutdown
        (10.5, 0.8, OK, SLOWING, False),
        (10.5, 0.8, FAILED, SLOWING, True),
        (10.5, 0.5, OK, GRACEFUL, True),
        (14, 0.5, OK, GRACEFUL, False),  # far from the signal and from the exit
        (14, 0.5, FAILED, GRACEFUL, True),
        (14, 2, OK, GRACEFUL, True),
        (14, 0.5, OK, {"faults": [(10, 20)], "kind": "rolling-kill"}, True),
    ],
)
def test_the_waits_that_are_outages(sent_s, takes_s, outcome, settings, is_outage):
    assert has_waited(one_user(sent_s, takes_s, outcome, **settings)) == is_outage


def test_a_timeout_of_the_last_request_is_no_hang():
    assert has_waited(one_user(12.5, 2, FAILED))
    assert not has_waited(Trace().ok(1, 12.5).send(12.5, 2, FAILED))


@pytest.mark.parametrize(
    ("sent_s", "outcome", "failed", "until_s"),
    [(10.2, OK, 0, 13.2), (16, OK, 0, 0), (16, FAILED, 1, 0), (5, FAILED, 0, 0)],
)
def test_a_request_that_a_stall_of_the_generator_held_up(sent_s, outcome, failed, until_s):
    impact = examined(one_user(sent_s, 3, outcome, stalls=[(sent_s, sent_s + 3)]))
    assert (impact.outages[READ].failed, round(impact.harmed_until_s[READ], 1)) == (failed, until_s)


@pytest.mark.parametrize(("faults", "is_hidden"), [(TWO_FAULTS[:1], True), (TWO_FAULTS, False)])
def test_a_stall_hides_a_deadline_unless_the_next_fault_has_replaced_that(faults, is_hidden):
    assert outage_of(one_user(11, 13, faults=faults, stalls=[(11, 24)])).facts.has_stall_at_deadline == is_hidden


@pytest.mark.parametrize(
    ("rest", "since_s"),
    [
        (lambda trace: trace.hang(10.5), 10.5),
        (lambda trace: trace.send(10, 0.4).hang(10.5), 10.5),
        (lambda trace: trace.send(10.5, 15).ok(26), None),
        (lambda trace: trace.send(10.5, 42, FAILED).hang(52.5), 10.5),
        (lambda trace: trace.send(10.5, 30, FAILED).hang(40.5), None),
        (lambda trace: trace.send(10.5, 15, FAILED).ok(26, 35).send(35, 11).ok(46), 10.5),
    ],
    ids=["no reply", "beside a slow reply", "late reply", "brief retry", "hanging retry", "unrelated slow reply"],
)
def test_a_name_is_stuck_if_only_requests_from_before_the_heal_got_no_reply(rest, since_s):
    outage = outage_of(rest(Trace(55).ok(1, 10)))
    assert (outage.state, outage.stuck_since_s) == (State.FAILS, pytest.approx(since_s))


def test_a_name_whose_stream_stalled_too_is_not_merely_stuck():
    stall = incident(15, 30, READ, STALLED, has_ended=False)
    assert outage_of(Trace().ok(1, 10).hang(10.5), stall).stuck_since_s is None


@pytest.mark.parametrize(
    ("worked_until_s", "failing", "state"),
    [
        (23, (23, 26), State.WORKS),  # it came and went after a recovery
        (10, (23, 26), State.FAILS),
        (28, (28, 30), State.OPEN),  # too brief for a relapse
        (10, (28, 30), State.FAILS),
        (25, (25, 30), State.FAILS),
    ],
)
def test_failures_that_begin_after_the_deadline(worked_until_s, failing, state):
    assert outage_of(Trace().ok(1, worked_until_s).fail(*failing, per_s=4).ok(failing[1])).state is state


@pytest.mark.parametrize(("takes_s", "failed"), [(0.01, 0), (2, 1)])
def test_the_first_fault_is_charged_with_a_request_in_flight(takes_s, failed):
    assert outage_of(one_user(9, takes_s, FAILED)).failed == failed


@pytest.mark.parametrize(("takes_s", "timed_out_s"), [(0.01, 0), (3, 13.5)])
def test_only_a_slow_failure_is_a_timeout(takes_s, timed_out_s):
    assert outage_of(one_user(10.5, takes_s, FAILED)).timed_out_s == pytest.approx(timed_out_s)


@pytest.mark.parametrize(("later_s", "state", "last_s"), [([], State.UNTRIED, 0), ([15], State.OPEN, 15)])
def test_a_flaky_name_without_a_further_success_has_not_recovered(later_s, state, last_s):
    outage = outage_of(Trace().ok(1, 10).fail_at(5.2, *later_s))
    assert (outage.state, round(outage.last_s)) == (state, last_s)


def test_failures_are_no_harm_for_a_name_that_never_works_or_under_a_slowing_fault():
    assert harmed_until_s(Trace().fail(10, 12).ok(12)) == 11.5
    assert harmed_until_s(Trace().fail(10, 12)) == harmed_until_s(Trace(**SLOWING).fail(10, 12).ok(12)) == 0


@pytest.mark.parametrize(
    ("back_s", "sent_s", "takes_s", "until_s"),
    [
        (11, 12.2, 3, 15.2),  # others overtook it after an outage
        (10, 12.2, 3, 0),
        (11, 12.2, 0.8, 10.5),
        (10, 17.2, 2.8, 20),  # the heal released it
        (10, 19.6, 0.4, 0),
    ],
)
def test_a_slow_request_beside_quick_ones_may_have_been_harmed(back_s, sent_s, takes_s, until_s):
    assert harmed_until_s(Trace(faults=[(10, 20)]).down(10, back_s).send(sent_s, takes_s)) == until_s


@pytest.mark.parametrize(
    ("takes_s", "outcome", "others_since_s", "next_s", "is_harm"),
    [
        (2, OK, 16, 25, True),
        (2, FAILED, 16, 25, False),
        (0.8, OK, 16, 25, False),
        (2, OK, 13, 25, False),  # the server works off a backlog
        (2, OK, 16, 15, False),
    ],
)
def test_a_trickle_of_late_replies_continues_an_outage(takes_s, outcome, others_since_s, next_s, is_harm):
    trace = Trace(faults=[(10, 12), (next_s, 26)]).ok(1, 10, per_s=5).fail(10, 13).send(13)
    trace.send(13.2, takes_s, outcome).ok(others_since_s, per_s=4)
    assert (harmed_until_s(trace) > 13) == is_harm
