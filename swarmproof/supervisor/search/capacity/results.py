"""The result of a capacity search. It claims a capacity only between a confirmed pass and a failure of the system."""

import math
from collections.abc import Iterator
from typing import Any, Final

from swarmproof.core.exit_codes import EXIT_INVALID, EXIT_THRESHOLD, EXIT_UNKNOWN, EXIT_VALID
from swarmproof.judge.limit_language.selector_syntax import EACH
from swarmproof.records.measurements.offered import TASKS
from swarmproof.report.hops.advice import advice_for
from swarmproof.report.numbers import count, duration
from swarmproof.report.published.lines import public
from swarmproof.report.topics.waiting import waiting_text
from swarmproof.supervisor.search.capacity.bracket import RESOLUTION
from swarmproof.supervisor.search.capacity.chart import latency_chart
from swarmproof.supervisor.search.capacity.finder import CapacityFinder
from swarmproof.supervisor.search.capacity.goal import CapacityOptions, read_goal
from swarmproof.supervisor.search.capacity.loads import level_text, per_second
from swarmproof.supervisor.search.capacity.step import DRAIN, CapacityStep
from swarmproof.supervisor.search.capacity.window import BACKLOG, SHORTFALL, Breach, name_of
from swarmproof.supervisor.search.series import RunSeries, SeriesSettings
from swarmproof.supervisor.search.summary import NOT_CHECKED, PublishedTexts, SeriesSummary, TrialRow
from swarmproof.supervisor.search.variants import BasePlan
from swarmproof.supervisor.search.waiting import waiting_cell, waiting_json

#: The line about CPU has so many services, those that used most.
_MOST_SERVICES: Final = 4


def find_capacity(base: BasePlan, wishes: CapacityOptions, settings: SeriesSettings) -> int:
    """Returns the exit code. Errors: PlanError, TargetError."""
    goal = read_goal(base, wishes)
    series = RunSeries("capacity", base, settings)
    finder = CapacityFinder(series, goal)
    return series.conduct(finder.search, lambda: CapacityResult(finder, series).summary(), goal.faults)


