"""Runs the steps that the bracket asks for: each in a new run, long enough, with enough users and no old backlog."""

import math
from typing import Final

from swarmproof.core.exit_codes import EXIT_HARNESS
from swarmproof.records.rates import MAX_RATE_PER_S
from swarmproof.supervisor.search.capacity.bracket import GROWTH, RESOLUTION, Bracket
from swarmproof.supervisor.search.capacity.goal import FAULT_AT_S, Goal
from swarmproof.supervisor.search.capacity.loads import LevelStage, level_text, per_second, run_stages
from swarmproof.supervisor.search.capacity.overload import WATCHED_HOLDS, OverloadRecovery, read_recovery, stages_for
from swarmproof.supervisor.search.capacity.sample_size import MIN_REQUESTS
from swarmproof.supervisor.search.capacity.step import CapacityStep, read_step
from swarmproof.supervisor.search.capacity.users import UserEstimate
from swarmproof.supervisor.search.harness_errors import HarnessError
from swarmproof.supervisor.search.series import RunSeries
from swarmproof.supervisor.search.trial import SeriesTrial
from swarmproof.targets.runtime.errors import TargetError

FIRST_RATE_PER_S: Final = 20.0
FIRST_USERS: Final = 4
CONFIRMING_HOLDS: Final = 3
#: A pass on the way up is lengthened only so far, since a confirmation follows. So is a step without any sample.
MAX_STRETCH_S: Final = 30.0
#: Users' pauses vary, and a step that is just too short has to be repeated.
_HOLD_MARGIN: Final = 1.25
#: The first step under --fault waits this long for a failover. Later ones wait as long as it took.
FIRST_FAILOVER_S: Final = 10
#: How many light runs may pass until a system that we did not start has worked off its backlog.
DRAIN_ATTEMPTS: Final = 8
#: A backlog shorter than this is gone by the time that the next run has started.
DRAINED_S: Final = 0.5
DRAIN: Final = "drain"


class SearchStuck(Exception):
    """The search cannot go on; the text says why."""


def longer_hold_s(step: CapacityStep, hold_s: float) -> float:
    """Return for how long to repeat a step that has too few samples; 0 if its outcome can be used."""
    size = step.size
    if size is None or size.share >= 1 or step.purpose == DRAIN:
        return 0.0
    if not size.present:
        return MAX_STRETCH_S if hold_s < MAX_STRETCH_S else 0.0
    each_s = _HOLD_MARGIN * max(hold_s, step.measured_s) / size.present
    if not step.passed:  # a few more bad samples may decide it, long before it has them all
        return min(each_s * size.needed, max(MAX_STRETCH_S, GROWTH * hold_s))
    if step.purpose == "confirm":
        return each_s * size.needed
    is_short = size.present < MIN_REQUESTS and hold_s * _HOLD_MARGIN < MAX_STRETCH_S
    return min(each_s * MIN_REQUESTS, MAX_STRETCH_S) if is_short else 0.0


