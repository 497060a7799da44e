"""Finds thresholds whose passing shows little: the run could not have missed them, or they count untimed events."""

import math
from collections.abc import Sequence
from typing import Final

from swarmproof.core.listing import name_some
from swarmproof.judge.checks.performance.limit_names import find_metric
from swarmproof.judge.checks.performance.limits import (
    NOT_TIMES,
    RATIOS,
    RECOVERY,
    Limit,
    Stretch,
    find_operation,
    misfit,
    sliding_windows,
    untimed_names,
)
from swarmproof.judge.checks.performance.limits import (
    total_length_s as _load_s,
)
from swarmproof.records.measurements.latency import LatencyStore
from swarmproof.records.measurements.metrics import METRIC

_CERTAIN: Final = "could not have been missed"
_UNIT_HINTS: Final = {None: "; a time without a unit is in seconds", "m": "; m means minutes"}


def why_weak(limit: Limit, whole: LatencyStore, store: LatencyStore, stretches: Sequence[Stretch]) -> str:
    """Return the rest of a sentence about a limit that passed, or "" if its passing means what it says.

    `whole` has the whole run; the limit was measured in `stretches` of `store`.
    """
    if why := misfit(limit):  # only in runs of earlier releases
        return f"{_CERTAIN if allows_any_share(limit) else 'has a wrong unit'}: {why}"
    if limit.metric == RECOVERY:  # any such limit demands a recovery, so only a doubtful unit is pointed out
        is_doubtful = limit.unit in _UNIT_HINTS and limit.holds(0) and limit.value > _length_s(whole) + 1
        return f"only requires a recovery at some time: {_beyond_the_run(limit, whole)}" if is_doubtful else ""
    info = find_metric(store, limit.operation)
    if info is not None and info.kind == METRIC and limit.metric not in NOT_TIMES:
        return ""  # a script may add any value
    if limit.holds(0) and limit.holds(1 if limit.metric in RATIOS else math.inf):
        return f"{_CERTAIN}: every possible value passes"
    if limit.metric in RATIOS:
        name = find_operation(store.operations(), limit.operation) if limit.operation else None
        if not info and limit.is_upper and store.untimed(name) and not store.timed(name).total:
            return "counts only events without a response time, which do not show that the server answered"
        is_bare_one = allows_any_share(limit) and limit.unit is None
        return "is missed only by a share of 100%; for one per cent write 1%" if is_bare_one else ""
    if limit.metric not in NOT_TIMES:
        return _why_weak_time(limit, whole) if limit.holds(0) else ""
    return _why_weak_rate(limit, store, stretches) if limit.operation is None and limit.metric == "rate" else ""


def allows_any_share(limit: Limit) -> bool:
    """Whether a limit on a ratio passes although nearly all requests fail."""
    return limit.metric in RATIOS and (limit.value >= 1 if limit.is_upper else limit.holds(0))


def _why_weak_time(limit: Limit, whole: LatencyStore) -> str:
    name = find_operation(whole.operations(), limit.operation) if limit.operation else None
    info = find_metric(whole, limit.operation)
    longest_s = info.values().complete.maximum if info else whole.histogram(name).max_us / 1e6
    # A script may report times that are longer than the run, and the last requests end after it.
    is_beyond = longest_s <= _length_s(whole) + 1 < limit.value
    return f"{_CERTAIN}: {_beyond_the_run(limit, whole)}" if is_beyond else ""


def _length_s(store: LatencyStore) -> float:
    span = store.span()
    return span.end_s - span.begin_s


def _beyond_the_run(limit: Limit, whole: LatencyStore) -> str:
    hint = _UNIT_HINTS.get(limit.unit, "")
    return f"it allows {limit.value:g} s, and the load lasted {_length_s(whole):.0f} s{hint}"


def _why_weak_rate(limit: Limit, store: LatencyStore, stretches: Sequence[Stretch]) -> str:
    if not store.untimed() or not store.timed().total:
        return ""
    load = store.span()
    windows = [stretches] if limit.window_s is None else [[one] for one in sliding_windows(stretches, limit, load)]
    rates = [
        sum(sum(store.outcomes(None, *one)[:3]) - store.untimed(None, *one) for one in window) / length_s
        for window in windows
        if (length_s := _load_s(window, load))
    ]
    if not rates or limit.holds(rate := limit.worst(rates)):
        return ""
    return (
        f"passed only by counting events of {name_some(untimed_names(store))} that have no response time; "
        f"the other requests had {rate:.4g}/s"
    )
