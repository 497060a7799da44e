"""Open load: when each request of a run is due, however slow the server is. The core: no clock, no gevent, no Locust.

    stages (swarmproof.records.rates) -> ArrivalSchedule: arrivals on an absolute timeline, the same in every process
                                         Arrivals: those that are this process's share, in order, each handed out once

The timeline is cut into *slots* of equally many expected arrivals; a slot is made from its number and the seed alone,
so any process can start anywhere (a worker that joins after an hour does not replay the hour). A process takes the
arrivals whose number has one of its positions in a cycle, so the shares add up to the schedule. A new division begins
at a moment that all processes learn in advance, and does not change the schedule.

An arrival keeps its due time as the *intended* time of its request (as wrk2). One that could not be handed out within
`max_lateness` is dropped and counted (as k6). `load.scheduling.timing.arrival_queue` adds the clock.
"""

from bisect import bisect_left
from collections import Counter
from collections.abc import Sequence
from dataclasses import dataclass
from functools import cached_property
from importlib import import_module
from typing import Any, Final

import numpy as np
from numpy.typing import NDArray

from swarmproof.core.units import NS_PER_S
from swarmproof.records.rates import Stage, multiplied

#: Expected arrivals in a slot: some microseconds of numpy for each, and the work to start in the middle of one.
SLOT: Final = 1024

#: A century. Later times would not fit into 64 bits.
_MAX_S: Final = 100 * 365 * 86400

CONSTANT: Final = "constant"
POISSON: Final = "poisson"
KINDS: Final = (CONSTANT, POISSON)


Floats = NDArray[np.float64]
Ints = NDArray[np.int64]


class ArrivalCurve:
    """How many arrivals are expected up to a time, and at which time so many are. Seconds from the start."""

    def __init__(self, stages: Sequence[Stage]) -> None:
        rows, start_s, total = [], 0.0, 0.0
        for stage in stages:
            duration_s = np.inf if stage.duration_s is None else stage.duration_s
            rows.append((start_s, total, stage.first_per_s, stage.last_per_s, duration_s))
            start_s += duration_s
            if stage.duration_s is not None:
                # Rounded, because 0.1 * 30 is a little more than 3, which would make a fourth arrival.
                total = float(f"{total + (stage.first_per_s + stage.last_per_s) / 2 * stage.duration_s:.11g}")
        last_per_s = stages[-1].last_per_s
        if stages[-1].duration_s is not None:
            rows.append((start_s, total, last_per_s, last_per_s, np.inf))  # what the last stage came to goes on
        columns = np.array(rows, dtype=np.float64).T
        self._start_s, self._before, self._first, last, duration = columns
        self._slope = (last - self._first) / duration
        self._ends = np.append(self._before[1:], np.inf)
        #: Expected arrivals of the whole schedule; infinite unless it ends at 0.
        self.total: float = float("inf") if last_per_s else total

    def times_s(self, positions: Floats) -> Floats:
        """When the expected number reaches each of these; infinite for those beyond the end."""
        row = np.searchsorted(self._ends, positions, side="right")
        row = np.minimum(row, len(self._ends) - 1)
        beyond = positions - self._before[row]
        first = self._first[row]
        # The root of slope/2 t^2 + first t = beyond, in the form that does not cancel; flat stages are its limit.
        root = np.sqrt(np.maximum(first * first + 2 * self._slope[row] * beyond, 0.0))
        with np.errstate(divide="ignore", invalid="ignore"):
            within = np.where(beyond > 0, 2 * beyond / (first + root), 0.0)
        times: Floats = self._start_s[row] + within
        return np.where(positions < self.total, times, np.inf)

    def position(self, time_s: float) -> float:
        """The expected number of arrivals before this time."""
        if time_s <= 0:
            return 0.0
        row = int(np.searchsorted(self._start_s, time_s, side="right")) - 1
        since = time_s - float(self._start_s[row])
        return float(self._before[row] + self._first[row] * since + self._slope[row] * since * since / 2)


