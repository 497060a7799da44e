"""`explore` predicted its run times up to 0.2.0. Its runs now end by themselves."""

import math

from swarmproof.faults.scheduling.schedule import FaultSpec
from swarmproof.running.search.explore.candidates import Candidate
from swarmproof.running.search.explore.experiments import Experiment
from swarmproof.running.search.explore.timing import FaultTiming
from swarmproof.running.search.trial import Trial

TAIL_S = 3.0


class Timing(FaultTiming):
    """Its run times always pass the deadline, and allow for the slowest restart of any service."""

    def __init__(self, ramp_up_s: float, cycle_s: float, recovery_within_s: float) -> None:
        super().__init__(ramp_up_s)
        self._tail_s, self._restart_s = TAIL_S + cycle_s + recovery_within_s, 1.0

    def schedule(
        self, experiment: Experiment, *, scale: float = 1.0, delay_s: float = 0.0, long: bool = False
    ) -> tuple[list[FaultSpec], int]:
        specs = self.faults(experiment, scale=scale, delay_s=delay_s)
        end_s = max((spec.end_s for spec in specs), default=0.0)
        return specs, math.ceil(end_s + (self._restart_s + self._tail_s) * (2 if long else 1))

    def learn_starts(self, trial: Trial) -> None:
        starts_s = (target.start_s or 0.0 for target in trial.read_info().targets)
        self._restart_s = max([self._restart_s, *starts_s])

    def learn_restart(self, fault: Candidate, hold_s: float, trial: Trial) -> None:
        for outage in trial.result.outages if trial.result is not None else ():
            self._restart_s = max(self._restart_s, (outage.healed_after_s or 0.0) - hold_s)

    def note_slow_recovery(self, experiment: Experiment) -> None:
        """Every run is long enough for one."""


def recovered_only_after(trial: Trial, run_time_s: float) -> bool:
    """Whether it recovered, too late for a run of that length to show it."""
    outages = trial.result.outages if trial.result is not None else ()
    ends_s = [one.elapsed_s + one.recovery_s for one in outages if one.elapsed_s and one.recovery_s is not None]
    return trial.has_recovered and max(ends_s, default=0) > run_time_s - TAIL_S / 2
