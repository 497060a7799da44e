"""Whether one figure of a run exceeds that of the base by more than a limit of `compare --fail-if`.

A limit fails when the whole interval of the change lies beyond it. Paired runs keep it when the whole interval lies
within it. Separate runs cannot prove that, because the machine may have changed between them: they keep a limit when
their figure does. Everything else is unknown.
"""

import math
import re
from collections.abc import Sequence
from dataclasses import replace
from typing import Final

from swarmproof.core.lookups import lookup
from swarmproof.core.units import NS_PER_S
from swarmproof.judge.limit_language.limit_names import (
    find_metric,
    is_last_word,
    is_only_of_listeners,
    names_of_load,
    why_unusable,
)
from swarmproof.judge.limit_language.limits import Stretch
from swarmproof.judge.limit_language.phases import seconds_with_requests
from swarmproof.judge.limit_language.statistics import Statistic
from swarmproof.judge.outages.recovery import SECONDS
from swarmproof.records.measurements.latency import LatencyStore
from swarmproof.report.comparison.change import FAILED, KEPT, UNKNOWN, Change, GateError, Outcome, Shortage
from swarmproof.report.comparison.compared_metrics import are_alike
from swarmproof.report.comparison.estimates import (
    LEAST_PAIRED,
    LEAST_SEPARATE,
    Estimate,
    Estimator,
    needed_samples,
    of_recoveries,
)
from swarmproof.report.comparison.figures import beside_baseline, equal_parts, extent_of, shown_figure
from swarmproof.report.comparison.periods import LEAST_LOAD_S, PAIRED_PERIOD_S
from swarmproof.report.contents import Contents
from swarmproof.report.numbers import count

#: The times of a run say too little if one of so many parts of it has no response.
_PARTS_WITH_RESPONSES: Final = 5


def standing(change: Change, found: Estimate, *, is_paired: bool) -> str:
    """Return FAILED, KEPT or UNKNOWN."""
    if found.interval is None or found.base is None or found.run is None:
        return UNKNOWN
    sign = 1 if change.above else -1
    best, worst = sorted((sign * found.interval.low, sign * found.interval.high))
    if best > sign * change.by:
        return FAILED
    is_kept = worst <= sign * change.by if is_paired else not change.exceeded(found.base, found.run)
    return KEPT if is_kept else UNKNOWN


def shortage_of(change: Change, runs: Estimator, found: Estimate, name: str = "") -> Shortage:
    """Estimate what an undecided figure lacks. An interval narrows with the square root of the requests."""
    size, interval = min(found.sizes), found.interval
    if interval is None or math.isinf(interval.high - interval.low) or interval.low <= -1:
        periods = runs.least_observations / found.observations if found.observations else 1
        return Shortage(name, size, 2 * max(1, needed_samples(change.statistic) / max(1, size), periods), True)
    middle = interval.change if interval.paired is None else interval.paired
    changes = interval.low, middle, interval.high, change.by
    low, middle, high, limit = changes if change.statistic.is_ratio else map(math.log1p, changes)
    # While no change is possible, a figure near the limit is more likely to be noise than to stay there.
    distance = max(abs(middle - limit), abs(limit) if low <= 0 <= high else 0)
    return Shortage(name, size, max(2, ((high - low) / 2 / distance) ** 2) if distance else math.inf, False)


def judge_figures(change: Change, runs: Estimator) -> Outcome:
    """Return what the figures alone say. Errors: GateError for a name that neither run has, or that is ambiguous."""
    if change.statistic.is_of_outages:
        return _judge_recovery(change, runs.base, runs.run)
    stores, operation = runs.stores, change.operation
    if any(is_only_of_listeners(store, operation) for store in stores):
        why = "only test_start or test_stop sent it, which is too little data for a comparison; use a threshold"
        return Outcome(change.text, UNKNOWN, f"{change.text}: {why}")
    if operation is not None and any(find_metric(store, operation) for store in stores):
        return _judge_metric(change, operation, runs)
    names = [None if operation is None else names_of_load(store).find(operation) for store in stores]
    if operation is not None and (why := _why_names_differ(change, operation, stores, names)):
        return Outcome(change.text, UNKNOWN, f"{change.text}: {why}")
    found = runs.of_requests(change.statistic, names)
    lack = _lack(change.statistic, runs, found, "requests")
    if not lack and standing(change, found, is_paired=runs.is_paired) == KEPT:
        return _outcome(change, found, _gap(change.statistic, runs, names), is_paired=runs.is_paired)
    return with_shortage(_outcome(change, found, lack, is_paired=runs.is_paired), change, runs, found)


def with_shortage(outcome: Outcome, change: Change, runs: Estimator, found: Estimate) -> Outcome:
    """More load would not help a figure that one run lacks altogether."""
    is_short = outcome.outcome == UNKNOWN and all(found.sizes)
    return replace(outcome, shortage=shortage_of(change, runs, found)) if is_short else outcome


def _judge_recovery(change: Change, base: Contents, run: Contents) -> Outcome:
    stuck = [any(fault.not_recovered for fault in contents.faults) for contents in (base, run)]
    if any(stuck):
        which, outcome = ("base", UNKNOWN) if stuck[0] else ("run", FAILED)
        return Outcome(change.text, outcome, f"{change.text}: the {which} had not recovered when its load ended")
    before, after = _recoveries(base, run)
    blur_s = max(map(_recovery_blur_s, (*base.outages, *run.outages)), default=0.0)
    found = of_recoveries(change.statistic, before, after, blur_s)
    lack = "" if found.interval else f"this requires {LEAST_SEPARATE} faults with a measured recovery in each run"
    return _outcome(change, found, lack, is_paired=False)


