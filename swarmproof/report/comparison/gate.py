"""`swarmproof compare BASE RUN --fail-if 'p99 > +10%'`: is a run worse than another by more than a limit?

A limit fails when the whole run is beyond it, unless noise explains the excess. Noise is measured in the base alone: an
outage in the run is a regression, however good the rest of that run was. A smaller excess fails too when the run's
stretches rank clearly beyond those of the base (`swarmproof.report.comparison.variation`). An excess that is not
confirmed passes only if the stretches show it to be noise; otherwise it is unknown.
`swarmproof.report.comparison.each_name` has the rules for `*`.

No limit passes on a run that is invalid or unproven, or on figures that its failures may have flattered.
"""

import math
import re
from collections.abc import Sequence, Set
from dataclasses import replace
from statistics import median
from typing import Final

from swarmproof.core.exit_codes import EXIT_THRESHOLD, EXIT_UNKNOWN, EXIT_VALID
from swarmproof.core.units import NS_PER_S
from swarmproof.judge.checks.performance.evidence import WHY_MISSING, missing_values
from swarmproof.judge.checks.performance.measuring import metric_figure
from swarmproof.judge.kinds import FAILED_REQUESTS
from swarmproof.judge.limit_language.limit_names import (
    REQUEST_PREFIX,
    find_metric,
    find_operation,
    find_request,
    is_last_word,
    is_only_of_listeners,
    name_note,
    why_ambiguous,
    why_hangs_may_fail,
    why_merged,
    why_unusable,
)
from swarmproof.judge.limit_language.selector_syntax import EACH, parse_selector
from swarmproof.judge.limit_language.selectors import each_name
from swarmproof.judge.limit_language.statistics import FAIL_RATIO, Statistic
from swarmproof.judge.outages.recovery import SECONDS
from swarmproof.judge.questions import NOTED
from swarmproof.records.measurements.latency import LatencyStore
from swarmproof.records.measurements.refused_calls import UNNAMED
from swarmproof.report.comparison.busy_machine import added_by_machine_s
from swarmproof.report.comparison.change import (
    FAILED,
    KEPT,
    UNKNOWN,
    Change,
    GateError,
    NameOutcome,
    Outcome,
    read_change,
)
from swarmproof.report.comparison.compared_metrics import are_alike, metric_stretches
from swarmproof.report.comparison.diverted_runs import why_redirects_matter
from swarmproof.report.comparison.each_name import NEW, EachName, doubted, fails_more, listed
from swarmproof.report.comparison.figures import (
    beside_baseline,
    counted_outcomes,
    equal_parts,
    extent_of,
    figure_of,
    shown_figure,
    whole_figure,
)
from swarmproof.report.comparison.selected_runs import (
    compared_names,
    has_doubtful_samples,
    is_of_each_name,
    selected,
    why_tasks_may_decide,
    why_unanswerable,
)
from swarmproof.report.comparison.staged_runs import in_their_stage, why_stage_is_unproven
from swarmproof.report.comparison.stalled_runs import LATENESS_ERROR, figure_without_stalls, lateness_in
from swarmproof.report.comparison.variation import LEAST_STRETCH_S, LEAST_STRETCHES, MOST_STRETCHES, SURE_Z, rank_z
from swarmproof.report.comparison.waiting_runs import why_open_waits_matter
from swarmproof.report.contents import Contents
from swarmproof.report.numbers import count, some

__all__ = ["FAILED", "KEPT", "UNKNOWN", "Change", "GateError", "Outcome", "exit_code", "judge_changes", "read_change"]

#: The standard deviation of a normal distribution, in median absolute deviations.
_DEVIATIONS_PER_MAD: Final = 1.4826

#: Errors are often fast and count towards a rate. The share of failures may rise by this much before times and rates
#: are not comparable: if nothing accounts for them, and if a fault, a tolerance or a limit does.
_FEW_FAILURES: Final = 0.01
_MANY_FAILURES: Final = 0.1

#: With fewer stretches in either run, the rank test misses too much for an excess to be called noise.
_STRETCHES_FOR_NOISE: Final = 10

_DOUBTFUL: Final = "samples that may or may not belong to it could change the outcome"


def exit_code(outcomes: Sequence[Outcome]) -> int:
    found = {one.outcome for one in outcomes}
    return EXIT_THRESHOLD if FAILED in found else EXIT_UNKNOWN if UNKNOWN in found else EXIT_VALID


