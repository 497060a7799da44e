"""Has the steps measured that the bracket asks for: in one load if it can, with enough users and no old backlog."""

import math
from collections.abc import Iterator
from contextlib import contextmanager
from itertools import takewhile
from typing import Final

from swarmproof.core.exit_codes import EXIT_HARNESS
from swarmproof.records.rates import MAX_RATE_PER_S
from swarmproof.report.numbers import in_words
from swarmproof.supervisor.search.capacity.bracket import GROWTH, OVERSHOOT, RESOLUTION, Bracket
from swarmproof.supervisor.search.capacity.goal import Goal
from swarmproof.supervisor.search.capacity.loads import KERNEL_TIMES_BELOW_PER_S, LevelStage, level_text, per_second
from swarmproof.supervisor.search.capacity.overload import (
    CLEAR_OVERLOAD,
    NORMAL,
    OVERLOAD,
    WATCHED_HOLDS,
    OverloadRecovery,
    rounded,
    with_verdict,
)
from swarmproof.supervisor.search.capacity.step import CONFIRM, DRAIN, SEARCH, CapacityStep
from swarmproof.supervisor.search.capacity.stepper import CONFIRMING_HOLDS, MAX_STRETCH_S, LoadStepper
from swarmproof.supervisor.search.capacity.users import UserEstimate
from swarmproof.supervisor.search.harness_errors import HarnessError, is_bug
from swarmproof.supervisor.search.series import OutOfTime, RunSeries
from swarmproof.supervisor.search.trial import SeriesTrial
from swarmproof.targets.runtime.errors import TargetError

FIRST_RATE_PER_S: Final = 20.0
FIRST_USERS: Final = 4
#: The first step under --fault waits this long for a failover. Later ones wait as long as it took.
FIRST_FAILOVER_S: Final = 10
#: For how long a system that we did not start gets the lightest load to work off its backlog.
DRAIN_WITHIN_S: Final = 45.0
#: A backlog shorter than this is gone by the time that the next step is measured.
DRAINED_S: Final = 0.5
#: Requests queue if they take so many times as long as in the quickest step. A collapse is at least as great.
_SLOWER: Final = 1.5
#: Smaller differences between times come and go with the load on the machine.
_NOTICEABLE_S: Final = 0.002


class SearchStuck(Exception):
    """The search cannot go on; the text says why."""


class _Restarted(Exception):
    """The bracket has steps of services that had collapsed, so the search begins again."""


def _is_slower(after: CapacityStep, before: CapacityStep, *, by_rate: bool) -> bool:
    """Whether even quick requests take clearly longer after an overload than before it, and no queue explains that."""
    if not (after.p50_s and before.p50_s) or after.quick_s < _SLOWER * before.quick_s + _NOTICEABLE_S:
        return False
    # By Little's law, a request finds `rate * time` others. If it waits for them all, this is the time of each.
    after_s = after.p50_s / (1 + after.requests_per_s * after.p50_s)
    before_s = before.p50_s / (1 + before.requests_per_s * before.p50_s)
    return (by_rate and after.level <= before.level) or after_s > _SLOWER * before_s


