"""The order of the runs: one without faults, each fault alone, combinations, then other timings until time is up."""

import math
import random
from collections.abc import Sequence
from dataclasses import dataclass, replace
from typing import Final

from swarmproof.core.exit_codes import EXIT_INVALID, EXIT_THRESHOLD, EXIT_UNKNOWN, EXIT_VALID
from swarmproof.faults.catalogue import CATALOGUE
from swarmproof.faults.schedule import FaultSpec
from swarmproof.records.measurements.latency import LatencyStore
from swarmproof.records.measurements.latency.loader import LatencyLoader
from swarmproof.records.run_directory import RunDirectory, RunDirectoryError
from swarmproof.report.causes.search import causes_of
from swarmproof.report.reading import read_contents
from swarmproof.supervisor.plan.errors import PlanError
from swarmproof.supervisor.search.explore.candidates import (
    AT_FIXED_RATE,
    FaultCandidate,
    candidates_of,
    services_of,
    why_impossible,
    with_triggers,
)
from swarmproof.supervisor.search.explore.experiments import Experiment, combinations_of, further_rounds
from swarmproof.supervisor.search.explore.fixed_rate import FixedRates, fixed_rates, why_not_own
from swarmproof.supervisor.search.explore.timing import LEAD_S, FaultTiming
from swarmproof.supervisor.search.harness_errors import HarnessError
from swarmproof.supervisor.search.series import RunSeries
from swarmproof.supervisor.search.trial import SeriesTrial
from swarmproof.supervisor.search.variants import BasePlan

BASELINE_S: Final = 3 + LEAD_S
#: The duration of a fault in each further round, relative to the first. Later rounds draw it from this range.
SCALES: Final = (0.55, 2.0, 0.3)
MAX_DELAY_S: Final = 2.0
#: The results of a run without faults after which the search goes on.
_SOUND: Final = (EXIT_VALID, EXIT_THRESHOLD)


@dataclass(frozen=True)
class ExploreScope:
    all_faults: bool = False
    #: Names of services and kinds of fault; empty for all.
    services: Sequence[str] = ()
    kinds: Sequence[str] = ()
    max_runs: int | None = None
    fail_fast: bool = False


class _Done(Exception):
    pass


def check_scope(base: BasePlan, scope: ExploreScope) -> None:
    """Errors: PlanError if there is nothing to explore."""
    names = [table.name or table.kind for table in services_of(base.plan)]
    if not names:
        raise PlanError(
            "explore injects faults only into what it starts, and this plan starts nothing; add a [[target]], as "
            "`swarmproof new plan` does"
        )
    if unknown := [name for name in scope.services if name not in names]:
        raise PlanError(f"--service: there is no {unknown[0]!r} in the plan; there are: {', '.join(names)}")
    if scope.kinds:
        for kind in scope.kinds:
            CATALOGUE.get(kind)  # a broken plugin raises its error
        nodes = {node for table in base.plan.target for node in table.names_among(base.plan.target)}
        found = _in_scope(with_triggers(candidates_of(base.plan, nodes, all_faults=scope.all_faults)), scope)
        usable = {one.spec.kind for one in found if not one.excluded}
        for kind in (kind for kind in scope.kinds if kind not in usable):
            why = next((one.excluded for one in found if one.spec.kind == kind), "it applies to none of these services")
            raise PlanError(f"--kind {kind}: {why}")


def _in_scope(candidates: Sequence[FaultCandidate], scope: ExploreScope) -> list[FaultCandidate]:
    return [
        one
        for one in candidates
        if one.service in (scope.services or [one.service]) and one.spec.kind in (scope.kinds or [one.spec.kind])
    ]


