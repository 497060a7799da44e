"""The released classes and functions of `swarmproof.judge.outages` and the live page, on top of today's timeline."""

import math
from collections.abc import Callable, Collection, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field, fields
from functools import cached_property
from typing import Any, NamedTuple

import numpy as np

from swarmproof.core.intervals import joined
from swarmproof.core.units import NS_PER_S, US_PER_S
from swarmproof.core.yielding import yielding_to
from swarmproof.judge.case import Case
from swarmproof.judge.checks.availability.liveness import open_ledgers
from swarmproof.judge.outages import costs, detection, figures, impact, periods, request_timeline, symptoms
from swarmproof.judge.outages.affected import WITH_HISTORY
from swarmproof.judge.outages.availability import Availability
from swarmproof.judge.outages.baseline import BY_CHANCE, MIN_G, MIN_SHARE, Counts, tolerated_share
from swarmproof.judge.outages.decision.facts import Facts
from swarmproof.judge.outages.figures import (
    AROUND_S,
    BACK_FACTOR,
    DELAYED_US,
    LOOK_FOR_S,
    MIN_BASELINE,
    MIN_FOR_P99,
    STEP_NS,
)
from swarmproof.judge.outages.history import NO_KEY, ROW, Bools, Ints, UserHistory, operation_rows
from swarmproof.judge.outages.periods import MIN_FAILURES, Period
from swarmproof.judge.outages.request_timeline import STALL_FACTOR
from swarmproof.judge.outages.subjects import Requests
from swarmproof.records.histories.operations import Operation
from swarmproof.records.measurements.bursts import GAP_NS
from swarmproof.records.measurements.latency import LatencyStore
from swarmproof.records.run.fault_traits import BUILT_IN
from swarmproof.records.run.faults import FaultRecord
from swarmproof.records.run.run_info import RunInfo

# The released constants are imported only to be found here.
# ruff: noqa: F401

ROLLING = "rolling-kill"
IN_TURN = tuple(name for name, kind in BUILT_IN.items() if kind.traits.acts_in_turn)
AROUND_NS = AROUND_S * NS_PER_S
BASELINE_NS = request_timeline.BASELINE_S * NS_PER_S
DELAYED_NS = DELAYED_US * 1000
HANGS_US = US_PER_S
NAMES_SHOWN = 3
SILENCE_NS = GAP_NS
STALLED_US = 250_000
STEPS_IN_A_ROW = figures.CALM_NS // STEP_NS


class Trouble(NamedTuple):
    """Seconds `first` to `last`, inclusive, in which requests failed or hung."""

    first: int
    last: int
    is_brief: bool = False
    took_s: float = math.inf


class Timeline(request_timeline.Timeline):
    """The timeline of one request name, whose first fault is in second `fault_s`."""

    def __init__(self, latency: LatencyStore, name: str, fault_s: int, end_s: float, unanswered: int = 0) -> None:
        super().__init__(latency, name, end_s=end_s)
        self._line = line = Availability(latency, [name], end_s, usual_until=fault_s)
        self.name, self.good, self.usual = name, line.good, line.usual
        self.rate = line.usual.ok / max(fault_s - line.good[0], 1) if line.good else 0.0

    def counts(self, first: int, stop: int) -> Counts:
        return self._line.counts(first, stop)

    def median_s(self, first: int, stop: int) -> float:
        return self._line.median_s(first, stop)

    def success_after(self, at_s: int) -> int | None:
        return next((second for second in self.good if second > at_s), None)

    def is_failing(self, at_s: int) -> bool:
        return self._line.at(at_s).share > tolerated_share(self.usual)

    def waits(self, first: int, stop: int, injected_s: int, healed_s: int, patience_s: float) -> Iterator[Trouble]:
        fault = FaultRecord(0, "kill", "", requested_ns=first * NS_PER_S, figures={"exit_s": injected_s + 1 - first})
        window = detection.Impact(fault, first, stop, healed_s + 1, next_s=stop, bound_s=patience_s)
        for wait in detection.waits_after_fault(self._line, window):
            seconds = max(int(wait.first_s), first), min(int(wait.last_s), stop - 1)
            yield Trouble(*seconds, not symptoms.is_hang(self._line, wait), wait.took_s)

    def failures(self, first: int, stop: int) -> Iterator[Trouble]:
        return (Trouble(begin, end - 1) for begin, end in symptoms.failing_after_fault(self._line, first, stop))


