"""Lets the small model end and judge the load of a scenario, in place of the product."""

from collections.abc import Sequence

from swarmproof.records.measurements.latency import LatencyStore
from swarmproof.records.measurements.roles import Role
from swarmproof.records.run.faults import FaultRecord
from tests.judge.outages.simulator.play import Run, play
from tests.judge.outages.simulator.scenario import Scenario
from tests.judge.outages.simulator.truth import Health
from tests.judge.outages.simulator.world import World
from tests.judge.outages.simulator.yardstick import small_model

#: The model is asked so long after the deadline whether the load may end.
_ASKED_AFTER_S = (5, 7, 10, 15, 22, 30, 45, 60, 90, 120)


def by_small_model(run: Run) -> tuple[Health, str]:
    """Return the truth and the model's verdict. Without a run time, its load has another length, and its own truth."""
    if not run.scenario.run_time_s:
        run = play(run.scenario, _run_until_decided)
    records = _records(run.case.latency, run.case.faults_and_spikes, run.scenario.within_s)
    return run.truth.health, small_model.judge(records)


def _run_until_decided(world: World, scenario: Scenario) -> bool:
    for after_s in _ASKED_AFTER_S:
        world.run_until(scenario.deadline_s + after_s + 0.1)
        records = _records(world.latencies(), world.faults, scenario.within_s, world.start_s + world.now_s)
        if small_model.is_decided(records):
            return True
    return False


def _records(
    latency: LatencyStore, faults: Sequence[FaultRecord], within_s: float, end_s: float = 0
) -> small_model.Records:
    end_s = end_s or latency.span().end_s
    periods = [(fault.requested_ns / 1e9, fault.healed_ns / 1e9 if fault.healed_ns else end_s) for fault in faults]
    names = [name for name in latency.operations() if latency.evidence.role_of(name) in (Role.REQUEST, Role.PUSH)]
    return small_model.Records(
        latency.span().begin_s,
        end_s,
        within_s,
        sorted(periods),
        {name: list(latency.bursts(name)) for name in names},
        set(latency.rows_in(Role.PUSH)),
        latency.evidence.interruptions.rows(),
        [(stall.begin_s, stall.end_s) for stall in latency.evidence.stalls],
    )
