"""`swarmproof shrink`: runs the cases, and writes the short plan with its hit rate."""

import math
import os
import shlex
import statistics
from collections import defaultdict
from collections.abc import Iterator
from dataclasses import replace
from pathlib import Path
from typing import Any, Final

from swarmproof.core.exit_codes import EXIT_HARNESS, EXIT_UNKNOWN, EXIT_VALID
from swarmproof.core.machine_errors import cannot_write
from swarmproof.core.redaction import redact, redact_data
from swarmproof.judge.outages.ending import MIN_CLOSING_S
from swarmproof.records.run_directory import write_atomically
from swarmproof.report.terminal import printable
from swarmproof.supervisor.plan.errors import PlanError
from swarmproof.supervisor.plan.redacted import format_without_secrets
from swarmproof.supervisor.search.harness_errors import HarnessError
from swarmproof.supervisor.search.intervals import confidence_interval, share_text
from swarmproof.supervisor.search.series import RunSeries, SeriesSettings
from swarmproof.supervisor.search.shrink.cases import Reductions, ShrinkCase
from swarmproof.supervisor.search.shrink.finding import InvalidRun, read_finding
from swarmproof.supervisor.search.shrink.shrinker import MEASURED_RUNS, WANTED_HITS, HitCount, Shrinker
from swarmproof.supervisor.search.summary import (
    NOT_CHECKED,
    PublishedTexts,
    SeriesSummary,
    TrialRow,
    published_reasons,
    reasons_of,
    shown_path,
)
from swarmproof.supervisor.search.trial import SeriesTrial
from swarmproof.supervisor.search.variants import Values
from swarmproof.targets.runtime.errors import TargetError

SHORT_PLAN: Final = "shrunk.toml"
#: About so many runs pass until the measurement begins.
_SEARCH_RUNS: Final = 14
_NOT_MEASURED: Final = "hit rate not measured"


def shrink_run(
    run: Path, plan_file: Path | None, write: Path | None, settings: SeriesSettings, *, private_logs: bool = False
) -> int:
    """Returns the exit code. Errors: PlanError, RunDirectoryError, TargetError."""
    if write is not None and os.path.lexists(write):
        raise PlanError(f"--write {write} exists already; name a new file")
    if write is not None and not os.access(write.parent, os.W_OK):
        raise PlanError(f"--write {write} cannot be written; name a file in an existing folder")
    finding = read_finding(run, plan_file)
    if private_logs:
        base = finding.base
        finding = replace(finding, base=replace(base, values=base.values | {"private_logs": True}))
    shrinking = _Shrinking(finding, RunSeries("shrink", finding.base, settings), write)
    return shrinking.conduct()