def history_of(operations: Iterable[Operation]) -> UserHistory:
    """Make a history of key-value operations, with the rows in the same order."""
    return UserHistory({WITH_HISTORY}, np.fromiter(operation_rows(operations), ROW))


def within(times: Ints, begin_ns: int, end_ns: int) -> Ints:
    """Return the part of the sorted `times` from `begin_ns` to before `end_ns`."""
    begin, end = np.searchsorted(times, (begin_ns, end_ns))
    return times[begin:end]


class Exact(UserHistory):
    """A history made from columns over the users' operations."""

    def __init__(self, types: Collection[str], call: Ints, ret: Ints, is_ok: Bools, is_write: Bools) -> None:
        rows = np.zeros(len(call), ROW)
        rows["call"], rows["end"], rows["ok"], rows["writes"], rows["key"] = call, ret, is_ok, is_write, NO_KEY
        super().__init__(types, rows)

    @cached_property
    def successes(self) -> Ints:
        """The sorted times at which successful operations ended."""
        return self.times_of("end", self.rows["ok"])

    @cached_property
    def failures(self) -> Ints:
        """The sorted times at which failed and unanswered operations were sent."""
        return self.times_of("call", ~self.rows["ok"])

    def times_of(self, column: str, chosen: Bools) -> Ints:
        """Return the sorted times of some rows."""
        return np.sort(self.rows[column][chosen & ~self.rows["rejected_cas"]])

    def first_write_ns(self, fault: FaultRecord) -> int | None:
        return self.writes_resumed_ns(fault.requested_ns, costs.gap_begins_by_ns(fault))

    def writes_resumed_ns(self, begin_ns: int, end_ns: int) -> int | None:
        return figures.writes_resumed_ns(self, begin_ns, end_ns)

    def successes_s(self, name: str, begin_s: float, end_s: float) -> list[float]:
        times = self.acknowledged_writes if self.shows_by_writes(name) else self.successes
        return [at_ns / NS_PER_S for at_ns in within(times, int(begin_s * NS_PER_S), int(end_s * NS_PER_S)).tolist()]

    def failing_s(self, name: str, begin_s: float, end_s: float, luck: float) -> list[Period]:
        failed = within(self.failures, int(begin_s * NS_PER_S), int(end_s * NS_PER_S)) / NS_PER_S
        if not len(failed):
            return [(begin_s, end_s)]
        good = np.array([begin_s, *self.successes_s(name, begin_s, end_s), end_s])
        following = np.searchsorted(good, failed).clip(1, len(good) - 1)
        between = np.diff(following)
        success_share = between.sum() / (between.sum() + len(failed))
        breaks = np.flatnonzero((success_share**between < luck) & (np.diff(failed) >= STALLED_US / US_PER_S))
        return [(float(good[part[0] - 1]), float(good[part[-1]])) for part in np.split(following, breaks + 1)]

    def end_of_trouble_ns(self, begin_ns: int, end_ns: int, *, failures: bool) -> int:
        moments = [begin_ns, *within(self.failures, begin_ns, end_ns)[-1:]] if failures else [begin_ns]
        for column in (self.successes, self.acknowledged_writes):
            times = within(column, begin_ns, end_ns)
            gaps = np.diff(times, prepend=begin_ns)
            moments += [*times[gaps >= min(gaps.max(initial=GAP_NS), STALLED_US * 1000)][-1:]]
        return int(max(moments))


