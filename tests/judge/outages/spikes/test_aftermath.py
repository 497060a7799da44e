"""What a scheduled spike leaves behind is judged beside a fault, under a falling load, and under plain `locust`."""

import pytest

from swarmproof.judge.checks.availability.outages import of_impacts
from swarmproof.judge.checks.availability.slowdowns import slowdown_findings
from swarmproof.judge.outages.decision.rule import State
from swarmproof.records.derived.spikes import plans_spike
from swarmproof.records.loads.resolution import DeclaredClass, LoadOptions, resolve
from tests.judge.outages.simulator.play import play
from tests.judge.outages.simulator.scenario import READ, WRITE, Effect, Fault, Harm, Load, Scenario, Server
from tests.judge.outages.spikes.scheduled_loads import QUEUE, SPIKE, run_of


@pytest.mark.parametrize("fault_s", [6, 12, 20])
@pytest.mark.parametrize("timeout_s", [3, float("inf")])
@pytest.mark.parametrize(("workers", "passes"), [(1, False), (3, True)])
def test_a_fault_nearby_does_not_hide_a_standing_queue(fault_s, timeout_s, workers, passes):
    faults, server = (Fault(fault_s, fault_s + 1),), QUEUE._replace(workers=workers)
    run = run_of("4.9 for 10s, 16 for 3s, 4.9", server=server, faults=faults, timeout_s=timeout_s)
    assert (run.result.verdict == "valid") == passes


@pytest.mark.parametrize("share", [1, 0.5])
def test_a_fault_nearby_does_not_hide_lasting_failures(share):
    harms = (Harm(Effect.FAIL, 11, share=share),)
    assert run_of(SPIKE, harms=harms, faults=(Fault(22, 23),), run_time_s=45).result.verdict != "valid"


@pytest.mark.parametrize(("rate", "verdict"), [("2 for 12s, 4 for 45s, 2", "unknown"), ("2", "valid")])
def test_a_slowdown_may_begin_at_the_end_of_a_long_spike_after_a_fault(rate, verdict):
    harms = (Harm(Effect.SLOW, 56, delay_s=0.5),)
    assert run_of(rate, harms=harms, faults=(Fault(8, 9),), run_time_s=70).result.verdict == verdict


@pytest.mark.parametrize(("rest", "is_recovery"), [("4", True), ("4.9 for 15s, 4.9..0 in 25s", False)])
def test_a_queue_that_empties_under_a_falling_load_suggests_no_deadline(rest, is_recovery):
    run = run_of(f"4.9 for 10s, 14 for 3s, {rest}", server=QUEUE, run_time_s=53, limits=("recovery<60s",))
    (found,) = slowdown_findings(run.case)
    assert (found.effect, "recovery_within_s" in found.next_step) == ("invalid", is_recovery)


@pytest.mark.parametrize(
    ("effect", "faults", "is_outage"),
    [(Effect.HOLD, (), False), (Effect.FAIL, (), True), (Effect.HOLD, (Fault(12, 15),), True)],
)
def test_waits_in_a_spike_are_not_called_an_outage(effect, faults, is_outage):
    (found,) = of_impacts(run_of(SPIKE, harms=(Harm(effect, 12, 15),), faults=faults).case)
    assert ("outage" in found.text) == is_outage


@pytest.mark.parametrize(
    ("load", "run_time_s", "expected"),
    [
        ({"rate": SPIKE}, None, True),
        ({"users": f"{SPIKE} for 20s"}, None, True),
        ({"rate": SPIKE}, 14, False),
        ({"rate": "4 for 10s, 20"}, None, False),
        (None, None, False),
    ],
)
def test_the_stages_show_a_spike_before_the_run(load, run_time_s, expected):
    assert plans_spike(resolve([DeclaredClass(name="Reader", load=load)], LoadOptions()), run_time_s) == expected


@pytest.mark.parametrize(
    ("end_s", "users", "faults", "verdict"),
    [
        (24.6, 1, (), "valid"),
        (26.5, 1, (), "unknown"),
        (24.6, 2, (), "unknown"),
        (24.6, 1, (Fault(10, 15),), "unknown"),
    ],
)
def test_one_request_that_is_not_yet_slow_may_be_unanswered_at_the_end(end_s, users, faults, verdict):
    """The rare request takes a second, and the one at 20 s hangs."""
    loads = Load(users=50, names=(READ,), rate=SPIKE), Load(users, (3, 3), (WRITE,), ramp_s=0)
    harms = Harm(Effect.SLOW, 0, 19, names=WRITE, delay_s=1), Harm(Effect.HOLD, 19, names=WRITE)
    assert play(Scenario(loads, harms=harms, faults=faults, run_time_s=end_s, within_s=20)).result.verdict == verdict


def test_a_later_spike_does_not_blame_the_fault_for_an_unrelated_slowdown():
    harms = (Harm(Effect.SLOW, 52, 62, delay_s=0.5),)
    run = run_of("2 for 62s, 4 for 3s, 2", harms=harms, faults=(Fault(8, 9),), run_time_s=80)
    assert run.result.verdict == "valid"


def test_a_name_that_works_is_not_untried_for_a_request_in_flight():
    run = run_of("0.5 for 20s, 1 for 4s, 0.5", server=Server(takes_s=1.9, spread=0), run_time_s=39.7)
    assert run.case.impacts[0].outages[READ].state is State.WORKS


def test_a_last_request_that_failed_was_not_in_flight():
    assert (
        run_of("1 for 20s, 2 for 2s, 1", harms=(Harm(Effect.FAIL, 24.5),), run_time_s=25.5).result.verdict == "unknown"
    )
