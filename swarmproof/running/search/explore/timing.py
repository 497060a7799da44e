"""When faults are injected and how long they last. The times follow what earlier runs measured on that service."""

import math
from collections import defaultdict
from dataclasses import dataclass, field, replace
from typing import Final

from swarmproof.faults.catalogue import CATALOGUE
from swarmproof.faults.recipes import Hold
from swarmproof.faults.scheduling.schedule import FaultSpec
from swarmproof.records.run.run_info import read_run_info
from swarmproof.records.run_directory import RunDirectory
from swarmproof.running.search.explore.candidates import Candidate
from swarmproof.running.search.explore.experiments import Experiment, Order
from swarmproof.running.search.trial import Trial

#: Load before the first fault: users connect, and ledgers prove their readers.
LEAD_S: Final = 3.0
#: Longer than common timeouts between services, and than the failover of most clusters.
FIRST_HOLD_S: Final = 5.0
#: Patroni's default lease is 30 s.
MAX_HOLD_S: Final = 45.0
BRIEF_HOLD_S: Final = 0.2
#: After a new leader is elected, clients need this long to find it and write there.
AFTER_FAILOVER_S: Final = 1.5
#: Load after the last heal, beyond the time that the service took to restart.
TAIL_S: Final = 3.0
#: A restart may take longer than the first start: there is data to recover, and the load competes with it.
_RESTART_FACTOR: Final = 1.5
#: Users that think for longer than this are not waited for.
MAX_CYCLE_S: Final = 15.0


@dataclass
class _Service:
    failover_s: float | None = None
    hold_s: float = FIRST_HOLD_S
    restart_s: float = 1.0
    #: How long it took to become ready in the run without faults.
    start_s: float = 0.0
    #: Even the longest hold caused no election.
    never_fails_over: bool = False
    #: The labels of the experiments from which it needed a long run to recover.
    slow_after: set[str] = field(default_factory=set)

    def heal_s(self, spec: FaultSpec) -> float:
        """How long it may take to be back after the end of that fault."""
        restarts = CATALOGUE[spec.kind].heal_word == "restart" or spec.kind.startswith("rolling")
        return max(self.restart_s, _RESTART_FACTOR * self.start_s if restarts else 0)

    def needs_long_run(self, label: str) -> bool:
        """One slow recovery is taken for that fault's, two for the service's."""
        return label in self.slow_after or len(self.slow_after) > 1


class Timing:
    """`cycle_s`: the time between two requests of a user."""

    def __init__(self, ramp_up_s: float, cycle_s: float, recovery_within_s: float) -> None:
        self._cycle_s = min(cycle_s, MAX_CYCLE_S)
        self._first_s = ramp_up_s + LEAD_S
        self._recovery_within_s = recovery_within_s
        self._services: dict[str, _Service] = defaultdict(_Service)

    def schedule(
        self, experiment: Experiment, *, scale: float = 1.0, delay_s: float = 0.0, long: bool = False
    ) -> tuple[list[FaultSpec], int]:
        """The faults and the run time. `scale` multiplies durations. A `long` run outlasts the recovery deadline."""
        specs: list[FaultSpec] = []
        at_s, end_s = self._first_s + delay_s, 0.0
        holds = [self._hold_s(fault, scale) for fault in experiment.faults]
        if experiment.order is Order.DURING:
            holds[0] = max(holds[0] or 0, 1 + (holds[1] or 0))
        for fault, hold_s in zip(experiment.faults, holds, strict=True):
            service = self._services[fault.service]
            specs.append(replace(fault.spec, at_s=round(at_s, 2), heal_after_s=hold_s))
            turns = fault.size if fault.spec.kind.startswith("rolling") else 1
            each_s = (service.heal_s(fault.spec) + (service.failover_s or 0) * (turns > 1)) * (2 if long else 1)
            end_s = max(end_s, at_s + (hold_s or 0) + turns * each_s + (turns - 1))
            at_s += 1 if experiment.order is Order.DURING else (hold_s or 0) + service.heal_s(fault.spec)
        long = long or any(self._services[one.service].needs_long_run(experiment.label) for one in experiment.faults)
        return specs, math.ceil(end_s + TAIL_S + self._cycle_s + (self._recovery_within_s if long else 0))

    def learn_starts(self, trial: Trial) -> None:
        """Of the run without faults."""
        for target in read_run_info(RunDirectory(trial.directory)).targets:
            self._services[target.name].start_s = target.start_s or 0.0

    def learn_restart(self, fault: Candidate, hold_s: float, trial: Trial) -> None:
        """Of a run with one fault."""
        outages = trial.result.outages if trial.result is not None else ()
        if outages and outages[0].healed_after_s is not None:
            service = self._services[fault.service]
            service.restart_s = min(MAX_HOLD_S, max(service.restart_s, outages[0].healed_after_s - hold_s))

    def learn_failover(self, fault: Candidate, hold_s: float | None, trial: Trial) -> bool:
        """Of a run with one fault. Returns whether to repeat it, since it was too short for a failover."""
        if trial.result is None or not trial.result.outages or hold_s is None:
            return False
        service, outage = self._services[fault.service], trial.result.outages[0]
        if not fault.replaces_leader or service.never_fails_over:
            return False
        if outage.new_leader_s is not None and outage.new_leader_s < hold_s:
            service.failover_s = max(service.failover_s or 0, outage.new_leader_s)
            service.hold_s = min(MAX_HOLD_S, 1.5 * service.failover_s + AFTER_FAILOVER_S)
            return outage.new_leader_s + AFTER_FAILOVER_S / 2 > hold_s and hold_s < service.hold_s
        if hold_s >= MAX_HOLD_S:
            service.never_fails_over = True
            service.hold_s = 1.5 * service.failover_s + AFTER_FAILOVER_S if service.failover_s else FIRST_HOLD_S
            return False
        service.hold_s = min(MAX_HOLD_S, 3 * hold_s)
        return True

    def note_slow_recovery(self, experiment: Experiment) -> None:
        for fault in experiment.faults:
            self._services[fault.service].slow_after.add(experiment.label)

    def _hold_s(self, fault: Candidate, scale: float) -> float | None:
        if fault.hold is Hold.NONE:
            return None
        hold_s = BRIEF_HOLD_S if fault.hold is Hold.BRIEF else self._services[fault.service].hold_s
        return round(max(0.1, min(MAX_HOLD_S, hold_s * scale)), 1)


def recovered_only_after(trial: Trial, run_time_s: float) -> bool:
    """Whether it recovered, too late for a run of that length to show it.

    Only that explains such a run's unknown verdict. After a quick recovery, the other may have been stuck for good.
    """
    outages = trial.result.outages if trial.result is not None else ()
    ends_s = [one.elapsed_s + one.recovery_s for one in outages if one.elapsed_s and one.recovery_s is not None]
    return trial.has_recovered and max(ends_s, default=0) > run_time_s - TAIL_S / 2
