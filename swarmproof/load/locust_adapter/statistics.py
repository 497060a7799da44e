"""Writes to Locust's statistics in batches, intercepts what others write, and keeps what a reset removes."""

import copy
import time
from collections.abc import Callable, Mapping
from functools import partial
from typing import Any, Final

from locust.env import Environment
from locust.stats import RequestStats, StatsError

from swarmproof.core.yielding import interruptible
from swarmproof.load.locust_adapter.environment.state import EnvironmentState
from swarmproof.load.locust_adapter.patches import replace
from swarmproof.records.service.control_counts import control_counts

Log = Callable[..., None]


class Omitted:
    """The requests that resets have taken out of Locust's tables: their number, and the rows of their failures."""

    def __init__(self) -> None:
        self.requests = 0
        self.errors: dict[str, StatsError] = {}
        #: Even if it took nothing: the Reset button also empties Locust's table of exceptions.
        self.has_reset = False

    def __bool__(self) -> bool:
        return bool(self.requests or self.errors)

    def clear(self) -> None:
        self.requests, self.errors, self.has_reset = 0, {}, False

    def add(self, stats: RequestStats) -> None:
        self.has_reset = True
        self.requests += stats.total.num_requests
        _add_errors(self.errors, stats.errors)

    def serialize(self) -> list[Any]:
        return [self.requests, {key: error.serialize() for key, error in self.errors.items()}]

    def add_serialized(self, serialized: list[Any]) -> None:
        requests, errors = serialized
        self.has_reset = True
        self.requests += requests
        _add_errors(self.errors, {key: StatsError.unserialize(error) for key, error in errors.items()})


#: Set in a master or local runner.
OMITTED: Final = EnvironmentState[Omitted]("swarmproof_omitted")


def all_errors(environment: Environment) -> list[StatsError]:
    """Return the rows that Locust's table of failures would have if only the end of a warm-up had reset it."""
    shown = environment.runner.errors if environment.runner else {}
    if not (omitted := OMITTED.get(environment)):
        return list(shown.values())
    rows, later = dict(omitted.errors), dict(shown)
    for key, error in interruptible(later.items()):
        _add_errors(rows, {key: error})
    return list(rows.values())


def _add_errors(rows: dict[str, StatsError], others: Mapping[str, StatsError]) -> None:
    """Rows are replaced and never changed, so tables can share them."""
    for key, error in others.items():
        if earlier := rows.get(key):
            rows[key] = both = copy.copy(earlier)
            both.occurrences += error.occurrences
        else:
            rows[key] = error


def around_reset(stats: Any, wrapper: Callable[[Callable[[], None]], None]) -> None:
    """Replace `reset_all` of a `RequestStats` with `wrapper`, which gets the original."""
    replace(stats, "reset_all", partial(wrapper, stats.reset_all))


def take_statistics(report: dict[str, Any]) -> list[Any]:
    """Empty Locust's part of a worker's report. Return what it held, in the form of `Omitted.serialize`."""
    taken = [report["stats_total"]["num_requests"], report["errors"]]
    report.update(stats=[], errors={}, stats_total=RequestStats(use_response_times_cache=False).total.serialize())
    return taken


def add_statistics(stats: RequestStats, other: RequestStats) -> None:
    for key, entry in other.entries.items():
        stats.entries[key].extend(entry)
    stats.total.extend(other.total)
    _add_errors(stats.errors, other.errors)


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