def judge_changes(changes: Sequence[Change], base: Contents, run: Contents) -> list[Outcome]:
    """Errors: GateError for an operation that neither run has."""
    for which, contents in (("base", base), ("run", run)):
        if problem := next(iter(contents.damage.values()), ""):
            why = f"the records of the {which} are damaged: {problem}"
            return [Outcome(change.text, UNKNOWN, f"{change.text}: {why}") for change in changes]
    of_failures = [change for change in changes if change.statistic.counts_failures and change.above]
    outcomes = []
    for change in changes:
        if isinstance(staged := in_their_stage(change, base, run), Outcome):
            outcomes.append(staged)
            continue
        found = _judge_change(*staged, _limited_names(change, of_failures))
        outcomes.append(_unknown_if(found, why_stage_is_unproven(change, found, run)))
    return outcomes


def _limited_names(change: Change, of_failures: Sequence[Change]) -> set[str | None]:
    """Return the selectors, without a stage, whose failures other limits cover in the period of this one."""
    own = parse_selector(change.operation)
    found = {one.operation for one in of_failures}
    for selector in filter(None, map(parse_selector, tuple(found))):
        if own and selector.stage in (0, own.stage):
            found.add(str(replace(selector, stage=0)) or None)
    return found


def _judge_change(change: Change, base: Contents, run: Contents, limited: Set[str | None]) -> Outcome:
    is_limited = bool(limited & {None, EACH, change.operation})
    if not is_of_each_name(change, (base.latency, run.latency)):
        found = _judge_selected(change, base, run)
        found = _unknown_if(found, _why_stalls_matter(change, found, base, run))
        if found.outcome == KEPT and not _why_unproven(run):
            found = _unknown_if(found, _why_incomparable(*selected(change, base, run), is_limited=is_limited))
    elif why := why_unanswerable(change, base, run):
        found = Outcome(change.text, UNKNOWN, f"{change.text}: {why}")
    else:
        found = _judge_each(*selected(change, base, run), {None} if is_limited else limited)
        if found.outcome == KEPT and has_doubtful_samples(change, base, run):
            other = _judge_each(*selected(change, base, run, with_doubtful=True), {None} if is_limited else limited)
            found = _unknown_if(found, "" if other.outcome == KEPT else _DOUBTFUL)
    if found.outcome != FAILED:
        merged = why_merged(change.operation)
        found = _unknown_if(found, _why_unproven(run) or (merged.text if merged else ""))
    if not found.names:  # those of `*` have been checked one by one
        found = _unknown_if(found, why_redirects_matter(change, found, base, run))
        found = _unknown_if(found, why_open_waits_matter(change, found, base, run))
    found = replace(found, text=found.text + name_note(run.latency, change.operation))
    return _with_worse_names(change, found, base.latency, run.latency)


def _unknown_if(found: Outcome, why: str) -> Outcome:
    return replace(found, outcome=UNKNOWN, text=f"{found.text}; {why}") if why else found


def _judge_selected(change: Change, base: Contents, run: Contents) -> Outcome:
    if why := why_unanswerable(change, base, run):
        return Outcome(change.text, UNKNOWN, f"{change.text}: {why}")
    found = _judge(*selected(change, base, run))
    if found.outcome == KEPT:
        found = _unknown_if(found, why_tasks_may_decide(change, found.base or 0.0, run))
    if found.outcome == UNKNOWN or not has_doubtful_samples(change, base, run):
        return found
    is_same = _judge(*selected(change, base, run, with_doubtful=True)).outcome == found.outcome
    return _unknown_if(found, "" if is_same else _DOUBTFUL)


def _judge_each(change: Change, base: Contents, run: Contents, limited: Set[str | None]) -> Outcome:
    """A name passes only if a limit on it alone would pass, or would lack nothing but requests."""

    def review(found: NameOutcome) -> NameOutcome:
        if found.outcome in (UNKNOWN, NEW) or not found.count[1]:
            return found
        is_shadowed = any(find_metric(contents.latency, found.name) for contents in (base, run))
        named = replace(change, operation=REQUEST_PREFIX * is_shadowed + found.name)
        why = _why_stalls_matter(named, found, base, run) or why_redirects_matter(named, found, base, run)
        why = why or why_open_waits_matter(named, found, base, run)
        if why or found.outcome == FAILED:
            return doubted(found, why)
        is_excused_as_noise = found.outcome == KEPT and change.exceeded(found.base or 0.0, found.run or 0.0)
        if is_excused_as_noise and _judge(named, base, run).outcome == FAILED:
            return doubted(found, "among so many names that may be chance")
        # One failure is a large share of a rare name.
        is_excused = not fails_more(base.latency, run.latency, found.name)
        is_limited = bool(limited & {None, found.name})
        return doubted(found, _why_incomparable(named, base, run, is_limited=is_limited, ignores_failures=is_excused))

    for which, contents in (("base", base), ("run", run)):
        if why := _why_too_short(change.statistic, which, contents.latency):
            return Outcome(change.text, UNKNOWN, f"{change.text}: too little data; {why}")
    stores = base.latency, run.latency
    return EachName(change, *stores, compared_names(change, stores)).outcome(review)


