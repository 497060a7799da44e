"""Measures steps in one running load, and completes them when that has its verdict.

    change of the level | users join | --warm-up | the times settle | measured for --hold, or until it has its requests

While the load runs, nobody knows its verdict, nor which requests will never end. So its steps are read twice.
"""

import math
from dataclasses import replace
from typing import Final

from swarmproof.core.exit_codes import EXIT_HARNESS
from swarmproof.records.run_directory import slug_of
from swarmproof.supervisor.search.capacity.bracket import GROWTH
from swarmproof.supervisor.search.capacity.goal import FAULT_AT_S, Goal
from swarmproof.supervisor.search.capacity.joining import FIRST_BATCH, UserJoining
from swarmproof.supervisor.search.capacity.live_load import LiveLoad, LoadEnded
from swarmproof.supervisor.search.capacity.loads import LevelStage, level_text, plan_for
from swarmproof.supervisor.search.capacity.overload import (
    WATCHED_HOLDS,
    OverloadRecovery,
    calm_since,
    judge,
    period_s,
)
from swarmproof.supervisor.search.capacity.sample_size import MIN_REQUESTS, stays_missed
from swarmproof.supervisor.search.capacity.step import (
    CONFIRM,
    DRAIN,
    CapacityStep,
    contents_of,
    read_step,
    read_step_so_far,
)
from swarmproof.supervisor.search.capacity.window import MeasuredWindow
from swarmproof.supervisor.search.series import OutOfTime, RunSeries

CONFIRMING_HOLDS: Final = 3
#: A pass on the way up is lengthened only so far, since a confirmation follows. So is a step without any sample,
#: and times get as long to settle.
MAX_STRETCH_S: Final = 30.0
#: The folder of a run that has a plan for each of its steps.
STEPS: Final = "steps"
_CUT: Final = "the load ended before the step did"


def needed_s(step: CapacityStep, *, is_ascending: bool = False) -> float:
    """Estimate for how long a step must be measured in all; 0 if its outcome can be used as it is."""
    size = step.size
    if size is None or size.share >= 1:
        return 0.0
    if not size.present:
        return MAX_STRETCH_S if step.measured_s < MAX_STRETCH_S else 0.0
    each_s = step.measured_s / size.present
    if not step.passed:  # a few more bad samples may decide it, long before it has them all
        return min(each_s * size.needed, max(MAX_STRETCH_S, GROWTH * step.measured_s))
    if step.purpose == CONFIRM:
        return each_s * size.needed
    enough = min(MIN_REQUESTS, step.users) if is_ascending else MIN_REQUESTS
    is_short = size.present < enough and step.measured_s < MAX_STRETCH_S
    return min(each_s * enough, MAX_STRETCH_S) if is_short else 0.0


