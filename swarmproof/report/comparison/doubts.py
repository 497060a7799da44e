"""The finders of the rows for two runs in the judge's table of doubts, which says when each is asked."""

from collections.abc import Callable, Sequence
from dataclasses import dataclass, replace
from typing import Final

from swarmproof.core.exit_codes import EXIT_THRESHOLD, EXIT_VALID
from swarmproof.judge.checks.delivery.undelivered import empty_arrivals_for
from swarmproof.judge.checks.performance.doubts import (
    Caller,
    Cause,
    OfComparedLimit,
    OfComparedName,
    OfLoad,
    OfTwoFigures,
    OfTwoRuns,
    decide,
)
from swarmproof.judge.checks.performance.doubts import Outcome as Standing
from swarmproof.judge.checks.performance.evidence import WHY_MISSING, missing_values
from swarmproof.judge.kinds import FAILED_REQUESTS
from swarmproof.judge.limit_language.limit_names import find_metric, find_request, hanging_blocks_text, names_of_load
from swarmproof.judge.limit_language.statistics import FAIL_RATIO
from swarmproof.judge.questions import NOTED
from swarmproof.records.measurements.latency import LatencyStore
from swarmproof.records.measurements.metric_store import MetricInfo
from swarmproof.records.measurements.refused_calls import UNNAMED
from swarmproof.report.changes.detection import SURE_Z
from swarmproof.report.comparison.busy_machine import added_by_machine_s
from swarmproof.report.comparison.change import FAILED, KEPT, Change, Outcome
from swarmproof.report.comparison.diverted_runs import changed_ends_text, redirects_text
from swarmproof.report.comparison.each_name import fails_more
from swarmproof.report.comparison.figures import counted_outcomes, share_noise
from swarmproof.report.comparison.selected_runs import Selected, as_limit, has_doubtful_samples, selected
from swarmproof.report.comparison.stalled_runs import LATENESS_ERROR, figure_without_stalls, lateness_in
from swarmproof.report.comparison.waiting_runs import folded_names_text, open_waits_text, untimed_calls_text
from swarmproof.report.contents import Contents
from swarmproof.report.numbers import some

#: Errors are often fast and count towards a rate. The share of failures may rise by this much before times and rates
#: are not comparable: if nothing accounts for them, and if a fault, a tolerance or a limit does.
_FEW_FAILURES: Final = 0.01
_MANY_FAILURES: Final = 0.1


class _TwoRuns(OfTwoRuns):
    runs: Selected
    #: Returns the outcome of the limit in runs that have only its samples.
    judge: Callable[[Selected], Outcome]
    #: The figure of the base, if the limit has one.
    baseline: float | None

    @property
    def name(self) -> str | None:
        return self.runs.change.operation

    def why_doubtful_samples_matter(self) -> str:
        if not has_doubtful_samples(*self.runs):
            return ""
        other = self.judge(selected(*self.runs, with_doubtful=True))
        is_same = other.outcome == (KEPT if self.outcome is Standing.MET else FAILED)
        return "" if is_same else "samples that may or may not belong to it could change the outcome"

    def why_tasks_matter(self) -> str:
        change, _, run = self.runs
        allowed = replace(as_limit(change), value=change.limit(self.baseline or 0.0))
        empty = empty_arrivals_for(run.latency, run.info, allowed)
        reading = OfLoad(self.outcome, self.measured, allowed, run, empty=empty)
        why = decide(reading, Caller.COMPARE, Cause.WAITS | Cause.LOAD).why
        return f"in the run, {why.sentence}" if why else ""

    def why_run_is_unproven(self) -> str:
        """A plain load test has no verdict, and needs none."""
        result = self.runs.run.result
        if result.exit_code not in (None, EXIT_VALID, EXIT_THRESHOLD):
            return f"the run is {result.headline}: {result.short_reason}"
        return "the run has not finished" if self.runs.run.is_unfinished else ""


