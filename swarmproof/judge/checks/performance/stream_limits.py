"""Whether a kept limit on a stream's times could have been missed by the streams that left no value."""

from collections import Counter
from collections.abc import Sequence
from typing import Final

from swarmproof.judge.checks.performance.limit_names import find_metric
from swarmproof.judge.checks.performance.limits import PERCENTILES, Limit, Stretch, sliding_windows
from swarmproof.judge.verdict import plural
from swarmproof.records.measurements.latency import LatencyStore
from swarmproof.records.measurements.stream_waits import lower_bound_s

WHY_MISSING: Final = "because requests or streams failed, had no further event or had not ended"


def why_streams_are_missing(store: LatencyStore, limit: Limit, stretches: Sequence[Stretch]) -> str:
    """Return why the limit is unknown; "" if it holds even with every missing value counted as too long."""
    info = find_metric(store, limit.operation)
    if info is None or not limit.is_upper or limit.metric not in (*PERCENTILES, "mean", "max"):
        return ""
    missing = missing_values(store, info.name, limit.value)
    windows = (
        [stretches] if limit.window_s is None else [[one] for one in sliding_windows(stretches, limit, store.span())]
    )
    for window in windows:
        if count := sum(count for second, count in missing if any(first <= second < stop for first, stop in window)):
            values = store.metrics.values(info.name, window).complete
            total = values.count + count
            if values.above(limit.value).count + count > (1 - PERCENTILES.get(limit.metric, 100.0) / 100) * total:
                return f"{plural(count, 'value')} could not be measured, {WHY_MISSING}"
    return ""


def missing_values(store: LatencyStore, name: str, at_least_s: float) -> list[tuple[int, int]]:
    """Return the second and the number of a metric's values that were never measured, and may be this long."""
    missing = store.evidence.streams.missing.get(name) or Counter()
    return [(second, count) for (second, length), count in missing.items() if lower_bound_s(length) >= at_least_s]