class LoadStepper:
    """`steps` are those of the whole search; it adds its own. Methods that wait raise OutOfTime."""

    def __init__(self, series: RunSeries, goal: Goal, steps: list[CapacityStep], label: str, first: LevelStage) -> None:
        """`first.duration_s` is for how long a light load is held at the start, while the faults take effect."""
        self._series, self._goal, self._all = series, goal, steps
        self._label, self._lead_in = label, first
        self.steps: list[CapacityStep] = []

    def start(self, users: int, highest: float) -> None:
        level = self._lead_in.level if self._goal.by_rate else min(self._lead_in.level, FIRST_BATCH)
        users = users if self._goal.shares else min(users, FIRST_BATCH) if self._goal.by_rate else int(level)
        self.load = LiveLoad(self._series, self._goal, self._label, level, users, highest=highest)
        self._joining = UserJoining(self.load, self._goal)

    def measure(self, level: float, users: int, purpose: str, cycle_s: float, *, is_ascending: bool) -> CapacityStep:
        """`cycle_s` is the time between two requests of a user in a closed load.

        On the way up, a step may have fewer users than `level`, if those already break a limit.
        """
        goal, load, last = self._goal, self.load, next(reversed(self.steps), None)
        hold_s = math.ceil(max(goal.hold_s, min(2 * cycle_s, MAX_STRETCH_S)))
        step = self._new_step(level, users, purpose)
        try:
            if purpose == CONFIRM and last and last.passed and (last.level, load.level) == (level, level):
                step = replace(step, users=load.users, begin_s=last.begin_s, seconds=last.seconds)
            else:
                self._await_faults()
                stop = self._is_broken if is_ascending and not goal.by_rate else bool
                level, ready_s = self._joining.reach(level, users, min(cycle_s, MAX_STRETCH_S), stop)
                start = math.ceil(ready_s + goal.warm_up_s)
                step = replace(step, level=level, users=load.users, begin_s=ready_s, seconds=(start, start))
                step = self._settle(step, hold_s)
            hold_s *= CONFIRMING_HOLDS if purpose == CONFIRM else 1
            step = self._hold(step, hold_s, is_ascending=is_ascending and not goal.by_rate)
        except LoadEnded:
            step.is_cut, step.doubt = True, _CUT
        return self._add(step)

    def drain(self, level: float, users: int, capacity_per_s: float, within_s: float) -> CapacityStep:
        """Hold a light load until it meets the limits again. The step has the last seconds of that."""
        load, length = self.load, period_s(capacity_per_s)
        step = self._new_step(level, users, DRAIN)
        try:
            self._await_faults()
            step.begin_s, step.users = self._joining.reach(level, users).at_s, load.users
            first, within_s = math.ceil(step.begin_s), max(within_s, WATCHED_HOLDS * length)
            while True:
                end = load.advance()
                calm_s = calm_since(load.contents.latency, self._goal, level, range(first, end), length)
                if calm_s is not None or end - first >= within_s:
                    break
            step = self._read(step, end - math.ceil(self._goal.hold_s) if calm_s is None else calm_s, end)
        except LoadEnded:
            step.is_cut, step.doubt = True, _CUT
        return self._add(step)

    def overload(self, overload: LevelStage, after: LevelStage, users: int, capacity_per_s: float) -> OverloadRecovery:
        """Hold both stages, and see whether the system recovers in the second. Call `end` next."""
        goal, load = self._goal, self.load
        try:
            self._await_faults()
            self._await(self._joining.reach(overload.level, users).at_s + overload.duration_s)
            ended_s = self._joining.reach(after.level, users if goal.by_rate else int(after.level)).at_s
            end = self._await(math.ceil(ended_s) + after.duration_s)
        except LoadEnded:
            return OverloadRecovery(load.trial, overload, after, None, reason="the run ended early")
        found = judge(load.contents.latency, goal, (overload, after), (ended_s, end), capacity_per_s)
        watched = self._read(CapacityStep(after.level, load.users, DRAIN, load.trial), math.ceil(ended_s), end)
        if found[0] is False and watched.generator:
            found = None, None, f"the load generator {watched.generator}"
        return OverloadRecovery(load.trial, overload, after, *found)

    def end(self) -> None:
        """End the load, and read its steps again. Errors: HarnessError, PlanError."""
        try:
            self.load.end()
            self._read_again()
        except BaseException:
            self._leave_unproven()
            raise

    def _read_again(self) -> None:
        trial = self.load.trial
        contents = None if trial.result is None else contents_of(trial)
        for step in self.steps:
            was_rising = step.is_cut and step.level > self.load.level
            is_last = step is self.steps[-1] and (step.level == self.load.level or was_rising)
            earlier = self._all[: next(place for place, one in enumerate(self._all) if one is step)]
            read_step(step, self._goal, contents, earlier, is_last=is_last, is_alone=is_last and not self.steps[1:])

    def abandon(self, cause: BaseException) -> None:
        self._leave_unproven()
        self.load.abandon(cause)

    def _new_step(self, level: float, users: int, purpose: str) -> CapacityStep:
        """If the load ends before it is measured, it has the seconds from now on."""
        now = math.ceil(self.load.known_s)
        return CapacityStep(level, users, purpose, self.load.trial, begin_s=now, seconds=(now, now))

    def _leave_unproven(self) -> None:
        trial = self.load.trial
        for step in self.steps:
            if step.passed or step.is_cut:
                has_error = trial.exit_code == EXIT_HARNESS and trial.reason
                step.doubt = f"{trial.headline}: {trial.reason}" if has_error else "its run has no verdict"

    def _await(self, until_s: float) -> int:
        while self.load.known_s < until_s:
            self.load.advance()
        return math.floor(self.load.known_s)

    def _await_faults(self) -> None:
        if self._goal.faults:
            self.load.advance()
            self._await(self.load.start_s + FAULT_AT_S + self._lead_in.duration_s)

    def _window(self, start: int, end: int) -> MeasuredWindow:
        return MeasuredWindow(self.load.contents.latency, start, end, end)

    def _is_broken(self) -> bool:
        """Whether the last second broke a limit."""
        end = math.floor(self.load.known_s)
        window = self._window(end - 1, end)
        return any(window.successes()) and any(window.breaches(self._goal, None, needs_samples=False))

    def _read(self, step: CapacityStep, start: int, end: int) -> CapacityStep:
        fresh = CapacityStep(step.level, step.users, step.purpose, step.trial, begin_s=step.begin_s)
        fresh.seconds = start, end
        return read_step_so_far(fresh, self._goal, self.load.contents, self._all)

    def _settle(self, step: CapacityStep, hold_s: int) -> CapacityStep:
        """Return the step with its first `hold_s` seconds in which the times have settled."""
        start = step.seconds[0]
        latest = start + MAX_STRETCH_S
        while True:
            end = self._await(start + hold_s)
            found = self._read(step, start, end)
            if start >= latest or self._has_settled(found):
                return found
            start += 1

    def _has_settled(self, step: CapacityStep) -> bool:
        """Times that rise under a rate are a backlog, and those that fall while they meet the limits decide nothing."""
        window = self._window(*step.seconds)
        if step.breaches:
            return window.first_sent_s() >= step.begin_s and not window.is_falling()
        return self._goal.by_rate or not window.growth()

    def _hold(self, step: CapacityStep, hold_s: int, *, is_ascending: bool) -> CapacityStep:
        """Measure on, until the step is long enough or has surely failed, and has enough requests."""
        start, end = step.seconds
        while end < start + hold_s and not stays_missed(self._window(start, end), self._goal, hold_s / (end - start)):
            end = self._await(end + 1)
        present, grown_s = -1, end
        while True:
            end = self._await(end)
            step = self._read(step, start, end)
            if not (length_s := needed_s(step, is_ascending=is_ascending)) or step.size is None:
                return step
            if step.size.present > present:
                present, grown_s = step.size.present, end
            elif end - grown_s > 2 * MAX_STRETCH_S:
                step.doubt = f"{present} samples are too few to decide, and no further ones came"
                return step
            if step.passed and length_s - step.measured_s > self._series.left_s:
                raise OutOfTime
            end += 1

    def _add(self, step: CapacityStep) -> CapacityStep:
        """Add the step to the search, with a plan that has only its level."""
        goal, load = self._goal, self.load
        self.steps.append(step)
        self._all.append(step)
        step.label = f"{step.purpose} {level_text(goal, step.level)}"
        per_s = round(min(self._joining.users_per_s, step.users), 2) or 0.01
        warm_up_s = math.ceil(step.users / per_s + max(goal.warm_up_s, step.seconds[0] - step.begin_s))
        stages = [LevelStage(step.level, warm_up_s + max(math.ceil(goal.hold_s), step.seconds[1] - step.seconds[0]))]
        if goal.faults:
            stages.insert(0, self._lead_in._replace(duration_s=FAULT_AT_S + self._lead_in.duration_s))
        values = plan_for(self._series.base, goal, step.label, stages, step.users, joining=(per_s, warm_up_s))
        step.plan = load.trial.directory / STEPS / f"{len(self._all):02}-{slug_of(step.label)}.toml"
        step.plan.parent.mkdir(exist_ok=True)
        self._series.write_plan(step.plan, values)
        return step