class Explorer:
    def __init__(self, series: RunSeries, scope: ExploreScope) -> None:
        self._series, self._base, self._scope = series, series.base, scope
        self._rng = random.Random(f"{self._base.plan.seed}/explore")
        self._timing = FaultTiming(self._base.ramp_up_s)
        self.baseline = Experiment(())
        #: Shows that the fixed rates do no harm without a fault. It runs before the first trigger.
        self.control = Experiment((), has_fixed_rate=True)
        self._rates = FixedRates()
        self._plan_experiments(set())

    @property
    def is_baseline_sound(self) -> bool:
        return bool(self.baseline.trials) and self.baseline.trials[-1].exit_code in _SOUND

    def search(self) -> None:
        """Errors: OutOfTime, HarnessError, PlanError."""
        if self._scope.max_runs:
            self._series.remaining_s = self._remaining_s
        if not all(self._base.outlasts(self._timing.faults(experiment)) for experiment in self.singles):
            raise PlanError(
                "every user class is done before a fault and its recovery would be; "
                "let a class go on, as with a last stage that has no duration"
            )
        try:
            self._run_baseline()
            if not self.is_baseline_sound:
                return
            for experiment in self.singles:
                if experiment.has_fixed_rate and not self.control.trials:
                    self._run_control()
                if not self.lacks_control(experiment):
                    self._try(experiment)
                    self._shorten(experiment)
            for experiment in self.combinations:
                if not self.is_explained(experiment):
                    self._try(experiment)
            self._try_other_timings()
        except _Done:
            return

    @property
    def shortest_trigger(self) -> tuple[float, SeriesTrial] | None:
        """The duration and the run of the shortest trigger that caused a violation."""
        failed = [
            (experiment.durations_s[trial.number], trial)
            for experiment in self.singles
            for trial in experiment.trials
            if trial.number in experiment.durations_s and trial.exit_code == EXIT_INVALID
        ]
        return min(failed, key=lambda pair: pair[0], default=None)

    def lacks_control(self, experiment: Experiment) -> bool:
        """Whether it needs the fixed rates, and those did not pass without a fault."""
        last = self.control.trials[-1:] if experiment.has_fixed_rate else ()
        return any(trial.exit_code not in _SOUND for trial in last)

    def is_explained(self, combination: Experiment) -> bool:
        """Whether one of its faults is invalid alone, so that the run would show nothing new."""
        return any(one.is_invalid and one.faults[0] in combination.faults for one in self.singles)

    def _plan_experiments(self, parents: set[str], *, has_rate: bool = False, why_no_triggers: str = "") -> None:
        plan = self._base.plan
        found = candidates_of(plan, parents, all_faults=self._scope.all_faults)
        ordinary = {(one.service, one.label) for one in found}
        found = with_triggers(found, has_rate=has_rate, excluded=why_no_triggers)
        chosen = _in_scope(found, self._scope)
        self.unselected = [one for one in found if one not in chosen]
        self.excluded = [one for one in chosen if one.excluded]
        self.singles = [
            Experiment((one,), has_fixed_rate=one.is_trigger and not has_rate) for one in chosen if not one.excluded
        ]
        # A trigger needs the control run first, so a narrow search with `--max-runs 2` would try no fault.
        first = next((one for one in self.singles if not one.has_fixed_rate), None)
        self.singles.sort(key=lambda one: one is not first)
        self.combinations = [
            experiment
            for experiment in combinations_of(
                [one.faults[0] for one in self.singles if (one.service, one.label) in ordinary]
            )
            if not why_impossible(plan, [fault.spec for fault in experiment.faults])
        ]

    def _run_baseline(self) -> None:
        run_time_s = math.ceil(self._base.ramp_up_s + BASELINE_S)
        trial = self._run(self.baseline, [], run_time_s)
        if trial.exit_code == EXIT_UNKNOWN:  # users with long think times may have done too little
            self._run(self.baseline, [], 3 * run_time_s)
            crashes = {"faults", "services", "user code"} & set(trial.checks_with("unknown"))
            if not crashes:  # a crash is not a matter of time
                self.baseline.repeated.add(trial.number)
        result = self.baseline.trials[-1].result
        if result is not None and self.is_baseline_sound:
            info, latency = self.baseline.trials[-1].read_info(), _latency_of(self.baseline.trials[-1])
            self._rates = fixed_rates(self._base, info, latency)
            has_rate = not self._rates.classes and any(not group.iterations for group in info.load.rate_groups)
            why_not = "" if self._rates.classes or has_rate else "no user class of this load can be given a rate"
            self._plan_experiments(
                {name for name, used in result.services.items() if used.peak_processes > 1},
                has_rate=has_rate,
                why_no_triggers=why_not or why_not_own(self._base, info, latency),
            )

    def _run_control(self) -> None:
        run_time_s = math.ceil(self._base.ramp_up_s + BASELINE_S) * (3 if self.baseline.repeated else 1)
        trial = self._run(self.control, [], run_time_s)
        if (rates := self._rates.in_whole_sequences(_latency_of(trial))) != self._rates:
            self._rates = rates
            self._run(self.control, [], run_time_s)
            self.control.repeated.add(trial.number)

    def _shorten(self, experiment: Experiment) -> None:
        """Bisect the duration of a trigger that failed, in whole seconds, below the shortest that is known."""
        survived_s = 0
        while experiment.durations_s and experiment.is_invalid and (shortest := self.shortest_trigger):
            if (duration_s := (survived_s + math.ceil(shortest[0])) // 2) <= survived_s:
                return
            specs = [replace(spec, heal_after_s=duration_s) for spec in self._timing.faults(experiment)]
            if self._run(experiment, specs).exit_code != EXIT_INVALID:
                survived_s = duration_s

    def _try_other_timings(self) -> None:
        tried = [one for one in (*self.singles, *self.combinations) if one.trials]
        for experiment, number in further_rounds(tried):
            low, high = math.log(min(SCALES)), math.log(max(SCALES))
            scale = SCALES[number - 1] if number <= len(SCALES) else math.exp(self._rng.uniform(low, high))
            self._attempt(experiment, scale, self._rng.uniform(0, MAX_DELAY_S))
            self._shorten(experiment)

    def _try(self, experiment: Experiment) -> None:
        """With the usual timing, and again for as long as the fault was too short to cause a failover."""
        while True:
            trial, specs = self._attempt(experiment)
            fault, hold_s = experiment.faults[0], specs[0].heal_after_s
            is_too_short = len(specs) == 1 and self._timing.learn_failover(fault, hold_s, trial)
            if experiment.is_invalid or not is_too_short:
                return

    def _attempt(
        self, experiment: Experiment, scale: float = 1.0, delay_s: float = 0.0
    ) -> tuple[SeriesTrial, list[FaultSpec]]:
        specs = self._timing.faults(experiment, scale=scale, delay_s=delay_s)
        return self._run(experiment, specs), specs

    def _run(self, experiment: Experiment, specs: Sequence[FaultSpec], run_time_s: int | None = None) -> SeriesTrial:
        series, scope = self._series, self._scope
        has_found = scope.fail_fast and any(trial.exit_code == EXIT_INVALID for trial in series.trials)
        if has_found or len(series.trials) == scope.max_runs:
            raise _Done
        label = _label(experiment, specs)
        seed = self._base.plan.seed + len(series.trials)
        load = self._rates.load_of(self._base) if experiment.has_fixed_rate else {}
        values = self._base.variant(f"{self._base.name}: {label}", specs, run_time_s, **load)
        trial = series.run(label, values, seed, may_not_start=bool(specs), faults=specs)
        if trial.result is not None and trial.exit_code != EXIT_VALID:
            trial.waiting = causes_of(read_contents(RunDirectory(trial.directory))).waiting
        series.say_verdict(trial)
        experiment.trials.append(trial)
        if len(specs) == 1 and experiment.faults[0].is_trigger:
            experiment.durations_s[trial.number] = specs[0].duration_s
        return trial

    def _remaining_s(self) -> float:
        trials = self._series.trials
        each_s = self._series.elapsed_s / len(trials) if trials else self._series.cost_s(2 * BASELINE_S)
        return ((self._scope.max_runs or 0) - len(trials)) * each_s


def _latency_of(trial: SeriesTrial) -> LatencyStore:
    """Errors: HarnessError. Without these records, the search would leave out the faults that need a fixed rate."""
    try:
        latency = LatencyLoader().load(RunDirectory(trial.directory))
    except (OSError, RunDirectoryError) as error:
        raise HarnessError(trial, f"has measurements that cannot be read: {error}") from error
    if trial.exit_code in _SOUND and not (latency.seconds() or latency.evidence.load.classes):
        raise HarnessError(trial, "has lost its measurements")
    return latency


def _label(experiment: Experiment, specs: Sequence[FaultSpec]) -> str:
    parts = [spec.what + (f" for {spec.heal_after_s:g} s" if spec.heal_after_s else "") for spec in specs]
    return (f", {experiment.order.value} ".join(parts) or "no fault") + AT_FIXED_RATE * experiment.has_fixed_rate
