"""The line of progress.jsonl that a master or local runner writes once a second."""

import heapq
import time
from collections.abc import Generator
from typing import Any, Final

from locust.runners import MasterRunner, Runner

from swarmproof.load.locust_adapter.statistics import all_errors
from swarmproof.load.process.measuring.generator_health import GeneratorHealth
from swarmproof.records.measurements.evidence import DROPPED_ARRIVALS, USERS_PAST_ON_START, USERS_STARTED
from swarmproof.records.measurements.latency import LatencyStore
from swarmproof.records.measurements.offered import Offered
from swarmproof.records.measurements.roles import Role
from swarmproof.records.run.progress import WORKERS_LAG_S

#: The current rate is averaged over this many whole seconds.
_RECENT_S: Final = 3
#: Only the busiest operations are listed: each takes time from the load, and a terminal shows no more.
MAX_OPERATIONS: Final = 20
_FIELDS: Final = ("count", "failed", "unknown", "rate", "p50_us", "p99_us")


def progress_line(
    runner: Runner, store: LatencyStore, start_ns: int, *, health: GeneratorHealth, offered: Offered, lost_workers: int
) -> Generator[None, None, dict[str, Any]]:
    """Build one progress line, in parts (see `time_slices`); the line is the generator's return value.

    Timestamps are on the monotonic clock, and `rate` is per second.
    """
    now_ns = time.monotonic_ns()
    elapsed_s = (now_ns - start_ns) / 1e9
    operations, summaries = {}, []
    counts = {}
    for name in store.operations():
        store.histogram(name)  # merges what is new
        counts[name] = sum(store.outcomes(name))
        yield
    for name in sorted(heapq.nlargest(MAX_OPERATIONS, counts, key=counts.__getitem__)):
        one = store.summary(name)
        summaries.append(one)
        operations[name] = {key: getattr(one, key) for key in _FIELDS}
        if store.evidence.is_connection_attempt(name):
            operations[name]["is_connection_attempt"] = True
        yield
    summary = summaries[0] if len(summaries) == 1 and not store.rows_in(Role.CONNECT) else store.summary()
    yield
    is_master = isinstance(runner, MasterRunner)
    return {
        "at_ns": now_ns,
        "start_ns": start_ns,
        "elapsed_s": elapsed_s,
        "state": runner.state,
        "users": runner.user_count,
        "all_dropped": store.evidence.activity[DROPPED_ARRIVALS].total(),
        "users_started": store.evidence.activity[USERS_STARTED].total(),
        "users_past_on_start": store.evidence.activity[USERS_PAST_ON_START].total(),
        "workers": _present_workers(runner),
        "lost_workers": lost_workers,
        "count": summary.count,
        "failed": summary.failed,
        "unknown": summary.unknown,
        "cancelled": summary.cancelled,
        "rate": recent_rate(store, now_ns // 1_000_000_000 - (WORKERS_LAG_S if is_master else 0)),
        "has_streams": bool(store.evidence.streams.by_name),
        "has_only_intervals": store.has_only_intervals(),
        "fail_ratio": summary.failed / max(1, summary.count),
        "hub_lag_p99_s": health.lag_p99_s(),
        "generator_cpu_share": health.cpu_share(),
        "errors": sum(error.occurrences for error in all_errors(runner.environment)),
        "p50_us": summary.p50_us,
        "p99_us": summary.p99_us,
        "operations": operations,
        "operation_count": len(counts),
        **offered.facts(),
    }


def recent_rate(store: LatencyStore, known_s: int) -> float:
    """Return operations per second over the last complete seconds, leaving out the partial first second.

    All processes have reported the seconds before `known_s`. If there is no such second yet, the rate is based on what
    has been reported so far.
    """
    newest_s = store.newest_second()
    if newest_s is None:
        return 0.0
    first_s, _ = store.span().whole_seconds()
    end_s = known_s if known_s > first_s else newest_s
    begin_s = max(first_s, end_s - _RECENT_S)
    return sum(store.outcomes(None, begin_s, end_s)[:3]) / (end_s - begin_s) if end_s > begin_s else 0.0


def _present_workers(runner: Runner) -> int:
    if not isinstance(runner, MasterRunner):
        return 0
    return len(runner.clients.ready + runner.clients.running + runner.clients.spawning)
