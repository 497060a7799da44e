"""When faults are injected and how long they last. The times follow what earlier runs measured on that service."""

from collections import defaultdict
from dataclasses import dataclass, replace
from typing import Final

from swarmproof.faults.recipes import Hold
from swarmproof.faults.schedule import FaultSpec
from swarmproof.supervisor.search.explore.candidates import FaultCandidate
from swarmproof.supervisor.search.explore.experiments import Experiment, PairTiming
from swarmproof.supervisor.search.trial import SeriesTrial

#: Load before the first fault: users connect, and ledgers prove their readers.
LEAD_S: Final = 3.0
#: Longer than common timeouts between services, and than the failover of most clusters.
FIRST_HOLD_S: Final = 5.0
#: Patroni's default lease is 30 s.
MAX_HOLD_S: Final = 45.0
BRIEF_HOLD_S: Final = 0.2
#: After a new leader is elected, clients need this long to find it and write there.
AFTER_FAILOVER_S: Final = 1.5
#: Between the two faults of a combination. The engine also waits until an earlier victim is back.
_GAP_S: Final = 1.0


@dataclass
class _ServiceTimes:
    failover_s: float | None = None
    hold_s: float = FIRST_HOLD_S
    #: Even the longest hold caused no election.
    never_fails_over: bool = False


class FaultTiming:
    """`ramp_up_s`: when the users have started and are warm."""

    def __init__(self, ramp_up_s: float) -> None:
        self._first_s = ramp_up_s + LEAD_S
        self._services: dict[str, _ServiceTimes] = defaultdict(_ServiceTimes)

    def faults(self, experiment: Experiment, *, scale: float = 1.0, delay_s: float = 0.0) -> list[FaultSpec]:
        """Return its faults with their times. `scale` multiplies durations."""
        specs: list[FaultSpec] = []
        at_s = self._first_s + delay_s
        holds = [self._hold_s(fault, scale) for fault in experiment.faults]
        if experiment.order is PairTiming.DURING:
            holds[0] = max(holds[0] or 0, _GAP_S + (holds[1] or 0))
        for fault, hold_s in zip(experiment.faults, holds, strict=True):
            specs.append(replace(fault.spec, at_s=round(at_s, 2), heal_after_s=hold_s))
            at_s += _GAP_S if experiment.order is PairTiming.DURING else (hold_s or 0) + _GAP_S
        return specs

    def learn_failover(self, fault: FaultCandidate, hold_s: float | None, trial: SeriesTrial) -> bool:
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

    def _hold_s(self, fault: FaultCandidate, scale: float) -> float | None:
        if fault.hold is Hold.NONE:
            return None
        hold_s = BRIEF_HOLD_S if fault.hold is Hold.BRIEF else self._services[fault.service].hold_s
        return round(max(0.1, min(MAX_HOLD_S, hold_s * scale)), 1)
