"""`recheck`: the verdict of a run with amendments, and the figures that change with it."""

import time
from collections.abc import Sequence
from dataclasses import replace
from typing import NamedTuple

from swarmproof.judge.case import Case
from swarmproof.judge.claims import AnyClaim
from swarmproof.judge.judging import note_replaced_claims, verdict_of
from swarmproof.judge.limit_language.limits import Result, limit_table, parse
from swarmproof.judge.limit_language.query_names import query_named
from swarmproof.judge.limit_language.selectors import selector_of
from swarmproof.judge.limit_language.stages import locate
from swarmproof.judge.outages.costs import MeasuredFaults
from swarmproof.judge.rechecking.marked import with_marks
from swarmproof.judge.verdict import Amendments, Verdict
from swarmproof.records.integrity.damage import open_salvaged
from swarmproof.records.marks import later_marks
from swarmproof.records.measurements.latency import LatencyStore
from swarmproof.records.measurements.latency.loader import LatencyLoader
from swarmproof.records.run.run_info import RunInfo
from swarmproof.records.run_directory import RunDirectory, RunDirectoryError


class Recheck(NamedTuple):
    verdict: Verdict
    #: The fields of run.json that it has replaced.
    changes: RunInfo
    #: None if no mark was added.
    costs: MeasuredFaults | None


def recheck(
    run: RunDirectory,
    loader: LatencyLoader,
    *,
    tolerate: Sequence[str] = (),
    thresholds: Sequence[tuple[str, str]] = (),
    claims: AnyClaim | None = None,
) -> Recheck | None:
    """Return None if there is nothing to add. Errors: HistoryError, RunDirectoryError, OSError."""
    started, marks = time.monotonic(), later_marks(run)
    if not (marks or tolerate or thresholds):
        return None
    _, info = open_salvaged(run)
    limits = limit_table([*info.all_thresholds.items(), *thresholds])
    changes = RunInfo(tolerate=[*info.tolerate, *tolerate], thresholds=limits)
    case, costs = Case.of_run(run, claim=claims, loader=loader, changes=changes), None
    _refuse_meaningless(case, thresholds)
    if marks:
        marked = with_marks(run, case, marks, loader, claims=claims, changes=changes)
        verdict, costs = marked.judged(verdict_of), marked.costs
    else:
        verdict = verdict_of(case)
    note_replaced_claims(run, verdict, claims)
    amendments = Amendments(
        marks=[mark.target for mark in marks],
        tolerate=list(tolerate),
        thresholds=[f"{left.strip()} {right}" for left, right in thresholds],
    )
    return Recheck(replace(verdict, amendments=amendments, judged_in_s=time.monotonic() - started), changes, costs)


def _refuse_meaningless(case: Case, thresholds: Sequence[tuple[str, str]]) -> None:
    """Refuse the added limits that a run would have refused for their stage, or for the parts of their selector."""
    store = case.latency or LatencyStore()
    for limit in (parse(left, right) for left, right in thresholds):
        if not limit.statistic.is_of_samples or query_named(limit, case.info.stored_plan.prometheus.queries):
            continue
        if (selector := selector_of(store, limit.operation)) and selector.problem:
            raise RunDirectoryError(f"the threshold {limit.left} can match nothing: {selector.problem.text}")
        if isinstance(result := locate(store, case.info.load, limit), Result) and result.holds is False:
            raise RunDirectoryError(f"the threshold {result.message.text}")
