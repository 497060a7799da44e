"""Writes to Locust's statistics in batches, and intercepts what others write."""

import time
from collections.abc import Callable
from typing import Any

from swarmproof.load.locust_adapter.patches import replace
from swarmproof.records.service.control_counts import control_counts

Log = Callable[..., None]


def intercept_logging(stats: Any, log_request: Log, log_error: Log) -> tuple[Log, Log]:
    """Replace these two methods of a `RequestStats`, and return the originals."""
    originals = stats.log_request, stats.log_error
    replace(stats, "log_request", log_request)
    replace(stats, "log_error", log_error)
    return originals


def log_batch(
    entries: Any,
    total: int,
    *,
    total_ms: float,
    shortest_ms: float,
    longest_ms: float,
    lengths_sum: int,
    seconds: list[tuple[int, int]],
    buckets: list[tuple[int, int]],
) -> None:
    """Equivalent to `total` calls of `StatsEntry.log` on each entry.

    `seconds` and `buckets` count the requests by epoch second and by rounded response time.
    """
    last_s = time.time()
    control_counts.locust_requests += total
    for entry in entries:
        before_s = entry.last_request_timestamp
        if entry.use_response_times_cache and before_s and int(last_s) > int(before_s):
            entry._cache_response_times(int(last_s) - 1)
        entry.num_requests += total
        entry.total_response_time += total_ms
        entry.min_response_time = (
            shortest_ms if entry.min_response_time is None else min(entry.min_response_time, shortest_ms)
        )
        entry.max_response_time = max(entry.max_response_time, longest_ms)
        entry.total_content_length += lengths_sum
        entry.last_request_timestamp = last_s
        for second, number in seconds:
            entry.num_reqs_per_sec[second] += number
        for bucket, number in buckets:
            entry.response_times[bucket] += number