class Moments:
    """The exact figures of an outage in a list of key-value operations."""

    def __init__(self, operations: Iterable[Operation]) -> None:
        self._line = history_of(operations)

    def back_after_s(self, strike_ns: int, from_ns: int) -> float | None:
        return figures.since_s(strike_ns, figures.normal_again_ns(self._line, strike_ns, from_ns))

    def lost_operations(self, strike_ns: int, end_ns: int) -> int | None:
        return figures.missed_requests(self._line, strike_ns, end_ns)

    def detected_after_s(self, strike_ns: int, end_ns: int) -> float | None:
        return figures.since_s(strike_ns, figures.first_error_or_gap_ns(self._line, strike_ns, end_ns))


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
        super().__init__(facts, history_of(operations), latency)


def figures_of(
    operations: Sequence[Operation], strike_ns: int, end_ns: int, charged: set[int] | None = None
) -> dict[str, Any]:
    """Count the operations in flight during an outage. `charged` has the `id()` of those counted before."""
    counted = np.array([id(one) in (charged or ()) for one in operations], np.bool_)
    found = figures.count_operations(history_of(operations).rows, strike_ns, end_ns, counted)
    if charged is not None:
        charged.update(id(operations[row]) for row in np.flatnonzero(counted).tolist())
    return found


def impacts_of(
    faults: Iterable[FaultRecord],
    latency: LatencyStore,
    facts: Mapping[str, Any],
    exact: UserHistory | None = None,
    *,
    end_s: float | None = None,
    pause: Callable[[], None] = lambda: None,
    incidents: Sequence[periods.Incident] | None = None,
) -> list[detection.Impact]:
    """Return the impact of each fault that took effect, in the order of time. `facts` is run.json."""
    with yielding_to(pause):
        requests = Requests(latency, RunInfo.from_json(facts), end_s)
        if incidents is None:
            return impact.Outages(requests, faults, exact).impacts
        if impacts := impact.windows_of(faults, requests):
            impact.add_outages(impacts, requests, list(incidents), exact)
    return impacts


def split(period: Period, line: Timeline, failures: Iterable[Trouble], exact: Exact | None) -> list[Period]:
    """Return the separate outages in a period."""
    begin_s, end_s = period
    troubles = periods.failures_within(line._line, ((trouble.first, trouble.last + 1) for trouble in failures))
    troubles += [wait[:2] for wait in line._line.waits_in(*period)]
    parts = periods.outages_around(line.name, line._line, troubles)
    clipped = ((max(part.begin_s, begin_s), min(part.end_s, end_s)) for part in parts)
    return [(begin, end) for begin, end in clipped if begin < end] or [period]


def without_delays(waits: list[Trouble], line: Timeline, fault: FaultRecord, healed_s: float) -> list[Trouble]:
    """Drop the waits that a fault which only slows requests explains."""
    limit_s = STALL_FACTOR * line.median_s(fault.requested_ns // NS_PER_S + 1, int(healed_s))
    return [wait for wait in waits if wait.last - wait.first - 1 > limit_s] if detection.only_slows(fault) else waits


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


def unrecovered_ledgers(case: Case, impacts: Sequence[detection.Impact]) -> list[str]:
    """Return the names of `open_ledgers`."""
    return [name for name, _ in open_ledgers(case, impacts)]


@dataclass(frozen=True, slots=True, kw_only=True)
class _StatedFacts(Facts):
    """Those of an `Outage` to which a program has given released fields. They are here so that copies keep them."""

    stated: Mapping[str, Any] = field(default_factory=dict)


def with_stated(facts: Facts, name: str, value: Any) -> Facts:
    known = {one.name: getattr(facts, one.name) for one in fields(facts)}
    return _StatedFacts(**known | {"stated": {**known.get("stated", {}), name: value}})


def doubt_in_words(facts: Facts) -> str:
    """Return the released `Outage.reason`."""
    if facts.doubts and not facts.failed_lingering:
        return facts.doubts[-1].sign_text
    count = facts.failed_lingering or facts.failed_late
    return f"failed in {count} of its requests past the recovery deadline" if count else ""
