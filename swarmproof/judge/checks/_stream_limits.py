"""Whether a kept limit on a stream's times could have been missed by the streams that left no value."""

from collections.abc import Sequence

from swarmproof.judge.checks._limit_names import find_metric
from swarmproof.judge.checks.limits import PERCENTILES, Limit, Stretch, _windows
from swarmproof.judge.verdict import grouped
from swarmproof.records._stream_waits import lower_bound_s
from swarmproof.records.latency import LatencyStore


def why_streams_are_missing(store: LatencyStore, limit: Limit, stretches: Sequence[Stretch]) -> str:
    """Return why the limit is unknown; "" if it holds even with every missing value counted as too long."""
    info = find_metric(store, limit.operation)
    if info is None or not limit._is_upper or limit.metric not in (*PERCENTILES, "mean", "max"):
        return ""
    missing = [
        (second, count)
        for (second, length_class), count in store.evidence.streams.missing.get(info.name, {}).items()
        if lower_bound_s(length_class) >= limit.value
    ]
    windows = [stretches] if limit.window_s is None else [[one] for one in _windows(stretches, limit, store.span())]
    for window in windows:
        if count := sum(count for second, count in missing if any(first <= second < stop for first, stop in window)):
            values = store.metrics.values(info.name, window).complete
            total = values.count + count
            if values.above(limit.value).count + count > (1 - PERCENTILES.get(limit.metric, 100.0) / 100) * total:
                return (
                    f"{grouped(count)} of {grouped(total)} values are missing, "
                    "because their requests or streams failed, had no event or had not ended"
                )
    return ""
