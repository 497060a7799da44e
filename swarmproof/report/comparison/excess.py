"""Whether one figure of a run exceeds that of the base by more than a limit of `compare --fail-if`.

A limit fails when the whole run is beyond it, unless noise explains the excess. Noise is measured in the base alone: an
outage in the run is a regression, however good the rest of that run was. A smaller excess fails too when the run's
stretches rank clearly beyond those of the base (`swarmproof.report.comparison.variation`). An excess that is not
confirmed passes only if the stretches show it to be noise; otherwise it is unknown.
"""

import math
import re
from collections.abc import Sequence
from statistics import median
from typing import Final

from swarmproof.core.units import NS_PER_S
from swarmproof.judge.checks.performance.measuring import metric_figure
from swarmproof.judge.limit_language.limit_names import (
    find_metric,
    is_last_word,
    is_only_of_listeners,
    names_of_load,
    why_unusable,
)
from swarmproof.judge.limit_language.phases import seconds_with_requests
from swarmproof.judge.limit_language.statistics import Statistic
from swarmproof.judge.outages.recovery import SECONDS
from swarmproof.records.measurements.latency import LatencyStore
from swarmproof.report.changes.detection import SURE_Z
from swarmproof.report.comparison.change import FAILED, KEPT, UNKNOWN, Change, GateError, Outcome
from swarmproof.report.comparison.compared_metrics import are_alike, metric_stretches
from swarmproof.report.comparison.figures import (
    beside_baseline,
    counted_outcomes,
    equal_parts,
    extent_of,
    figure_of,
    shown_figure,
    whole_figure,
)
from swarmproof.report.comparison.variation import LEAST_STRETCH_S, LEAST_STRETCHES, MOST_STRETCHES, rank_z
from swarmproof.report.contents import Contents
from swarmproof.report.numbers import count, some

#: The standard deviation of a normal distribution, in median absolute deviations.
_DEVIATIONS_PER_MAD: Final = 1.4826

#: With fewer stretches in either run, the rank test misses too much for an excess to be called noise.
_STRETCHES_FOR_NOISE: Final = 10


def judge_figures(change: Change, base: Contents, run: Contents) -> Outcome:
    """Return what the figures alone say. Errors: GateError for a name that neither run has, or that is ambiguous."""
    if change.statistic.is_of_outages:
        return _judge_recovery(change, base, run)
    stores, operation = (base.latency, run.latency), change.operation
    if any(is_only_of_listeners(store, operation) for store in stores):
        why = "only test_start or test_stop sent it, which is too little data for a comparison; use a threshold"
        return Outcome(change.text, UNKNOWN, f"{change.text}: {why}")
    if operation is not None and any(find_metric(store, operation) for store in stores):
        return _judge_metric(change, operation, stores)
    names = [None if operation is None else names_of_load(store).find(operation) for store in stores]
    if operation is not None and (why := _why_names_differ(change, operation, stores, names)):
        return Outcome(change.text, UNKNOWN, f"{change.text}: {why}")
    return _judge_requests(change, base, run, names)


def _judge_recovery(change: Change, base: Contents, run: Contents) -> Outcome:
    stuck = [any(fault.not_recovered for fault in contents.faults) for contents in (base, run)]
    if any(stuck):
        which, outcome = ("base", UNKNOWN) if stuck[0] else ("run", FAILED)
        return Outcome(change.text, outcome, f"{change.text}: the {which} had not recovered when its load ended")
    before, after = _recoveries(base, run)
    whole = [median(values) if values else None for values in (before, after)]
    blur = max(map(_recovery_blur_s, (*base.outages, *run.outages)), default=0.0)
    needed = f"this requires {LEAST_STRETCHES} faults with a measured recovery in each run"
    return _decide(change, whole, [before, after], needed, blur)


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


def _judge_requests(change: Change, base: Contents, run: Contents, names: Sequence[str | None]) -> Outcome:
    """`names` has the request of each run, or None for all."""
    stores = base.latency, run.latency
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
    return _decide(change, whole, parts, needed, sizes=sizes, is_time=infos[0].is_time)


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
        return share_noise(base, sizes)
    middle = median(stretches)
    return _DEVIATIONS_PER_MAD * median([abs(value - middle) for value in stretches])


def share_noise(share: float, sizes: Sequence[int]) -> float:
    return math.sqrt(share * (1 - share) * sum(1 / size for size in sizes))


def why_too_short(statistic: Statistic, which: str, store: LatencyStore) -> str:
    if not seconds_with_requests(store):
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
    if why := why_too_short(statistic, which, store):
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