class CapacityFinder:
    def __init__(self, series: RunSeries, goal: Goal) -> None:
        self._series, self.goal = series, goal
        self.steps: list[CapacityStep] = []
        self.bracket: Bracket[CapacityStep] = Bracket(self._measure, whole=not goal.by_rate)
        self.recovery: OverloadRecovery | None = None
        #: Why a system that we did not start still failed after an overload.
        self.still_failing = ""
        #: Which load a plan's services no longer carried after an overload.
        self.lost_load = ""
        self._failover_s: int | None = None
        self._stepper: LoadStepper | None = None
        #: Otherwise each step has a run of its own.
        self._shares_load = False
        #: The overloads among the steps after which the limits were met again.
        self._recoveries: list[OverloadRecovery] = []
        #: Why the services were started anew, for each overload after which they were.
        self.restarts: list[str] = []
        plan = series.base.plan
        # A new run starts a plan's services anew, unless the load goes to some other address.
        self._is_ours = bool(plan.target) and (not plan.load.host or bool(plan.check_references()))
        self._users = UserEstimate(plan, goal, self.steps)
        series.remaining_s = self._remaining_s

    def search(self) -> None:
        """Errors: OutOfTime, HarnessError, PlanError, TargetError."""
        try:
            with self.one_load():
                self._find()
            if self.bracket.is_confirmed and (passing := self.bracket.passing) and not passing.passed:
                self._find_without(passing)
        except SearchStuck as error:
            self.still_failing = str(error)
        except HarnessError as error:
            self._check_started(error.trial)
            raise

    @contextmanager
    def one_load(self) -> Iterator[None]:
        """Let the steps in this block share a load, unless each needs its own fault."""
        self._shares_load = not self.goal.faults
        try:
            with self._ending_on_error():
                yield
                self._end_load()
        finally:
            self._shares_load = False

    @contextmanager
    def _ending_on_error(self) -> Iterator[None]:
        """After the budget, a first Ctrl-C or a bug in the search, the steps so far still get their verdict."""
        try:
            yield
        except BaseException as error:
            stepper, self._stepper = self._stepper, None
            is_load_intact = isinstance(error, OutOfTime | KeyboardInterrupt | SearchStuck) or is_bug(error)
            if stepper and stepper.steps and is_load_intact:
                self._series.say("     ending the load; its verdict follows")
                stepper.end()
            elif stepper:
                stepper.abandon(error)
            raise

    def _find(self) -> None:
        goal = self.goal
        if goal.by_rate:
            start = min(FIRST_RATE_PER_S, goal.max_rate_per_s)
        else:  # nobody knows yet how many requests a user sends
            start = min(goal.max_users, 1 if goal.max_rate_per_s < MAX_RATE_PER_S else FIRST_USERS)
        try:
            self.bracket.search(start)
        except _Restarted:
            self._shares_load = False  # a drain does not show this collapse, so each step gets new services
            self.bracket = Bracket(self._measure, whole=self.bracket.whole)
            self.bracket.search(start)
        if not self.lost_load:
            self.test_overload()

    def _find_without(self, revoked: CapacityStep) -> None:
        """The end of the shared load has shown a problem, but not which step had it. Separate runs can tell."""
        self._series.say(f"     {revoked.label} does not count: {revoked.reason}")
        self.bracket.is_confirmed = False
        if (step := self._measure(revoked.level, True)).passed:
            self.bracket.passing, self.bracket.is_confirmed = step, True
        else:
            self.bracket, self.recovery = Bracket(self._measure, whole=self.bracket.whole), None
            self._find()

    def _check_started(self, trial: SeriesTrial) -> None:
        """Errors: TargetError if the first run sent no load, which leaves nothing to summarize."""
        if (
            trial.exit_code == EXIT_HARNESS
            and trial.number == 1
            and (trial.result is None or not trial.result.total.count)
        ):
            raise TargetError(trial.reason)

    def _measure(self, level: float, confirming: bool) -> CapacityStep:
        step = self._drained_step(level, CONFIRM if confirming else SEARCH)
        if earlier := self._pass_and_overload_before(step):
            self._check_collapse(step, *earlier)
        return step

    def _pass_and_overload_before(self, step: CapacityStep) -> tuple[CapacityStep, CapacityStep] | None:
        """Return them if the step failed at a load that had passed, and the system is clearly worse than it was then.

        Near the capacity, a load may fail several times by chance, but with much the same throughput and speed.
        """
        if step.outcome != "failed":
            return None
        drain: CapacityStep | None = None
        since: list[CapacityStep] = []
        for before in reversed(self.steps):
            if self._is_ours and before.trial is not step.trial:
                break
            if before.purpose == DRAIN:
                drain = drain or before
            elif not before.passed:
                since.insert(0, before)
            elif before.level >= step.level:
                overload = next((one for one in since if one.level > before.level), None)
                is_slower = drain and drain.passed and _is_slower(drain, before, by_rate=self.goal.by_rate)
                is_worse = is_slower or CLEAR_OVERLOAD * step.throughput_per_s < before.throughput_per_s
                return (before, overload) if overload and is_worse else None
        return None

    def _check_collapse(self, step: CapacityStep, carried: CapacityStep, overload: CapacityStep) -> None:
        """Repeat the failed step. Errors: SearchStuck or _Restarted if the system has not recovered."""
        restarts = len(self.restarts)
        again = self._drained_step(step.level, SEARCH, in_new_run=not self._is_ours)
        if self._is_ours and again.trial is not step.trial:  # then only a pass shows that the overload was the cause
            has_collapsed = again.passed and len(self.restarts) > restarts
        else:
            has_collapsed = again.outcome == "failed"
        if not (has_collapsed and carried.passed):
            return
        for later in takewhile(lambda one: one is not overload, reversed(self.steps)):
            later.is_after_collapse = not self._is_ours or later.trial is step.trial
        high, low, passed = (level_text(self.goal, one.level) for one in (overload, step, carried))
        lost = f"after {high}, it kept failing at {low}, although {passed} had passed before"
        if not self._is_ours:
            self.bracket.passing, self.bracket.failing = carried, overload
            raise SearchStuck(lost)
        self.lost_load = lost
        if again.trial is step.trial:
            self._restart(lost)
        self._end_load()
        raise _Restarted

    def _restart(self, why: str) -> None:
        self.restarts.append(why)
        self._series.say(f"     restart: {why}")
        self._end_load()

    def _drained_step(self, level: float, purpose: str, *, in_new_run: bool = False) -> CapacityStep:
        with self._ending_on_error():
            self._drain()
            if in_new_run:
                self._end_load()
            step = self._step(level, purpose)
            while self._users.raise_after(step):
                fewer, step = step, self._step(level, purpose)
                self._users.compare(fewer, step)
        self._users.blame(step)
        return step

    def _step(self, level: float, purpose: str) -> CapacityStep:
        """Measure a step, and again if a stall or the earlier steps of its load may have decided it."""
        while True:
            users = self._users.count_for(level)
            stepper = self._load_for(purpose, level, users)
            is_ascending = self.bracket.failing is None and purpose == SEARCH
            step = stepper.measure(level, users, purpose, self._cycle_s(), is_ascending=is_ascending)
            is_first, is_shared = len(self.steps) == 1, bool(stepper.steps[1:])
            if is_shared and step.lacks_users:  # the verdict of a longer load may not notice that
                step.doubt = step.doubt or "over a tenth of its users had ended"
            self._finish(step, ends_load=(is_first and step.fail_ratio == 1) or step.lacks_rows or step.lacks_users)
            if is_first and step.fail_ratio == 1 and step.failure:
                raise TargetError(f"no request succeeded at {level_text(self.goal, level)}: {step.failure}")
            if is_shared and (step.lacks_rows or step.lacks_users or (step.is_cut and step.doubt)):
                self._shares_load = False  # each run has new users, and all rows of the feeds
                step.doubt = step.doubt or "the earlier steps may have used up its rows"
            elif not step.has_stalled or any(earlier.has_stalled for earlier in self.steps[-2:-1]):
                return step

    def _load_for(self, purpose: str, level: float, users: int) -> LoadStepper:
        """Return the running load, or start one. Faults are injected under a light load, which leaves no backlog."""
        goal = self.goal
        if self._stepper and goal.by_rate and self._stepper.load.highest < KERNEL_TIMES_BELOW_PER_S <= level:
            self._end_load()  # a process chooses at its start where it takes the times of replies from
        if self._stepper is None:
            light = min(level, FIRST_RATE_PER_S if goal.by_rate else FIRST_USERS) if goal.faults else level
            first = LevelStage(light, (self._failover_s or FIRST_FAILOVER_S) if goal.faults else 0)
            label = "steps" if self._shares_load else f"{purpose} {level_text(goal, level)}"
            stepper = LoadStepper(self._series, goal, self.steps, label, first)
            stepper.start(users, level)
            self._stepper = stepper
        return self._stepper

    def _end_load(self) -> None:
        stepper, self._stepper = self._stepper, None
        if stepper:
            stepper.end()
            self._check_started(stepper.load.trial)

    def _finish(self, step: CapacityStep, *, ends_load: bool = False) -> None:
        if ends_load or step.is_cut or not self._shares_load:
            self._end_load()
        self._learn_from(step)
        goal, reason = self.goal, f": {step.reason}" if step.reason else ""
        delivered = (
            level_text(goal, step.throughput_per_s) if goal.by_rate else f"{per_second(step.throughput_per_s)}/s"
        )
        self._series.say(f"     {step.label} {step.outcome}, {delivered} {goal.outcome}{reason}")

    def _learn_from(self, step: CapacityStep) -> None:
        """Set how far the next step may go, and how long it waits for a failover."""
        goal, trial = self.goal, step.trial
        step.ceiling = self._ceiling(step)
        if not goal.by_rate and step.throughput_per_s:
            step.growth = self._growth_of_users(step)
        if goal.faults and self._failover_s is None and step.passed and trial.result is not None:
            times = [outage.recovery_s or outage.new_leader_s or 0 for outage in trial.result.outages]
            self._failover_s = math.ceil(1.5 * max(times, default=0)) + 1

    def _growth_of_users(self, step: CapacityStep) -> float:
        """Users that think for long would take many steps to matter. Each that joins an overload takes long to."""
        limit = self.goal.latency_limit
        if limit and step.latency_s and step.service_s > _SLOWER * (step.service_s - step.queued_s) + _NOTICEABLE_S:
            # By Little's law, a saturated system takes so many further users before their waits reach the limit.
            further = step.throughput_per_s * max(0.0, limit.value - step.latency_s)
            return min(GROWTH, OVERSHOOT * (1 + further / step.level))
        return max(GROWTH, min(GROWTH**3, FIRST_RATE_PER_S / step.throughput_per_s))

    def _drain(self) -> None:
        """After an overload, wait until a light load passes again. A plan's services can be restarted instead."""
        passed = [step for step in self.steps if step.passed and step.purpose != DRAIN]
        if not passed or self.steps[-1].passed or (self._is_ours and not self._stepper):
            return
        *earlier, last = self.steps
        best, lightest = max(passed, key=lambda step: step.level), min(passed, key=lambda step: step.level)
        expected_per_s = last.level if self.goal.by_rate else best.throughput_per_s
        has_backlog = self.goal.by_rate and last.service_s >= DRAINED_S
        is_mild = not (has_backlog or last.fail_ratio) and CLEAR_OVERLOAD * last.throughput_per_s > expected_per_s
        if is_mild and last.level < max(step.level for step in earlier):
            return
        step = self._drain_at(rounded(self.goal, NORMAL * (last.estimate or min(best.level, last.level))))
        quicker = next((one for one in passed if _is_slower(step, one, by_rate=self.goal.by_rate)), None)
        if self._is_ours and (quicker or not step.passed):
            state = f"did not pass at {level_text(self.goal, step.level)}"
            if quicker and step.passed:
                now, before = (in_words(one.p50_s or 0) for one in (step, quicker))
                state = f"met the limits, but with a median of {now} instead of {before}"
            self._restart(f"after {level_text(self.goal, last.level)}, it {state}")
        elif not step.passed:
            if not (step := self._drain_at(lightest.level, DRAIN_WITHIN_S)).passed:
                raise SearchStuck(f"at {level_text(self.goal, lightest.level)}, which passed before, {step.reason}")
        elif step.trial is last.trial and last.outcome == "failed":
            overload = LevelStage(last.level, round(step.begin_s - last.begin_s))
            after = LevelStage(step.level, step.seconds[1] - math.ceil(step.begin_s))
            after_s = round(step.seconds[0] - step.begin_s, 1)
            self._recoveries.append(OverloadRecovery(step.trial, overload, after, True, after_s))

    def _drain_at(self, level: float, within_s: float = 0.0) -> CapacityStep:
        users = self._users.count_for(level)
        stepper = self._load_for(DRAIN, level, users)
        per_s = level if self.goal.by_rate else level / self._cycle_s()
        step = stepper.drain(level, users, per_s / NORMAL, max(WATCHED_HOLDS * self.goal.hold_s, within_s))
        self._finish(step)
        return step

    def test_overload(self) -> None:
        """See whether the system recovers from an overload, unless the steps have shown that."""
        goal, passing, failing = self.goal, self.bracket.passing, self.bracket.failing
        if passing is None or failing is None or failing.doubt:
            return
        for known in self._recoveries:
            # The confirmation came later in the same load, so the recovery has lasted.
            is_clear = known.overload.level >= CLEAR_OVERLOAD * passing.level and known.trial is passing.trial
            if is_clear and known.after.level >= NORMAL * passing.level / CLEAR_OVERLOAD:
                self.recovery = known
                return
        level = rounded(goal, min(max(failing.level, passing.ceiling), max(OVERLOAD * passing.level, failing.level)))
        hold_s = math.ceil(max(goal.hold_s, min(2 * self._cycle_s(), MAX_STRETCH_S)))
        stages = LevelStage(level, hold_s), LevelStage(rounded(goal, NORMAL * passing.level), WATCHED_HOLDS * hold_s)
        users = self._users.count_for(level)
        with self._ending_on_error():
            self._drain()
            stepper = self._load_for("overload", level, users)
            self._series.say(f"     overload {level_text(goal, level)}")
            recovery = stepper.overload(*stages, users, passing.throughput_per_s)
            self._end_load()
        self.recovery = recovery = with_verdict(recovery)
        self._series.say(f"     {'recovered' if recovery.recovers else recovery.reason}")

    def _cycle_s(self) -> float:
        """The time between two requests of a user in a closed load, without overload."""
        measured = [step.level / step.throughput_per_s for step in self.steps if step.throughput_per_s]
        if self.goal.by_rate or not self.steps:
            return 0.0
        return min(measured, default=MAX_STRETCH_S / 2)

    def _ceiling(self, step: CapacityStep) -> float:
        goal = self.goal
        if goal.by_rate:
            return goal.max_rate_per_s
        if step.generator or not step.throughput_per_s:  # more users would only queue in the generator
            return step.level
        by_rate = step.level * goal.max_rate_per_s / step.throughput_per_s
        return min(goal.max_users, by_rate if by_rate > step.level * RESOLUTION else step.level)

    def _remaining_s(self) -> float:
        bracket, step_s = self.bracket, self.goal.warm_up_s + self.goal.hold_s + 1
        if bracket.is_confirmed:
            steps = 0.0
        elif bracket.passing is None or bracket.failing is None:
            steps = max(1, 4 - len(self.steps)) + 3 + CONFIRMING_HOLDS
        else:
            width = math.log(bracket.failing.level / bracket.passing.level) / math.log(RESOLUTION)
            steps = min(3, math.ceil(math.log2(max(1.0, width)))) + CONFIRMING_HOLDS
        if self._shares_load:
            return self._series.cost_s(steps * step_s)
        return (steps + WATCHED_HOLDS) * self._series.cost_s(step_s)