class ArrivalSchedule:
    """All arrivals of a run, by slot: offsets from the start in ns, ascending. The same for equal arguments."""

    def __init__(self, stages: Sequence[Stage], kind: str = CONSTANT, seed: int = 0) -> None:
        if kind not in KINDS:
            raise ValueError(f"unknown kind of arrivals {kind!r}: choose one of {', '.join(KINDS)}")
        if kind != CONSTANT:
            import_module("numpy.random")  # `np.random` would import it during the load
        self._stages = tuple(stages)
        self._timeline = ArrivalCurve(stages)
        self._kind = kind
        self._seed = seed

    def with_stages(self, stages: Sequence[Stage]) -> ArrivalSchedule:
        """Replace the stages. The arrivals before their first difference do not change."""
        return ArrivalSchedule(stages, self._kind, self._seed)

    def with_spikes(self, spikes: Sequence[tuple[int, int, int]]) -> ArrivalSchedule:
        """Multiply the rate, each time from an offset to another by a factor. Earlier arrivals do not change."""
        stages = self._stages
        for begin_ns, end_ns, factor in spikes:
            stages = multiplied(stages, begin_ns / NS_PER_S, end_ns / NS_PER_S, factor)
        return self.with_stages(stages)

    def due_before(self, offset_ns: int) -> int:
        """How many arrivals the schedule has before this time."""
        number = int(self._timeline.position(offset_ns / NS_PER_S)) // SLOT
        is_constant = self._kind == CONSTANT
        count = sum(SLOT if is_constant else self._drawn(slot)[1] for slot in range(number))
        current = self.slot(number)
        return count if current is None else count + int(np.searchsorted(current, offset_ns))

    def offset_ns(self, arrival: int) -> int | None:
        """Return when the arrival with this number, counted from 0, is due; None if the schedule ends before it."""
        number, place = divmod(arrival, SLOT) if self._kind == CONSTANT else (0, arrival)
        while (offsets := self.slot(number)) is not None:
            if place < len(offsets):
                return int(offsets[place])
            number, place = number + 1, place - len(offsets)
        return None

    def _drawn(self, number: int) -> tuple[np.random.Generator, int]:
        """Of a slot of Poisson arrivals: its source of chance, and how many there are."""
        random = np.random.default_rng((self._seed, number))
        return random, int(random.poisson(SLOT))

    def slot(self, number: int) -> Ints | None:
        """The arrivals of one slot, or None when the schedule is over before it."""
        first = number * SLOT
        if first >= self._timeline.total:
            return None
        if self._kind == CONSTANT:
            positions = np.arange(first, first + SLOT, dtype=np.float64)
        else:
            # A Poisson process over an interval: so many points as a Poisson number says, each anywhere in it.
            random, count = self._drawn(number)
            positions = first + np.sort(random.random(count)) * SLOT
        times_s = self._timeline.times_s(positions)
        if times_s[0] >= _MAX_S:
            return None
        return np.rint(times_s[times_s < _MAX_S] * NS_PER_S).astype(np.int64)

    def slot_at(self, offset_ns: int) -> int:
        """A slot that begins at or before this time, and as near as rounding lets one say."""
        return max(0, int(self._timeline.position(offset_ns / NS_PER_S)) // SLOT - 1)


@dataclass(frozen=True)
class ArrivalShare:
    """From `from_ns` (offset) on, this process has the position or positions `index` in each `count` arrivals."""

    from_ns: int
    #: -1 or () if it has none.
    index: int | tuple[int, ...]
    count: int

    @property
    def is_empty(self) -> bool:
        return self.index in (-1, ())

    def includes(self, labels: Any) -> Any:
        """Return for an array with the numbers of arrivals which of them are this process's."""
        return self._is_included[labels % self.count]

    @cached_property
    def _is_included(self) -> NDArray[np.bool_]:
        return np.isin(np.arange(self.count), self.index)


class Arrivals:
    """One process's share of a schedule. All times are absolute, `origin_ns` is the schedule's zero."""

    def __init__(self, schedule: ArrivalSchedule, max_lateness_ns: int) -> None:
        self.issued = 0
        self.dropped = 0
        #: The dropped arrivals that have not been reported yet, by the second in which they were due.
        self.dropped_by_second: Counter[int] = Counter()
        self.unissued = 0  # due, but the run was stopped before they were late enough to be dropped
        self._schedule = schedule
        self.max_lateness_ns = max_lateness_ns
        self._origin_ns = 0
        self._shares: list[ArrivalShare] = []
        self._slot = 0
        self._slot_end_ns = 0
        self._handled = 0, -1  # the slot and number of the last arrival that was dealt with, as of the last `_enter`
        self._end_ns: int | None = None
        self._numbers: list[int] = []  # within the slot, of this process's arrivals
        self._dues: list[int] = []
        self._place = 0
        self._is_over = self._is_closed = False

    def start(self, origin_ns: int) -> None:
        """Set the schedule's zero. Nothing is due before there is a share."""
        self._origin_ns = origin_ns

    def share(self, share: ArrivalShare) -> None:
        """A new sharing. It should begin in the future: arrivals handed out already stay handed out."""
        if self._is_closed:
            return
        due_ns = self.next_due_ns()
        has_earlier = due_ns is not None and due_ns < self._origin_ns + share.from_ns
        self._shares = [earlier for earlier in self._shares if earlier.from_ns < share.from_ns] + [share]
        # In search of its next arrival, it may have passed some that are now its own.
        self._enter(self._slot if has_earlier else self._schedule.slot_at(share.from_ns))

    def reschedule(self, schedule: ArrivalSchedule) -> None:
        """Go on with a schedule that differs only in the future. No arrival is handed out twice."""
        self._schedule = schedule
        if self._shares and not self._is_closed:
            self._enter(min(self._slot, schedule.slot_at(self._shares[-1].from_ns)))

    def end_at(self, offset_ns: int) -> None:
        """Let nothing be due from this time on."""
        if not self._is_closed and (self._end_ns is None or offset_ns < self._end_ns):
            self._end_ns = offset_ns
            if self._shares:
                self._enter(self._slot)

    def _has_no_more(self) -> bool:
        """Whether this process has no part in anything after the current slot."""
        last = self._shares[-1]
        return self._place >= len(self._dues) and last.is_empty and last.from_ns <= self._slot_end_ns

    def next_due_ns(self) -> int | None:
        """When the next arrival of this process is due; None when there is none (yet)."""
        while self._place >= len(self._dues):
            if self._is_over or not self._shares or self._has_no_more():
                return None
            self._enter(self._slot + 1)
        return self._dues[self._place]

    def take(self, now_ns: int, limit: int) -> list[int]:
        """The due times of at most `limit` arrivals that are due; those that are too late are dropped on the way."""
        dues, place = self._dues, self._place
        if (
            limit > 0
            and place + 1 < len(dues)
            and now_ns - self.max_lateness_ns <= dues[place] <= now_ns
            and (limit == 1 or now_ns < dues[place + 1])
        ):
            self._place = place + 1  # a generator that keeps up finds exactly one
            self.issued += 1
            return [dues[place]]
        taken: list[int] = []
        self.expire(now_ns)
        while len(taken) < limit:
            due_ns = self.next_due_ns()
            if due_ns is None or due_ns > now_ns:
                break
            end = bisect_left(self._dues, now_ns + 1, self._place, min(len(self._dues), self._place + limit))
            end = min(end, self._place + limit - len(taken))
            taken += self._dues[self._place : end]
            self._place = end
        self.issued += len(taken)
        return taken

    def expire(self, now_ns: int) -> None:
        """Drop what is too late by now."""
        before_ns = now_ns - self.max_lateness_ns
        while (due_ns := self.next_due_ns()) is not None and due_ns < before_ns:
            second = due_ns // NS_PER_S
            count = self._pass(min(before_ns, (second + 1) * NS_PER_S))
            self.dropped += count
            self.dropped_by_second[second] += count

    def withdraw(self, before_ns: int) -> int:
        """Hand out nothing more that was due before this time, and return how many arrivals that leaves out."""
        return self._pass(before_ns)

    def close(self, now_ns: int) -> None:
        """The run is being stopped: nothing more is handed out; what was due by now is counted."""
        self.expire(now_ns)
        self.unissued += self._pass(now_ns)
        self._is_over = self._is_closed = True
        self._numbers, self._dues, self._place = [], [], 0

    def give_back(self, count: int = 1) -> None:
        """Arrivals that were handed out, but whose receiver was stopped before it could send."""
        self.issued -= count
        self.unissued += count

    def drop(self, due_ns: int) -> None:
        """Count an arrival as dropped that was handed out, and then found no user in time."""
        self.issued -= 1
        self.dropped += 1
        self.dropped_by_second[due_ns // NS_PER_S] += 1

    def _pass(self, before_ns: int) -> int:
        """Go past everything that was due before this time; how many."""
        passed = 0
        while (due_ns := self.next_due_ns()) is not None and due_ns < before_ns:
            end = bisect_left(self._dues, before_ns, self._place)
            passed += end - self._place
            self._place = end
        return passed

    def _enter(self, slot: int) -> None:
        """Make `slot` the current one, without going back to arrivals that have been dealt with."""
        if self._place:
            self._handled = self._slot, self._numbers[self._place - 1]
        slot, done = max((slot, -1), self._handled)
        self._slot, self._place = slot, 0
        offsets = self._schedule.slot(slot)
        if offsets is None:
            self._is_over = True
            self._numbers, self._dues = [], []
            return
        if len(offsets):
            self._slot_end_ns = int(offsets[-1])
        self._is_over = self._end_ns is not None and self._slot_end_ns >= self._end_ns
        if self._is_over and self._end_ns is not None:
            offsets = offsets[offsets < self._end_ns]
        # Slots hold different numbers of arrivals: counting goes on from the slot's number, so that the process
        # that is first in one is not first in all.
        labels = np.arange(len(offsets)) + slot * SLOT
        mine = np.zeros(len(offsets), dtype=bool)
        bounds = [share.from_ns for share in self._shares[1:]] + [None]
        for share, end_ns in zip(self._shares, bounds, strict=True):
            begin = np.searchsorted(offsets, share.from_ns)
            end = len(offsets) if end_ns is None else np.searchsorted(offsets, end_ns)
            if begin < end:
                mine[begin:end] = share.includes(labels[begin:end])
        mine[: done + 1] = False
        numbers = np.flatnonzero(mine)
        self._numbers = numbers.tolist()
        self._dues = (offsets[numbers] + self._origin_ns).tolist()
