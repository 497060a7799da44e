"""Thresholds that abort a run. They need a full window of reported seconds, so one early request cannot abort it."""

from collections.abc import Iterator
from typing import Any, Final

from swarmproof.judge.checks.performance.limits import Limit, stored_limits
from swarmproof.judge.checks.performance.measuring import measure
from swarmproof.judge.checks.performance.thresholds import limits_of
from swarmproof.records.measurements.latency import LatencyStore

#: A threshold without a window is first checked after this many seconds of load.
LEAST_S: Final = 5

#: Locust's workers report every three seconds.
WORKERS_LAG_S: Final = 4


class Watch:
    """Checks those thresholds in `facts`, the content of run.json, that abort the run when they are missed."""

    def __init__(self, facts: dict[str, Any]) -> None:
        self.limits = [limit for limit in valid_limits(facts) if limit.aborts]

    def missed(self, store: LatencyStore, now_ns: int, start_ns: int, *, has_workers: bool) -> str:
        """Describe the first missed threshold and its measured value, or return "". Times are monotonic."""
        first_s = start_ns // 1_000_000_000 + 1
        end_s = now_ns // 1_000_000_000 - (WORKERS_LAG_S if has_workers else 0)
        for limit in self.limits:
            window_s = limit.window_s or LEAST_S
            if end_s - first_s < window_s:
                continue
            start_s = first_s if limit.window_s is None else end_s - window_s
            measured = measure(store, limit, [(start_s, end_s)])
            if measured is not None and not limit.holds(measured):
                return limit.show(measured, store)
        return ""


def valid_limits(facts: dict[str, Any]) -> Iterator[Limit]:
    """The thresholds in run.json that can be parsed; the verdict reports the others."""
    return (one for one in stored_limits(limits_of(facts)) if isinstance(one, Limit))