class _TwoFigures(OfTwoFigures):
    runs: Selected
    #: The figure of the base. `measured` is that of the run.
    baseline: float | None

    def why_stalls_matter(self) -> str:
        """A stall of the generator can make the run look worse than it was, or the base."""
        (change, base, run), before, after = self.runs, self.baseline, self.measured
        if before is None or after is None:
            return ""
        best_base = figure_without_stalls(base.latency, change.statistic, change.operation, before)
        best_run = figure_without_stalls(run.latency, change.statistic, change.operation, after)
        for which, figures in (("base", (best_base, after)), ("run", (before, best_run))):
            if change.exceeded(before, after) != change.exceeded(*figures) == (self.outcome is Standing.MET):
                return f"the generator stalled in the {which}, which could have changed the outcome"
        return ""

    def why_lateness_matters(self) -> str:
        """Every generator is a little late, so only the difference between the two counts."""
        (change, base, run), base_s, run_s = self.runs, self.baseline, self.measured
        is_kept = self.outcome is Standing.MET
        if base_s is None or run_s is None or not change.above or change.exceeded(base_s, run_s) == is_kept:
            return ""

        def late_s(side: Contents, measured_s: float) -> float:
            return lateness_in(side.latency, change.statistic, change.operation, measured_s)

        def is_overturned(by_s: float) -> bool:
            """A late base can hide an excess, and a late run can cause one."""
            if is_kept:
                return change.exceeded(base_s - by_s, run_s)
            return not change.exceeded(base_s, run_s - by_s * (1 + LATENESS_ERROR))

        suspect, other = ((base, base_s), (run, run_s)) if is_kept else ((run, run_s), (base, base_s))
        if not is_overturned(later_s := late_s(*suspect)):  # which saves most names the other side's estimate
            return ""
        if not is_overturned(later_s := max(later_s - late_s(*other), 0)):
            return ""
        later = f"{later_s * 1000:.2f} ms later in the {'base' if is_kept else 'run'}"
        return f"the generator was {later}, which could have changed the outcome"

    def why_machine_matters(self) -> str:
        """What delays the generator also delays the servers on its machine."""
        (change, base, run), base_s, run_s = self.runs, self.baseline, self.measured
        is_of_requests = change.statistic.is_ordered and not find_metric(run.latency, change.operation)
        if base_s is None or run_s is None or not (change.above and is_of_requests and change.exceeded(base_s, run_s)):
            return ""
        if change.exceeded(base_s, run_s - added_by_machine_s(base.latency, run.latency)):
            return ""
        busier = "the machine of the generator and the servers was busier in the run"
        return f"{busier}, which could have changed the outcome"

    def why_redirects_matter(self) -> str:
        if self.baseline is None or self.measured is None:
            return ""
        change, base, run = self.runs
        return redirects_text(
            change, (self.baseline, self.measured), base, run, has_passed=self.outcome is Standing.MET
        )

    def why_changed_ends_matter(self) -> str:
        return changed_ends_text(*self.runs)

    def why_open_waits_matter(self) -> str:
        change, base, run = self.runs
        return "" if self.baseline is None else open_waits_text(change, self.baseline, base, run)

    def why_untimed_calls_matter(self) -> str:
        change, base, run = self.runs
        return "" if self.baseline is None else untimed_calls_text(change, self.baseline, base, run)


@dataclass(frozen=True)
class ComparedEach(_TwoRuns):
    """A limit on `*`, after the doubts about each of its names."""

    runs: Selected
    judge: Callable[[Selected], Outcome]
    baseline: float | None = None

    def why_doubtful_samples_matter(self) -> str:
        return super().why_doubtful_samples_matter() if self.outcome is Standing.MET else ""


@dataclass(frozen=True)
class ComparedLimit(_TwoRuns, _TwoFigures, OfComparedLimit):
    """A limit without `*`."""

    runs: Selected
    judge: Callable[[Selected], Outcome]
    baseline: float | None
    #: Whether another `--fail-if` limits its failures.
    is_limited: bool

    def why_missing_values_matter(self) -> str:
        change, base, run = self.runs
        before, after = (find_metric(contents.latency, change.operation) for contents in (base, run))
        if not (before and after):
            return ""
        baseline = self.baseline or 0.0
        if change.statistic.counts_failures:
            return hanging_blocks_text(after, after.values(), lambda share: not change.exceeded(baseline, share))
        if change.statistic.is_unordered and (failed := after.values().failed):
            return f"it leaves out {some(failed, 'block')} that failed"
        return _why_streams_were_cut(self.runs, (before, after), change.limit(baseline))

    def why_refused_calls_matter(self) -> str:
        change, base, run = selected(*self.runs)
        return _why_calls_are_missing(change, base.latency, run.latency)

    def why_failures_matter(self) -> str:
        return _why_flattered(*selected(*self.runs), is_limited=self.is_limited)