def _with_worse_names(change: Change, found: Outcome, base: LatencyStore, run: LatencyStore) -> Outcome:
    """A limit on all requests can hide one name. Its median needs fewer requests than other times do."""
    if change.operation is not None or change.statistic.is_of_outages:
        return found
    if len(names := sorted({*each_name(base), *each_name(run)})) < 2:
        return found
    worse: dict[str, NameOutcome] = {}
    for metric in dict.fromkeys([change.metric, "p50" if change.statistic.is_ordered else change.metric]):
        for one in EachName(replace(change, metric=metric), base, run, names).worse():
            worse.setdefault(one.name, replace(one, text=f"{metric} {one.text}"))
    if not worse:
        return found
    hint = "" if found.outcome == FAILED else "; a limit with {*} applies to each name"
    text = f"{found.text}; {listed(list(worse.values()), 'clearly worse: ')}{hint}"
    return replace(found, text=text, names=tuple(worse.values()))


def _why_stalls_matter(change: Change, found: Outcome | NameOutcome, base: Contents, run: Contents) -> str:
    """A stall or the lateness of the generator can make the run look worse than it was, or the base."""
    if found.outcome not in (FAILED, KEPT) or found.base is None or found.run is None:
        return ""
    best_base = figure_without_stalls(base.latency, change.statistic, change.operation, found.base)
    best_run = figure_without_stalls(run.latency, change.statistic, change.operation, found.run)
    for which, figures in (("base", (best_base, found.run)), ("run", (found.base, best_run))):
        if change.exceeded(found.base, found.run) != change.exceeded(*figures) == (found.outcome == KEPT):
            return f"the generator stalled in the {which}, which could have changed the outcome"
    why = _why_lateness_matters(change, found.base, found.run, base, run, is_kept=found.outcome == KEPT)
    return why or ("" if found.outcome == KEPT else _why_machine_matters(change, found.base, found.run, base, run))


def _why_machine_matters(change: Change, base_s: float, run_s: float, base: Contents, run: Contents) -> str:
    """What delays the generator also delays the servers on its machine."""
    is_of_requests = change.statistic.is_ordered and not find_metric(run.latency, change.operation)
    if not (change.above and is_of_requests and change.exceeded(base_s, run_s)):
        return ""
    if change.exceeded(base_s, run_s - added_by_machine_s(base.latency, run.latency)):
        return ""
    return "the machine of the generator and the servers was busier in the run, which could have changed the outcome"


def _why_lateness_matters(
    change: Change, base_s: float, run_s: float, base: Contents, run: Contents, *, is_kept: bool
) -> str:
    """Every generator is a little late, so only the difference between the two counts."""
    if not change.above or change.exceeded(base_s, run_s) == is_kept:
        return ""
    later_s = lateness_in(run.latency, change.statistic, change.operation, run_s)
    later_s -= lateness_in(base.latency, change.statistic, change.operation, base_s)
    if change.exceeded(base_s + min(later_s, 0), run_s - max(later_s, 0) * (1 + LATENESS_ERROR)) != is_kept:
        return ""
    which = "base" if is_kept else "run"
    return f"the generator was {abs(later_s) * 1000:.2f} ms later in the {which}, which could have changed the outcome"


def _why_incomparable(
    change: Change, base: Contents, run: Contents, *, is_limited: bool, ignores_failures: bool = False
) -> str:
    """Return why a figure that is within its limit does not pass, or ""."""
    why = _why_calls_are_missing(change, base.latency, run.latency)
    return why or ("" if ignores_failures else _why_flattered(change, base, run, is_limited=is_limited))


