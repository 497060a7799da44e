"""What all names together show about a fault. By default that lasts from 10 s to 12 s, with a deadline at 22 s."""

import math

import pytest

from swarmproof.judge.outages.decision.rule import State
from swarmproof.judge.outages.doubts import Doubt, DoubtKind
from swarmproof.judge.outages.gathering.passes import add_outages
from swarmproof.judge.outages.impact import Outages
from swarmproof.judge.outages.periods import STALLED
from swarmproof.judge.outages.subjects import ALL_NAMES
from swarmproof.records.histories.operations import Operation
from swarmproof.records.measurements.evidence import CallFailure, Place, Raised
from swarmproof.records.measurements.latency import UNKNOWN
from swarmproof.records.run.fault_traits import SPIKE
from tests.judge.build import history_of
from tests.judge.outages.simulator.scenario import READ, WRITE
from tests.judge.outages.simulator.trace import Trace, incident, silence
from tests.judge.outages.simulator.user import TICK

SLOWING = {"kind": "cpu-limit"}


def impact_of(trace, *known):
    requests, impacts = trace.windows()
    add_outages(impacts, requests, list(known), None)
    return impacts[0]


def states(trace, *known):
    return {name: outage.state for name, outage in impact_of(trace, *known).outages.items()}


def doubt(name, **fields):
    return incident(23, 29, name, doubt=Doubt(DoubtKind.LAST_REQUESTS_FAILED, 7, 9), has_ended=False, **fields)


@pytest.mark.parametrize(
    ("back_s", "settings", "resumed_s"),
    [
        (12, {}, 12),
        (12, SLOWING, 0),
        (12, {"kind": "rolling-kill"}, 0),
        (11, {}, 0),
        (11, {"figures": {"away_s": 1}}, 11),  # a restarted server answers before it is seen to be ready
        (30, {}, math.inf),
    ],
)
def test_a_blackout_has_no_success_while_the_fault_is_in_effect(back_s, settings, resumed_s):
    impact = impact_of(Trace(**settings).down(10, back_s))
    assert (impact.is_blackout, round(impact.resumed_s, 1)) == (resumed_s > 0, resumed_s)


def test_a_load_that_had_not_begun_has_no_blackout():
    assert not impact_of(Trace().ok(12)).is_blackout


@pytest.mark.parametrize(("stalls", "is_blackout"), [([], False), ([(9.9, 11)], True)])
def test_a_reply_that_a_stalled_generator_read_late_ends_no_blackout(stalls, is_blackout):
    assert impact_of(Trace(faults=[(10, 14)], stalls=stalls).ok(1, 10).send(9.9, 1.1).ok(14)).is_blackout == is_blackout


@pytest.mark.parametrize(
    ("failures_s", "back_s", "is_blackout"), [([], 10.22, False), ([10.05], 10.22, True), ([], 11, True)]
)
def test_a_brief_restart_is_a_blackout_if_an_outage_fits_into_it(failures_s, back_s, is_blackout):
    trace = Trace(figures={"away_s": 0.15}).ok(1, 10.1).fail_at(*failures_s).ok(back_s)
    assert impact_of(trace).is_blackout == is_blackout


@pytest.mark.parametrize(
    ("failed_s", "back_s", "is_outage"), [(11, 16, True), (8.5, 16, False), (15, 16, False), (11, 30, False)]
)
def test_a_blackout_that_ended_is_an_outage_if_any_request_failed_in_the_fault(failed_s, back_s, is_outage):
    trace = Trace().ok(1, 8).ok(back_s).fail_at(failed_s, name=WRITE).ok(back_s, name=WRITE)
    assert (ALL_NAMES in states(trace)) == is_outage


@pytest.mark.parametrize("has_pushes", [False, True])
@pytest.mark.parametrize(("back_s", "expected"), [(12, (State.UNTRIED, State.WORKS)), (25, (State.OPEN, State.OPEN))])
def test_new_names_can_show_a_recovery_but_convict_nobody(has_pushes, back_s, expected):
    trace = Trace().ok(1, 10).fail(10, 12).fail(12, back_s, WRITE).ok(back_s, name=WRITE)
    found = states(trace.ok(1, name=TICK) if has_pushes else trace)
    assert (found[READ], found[ALL_NAMES]) == expected


@pytest.mark.parametrize(("back_s", "state"), [(12, State.WORKS), (30, State.FAILS)])
def test_a_name_that_is_still_requested_decides_alone(back_s, state):
    assert states(Trace().down(10, back_s)) == {READ: state}