@dataclass(frozen=True)
class ComparedName(_TwoFigures, OfComparedName):
    """One name of a limit on `*`. The runs have only the samples of the limit's class, if it has one."""

    runs: Selected
    baseline: float | None
    request: str
    is_limited: bool

    def why_folded_names_matter(self) -> str:
        change, _, run = self.runs
        return folded_names_text(change, self.baseline or 0.0, self.request, run)

    def why_lost_requests_matter(self) -> str:
        change, base, run = self.runs
        if why := _why_calls_are_missing(change, base.latency, run.latency):
            return why
        if not fails_more(base.latency, run.latency, self.request):  # one failure is a large share of a rare name
            return ""
        return _why_flattered(change, base, run, is_limited=self.is_limited)


def _why_streams_were_cut(runs: Selected, infos: Sequence[MetricInfo], limit_s: float) -> str:
    """Return why a time of streams is incomparable, or "". A fault that cuts streams in both runs is no reason."""
    change, base, run = runs
    if not change.above or change.statistic.is_rate:
        return ""
    counts = [missing_values(contents.latency, infos[0].name, limit_s).total() for contents in (base, run)]
    sizes = (values.complete.count + values.failed for values in (info.values() for info in infos))
    totals = [max(1, size + count) for size, count in zip(sizes, counts, strict=True)]
    before, after = (count / total for count, total in zip(counts, totals, strict=True))
    allowed = min(_FEW_FAILURES, change.statistic.unsampled_share)
    if after <= before + SURE_Z * share_noise(before, totals) + allowed:
        return ""
    return f"{after:.1%} of the run's values could not be measured (baseline {before:.1%}), {WHY_MISSING}"


def _why_calls_are_missing(change: Change, base: LatencyStore, run: LatencyStore) -> str:
    """Return why a figure is incomparable if it leaves out more refused calls in the run than in the base; or ""."""
    if not (change.above and run.refused.count()) or change.statistic.is_of_outages:
        return ""
    shares, sizes = [], []
    for store in (base, run):
        name = find_request(store, change.operation)
        missing = store.refused.count(UNNAMED) if name else 0
        missing += 0 if change.statistic.counts_failures else store.refused.count(name)
        sizes.append(max(1, sum(store.outcomes(name)[:3]) + missing))
        shares.append(missing / sizes[-1])
    before, after = shares
    if after <= before + SURE_Z * share_noise(before, sizes):
        return ""
    return f"the circuit breaker refused {after:.1%} of the run's calls (baseline {before:.1%}), which are left out"


def _why_flattered(change: Change, base: Contents, run: Contents, *, is_limited: bool) -> str:
    """Return why failed requests make a time or a rate incomparable, or "". `is_limited`: by another `--fail-if`."""
    if change.statistic.is_ratio or change.statistic.is_of_outages:
        return ""
    shares, sizes = [], []
    # Which requests a metric depends on is not known, so all of them count.
    operation = None if find_metric(run.latency, change.operation) else change.operation
    for store in (base.latency, run.latency):
        name = names_of_load(store).find(operation) if operation else None
        ok, failed, unknown = counted_outcomes(FAIL_RATIO, store, name)[:3]
        sizes.append(max(1, ok + failed + unknown))
        shares.append(min(1.0, failed / sizes[-1]))
    before, after = shares
    result = run.result
    is_noted = any(ruling.kind == FAILED_REQUESTS and ruling.effect == NOTED for ruling in result.rulings)
    is_unaccounted = (is_noted or result.exit_code is None) and not is_limited
    allowed = before + SURE_Z * share_noise(before, sizes) + (_FEW_FAILURES if is_unaccounted else _MANY_FAILURES)
    if after <= (min(allowed, _MANY_FAILURES) if is_noted and not is_limited else allowed):
        return ""
    return f"{after:.1%} of the run's requests failed (baseline {before:.1%}), and the figure includes them"