class CapacityFinder:
    def __init__(self, series: RunSeries, goal: Goal) -> None:
        self._series, self.goal = series, goal
        self.steps: list[CapacityStep] = []
        self.bracket: Bracket[CapacityStep] = Bracket(self._measure, whole=not goal.by_rate)
        self.recovery: OverloadRecovery | None = None
        #: Why a system that we did not start failed under light load after an overload.
        self.still_failing = ""
        self._failover_s: int | None = None
        plan = series.base.plan
        # A plan's services are started anew for each step, unless the load goes to some other address.
        self._is_ours = bool(plan.target) and (not plan.load.host or bool(plan.check_references()))
        self._users = UserEstimate(plan, goal, self.steps)
        series.remaining_s = self._remaining_s

    def search(self) -> None:
        """Errors: OutOfTime, HarnessError, PlanError, TargetError."""
        goal = self.goal
        if goal.by_rate:
            start = min(FIRST_RATE_PER_S, goal.max_rate_per_s)
        else:  # nobody knows yet how many requests a user sends
            start = min(goal.max_users, 1 if goal.max_rate_per_s < MAX_RATE_PER_S else FIRST_USERS)
        try:
            self.bracket.search(start)
            self._overload()
        except SearchStuck as error:
            self.still_failing = str(error)
        except HarnessError as error:
            self._check_started(error.trial)
            raise

    def _check_started(self, trial: SeriesTrial) -> None:
        """Errors: TargetError if the first step sent no load, which leaves nothing to summarize."""
        if trial.exit_code == EXIT_HARNESS and not self.steps and not (trial.result and trial.result.total.count):
            raise TargetError(trial.reason)

    def _measure(self, level: float, confirming: bool) -> CapacityStep:
        purpose = "confirm" if confirming else "search"
        step = self._step(level, purpose)
        while self._users.raise_after(step):
            fewer, step = step, self._step(level, purpose)
            self._users.compare(fewer, step)
        self._users.blame(step)
        return step

    def _step(self, level: float, purpose: str) -> CapacityStep:
        """Run a step, and repeat it for longer until it has enough requests. The budget ends that."""
        hold_s = self._hold_s(level)
        if purpose == DRAIN:
            return self._run(level, purpose, hold_s / 2)[0]
        self._drain()
        if purpose == "confirm":
            hold_s = max(CONFIRMING_HOLDS * hold_s, self._confirming_s(level))
        while True:
            step, hold_s = self._run(level, purpose, hold_s)
            if not hold_s:
                return step

    def _confirming_s(self, level: float) -> float:
        """Estimate from the last passing step how long this level takes to have enough requests."""
        for step in reversed(self.steps):
            if step.passed and step.size and step.size.present:
                return _HOLD_MARGIN * step.measured_s / step.size.share * step.level / level
        return 0.0

    def _run(self, level: float, purpose: str, hold_s: float) -> tuple[CapacityStep, float]:
        """Return the step, and the hold with which to repeat it, or 0."""
        goal, cycle_s = self.goal, self._cycle_s()
        warm_up_s = goal.warm_up_s + (0 if goal.by_rate else min(cycle_s, MAX_STRETCH_S))
        stages = [*self._lead_in(level), LevelStage(level, math.ceil(warm_up_s + hold_s + 0.4))]
        users = self._users.count_for(level)
        trial = run_stages(
            self._series, goal, f"{purpose} {level_text(goal, level)}", stages, users, warm_up_s=warm_up_s
        )
        self._check_started(trial)
        skipped_s = sum(stage.duration_s for stage in stages[:-1]) + warm_up_s
        step = read_step(CapacityStep(level, users, purpose, trial), goal, skipped_s, self.steps)
        if not self.steps and step.fail_ratio == 1 and step.failure:
            raise TargetError(f"no request succeeded at {level_text(goal, level)}: {step.failure}")
        self._learn_from(step)
        if (longer_s := longer_hold_s(step, hold_s)) and step.size:
            step.doubt = f"{step.size.present} samples are too few to decide; it needs a longer step"
        elif step.has_stalled and not any(earlier.has_stalled for earlier in self.steps[-1:]):
            longer_s = hold_s
        self.steps.append(step)
        reason = f": {step.reason}" if step.reason else ""
        delivered = (
            level_text(goal, step.throughput_per_s) if goal.by_rate else f"{per_second(step.throughput_per_s)}/s"
        )
        self._series.say(f"     {step.outcome}, {delivered} {goal.outcome}{reason}")
        return step, longer_s

    def _learn_from(self, step: CapacityStep) -> None:
        """Set how far the next step may go, and how long it waits for a failover."""
        goal, trial = self.goal, step.trial
        step.ceiling = self._ceiling(step)
        if not goal.by_rate and step.throughput_per_s:  # users that think for long would take many steps to matter
            step.growth = max(GROWTH, min(GROWTH**3, GROWTH * FIRST_RATE_PER_S / step.throughput_per_s))
        if goal.faults and self._failover_s is None and step.passed and trial.result is not None:
            times = [outage.recovery_s or outage.new_leader_s or 0 for outage in trial.result.outages]
            self._failover_s = math.ceil(1.5 * max(times, default=0)) + 1

    def _drain(self) -> None:
        """After an overload, wait until the lightest load passes again."""
        lightest = min((step.level for step in self.steps if step.passed), default=None)
        if self._is_ours or lightest is None or self.steps[-1].passed:
            return
        *earlier, last = self.steps
        if last.level < max(step.level for step in earlier) and last.service_s < DRAINED_S and not last.fail_ratio:
            return
        for _ in range(DRAIN_ATTEMPTS):
            if (step := self._step(lightest, DRAIN)).passed:
                return
        raise SearchStuck(f"at {level_text(self.goal, lightest)}, which passed before, {step.reason}")

    def _overload(self) -> None:
        passing, failing = self.bracket.passing, self.bracket.failing
        if passing is None or failing is None or failing.doubt:
            return
        self._drain()
        highest = max(failing.level, passing.ceiling)
        stages = stages_for(self.goal, passing.level, failing.level, highest, math.ceil(self._hold_s(passing.level)))
        stages = [*self._lead_in(stages[0].level), *stages]
        label = f"overload {level_text(self.goal, stages[-2].level)}"
        trial = run_stages(self._series, self.goal, label, stages, self._users.count_for(stages[-2].level))
        self.recovery = read_recovery(trial, self.goal, stages, passing.throughput_per_s)
        self._series.say(f"     {'recovered' if self.recovery.recovers else self.recovery.reason}")

    def _lead_in(self, level: float) -> list[LevelStage]:
        """Faults are injected under a light load, so that their outage leaves no backlog."""
        light = min(level, FIRST_RATE_PER_S if self.goal.by_rate else FIRST_USERS)
        return (
            [LevelStage(light, math.ceil(FAULT_AT_S) + (self._failover_s or FIRST_FAILOVER_S))]
            if self.goal.faults
            else []
        )

    def _cycle_s(self) -> float:
        """The time between two requests of a user in a closed load, without overload."""
        measured = [step.level / step.throughput_per_s for step in self.steps if step.throughput_per_s]
        if self.goal.by_rate or not self.steps:
            return 0.0
        return min(measured, default=MAX_STRETCH_S / 2)

    def _hold_s(self, level: float) -> float:
        cycle_s = self._cycle_s()
        needed_s = _HOLD_MARGIN * MIN_REQUESTS / level * (1 if self.goal.by_rate else cycle_s)
        return max(self.goal.hold_s, min(MAX_STRETCH_S, max(needed_s, 2 * cycle_s)))

    def _ceiling(self, step: CapacityStep) -> float:
        goal = self.goal
        if goal.by_rate:
            return goal.max_rate_per_s
        if step.generator or not step.throughput_per_s:  # more users would only queue in the generator
            return step.level
        by_rate = step.level * goal.max_rate_per_s / step.throughput_per_s
        return min(goal.max_users, by_rate if by_rate > step.level * RESOLUTION else step.level)

    def _remaining_s(self) -> float:
        bracket, hold_s = self.bracket, self.goal.hold_s
        if bracket.is_confirmed:
            steps = 0.0
        elif bracket.passing is None or bracket.failing is None:
            steps = max(1, 4 - len(self.steps)) + 3
        else:
            width = math.log(bracket.failing.level / bracket.passing.level) / math.log(RESOLUTION)
            steps = min(3, math.ceil(math.log2(max(1.0, width))))
        cost_s = self._series.cost_s
        confirming_s = 0 if bracket.is_confirmed else cost_s(CONFIRMING_HOLDS * hold_s + 2)
        return steps * cost_s(hold_s + 2) + confirming_s + cost_s((WATCHED_HOLDS + 1) * hold_s + 3)
