"""Thresholds that abort a run. They need a full window of reported seconds, so one early request cannot abort it."""

import contextlib
from collections.abc import Iterator
from typing import Any, Final

from swarmproof.judge.checks.limits import Limit, ThresholdError, measure, read_limit
from swarmproof.judge.checks.thresholds import limits_of
from swarmproof.records.latency import LatencyStore

#: A limit on the whole run is not looked at before there is so much of it.
LEAST_S: Final = 5

#: Locust's workers report every three seconds.
WORKERS_LAG_S: Final = 4


class Watch:
    """The limits of a run that abort it."""

    def __init__(self, facts: dict[str, Any]) -> None:
        self.limits = [limit for limit in valid_limits(facts) if limit.aborts]

    def missed(self, store: LatencyStore, now_ns: int, start_ns: int, *, has_workers: bool) -> str:
        """Which limit is missed, as a clause; "" when none is."""
        first_s = start_ns // 1_000_000_000 + 1
        end_s = now_ns // 1_000_000_000 - (WORKERS_LAG_S if has_workers else 0)
        for limit in self.limits:
            window_s = limit.window_s or LEAST_S
            if end_s - first_s < window_s:
                continue
            start_s = first_s if limit.window_s is None else end_s - window_s
            measured = measure(store, limit, [(start_s, end_s)])
            if measured is not None and not limit.holds(measured):
                return limit.show(measured)
        return ""


def valid_limits(facts: dict[str, Any]) -> Iterator[Limit]:
    """The thresholds in run.json that can be parsed; the verdict reports the others."""
    for left, right in limits_of(facts).items():
        with contextlib.suppress(ThresholdError):
            yield read_limit(left, right)