class CapacityResult:
    def __init__(self, finder: CapacityFinder, series: RunSeries) -> None:
        self._finder, self._series, self._goal = finder, series, finder.goal
        self._passing, self._failing = finder.bracket.passing, finder.bracket.failing
        #: A drain is too short to show that a load can be carried.
        self._measured = [step for step in finder.steps if step.purpose != DRAIN and not step.is_after_collapse]
        has_passed = self._passing is not None and self._passing.passed  # the end of its run can take that away
        if not has_passed:
            highest = self._failing.level if self._failing else math.inf
            below = (step for step in self._measured if step.passed and step.level < highest)
            self._passing = max(below, key=lambda step: step.level, default=None)
        self._is_confirmed = finder.bracket.is_confirmed and has_passed
        #: No step above it has shown a limit of the system.
        self._at_least = self._failing is None or bool(self._failing.doubt)

    def summary(self) -> SeriesSummary:
        goal, series, steps = self._goal, self._series, self._finder.steps
        bounds, breach = self._bounds(), self._first_breach()
        metric = goal.latency_limit.left if goal.latency_limit else "p99"
        chart = latency_chart(self._measured, goal.latency_limit, bounds, goal.unit)
        invalid = [trial for trial in series.trials if trial.exit_code == EXIT_INVALID]
        facts = [
            *(("INVALID", f"run {trial.number:03}, {trial.label}: {trial.reason}") for trial in invalid[:1]),
            *self._limit_facts(breach, breach[1].text if breach else ""),
            *(("class", f"{name}: {level_text(goal, rate)}") for name, rate in self._class_rates().items()),
            *self._about_the_bound(),
            *self._noise_facts(),
            *self._cpu_facts(),
            ("overload", self._overload_text()),
            *(("fault", spec.what) for spec in goal.faults),
            *(("note", note) for note in self._notes()),
        ]
        return SeriesSummary(
            f"Capacity: {series.base.plan.title or series.base.name}",
            self._headline(),
            self._lead(bounds),
            EXIT_INVALID if invalid else self._exit_code(),
            self._published(bounds, breach),
            facts=facts,
            columns=("step", "load", "result", f"{goal.outcome}/s", "failed", "p50", metric),
            rows=[*map(self._row, steps), *self._overload_rows()],
            lists=[
                (
                    "Steps that did not pass",
                    [f"{one.trial.number:03} {one.label}: {one.reason}" for one in steps if one.reason],
                )
            ],
            data=self._data(bounds, breach),
            main_run=self._passing.trial if self._passing is not None else None,
            charts=[(f"Response time ({metric}) against throughput", chart)] if chart else [],
        ).qualified_by([self._passing.trial] if self._passing else [], with_claims=False)  # the search has the limits

    def _published(
        self, bounds: tuple[float, float, float] | None, breach: tuple[CapacityStep, Breach] | None
    ) -> PublishedTexts:
        goal, steps = self._goal, self._finder.steps
        invalid = [trial for trial in self._series.trials if trial.exit_code == EXIT_INVALID]
        facts = [
            *(("INVALID", f"run {trial.number:03}, {trial.label}: {trial.published_reason}") for trial in invalid[:1]),
            *self._limit_facts(breach, breach[1].limit if breach else ""),
            *(("class", f"{name}: {level_text(goal, rate)}") for name, rate in self._class_rates().items()),
            *self._about_the_bound(is_published=True),
            *self._noise_facts(),
            *self._cpu_facts(),
            ("overload", {True: "recovers", False: "does not recover", None: "not established"}[self._recovers()]),
            *(("fault", spec.what) for spec in goal.faults),
            *(("note", public(note)) for note in self._notes()),
        ]
        unmet = [f"{one.trial.number:03} {one.label}: {one.published_reason}" for one in steps if not one.passed]
        return PublishedTexts(self._lead(bounds, is_published=True), facts, [("Steps that did not pass", unmet)])

    def _class_rates(self) -> dict[str, float]:
        """Return each `Load`'s part of the capacity."""
        passing = self._passing
        return {name: round(share * passing.throughput_per_s, 4) for name, share in self._goal.shares if passing}

    def _limit_names(self) -> list[str]:
        goal = self._goal
        covers_all = any(one.statistic.counts_failures and one.operation == EACH for one in goal.limits)
        return list(dict.fromkeys(map(name_of, goal.limits if covers_all else (*goal.limits, goal.failure_limit))))

    def _exit_code(self) -> int:
        if self._is_confirmed:
            return EXIT_VALID
        if self._series.ending != "finished" or self._passing or self._failing is None or self._at_least:
            return EXIT_UNKNOWN
        # A lower load may have lost its pass only to the verdict of its run.
        has_open_level = any(step.doubt and step.level < self._failing.level for step in self._measured)
        return EXIT_UNKNOWN if has_open_level else EXIT_THRESHOLD

    def _noisy_steps(self) -> list[CapacityStep]:
        """Return the passes at the loads that also failed, the lowest first."""
        steps = self._measured
        failed = {step.level for step in steps if step.outcome == "failed"}
        return sorted((step for step in steps if step.passed and step.level in failed), key=lambda step: step.level)

    def _noisy_levels(self) -> list[float]:
        return list(dict.fromkeys(step.level for step in self._noisy_steps()))

    def _noise_facts(self) -> Iterator[tuple[str, str]]:
        if levels := [level_text(self._goal, level) for level in self._noisy_levels()]:
            yield "noisy", f"the steps at {' and '.join(levels)} both passed and failed, which widens the range"

    def _bounds(self) -> tuple[float, float, float] | None:
        """The lower bound, the capacity, and the upper bound, which equals the capacity if there is none.

        The capacity may lie on either side of a noisy load, so the range reaches beyond each of those.
        """
        if (bounds := self._measured_bounds()) is None or not (noisy := self._noisy_steps()):
            return bounds
        lower, value, upper = bounds
        rates = [step.throughput_per_s for step in noisy]
        return min(lower, *rates) / RESOLUTION, value, upper if self._at_least else max(upper, *rates) * RESOLUTION

    def _measured_bounds(self) -> tuple[float, float, float] | None:
        passing, failing = self._passing, self._failing
        if passing is None:
            return None
        value = passing.throughput_per_s
        margin = 2 * passing.standard_error_per_s
        if failing is None or self._at_least:
            return max(0.0, value - margin), value, value
        if self._goal.by_rate:
            return max(0.0, value - margin), value, max(value * failing.level / passing.level, value + margin)
        alike = [step.throughput_per_s for step in self._finder.steps if step.level == passing.level and step.passed]
        return max(0.0, min(value - margin, *alike)), value, max(value + margin, failing.throughput_per_s, *alike)

    def _first_breach(self) -> tuple[CapacityStep, Breach] | None:
        """At the lowest load above the capacity. A backlog only announces that a threshold will break."""
        lowest = self._failing.level if self._failing is not None and not self._at_least else math.inf
        above = [step for step in reversed(self._finder.steps) if step.level >= lowest and step.outcome == "failed"]
        found = [(step, breach) for step in above for breach in step.breaches]
        return min(found, key=lambda one: (one[1].limit in (BACKLOG, SHORTFALL), one[0].level), default=None)

    def _waiting_step(self) -> CapacityStep | None:
        """Return the step that shows where requests wait at the limit.

        Just above the capacity, a backlog may be too short to be seen. The next higher step then shows it.
        """
        if self._failing is None or self._at_least:
            return None
        above = (step for step in reversed(self._finder.steps) if step.level >= self._failing.level)
        found = None
        for step in sorted((step for step in above if step.outcome == "failed"), key=lambda step: step.level):
            if step.waiting is None:
                break
            if waiting_cell(step.waiting):
                return step
            found = found or step
            if not any(breach.limit == BACKLOG for breach in step.breaches):
                break
        return found

    def _limit_facts(self, breach: tuple[CapacityStep, Breach] | None, what: str) -> Iterator[tuple[str, str]]:
        step = self._waiting_step()
        if breach:
            service = f"{step.waiting.service}; " if step and step.waiting and step.waiting.service else ""
            yield "limit", f"{service}first broken at {level_text(self._goal, breach[0].level)}: {what}"
        if step and step.waiting:
            run = f"run {step.trial.number:03}, at {level_text(self._goal, step.level)}"
            yield "waiting", f"{waiting_text(step.waiting)} ({run})"
            if advice := advice_for(step.waiting):
                yield "next", advice

    def _headline(self) -> str:
        if self._passing is None:
            return "NO CAPACITY" if self._exit_code() == EXIT_THRESHOLD else "UNKNOWN"
        least = "at least " if self._at_least else "" if self._is_confirmed else "about "
        return f"{least}{per_second(self._passing.throughput_per_s)} {self._goal.unit}/s"

    def _lead(self, bounds: tuple[float, float, float] | None, *, is_published: bool = False) -> str:
        goal = self._goal
        limits = " and ".join(self._limit_names())
        if self._passing is None or bounds is None:
            if (step := self._failing or next(iter(self._finder.steps), None)) is None:
                return "no step finished"
            lowest = level_text(goal, step.level)
            reason = step.published_reason if is_published else step.reason
            return f"no load was confirmed to meet {limits}; at {lowest}: {reason}"
        users = "" if goal.by_rate else f" from {level_text(goal, self._passing.level)}"
        lower, upper = per_second(bounds[0]), per_second(bounds[2])
        spread = "" if self._at_least else " (within 1%)" if lower == upper else f" (between {lower} and {upper})"
        verb = f"({per_second(self._passing.requests_per_s)} requests/s) run" if goal.unit == TASKS else "succeed"
        return f"{verb}{users} with {limits}{spread}{'' if self._is_confirmed else '; not confirmed'}"

    def _limiting_step(self) -> CapacityStep | None:
        """The step that ended the ascent. Its confirmation may have found the generator less busy."""
        if self._failing is not None or (passing := self._passing) is None:
            return self._failing
        saturated = (step for step in reversed(self._finder.steps) if step.level == passing.level and step.generator)
        return next(saturated, passing)

    def _about_the_bound(self, *, is_published: bool = False) -> Iterator[tuple[str, str]]:
        passing, failing = self._passing, self._failing
        step = self._limiting_step()
        if step is None or passing is None:
            return
        where = f"at {level_text(self._goal, step.level)}"
        if not self._at_least:
            if self._first_breach() != (step, step.breaches[0]):
                yield "earlier", f"{where}, {step.published_reason if is_published else step.reason}"
        elif step.generator:
            load = self._series.base.plan.load
            workers = 2 * max(1, load.workers) if load.workers or load.kubernetes else "auto"
            advice = f"add processes with --workers {workers}; each needs a free core"
            yield "limit", f"not reached: {where} the load generator {step.generator}; {advice}"
        elif failing is not None:
            yield "limit", f"not reached: {where}, {failing.published_reason if is_published else failing.doubt}"
        elif self._is_confirmed:
            option = "--max-users" if not self._goal.by_rate and step.level >= self._goal.max_users else "--max-rate"
            yield "limit", f"not reached within {option}"

    def _busiest(self) -> tuple[str, float] | None:
        if self._passing is None or self._passing.partly_measured:
            return None
        return max(self._passing.cpu_percent.items(), key=lambda one: one[1], default=None)

    def _cpu_facts(self) -> Iterator[tuple[str, str]]:
        if (step := self._passing) is None or not step.cpu_percent:
            return
        names = sorted(step.cpu_percent, key=step.cpu_percent.__getitem__, reverse=True)[:_MOST_SERVICES]
        shares = (
            f"{name} {'at least ' * (name in step.partly_measured)}{step.cpu_percent[name]:.0f}%" for name in names
        )
        text = f"{', '.join(shares)} of a core at {level_text(self._goal, step.level)}"
        if step.partly_measured:
            text += f"; the child processes of {', '.join(step.partly_measured)} are left out, as SIGCHLD is ignored"
        yield "cpu", text

    def _recovers(self) -> bool | None:
        finder = self._finder
        if finder.still_failing:
            return None if finder.steps[-1].doubt else False
        if finder.lost_load:
            return False
        return finder.recovery.recovers if finder.recovery else None

    def _overload_text(self) -> str:
        recovery, goal = self._finder.recovery, self._goal
        if self._finder.still_failing:
            answer = "unknown" if self._recovers() is None else "does not recover"
            return f"{answer}, so the search had to stop: {self._finder.still_failing}"
        if self._finder.lost_load:
            return f"does not recover: {self._finder.lost_load}"
        if recovery is None:
            return "not tested" + (
                ": the system's limit was not reached" if self._at_least and self._is_confirmed else ""
            )
        overload = f"{recovery.overload.duration_s:g} s at {level_text(goal, recovery.overload.level)}"
        normal, run = level_text(goal, recovery.after.level), f"(run {recovery.trial.number:03})"
        if recovery.recovers is None:
            return f"unknown after {overload}: {recovery.reason} {run}"
        if recovery.recovers:
            seconds = max(1, math.ceil(recovery.after_s or 0))
            return f"recovers: after {overload}, it met the limits at {normal} within {seconds} s {run}"
        watched = f"{recovery.after.duration_s:g} s at {normal}"
        return f"does not recover: after {overload} and {watched}, {recovery.reason} {run}"

    def _notes(self) -> Iterator[str]:
        yield from self._goal.notes
        if restarts := self._finder.restarts:
            yield f"the services were restarted: {restarts[0]}"
        if self._passing is not None and self._passing.shares_busy_cores:
            yield "the services and the load generator competed for this machine's cores, which lowers the result"
        if self._passing is None and not self._goal.by_rate and self._failing is not None and self._failing.fail_ratio:
            yield "one user without wait_time sends as fast as it can; add one if the system limits the rate"

    def _row(self, step: CapacityStep) -> TrialRow:
        times = [NOT_CHECKED if one is None else duration(one * 1e6) for one in step.shown_times_s(self._goal)]
        failed = NOT_CHECKED if step.fail_ratio is None else f"{step.fail_ratio:.1%}"
        load = level_text(self._goal, step.level) + (f", {count(step.users)} users" if self._goal.by_rate else "")
        cells = [step.purpose, load, step.outcome, per_second(step.throughput_per_s), failed, *times]
        return TrialRow(cells, step.trial, step.colour)

    def _overload_rows(self) -> Iterator[TrialRow]:
        if (recovery := self._finder.recovery) is not None:
            loads = ", then ".join(level_text(self._goal, one.level) for one in (recovery.overload, recovery.after))
            outcomes = {True: ("recovered", "valid"), False: ("failed", "invalid"), None: ("unknown", "unknown")}
            outcome, colour = outcomes[recovery.recovers]
            yield TrialRow(["overload", loads, outcome, *[NOT_CHECKED] * 4], recovery.trial, colour)

    def _rounded(self, bounds: tuple[float, float, float] | None) -> tuple[float | None, ...]:
        """Return the capacity, its lower and upper bound, and its uncertainty. A mere minimum lacks the last two."""
        if bounds is None:
            return None, None, None, None
        lower, value, upper = bounds
        above = (None, None) if self._at_least else (round(upper, 2), round(max(value - lower, upper - value), 2))
        return round(value, 2), round(lower, 2), *above

    def _data(
        self, bounds: tuple[float, float, float] | None, breach: tuple[CapacityStep, Breach] | None
    ) -> dict[str, Any]:
        goal, passing, recovery = self._goal, self._passing, self._finder.recovery
        value, lower, upper, uncertainty = self._rounded(bounds)
        last, busiest = self._limiting_step(), self._busiest()
        waiting = step.waiting if (step := self._waiting_step()) else None
        return {
            "capacity_per_s": value,
            "rate_counts": goal.unit,
            **({"classes_per_s": self._class_rates()} if goal.shares else {}),
            "requests_per_s": round(passing.requests_per_s, 2) if passing else None,
            "lower_per_s": lower,
            "upper_per_s": upper,
            "uncertainty_per_s": uncertainty,
            "capacity_users": int(passing.level) if passing and not goal.by_rate else None,
            "confirmed": self._is_confirmed,
            "at_least": bounds is not None and self._at_least,
            "noisy_levels": self._noisy_levels(),
            "generator_saturated": bool(self._at_least and last and last.generator),
            "searched_by": "rate" if goal.by_rate else "users",
            "thresholds": self._limit_names(),
            "faults": [spec.what for spec in goal.faults],
            "first_broken": breach[1].limit if breach else None,
            "limiting_service": waiting.service or None if waiting else None,
            "waiting": waiting_json(waiting),
            "busiest_service": busiest[0] if busiest else None,
            "busiest_cpu_percent": round(busiest[1], 1) if busiest else None,
            "recovers": self._recovers(),
            "recovery_s": recovery.after_s if recovery else None,
            "steps": [step.to_json() for step in self._finder.steps],
        }