class _Shrinking:
    def __init__(self, finding: InvalidRun, series: RunSeries, write: Path | None) -> None:
        self._finding, self._series, self._write = finding, series, write
        self._trials: dict[ShrinkCase, list[SeriesTrial]] = defaultdict(list)
        base = finding.base
        load = base.plan.load
        run_time_s = math.ceil(min(finding.run_time_s, load.run_time or math.inf))
        has_length = load.run_time or not finding.faults or not base.can_end_by_itself
        users = 0 if base.profile and not base.profile.common else load.users
        self._original = ShrinkCase(finding.faults, users, run_time_s if has_length else None)
        suspect = None if finding.suspect is None else finding.faults[finding.suspect]
        reductions = Reductions(base.recovery_within_s + MIN_CLOSING_S, load.spawn_rate)
        self._shrinker = Shrinker(self._original, suspect, reductions, self._fails, self._affordable)
        series.remaining_s = self._remaining_s

    def conduct(self) -> int:
        self._series.say(f"{self._finding.kind}, found with {self._original}")
        return self._series.conduct(self._shrinker.search, self._summary, self._original.faults)

    def _fails(self, case: ShrinkCase) -> bool:
        series = self._series
        if not series.base.outlasts(case.faults):
            return False
        try:
            seed = series.base.plan.seed + len(series.trials)
            trial = series.run(str(case), self._values(case), seed, faults=case.faults)
        except HarnessError as error:
            if error.trial.result is None and len(series.trials) == 1:  # the plan does not start any more
                raise TargetError(error.trial.error) from None
            raise
        self._trials[case].append(trial)
        is_hit = self._is_hit(trial)
        series.say("     reproduced" if is_hit else f"     not reproduced ({trial.headline})")
        return is_hit

    def _is_hit(self, trial: SeriesTrial) -> bool:
        return self._finding.kind in trial.violations

    def _affordable(self, case: ShrinkCase) -> float:
        return self._series.left_s / self._series.cost_s(self._least_s(case))

    def _least_s(self, case: ShrinkCase) -> float:
        base = self._finding.base
        return case.run_time_s or base.run_time_for(case.faults) or base.least_load_s(case.faults)

    def _load_s(self, case: ShrinkCase) -> int:
        """For how long its load runs; as measured, if it ends by itself."""
        loads = [] if case.run_time_s else [trial.read_info().load for trial in self._trials.get(case, ())]
        lengths_s = [(load.end_ns - load.start_ns) / 1e9 for load in loads if load.start_ns and load.end_ns]
        return round(statistics.median(lengths_s or [self._least_s(case)]))

    def _case_json(self, case: ShrinkCase) -> dict[str, Any]:
        faults = [fault.describe() for fault in case.faults]
        return {"faults": faults, "users": case.users, "run_time_s": self._load_s(case)}

    def _remaining_s(self) -> float:
        shrinker = self._shrinker
        case, tally = next(reversed(shrinker.measured.items()), (shrinker.adopted[-1], HitCount()))
        searching = 0 if shrinker.measured else max(0, _SEARCH_RUNS - len(self._series.trials))
        return (searching + max(1, MEASURED_RUNS - tally.runs)) * self._series.cost_s(self._least_s(case))

    def _values(self, case: ShrinkCase) -> Values:
        base = self._finding.base
        values = base.variant(
            f"{base.name}, shrunk", case.faults, case.run_time_s, users=case.users or None, warm_up=None
        )
        values.pop("thresholds", None)  # they decide no violation, and one with `abort` would end a run early
        return values

    def _summary(self) -> SeriesSummary:
        shrinker, kind = self._shrinker, self._finding.kind
        is_complete = self._series.ending == "finished"
        failed = [case for case, trials in self._trials.items() if any(map(self._is_hit, trials))]
        # A case is adopted only after two failures, and may then pass when it is measured.
        best = (
            shrinker.best if shrinker.best in failed else min(failed, key=lambda one: one.size, default=shrinker.best)
        )
        tally = shrinker.measured.get(best, HitCount())
        is_refuted = not failed and is_complete and not shrinker.lacked_time
        rate = f"{tally.hits} of {tally.runs} runs, {self._load_s(best)} s each"
        files, problems = ([], []) if is_refuted else self._write_plans(best, rate if tally.runs else _NOT_MEASURED)
        if is_refuted:
            headline, lead = "NOT REPRODUCED", f"no shorter plan gave this violation ({kind})"
        elif not failed:
            headline, lead = "INCOMPLETE", f"stopped before a shorter plan gave this violation ({kind})"
        elif not tally.runs:
            headline = "NOT MEASURED" if is_complete else "INCOMPLETE"
            lead = f"{best} gave this violation ({kind}), but its hit rate is unknown"
        elif not is_complete and not tally.hits:
            headline, lead = "INCOMPLETE", f"{best} gave this violation ({kind}), and then failed in {rate}"
        else:
            headline, lead = f"fails in {rate}", f"{best} give this violation ({kind})"
            if not is_complete:
                headline, lead = "INCOMPLETE", f"{lead}; so far it {headline}"
            elif tally.runs - tally.hits > MEASURED_RUNS - WANTED_HITS:
                lead += f"; no plan failed in {WANTED_HITS} of {MEASURED_RUNS} runs"
            elif tally.runs < MEASURED_RUNS:
                lead += f"; only {tally.runs} of {MEASURED_RUNS} runs were made"
        others = [trial for trial in self._series.trials if trial.counts and not self._is_hit(trial)]
        facts = [("before", str(self._original)), *(self._facts(best, tally, files[-1]) if files else ())]
        facts += [("error", problem) for problem in problems]
        return SeriesSummary(
            f"Shrink: {self._finding.base.plan.title or self._finding.base.name}",
            headline,
            lead,
            EXIT_HARNESS if problems else EXIT_VALID if shrinker.is_reliable else EXIT_UNKNOWN,
            PublishedTexts(lead, [*facts], [("Runs with another outcome", published_reasons(others)[1])]),
            facts=facts,
            columns=("plan", "faults", "failed in the search", "failed when measured"),
            rows=[self._row(case, trials) for case, trials in self._trials.items()],
            lists=[("Runs with another outcome", reasons_of(others)[1])],
            data={
                "violation": kind,
                "plan_file": str(files[-1]) if files else None,
                "reliable": shrinker.is_reliable,
                "hits": tally.hits,
                "measured_runs": tally.runs,
                "hit_rate_interval": confidence_interval(tally.hits, tally.runs),
                "before": self._case_json(self._original),
                "after": None if is_refuted else self._case_json(best),
            },
        )

    def _facts(self, best: ShrinkCase, tally: HitCount, file: Path) -> Iterator[tuple[str, str]]:
        yield from (("fault", fault.describe()) for fault in best.faults)
        if tally.runs:
            each_s = statistics.median(trial.wall_s for trial in self._trials[best])
            yield "hit rate", f"{share_text(tally.hits, tally.runs)}; {each_s:.0f} s a run with start and checks"
        if self._shrinker.lacked_time:
            yield "note", "there was no time to try all smaller plans; give more with --for"
        launch = self._finding.base.launch
        words = shlex.join([*launch["classes"], *launch["passed"]])
        yield "next", f"swarmproof run {shown_path(file)} --repeat {MEASURED_RUNS} {words}".rstrip()
        if redact_data(self._values(best)) != self._values(best):
            yield "note", "secrets are written as *** in the plan; to run it without the original, use {env.NAME}"

    def _row(self, case: ShrinkCase, trials: list[SeriesTrial]) -> TrialRow:
        hits = list(filter(self._is_hit, trials))
        faults = [fault.describe() for fault in case.faults]
        shown = "; ".join(faults[:2]) + ("; ..." if len(faults) > 2 else "")
        tallies = (self._shrinker.screened.get(case), self._shrinker.measured.get(case))
        rates = [f"{one.hits} of {one.runs}" if one and one.runs else NOT_CHECKED for one in tallies]
        return TrialRow([str(case), shown or "none", *rates], (hits or trials)[0], "invalid" if hits else "valid")

    def _write_plans(self, case: ShrinkCase, rate: str) -> tuple[list[Path], list[str]]:
        """In the series' folder as it goes, and to --write at the end. Returns the files written, and the errors."""
        base = self._finding.base
        seed = next((trial.seed for trial in self._trials.get(case, ()) if self._is_hit(trial)), base.plan.seed)
        wanted = [self._write.absolute()] if self._write is not None and self._series.ending != "running" else []
        files, problems = [], []
        for file in (self._series.folder / SHORT_PLAN, *wanted):
            values: Values = self._values(case) | {"seed": seed}
            if file in wanted and "folder" in values:  # relative, so that it can be committed
                values["folder"] = os.path.relpath(values["folder"], file.parent.resolve())
            top = {key: values.pop(key) for key in ("title", "seed") if key in values}
            values = top | {key: one for key, one in values.items() if (key, one) != ("folder", ".")}
            text = format_without_secrets(values, base.file, file.parent if file in wanted else None)
            try:
                write_atomically(file, f"# {printable(redact(self._finding.kind))}: {rate}\n{text}")
                files.append(file)
            except OSError as error:
                problems.append(cannot_write(file, error))
        return files, problems
