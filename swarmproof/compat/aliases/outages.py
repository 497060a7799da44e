"""The released classes and functions of `swarmproof.judge.outages` and the live page, on top of today's timeline."""

from collections.abc import Collection, Iterable, Iterator, Sequence
from dataclasses import dataclass
from typing import Any

import numpy as np

from swarmproof.core.intervals import joined
from swarmproof.core.units import NS_PER_S, US_PER_S
from swarmproof.judge.outages import costs, figures, impact, periods, request_timeline, symptoms
from swarmproof.judge.outages.figures import (
    AROUND_S,
    BACK_FACTOR,
    DELAYED_US,
    LOOK_FOR_S,
    MIN_BASELINE,
    MIN_FOR_P99,
    STEP_NS,
)
from swarmproof.judge.outages.history import NO_KEY, ROW, Bools, Ints, UserHistory
from swarmproof.judge.outages.periods import GAP_NS, Period
from swarmproof.judge.outages.request_timeline import HANGS_US, MIN_SHARE, STALL_FACTOR, STALLED_US, Counts, as_seconds
from swarmproof.judge.outages.symptoms import BY_CHANCE, MIN_FAILURES, MIN_G, Trouble
from swarmproof.records.histories.operations import Operation
from swarmproof.records.measurements.latency import LatencyStore
from swarmproof.records.run.faults import FaultRecord

# The released constants are imported only to be found here.
# ruff: noqa: F401

AROUND_NS = AROUND_S * NS_PER_S
BASELINE_NS = request_timeline.BASELINE_S * NS_PER_S
DELAYED_NS = DELAYED_US * 1000
SILENCE_NS = GAP_NS
STEPS_IN_A_ROW = figures.CALM_NS // STEP_NS


class Timeline(request_timeline.Timeline):
    """The timeline of one request name, whose first fault is in second `fault_s`."""

    def __init__(self, latency: LatencyStore, name: str, fault_s: int, end_s: float, unanswered: int = 0) -> None:
        super().__init__(latency, name, end_s=end_s, usual_until=fault_s)
        self._unanswered = unanswered

    def waits(self, first: int, stop: int, injected_s: int, healed_s: int, patience_s: float) -> Iterator[Trouble]:
        return symptoms.waits(self, first, stop, injected_s=injected_s, healed_s=healed_s, patience_s=patience_s)

    def failures(self, first: int, stop: int) -> Iterator[Trouble]:
        return symptoms.failures(self, first, stop)


class Exact(UserHistory):
    """A history made from columns over the users' operations."""

    def __init__(self, types: Collection[str], call: Ints, ret: Ints, is_ok: Bools, is_write: Bools) -> None:
        rows = np.zeros(len(call), ROW)
        rows["call"], rows["end"], rows["ok"], rows["writes"], rows["key"] = call, ret, is_ok, is_write, NO_KEY
        super().__init__(types, rows)

    def first_write_ns(self, fault: FaultRecord) -> int | None:
        return self.writes_resumed_ns(fault.requested_ns, costs.gap_begins_by_ns(fault))

    def writes_resumed_ns(self, begin_ns: int, end_ns: int) -> int | None:
        return figures.writes_resumed_ns(self, begin_ns, end_ns)

    def successes_s(self, name: str, begin_s: float, end_s: float) -> list[float]:
        return request_timeline.Timeline(LatencyStore(), name, history=self).exact_successes_s(begin_s, end_s)

    def failing_s(self, name: str, begin_s: float, end_s: float, luck: float) -> list[Period]:
        return periods.failure_series(
            request_timeline.Timeline(LatencyStore(), name, history=self), begin_s, end_s, luck
        )

    def end_of_trouble_ns(self, begin_ns: int, end_ns: int, *, failures: bool) -> int:
        return periods.end_of_trouble_ns(self, begin_ns, end_ns, failures=failures)


class Moments:
    """The exact figures of an outage in a list of key-value operations."""

    def __init__(self, operations: Iterable[Operation]) -> None:
        self._line = request_timeline.Timeline(LatencyStore(), None, history=UserHistory.of(operations))

    def back_after_s(self, strike_ns: int, from_ns: int) -> float | None:
        return _since(strike_ns, figures.normal_again_ns(self._line, strike_ns, from_ns))

    def lost_operations(self, strike_ns: int, end_ns: int) -> int | None:
        return figures.missed_requests(self._line, strike_ns, end_ns)

    def detected_after_s(self, strike_ns: int, end_ns: int) -> float | None:
        return _since(strike_ns, figures.detected_ns(self._line, strike_ns, end_ns))


def _since(begin_ns: int, at_ns: int | None) -> float | None:
    return None if at_ns is None else as_seconds(at_ns - begin_ns)


class WholeSeconds:
    """The figures of an outage of the request `names` together, by whole seconds."""

    def __init__(self, latency: LatencyStore, names: Sequence[str], load_end_ns: int | None = None) -> None:
        end_s = (latency.newest_second() or -1) + 1 if load_end_ns is None else load_end_ns // NS_PER_S
        self._line = request_timeline.Timeline(latency, names, end_s=end_s)

    def figures(self, strike_ns: int, end_ns: int, next_ns: int | None = None) -> dict[str, Any]:
        return figures.figures(self._line, strike_ns, end_ns, next_ns)

    def delayed_at_least(self, strike_ns: int, end_ns: int, next_ns: int | None = None) -> int:
        return figures.delayed_at_least(self._line, strike_ns, end_ns, next_ns)

    def percentiles(
        self, strike_ns: int, over_ns: int, previous_ns: int | None = None, next_ns: int | None = None
    ) -> dict[str, int | None]:
        return figures.percentiles(self._line, strike_ns, over_ns, previous_ns, next_ns)


class Costs(costs.CostRows):
    """The rows of outages.csv, from a list of key-value operations."""

    def __init__(self, facts: dict[str, Any], operations: Sequence[Operation], latency: LatencyStore) -> None:
        super().__init__(facts, UserHistory.of(operations), latency)


def figures_of(
    operations: Sequence[Operation], strike_ns: int, end_ns: int, charged: set[int] | None = None
) -> dict[str, Any]:
    """Count the operations in flight during an outage. `charged` has the `id()` of those counted before."""
    counted = np.array([id(one) in (charged or ()) for one in operations], np.bool_)
    found = figures.count_operations(UserHistory.of(operations).rows, strike_ns, end_ns, counted)
    if charged is not None:
        charged.update(id(operations[row]) for row in np.flatnonzero(counted).tolist())
    return found


def split(period: Period, line: Timeline, failures: Iterable[Trouble], exact: Exact | None) -> list[Period]:
    """Return the separate outages in a period."""
    return periods.split(period, line if exact is None else line.with_history(exact), failures)


def without_delays(waits: list[Trouble], line: Timeline, fault: FaultRecord, healed_s: float) -> list[Trouble]:
    """Drop the waits that a fault which only slows requests explains."""
    first = fault.requested_ns // NS_PER_S + 1
    return symptoms.beyond_delay(line, waits, first, healed_s) if impact.only_slows(fault) else waits


@dataclass(frozen=True, slots=True)
class Second:
    """One second of a running test, of all requests together; `at_s` is of the monotonic clock."""

    at_s: int
    ok: int
    failed: int
    unknown: int
    cancelled: int
    p50_us: float
    p99_us: float
    max_us: float
    is_timed: bool = True

    @property
    def count(self) -> int:
        return self.ok + self.failed + self.unknown