def _why_names_differ(change: Change, wanted: str, stores: Sequence[LatencyStore], names: Sequence[str | None]) -> str:
    """Return why the `names` that it was read as are not the same request in both runs, or ""."""
    if None not in names:
        differ = names[0] != names[1] and any(is_last_word(store, wanted) for store in stores)
        return f"the base has {names[0]}, but the run has {names[1]}" if differ else ""
    for store in stores:
        if problem := names_of_load(store).why_ambiguous(wanted):
            raise GateError(f"{change.text!r}: {problem.text}")
    if names[0] == names[1]:
        metrics = {info.name for store in stores for info in store.metrics.all()}
        known = ", ".join(sorted(metrics.union(*(store.operations() for store in stores)))) or "none"
        raise GateError(f"{change.text!r}: neither run has that operation; choose from {known}")
    return f"the {'base' if names[0] is None else 'run'} has no such operation"


def _judge_metric(change: Change, wanted: str, runs: Estimator) -> Outcome:
    """Judge a limit on a metric or group, whose figures are those of a threshold."""
    infos = []
    for which, store in zip(("base", "run"), runs.stores, strict=True):
        if (info := find_metric(store, wanted)) is None:
            return Outcome(change.text, UNKNOWN, f"{change.text}: the {which} has no such metric")
        if problem := why_unusable(store, wanted, info, change.statistic):
            raise GateError(f"{change.text!r}: {problem.text}")
        if store.metrics.has_dropped(info):
            return Outcome(change.text, UNKNOWN, f"{change.text}: the {which} had too many metrics, and dropped values")
        infos.append(info)
    if not are_alike(*infos):
        return Outcome(change.text, UNKNOWN, f"{change.text}: the runs have different units or kinds for it")
    found = runs.of_metric(change.statistic, [info.name for info in infos], is_upper_limit=change.above)
    lack = _lack(change.statistic, runs, found, "values")
    outcome = _outcome(change, found, lack, is_paired=runs.is_paired, is_time=infos[0].is_time)
    return with_shortage(outcome, change, runs, found)


def _outcome(change: Change, found: Estimate, lack: str, *, is_paired: bool, is_time: bool = True) -> Outcome:
    base, run = found.base, found.run
    if lack or base is None or run is None:
        return Outcome(change.text, UNKNOWN, f"{change.text}: too little data; {lack}", base, run)
    outcome = standing(change, found, is_paired=is_paired)
    compared = beside_baseline(change, base, run, found.interval, is_time=is_time)
    text = f"{change.text}: {shown_figure(change, run, is_time=is_time)}, {compared}"
    hint = "; the interval includes the limit, so compare for longer" * (outcome == UNKNOWN)
    return Outcome(change.text, outcome, text + hint, base, run, interval=found.interval)


def why_too_short(statistic: Statistic, runs: Estimator) -> str:
    least_s = LEAST_PAIRED * PAIRED_PERIOD_S if runs.is_paired else LEAST_LOAD_S
    for which, store in zip(("base", "run"), runs.stores, strict=True):
        if not seconds_with_requests(store):
            return f"the {which} has no requests"
        first, last = extent_of(statistic, store)
        if last - first < least_s:
            span = store.span()
            ended_s = min(span.end_s, store.seconds()[-1] + 1) - span.begin_s
            needed = f"{least_s + (2 if statistic.is_rate else 0)} s or more of load in each run"
            return f"this requires {needed}, and the {which} had responses for {ended_s:.0f} s"
    return ""


def _lack(statistic: Statistic, runs: Estimator, found: Estimate, samples: str) -> str:
    """Say why there is no interval, or return ""."""
    if found.interval:
        return ""
    if why := why_too_short(statistic, runs):
        return why
    size, which = min(zip(found.sizes, ("base", "run"), strict=True))
    if size < (needed := needed_samples(statistic)):
        return f"this requires {count(needed)} {samples} in each run, and the {which} has {count(size)}"
    return f"this requires {runs.least_observations} periods with enough {samples}, and there are {found.observations}"


def _gap(statistic: Statistic, runs: Estimator, names: Sequence[str | None]) -> str:
    """Say when only the run had no responses for long, or return "". A rate shows that by itself."""

    def silent(store: LatencyStore, name: str | None) -> list[tuple[int, int]]:
        return [part for part in parts_of_load(store) if not any(store.counts_by_second(name, *part))]

    if statistic.is_rate or not all(map(seconds_with_requests, runs.stores)):
        return ""
    before, after = map(silent, runs.stores, names)
    return gap_text(runs, after[0]) if len(after) > len(before) else ""


@lookup
def parts_of_load(store: LatencyStore) -> list[Stretch]:
    """Return the parts in each of which a run with requests should have responses."""
    seconds = seconds_with_requests(store)
    return equal_parts(seconds[0], seconds[-1] + 1, _PARTS_WITH_RESPONSES)


def gap_text(runs: Estimator, silent: Stretch) -> str:
    from_s, to_s = (max(0.0, runs.run.elapsed_s(at_s * NS_PER_S)) for at_s in silent)
    return f"the run has no responses from {from_s:.0f} s to {to_s:.0f} s"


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