@pytest.mark.parametrize(("is_waiting", "state", "end_s"), [(False, State.UNTRIED, 12), (True, State.OPEN, 30)])
def test_a_name_that_was_not_sent_again_ends_its_outage_with_the_others(is_waiting, state, end_s):
    trace = Trace().down(10, 12).ok(1, 10, WRITE).fail(10, 12, WRITE)
    outage = impact_of(trace.hang(29.9, WRITE) if is_waiting else trace).outages[WRITE]
    assert (outage.state, round(outage.end_s)) == (state, end_s)


@pytest.mark.parametrize(
    ("reads_since_s", "failed_until_s", "end_s", "state"),
    [
        (10, 12, 30, State.UNTRIED),  # it failed only until the heal
        (10, 15, 30, State.OPEN),
        (16, 15, 30, State.UNTRIED),  # or while nothing worked
        (16, 15, 20, State.OPEN),
        (30, 12, 30, State.OPEN),  # no other name has recovered
    ],
)
def test_a_name_is_untried_if_its_last_failures_were_to_be_expected(reads_since_s, failed_until_s, end_s, state):
    trace = Trace(end_s).ok(1, 10).ok(reads_since_s).ok(1, 10, WRITE).fail(10, failed_until_s, WRITE)
    assert states(trace)[WRITE] is state


@pytest.mark.parametrize(
    ("reads_s", "worked_until_s", "state"),
    [([19], 13, State.UNTRIED), ([5, 19], 13, State.OPEN), ([19], 10, State.OPEN)],
)
def test_a_name_that_had_resumed_is_untried_if_others_failed_for_longer_and_stopped(reads_s, worked_until_s, state):
    trace = Trace().ok(1).fail_at(*reads_s).ok(1, worked_until_s, WRITE).fail(13, 15, WRITE)
    assert states(trace)[WRITE] is state


@pytest.mark.parametrize(
    ("known", "is_added"),
    [
        (incident(11, 16, WRITE), True),
        (incident(11, 12, WRITE), False),  # within the outage of the reads
        (incident(15, 17, WRITE), False),
        (incident(11, 25, WRITE), False),
        (incident(11, 16, WRITE, has_ended=False), False),
        (incident(11, 16, WRITE, STALLED), False),
        (incident(11, 16, WRITE, is_suspicion=True), False),
        (incident(11, 16, WRITE, doubt=Doubt(DoubtKind.LAST_REQUESTS_FAILED, 7, 9)), False),
    ],
)
def test_a_proven_outage_that_began_in_the_fault_and_ended_in_time_belongs_to_it(known, is_added):
    assert (WRITE in states(Trace().down(10, 12), known)) == is_added


@pytest.mark.parametrize(
    ("known", "settings", "resumed_s"),
    [
        (silence(10, 15), {}, 15),
        (silence(10, 15), SLOWING, 0),
        (silence(10, 25), SLOWING, 25),
        (incident(10, 15, READ, STALLED), {}, 0),
    ],
)
def test_a_silence_that_began_in_the_fault_delays_the_recovery(known, settings, resumed_s):
    assert impact_of(Trace(**settings).ok(1), known).resumed_s == resumed_s


@pytest.mark.parametrize(
    ("known", "back_s", "expected"),
    [
        (silence(11, 30, has_ended=False), 12, (State.OPEN, False)),
        (silence(11, 30, has_ended=False), 24, (State.FAILS, True)),
        (silence(11, 30, WRITE, has_ended=False), 12, None),  # it had not worked before the fault
        (doubt(READ), 12, (State.OPEN, False)),
        (doubt(READ, chance=1e-6), 12, (State.FAILS, False)),
        (doubt(READ), 24, (State.FAILS, False)),
        (doubt(WRITE), 24, (State.OPEN, False)),
        (doubt(ALL_NAMES), 12, (State.OPEN, False)),
        (doubt(ALL_NAMES), 30, None),  # one name explains it
    ],
)
def test_a_doubt_that_lasts_to_the_end_leaves_a_name_unrecovered(known, back_s, expected):
    outage = impact_of(Trace().down(10, back_s), known).outages.get(known.name)
    assert (outage and (outage.state, outage.has_ended)) == expected