def _why_unproven(run: Contents) -> str:
    """Return why no figure of this run can pass, or "". A plain load test has no verdict, and needs none."""
    result = run.result
    if result.exit_code not in (None, EXIT_VALID, EXIT_THRESHOLD):
        return f"the run is {result.headline}: {result.short_reason}"
    return "the run has not finished" if run.is_unfinished else ""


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
    if after <= before + SURE_Z * _share_noise(before, sizes):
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
        name = find_operation(store.operations(), operation) if operation else None
        ok, failed, unknown = counted_outcomes(FAIL_RATIO, store, name)[:3]
        sizes.append(max(1, ok + failed + unknown))
        shares.append(min(1.0, failed / sizes[-1]))
    before, after = shares
    result = run.result
    is_noted = any(ruling.kind == FAILED_REQUESTS and ruling.effect == NOTED for ruling in result.rulings)
    is_unaccounted = (is_noted or result.exit_code is None) and not is_limited
    allowed = before + SURE_Z * _share_noise(before, sizes) + (_FEW_FAILURES if is_unaccounted else _MANY_FAILURES)
    if after <= (min(allowed, _MANY_FAILURES) if is_noted and not is_limited else allowed):
        return ""
    return f"{after:.1%} of the run's requests failed (baseline {before:.1%}), and the figure includes them"


def _judge(change: Change, base: Contents, run: Contents) -> Outcome:
    if change.statistic.is_of_outages:
        stuck = [any(fault.not_recovered for fault in contents.faults) for contents in (base, run)]
        if any(stuck):
            which, outcome = ("base", UNKNOWN) if stuck[0] else ("run", FAILED)
            return Outcome(change.text, outcome, f"{change.text}: the {which} had not recovered when its load ended")
        before, after = _recoveries(base, run)
        whole = [median(values) if values else None for values in (before, after)]
        blur = max(map(_recovery_blur_s, (*base.outages, *run.outages)), default=0.0)
        needed = f"this requires {LEAST_STRETCHES} faults with a measured recovery in each run"
        return _decide(change, whole, [before, after], needed, blur)
    stores, operation = (base.latency, run.latency), change.operation
    if any(is_only_of_listeners(store, operation) for store in stores):
        why = "only test_start or test_stop sent it, which is too little data for a comparison; use a threshold"
        return Outcome(change.text, UNKNOWN, f"{change.text}: {why}")
    if operation is not None and any(find_metric(store, operation) for store in stores):
        return _judge_metric(change, operation, stores)
    names = [None if operation is None else find_operation(store.operations(), operation) for store in stores]
    if change.operation is not None and None in names:
        for store in stores:
            if problem := why_ambiguous(store.operations(), change.operation):
                raise GateError(f"{change.text!r}: {problem.text}")
        if names == [None, None]:
            metrics = {info.name for store in stores for info in store.metrics.all()}
            known = ", ".join(sorted({*base.latency.operations(), *run.latency.operations(), *metrics})) or "none"
            raise GateError(f"{change.text!r}: neither run has that operation; choose from {known}")
        lacking = "base" if names[0] is None else "run"
        return Outcome(change.text, UNKNOWN, f"{change.text}: the {lacking} has no such operation")
    if names[0] != names[1] and any(is_last_word(store, operation) for store in stores):
        return Outcome(change.text, UNKNOWN, f"{change.text}: the base has {names[0]}, but the run has {names[1]}")
    whole = [whole_figure(change.statistic, store, name) for store, name in zip(stores, names, strict=True)]
    parts = [_stretches(change.statistic, store, name) for store, name in zip(stores, names, strict=True)]
    lacks = (
        _lack(change.statistic, which, contents, name)
        for which, contents, name, found in zip(("base", "run"), (base, run), names, parts, strict=True)
        if not found
    )
    needed = next(lacks, "no response time was recorded")
    sizes = [sum(store.outcomes(name)[:3]) for store, name in zip(stores, names, strict=True)]
    if sizes[1] < change.statistic.least_samples:
        whole[1] = None
    return _decide(change, whole, parts, needed, sizes=sizes)


