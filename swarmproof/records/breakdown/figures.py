"""The counts and response times of one row of a table."""

from typing import NamedTuple

from swarmproof.records.measurements.histogram import Histogram
from swarmproof.records.measurements.latency import RESPONSE, LatencyStore, Summary


class Figures(NamedTuple):
    summary: Summary
    #: How many requests have a response time, which decides the percentiles that can be shown.
    timed: int

    @classmethod
    def of(cls, store: LatencyStore, operation: str | None = None, kind: str = RESPONSE) -> Figures:
        """Return those of one operation, or of all, in the whole run."""
        return cls(store.summary(operation, kind), store.histogram(operation, kind).total)

    @classmethod
    def from_times(cls, name: str, outcomes: tuple[int, int, int, int], rate: float, times: Histogram) -> Figures:
        """`outcomes` are the numbers that succeeded, failed, are unknown and were cancelled."""
        ok, failed, unknown, cancelled = outcomes
        count, timed = ok + failed + unknown, times.total
        p50, p90, p95, p99, p999, p9999 = times.percentiles_us((50, 90, 95, 99, 99.9, 99.99))
        least_us, mean_us = (float(times.min_us), times.sum_us / timed) if timed else (0.0, 0.0)
        times_us = least_us, mean_us, p50, p90, p95, p99, p999, p9999, float(times.max_us)
        return cls(Summary(name, count, failed, unknown, cancelled, rate, *times_us, count > 0 and not timed), timed)