@pytest.mark.parametrize(
    ("second", "settings", "recovery_s"), [(15, {}, 6), (15, SLOWING, 2.5), (12, {}, 2.5), (21, {}, 2.5)]
)
def test_calls_that_raise_unreported_delay_the_recovery(second, settings, recovery_s):
    trace = Trace(faults=[(10, 12), (20, 22)], **settings).down(10, 12.5)
    raised = trace.evidence.raised[Place(False, "OSError", "shop.py:9", "Shopper.shop")] = Raised(1)
    raised.calls[CallFailure.CONNECTION][second] += 1
    assert round(impact_of(trace).recovery_s, 1) == recovery_s


@pytest.mark.parametrize(
    ("rest", "next_s", "state"),
    [
        (lambda trace: trace.fail(10, 11), 28, State.OPEN),
        (lambda trace: trace.fail(10, 11).ok(26), 28, State.OPEN),
        (lambda trace: trace.fail(10, 11).ok(26), 20, State.WORKS),
        (lambda trace: trace.ok(10, 11).ok(26), 28, State.WORKS),
        (lambda trace: trace.hang(10.5), 28, State.FAILS),
    ],
    ids=["not sent again", "back after the pause", "replaced deadline", "unaffected", "hanging"],
)
def test_a_planned_pause_hides_whether_a_failing_name_met_the_deadline(rest, next_s, state):
    trace = Trace(faults=[(10, 12), (next_s, 29)]).schedule({READ: "2 for 10s, 0 for 15s, 2"})
    outage = impact_of(rest(trace.ok(1, 10))).outages[READ]
    assert (outage.state, outage.facts.has_planned_silence) == (state, state is State.OPEN)


@pytest.mark.parametrize(("healed_s", "unrecovered"), [(29, []), (30.5, [READ])])
def test_a_stream_that_flows_again_only_after_the_load_has_not_recovered(healed_s, unrecovered):
    trace = Trace(faults=[(10, healed_s)]).stream([*[0.1] * 90, healed_s - 10, 0.1])
    assert trace.outages().impacts[0].unrecovered == unrecovered


@pytest.mark.parametrize(("earlier_s", "has_outage"), [([0.1] * 50, True), ([5], False)])
def test_a_stream_that_also_pauses_without_a_fault_has_no_proven_outage(earlier_s, has_outage):
    trace = Trace().stream([*[0.1] * 20, *earlier_s, *[0.1] * 70, 5, *[0.1] * 100])
    assert bool(impact_of(trace).downtime) == has_outage


def test_the_history_of_an_old_run_gives_exact_times_only_to_its_names():
    trace = Trace().ok(1, name="kv put", per_s=1).down(10, 15)
    trace.has_bursts = False
    puts = [
        Operation(n, 0, "put", "k", "v", call_ns=trace.ns(n), return_ns=trace.ns(n + 0.01), status="ok")
        for n in range(1, 30)
    ]
    (impact,) = Outages(trace.requests(), trace.faults, history_of(puts)).impacts
    assert {name: outage.is_exact for name, outage in impact.outages.items()} == {"kv put": True, READ: False}


@pytest.mark.parametrize(("ready_s", "state"), [(13, State.FAILS), (20, State.WORKS)])
def test_the_deadline_waits_for_a_service_that_went_down_with_the_victim(ready_s, state):
    trace = Trace(35).down(10, 25)
    trace.facts["absences"] = [{"service": "app", "down_ns": trace.ns(11), "start_s": 8, "ready_ns": trace.ns(ready_s)}]
    assert states(trace)[READ] is state


@pytest.mark.parametrize(
    ("is_scheduled", "failures_s", "unanswered", "reads_until_s", "is_stray"),
    [
        (True, [28], 0, 30, True),
        (False, [28], 0, 30, False),
        (True, [27, 28, 29], 0, 30, False),
        (True, [27], 1, 30, False),
        (True, [28], 0, 14, False),
    ],
)
def test_one_or_two_failures_after_a_scheduled_spike_leave_no_doubt(
    is_scheduled, failures_s, unanswered, reads_until_s, is_stray
):
    trace = Trace(kind=SPIKE, is_scheduled_load=is_scheduled).ok(1, reads_until_s).ok(5, 16, WRITE, per_s=0.1)
    trace.fail_at(*failures_s, name=WRITE).ok(28, 28 + unanswered, WRITE, per_s=1, outcome=UNKNOWN)
    assert (WRITE not in trace.outages().impacts[0].unrecovered) == is_stray


def test_a_stray_failure_after_a_scheduled_spike_excuses_no_hang():
    trace = Trace(kind=SPIKE, is_scheduled_load=True).ok(1).ok(1, 13, WRITE).fail_at(13, name=WRITE).hang(14, WRITE)
    assert trace.outages().impacts[0].outages[WRITE].state is State.FAILS