def _judge_metric(change: Change, wanted: str, stores: Sequence[LatencyStore]) -> Outcome:
    """Judge a limit on a metric or group, whose figures are those of a threshold."""
    infos, whole, parts, sizes = [], [], [], []
    for which, store in zip(("base", "run"), stores, strict=True):
        if (info := find_metric(store, wanted)) is None:
            return Outcome(change.text, UNKNOWN, f"{change.text}: the {which} has no such metric")
        if problem := why_unusable(store, wanted, info, change.statistic):
            raise GateError(f"{change.text!r}: {problem.text}")
        if store.metrics.has_dropped(info):
            return Outcome(change.text, UNKNOWN, f"{change.text}: the {which} had too many metrics, and dropped values")
        values = info.values()
        infos.append(info)
        if change.statistic.is_rate:
            whole.append(store.metric_rate(info.name))
        else:
            whole.append(metric_figure(values, change.statistic, 0, is_upper_limit=change.above))
        parts.append(metric_stretches(store, info.name, change.statistic, is_upper_limit=change.above))
        sizes.append(values.complete.count + values.failed)
    if not are_alike(*infos):
        return Outcome(change.text, UNKNOWN, f"{change.text}: the runs have different units or kinds for it")
    least = _least_count(change.statistic)
    if change.statistic.is_of_distribution and sizes[1] < least:
        whole[1] = None
    needed = f"each run needs {LEAST_STRETCHES} intervals of {LEAST_STRETCH_S} s with {some(least, 'value')} each"
    found = _decide(change, whole, parts, needed, sizes=sizes, is_time=infos[0].is_time)
    if found.outcome == KEPT and change.statistic.counts_failures:
        base = found.base or 0.0
        if why := why_hangs_may_fail(infos[1], infos[1].values(), lambda share: not change.exceeded(base, share)):
            return replace(found, outcome=UNKNOWN, text=f"{found.text}; {why}")
    elif found.outcome == KEPT and change.statistic.is_unordered and (failed := infos[1].values().failed):
        return _unknown_if(found, f"it leaves out {some(failed, 'block')} that failed")
    elif found.outcome == KEPT and (why := _why_values_are_missing(change, found, infos[0].name, stores, sizes)):
        return replace(found, outcome=UNKNOWN, text=f"{found.text}; {why}")
    return found


def _why_values_are_missing(
    change: Change, found: Outcome, name: str, stores: Sequence[LatencyStore], sizes: Sequence[int]
) -> str:
    """Return why a time of streams is incomparable, or "". A fault that cuts streams in both runs is no reason."""
    if not change.above or change.statistic.is_rate:
        return ""
    limit_s = change.limit(found.base or 0.0)
    counts = [missing_values(store, name, limit_s).total() for store in stores]
    totals = [max(1, size + count) for size, count in zip(sizes, counts, strict=True)]
    before, after = (count / total for count, total in zip(counts, totals, strict=True))
    allowed = min(_FEW_FAILURES, change.statistic.unsampled_share)
    if after <= before + SURE_Z * _share_noise(before, totals) + allowed:
        return ""
    return f"{after:.1%} of the run's values could not be measured (baseline {before:.1%}), {WHY_MISSING}"


def _decide(
    change: Change,
    whole: Sequence[float | None],
    parts: Sequence[Sequence[float]],
    needed: str,
    blur: float = 0.0,
    *,
    sizes: Sequence[int] = (),
    is_time: bool = True,
) -> Outcome:
    base, measured = whole
    inconclusive = Outcome(change.text, UNKNOWN, f"{change.text}: too little data; {needed}", base, measured)
    if base is None or measured is None or len(parts[0]) < LEAST_STRETCHES:
        return inconclusive
    compared = beside_baseline(change, base, measured, is_time=is_time)
    text = f"{change.text}: {shown_figure(change, measured, is_time=is_time)}, {compared}"
    exceeded = change.exceeded(base, measured)
    if exceeded and abs(measured - change.limit(base)) > SURE_Z * _noise(change, base, parts[0], sizes) + blur:
        return Outcome(change.text, FAILED, text, base, measured)
    if len(parts[1]) < LEAST_STRETCHES:
        return inconclusive
    if not exceeded:
        return Outcome(change.text, KEPT, text, base, measured)
    sign = 1 if change.above else -1
    allowed, found = [sign * change.limit(value) for value in parts[0]], [sign * value for value in parts[1]]
    if rank_z([value + blur for value in allowed], found) >= SURE_Z:
        return Outcome(change.text, FAILED, text, base, measured)
    if doubt := _why_not_noise(allowed, found):
        return Outcome(change.text, UNKNOWN, f"{text}; {doubt}; compare longer runs", base, measured)
    return Outcome(change.text, KEPT, f"{text}; the excess is within the noise of the base", base, measured)


