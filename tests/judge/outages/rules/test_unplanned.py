"""Which incidents are reported apart from the faults. By default one lasts from 10 s to 12 s, with deadline 22 s."""

from dataclasses import replace

import pytest

from swarmproof.judge.outages.decision.rule import State
from swarmproof.judge.outages.impact import beside_faults
from swarmproof.judge.outages.periods import TOO_RARE
from swarmproof.judge.outages.recovery import UserRecovery
from swarmproof.records.measurements.latency import CANCELLED, FAILED, UNKNOWN
from tests.judge.outages.simulator.crowd import Crowd
from tests.judge.outages.simulator.scenario import READ, WRITE
from tests.judge.outages.simulator.trace import Trace, incident, silence
from tests.judge.outages.simulator.user import LISTEN, TICK
from tests.judge.outages.stated import outage_in
from tests.judge.outages.users.simulated_users import shopper


def is_reported(found, trace=None, **fields):
    """`fields` are those of the fault's impact."""
    requests, (impact,) = (trace or Trace()).windows()
    return list(beside_faults([found], [replace(impact, **fields)], requests)) == [found]


def outage(state=State.WORKS, until_s=14):
    return outage_in(state, incident(10, until_s))


@pytest.mark.parametrize(
    ("found", "outages", "expected"),
    [
        (incident(11, 20), {READ: outage()}, False),  # it overlaps the outage of its name
        (incident(16, 20), {READ: outage()}, True),
        (incident(16, 20), {READ: outage(), WRITE: outage(until_s=20)}, False),
        (incident(24, 28, symptom=TOO_RARE), {}, False),
        (incident(11, 16), {WRITE: outage()}, True),
        (silence(11, 16), {WRITE: outage()}, False),  # users take a moment to get to its step
        (silence(11, 20), {READ: outage()}, True),
        (silence(11, 30, has_ended=False), {READ: outage(State.OPEN)}, False),
        (incident(11, 14, has_ended=False), {READ: outage()}, True),
        (incident(11, 14, has_ended=False), {READ: outage(State.UNTRIED)}, False),
        (incident(11, 30, has_ended=False), {READ: outage(State.UNTRIED)}, True),
        (incident(11, 30, has_ended=False), {READ: outage(State.FAILS, 24)}, False),
    ],
)
def test_an_incident_is_reported_unless_an_outage_of_the_fault_covers_it(found, outages, expected):
    assert is_reported(found, outages=outages) == expected


@pytest.mark.parametrize(
    ("found", "expected"),
    [(incident(11, 20), False), (incident(11, 25), True), (incident(11, 20, has_ended=False), True)],
)
def test_a_slowing_fault_explains_what_ends_by_its_deadline(found, expected):
    assert is_reported(found, Trace(kind="cpu-limit")) == expected


@pytest.mark.parametrize(
    ("found", "kind", "expected"),
    [
        (silence(10, 15, TICK), "kill", False),
        (silence(10, 15, TICK), "rolling-kill", True),  # its recovery time is that of the longest outage
        (silence(10, 15, READ), "kill", True),
        (silence(9, 15, TICK), "kill", True),
        (silence(10, 18, TICK), "kill", True),
        (silence(10, 15, TICK, has_ended=False), "kill", True),
        (incident(10, 15, TICK), "kill", True),
    ],
)
def test_a_gap_in_pushes_that_is_part_of_the_recovery_time_is_not_reported_again(found, kind, expected):
    assert is_reported(found, Trace(kind=kind).send(1, name=TICK), resumed_s=15) == expected


@pytest.mark.parametrize(
    ("name", "last_s", "outcome", "is_suspicion", "expected"),
    [
        (LISTEN, 11, FAILED, True, False),
        (LISTEN, 11, FAILED, False, True),
        (LISTEN, 15, FAILED, True, True),
        (LISTEN, 15, UNKNOWN, True, True),
        (LISTEN, 15, CANCELLED, True, False),
        (READ, 11, FAILED, True, True),
    ],
)
def test_listeners_that_only_the_fault_dropped_are_not_suspected(name, last_s, outcome, is_suspicion, expected):
    trace = Trace().fail_at(10, name=name).send(last_s, outcome=outcome, name=name)
    found = incident(10, last_s, name, has_ended=False, is_suspicion=is_suspicion)
    assert is_reported(found, trace, users=UserRecovery(affected=1)) == expected


@pytest.mark.parametrize(("last_s", "is_cold_start", "expected"), [(4, True, False), (8, True, True), (4, False, True)])
def test_the_warm_up_excuses_only_a_cold_start(last_s, is_cold_start, expected):
    trace = Trace()
    trace.load["warm_up_end_ns"] = trace.ns(5)
    assert is_reported(incident(2, last_s, is_cold_start=is_cold_start), trace) == expected


@pytest.mark.parametrize(("back_s", "proven"), [(16, 0), (20, 1)])
def test_a_suspicion_is_no_unplanned_outage(back_s, proven):
    found = Trace(faults=()).down(15, back_s).outages()
    assert (len(found.beside_faults), len(found.unplanned)) == (1, proven)


@pytest.mark.parametrize(
    ("other", "settings", "begins_s"),
    [
        (incident(20, 25, WRITE), {}, [15, 20]),
        (incident(20, 25, WRITE), {"faults": [(10, 12)]}, [10]),
        (incident(20, 25, WRITE), {"tolerate": [f"overload{{{WRITE}}}"]}, [15]),
        (incident(1, 5, WRITE, is_cold_start=True), {}, [15]),
        (incident(20, 30, WRITE, has_ended=False), {}, []),
        (silence(20, 30, WRITE, has_ended=False, was_tried=False), {}, [15]),
    ],
)
def test_without_faults_the_outages_that_ended_take_their_place(other, settings, begins_s):
    found = Trace(**{"faults": ()} | settings).outages()
    found.unplanned = [incident(15, 18), other]
    assert [impact.begin_s for impact in found.disruptions] == begins_s


def test_the_users_of_an_unplanned_outage_are_counted():
    crowd = Crowd(shopper(), users=3, faults=[(10, 14)], end_s=20)
    crowd.faults.clear()
    (impact,) = crowd.case().outages.disruptions
    assert (impact.users.affected, impact.users.served_again) == (3, 3)