def _why_not_noise(allowed: Sequence[float], found: Sequence[float]) -> str:
    """Return why an excess may be real, or "". By stretch: the base's figures at the limit, and the run's."""
    if min(len(allowed), len(found)) < _STRETCHES_FOR_NOISE:
        return "there are too few samples to tell the excess from noise"
    if median(found) > median(allowed):
        return "a typical interval exceeds the limit too, but the runs vary too much to be sure"
    if max(found) > max(allowed):
        return "the worst interval exceeds the limit too, compared with the worst of the base"
    return ""


def _noise(change: Change, base: float, stretches: Sequence[float], sizes: Sequence[int]) -> float:
    """One standard deviation of the figure. Medians keep an outage in the base from excusing a longer one."""
    if change.statistic.is_ratio:
        return _share_noise(base, sizes)
    middle = median(stretches)
    return _DEVIATIONS_PER_MAD * median([abs(value - middle) for value in stretches])


def _share_noise(share: float, sizes: Sequence[int]) -> float:
    return math.sqrt(share * (1 - share) * sum(1 / size for size in sizes))


def _why_too_short(statistic: Statistic, which: str, store: LatencyStore) -> str:
    if not store.seconds():
        return f"the {which} has no requests"
    first, last = extent_of(statistic, store)
    if last - first >= LEAST_STRETCHES * LEAST_STRETCH_S:
        return ""
    span, least_s = store.span(), LEAST_STRETCHES * LEAST_STRETCH_S + (2 if statistic.is_rate else 0)
    ended_s = min(span.end_s, store.seconds()[-1] + 1) - span.begin_s
    return f"this requires {least_s} s or more of load in each run, and the {which} had responses for {ended_s:.0f} s"


def _lack(statistic: Statistic, which: str, contents: Contents, name: str | None) -> str:
    """Say why a run cannot be cut into enough stretches: it is too short, too small, or has a gap."""
    store, least = contents.latency, _least_count(statistic)
    if not store.seconds(name):
        return f"the {which} has no requests"
    if why := _why_too_short(statistic, which, store):
        return why
    first, last = extent_of(statistic, store)
    sizes = {part: store.timed(name, *part).total for part in equal_parts(first, last, LEAST_STRETCHES)}
    if (total := sum(sizes.values())) < least * LEAST_STRETCHES:
        return (
            f"this requires {count(least * LEAST_STRETCHES)} requests in each run, and the {which} has {count(total)}"
        )
    thinnest = min(sizes, key=sizes.__getitem__)
    from_s, to_s = (max(0.0, contents.elapsed_s(at_s * NS_PER_S)) for at_s in thinnest)
    return (
        f"each of {LEAST_STRETCHES} intervals needs {count(least)} responses, and the {which} has "
        f"{count(sizes[thinnest])} from {from_s:.0f} s to {to_s:.0f} s"
    )


def _stretches(statistic: Statistic, store: LatencyStore, name: str | None) -> list[float]:
    """The figure of as many equal stretches as hold enough; [] if too few do."""
    if not store.seconds(name):
        return []
    first, last = extent_of(statistic, store)
    for number in range(min(MOST_STRETCHES, (last - first) // LEAST_STRETCH_S), LEAST_STRETCHES - 1, -1):
        found = []
        for start, end in equal_parts(first, last, number):
            histogram, outcomes = store.timed(name, start, end), counted_outcomes(statistic, store, name, start, end)
            if histogram.total < statistic.least_samples:
                break
            found.append(figure_of(statistic, histogram, outcomes, end - start) or 0.0)
        if len(found) == number:
            return found
    return []


def _least_count(statistic: Statistic) -> int:
    """The samples that a message asks for in each stretch."""
    return max(math.ceil(round(statistic.least_samples, 6)), 1)


def _recovery_blur_s(row: dict[str, str]) -> float:
    """Return how far apart the bounds of a recovery time are. Earlier releases recorded only the upper one."""
    try:
        return float(row["recovery_s"]) - float(row["recovery_at_least_s"])
    except KeyError, TypeError, ValueError:
        return 1.0 if row.get("source") == SECONDS else 0.0


def _recoveries(*runs: Contents) -> list[list[float]]:
    """Per run, the seconds from each fault to its recovery. Runs of earlier releases have only the other columns."""
    for column in ("recovery_s", "first_ack_s", "back_to_baseline_s"):
        found = [[row[column] for row in contents.outages if row.get(column)] for contents in runs]
        if all(found):
            return [[float(text) for text in texts if re.fullmatch(r"[0-9.]+(e-?[0-9]+)?", text)] for texts in found]
    return [[] for _ in runs]
