"""The periods in which a stream waited unusually long for data, although its request had been answered.

What is usual follows from the name's other waits, weighted by their length: a stream that sends a burst every five
seconds spends its time in waits of five seconds, however many short ones it has.

Heartbeats end a wait for data, but not one for an event. A subscription may be quiet, so a long wait for an event is
only a stall if the name's events otherwise come regularly, and its streams do not fall quiet for good without a fault.

A fixed limit could not serve both tokens and heartbeats, so stalls are found afterwards, in the waits of all workers.
"""

import math
from collections import defaultdict
from collections.abc import Iterable, Iterator, Mapping, Sequence
from enum import Enum, auto
from itertools import groupby
from typing import Final, NamedTuple

from swarmproof.core.intervals import joined
from swarmproof.judge.outages.detection import RELAPSE_S
from swarmproof.judge.outages.periods import Period
from swarmproof.judge.outages.request_timeline import STALL_FACTOR
from swarmproof.judge.outages.symptoms import HANG_FACTOR
from swarmproof.records.measurements.stream_waits import ANSWERED, HEARTBEAT, STOPPED, StreamWaits, WaitKey, Waits

#: No shorter wait is a stall. One that the end of the load interrupts may come from the shutdown, and needs more.
_LEAST_S: Final = 1.0
_LEAST_OPEN_S: Final = 2.0
#: Less waiting than this, of all streams together, does not show what is usual.
_ENOUGH_S: Final = 0.5
#: Each stream has one first wait, so any other will do.
_ENOUGH_FIRST_S: Final = 1e-6
#: A wait that never ended is remarkable if it lasted this many times as long as any that did.
_BEYOND_LONGEST: Final = 1.5
#: Slow events are regular if they came in so many different seconds. All users may get the same ones.
_REGULAR_SECONDS: Final = 5
#: The waits for data and for an event that one pause causes differ by less than this.
_SAME_S: Final = 0.5


class Proof(Enum):
    """How well the other waits show that one was a stall."""

    UNUSUAL = auto()
    #: It is long for the name, which has several such pauses, or too few other waits.
    SUSPECT = auto()
    #: It lasted to the end, and nothing shows whether the stream was merely idle.
    IDLE = auto()


class StreamStall(NamedTuple):
    """One or more overlapping waits, in seconds of the monotonic clock."""

    begin_s: float
    end_s: float
    has_ended: bool
    proof: Proof


class _Wait(NamedTuple):
    """A long wait, with the median and p99 of comparable ones. Those are infinite if there are too few."""

    period: Period
    length_s: float
    outcome: str
    median_s: float
    p99_s: float

    @property
    def is_unusual(self) -> bool:
        return self.length_s >= STALL_FACTOR * self.p99_s

    def stall(self, proof: Proof) -> StreamStall:
        return StreamStall(*self.period, self.outcome != STOPPED, proof)


class _Usual:
    """The answered waits of one kind, outside the disturbed periods: the time spent in each class, and its longest."""

    def __init__(self, table: Mapping[WaitKey, Waits], disturbed: Sequence[Period], *, is_first: bool) -> None:
        self._enough_s = _ENOUGH_FIRST_S if is_first else _ENOUGH_S
        self._total_s: dict[int, float] = defaultdict(float)
        self._longest_s: dict[int, float] = defaultdict(float)
        self._long: dict[int, list[tuple[int, float]]] = defaultdict(list)
        for key, waits in table.items():
            if key.outcome != ANSWERED or key.is_first != is_first:
                continue
            if key.length_class:
                if _is_disturbed(_period(key, waits), disturbed):
                    continue
                self._long[key.second].append((key.length_class, waits.total_s))
            self._total_s[key.length_class] += waits.total_s
            self._longest_s[key.length_class] = max(self._longest_s[key.length_class], waits.longest_s)

    @property
    def is_regular(self) -> bool:
        """Whether there were too many waits for their lengths to be chance."""
        return self._total_s.get(0, 0.0) >= _ENOUGH_S or len(self._long) > _REGULAR_SECONDS

    def median_and_p99_s(self, without_second: int | None) -> tuple[float, float] | None:
        """Leave out the long waits that ended about then, since they had the same cause. None without enough others."""
        spent = dict(sorted(self._total_s.items()))
        for second in () if without_second is None else range(without_second - 1, without_second + 2):
            for length_class, total_s in self._long.get(second, ()):
                spent[length_class] -= total_s
        if (whole_s := sum(spent.values())) < self._enough_s:
            return None
        return self._quantile_s(spent, whole_s * 0.5), self._quantile_s(spent, whole_s * 0.99)

    def _quantile_s(self, spent: Mapping[int, float], wanted_s: float) -> float:
        for length_class, total_s in spent.items():
            if (wanted_s := wanted_s - total_s) <= 0:
                return self._longest_s[length_class]
        return max(self._longest_s.values())


def find_stalls(streams: StreamWaits, name: str, disturbed: Sequence[Period] = ()) -> list[StreamStall]:
    """Return the stalls of one request name, in order. No wait in a `disturbed` period counts as usual."""
    table = streams.by_name.get(name, {})
    of_data = _joined(_data_stalls(table, disturbed))
    of_events = _joined(_event_stalls(_event_waits(streams.for_events.get(name, {}), table), disturbed))
    return _joined([*of_data, *(one for one in of_events if not any(_explains(known, one) for known in of_data))])


def _event_waits(recorded: Mapping[WaitKey, Waits], for_data: Mapping[WaitKey, Waits]) -> Mapping[WaitKey, Waits]:
    """Complete the waits for events with those from before the first heartbeat."""
    since = min((key.second for key in recorded if key.outcome == HEARTBEAT), default=0)
    earlier = {key: one for key, one in for_data.items() if key.second < since and (key.length_class or key.is_first)}
    return {**earlier, **recorded}


def _explains(known: StreamStall, stall: StreamStall) -> bool:
    is_as_sure = known.proof is Proof.UNUSUAL or stall.proof is Proof.SUSPECT
    return is_as_sure and known.begin_s - _SAME_S <= stall.begin_s and stall.end_s <= known.end_s + _SAME_S


def _joined(stalls: Iterable[StreamStall]) -> list[StreamStall]:
    ordered = sorted(stalls, key=lambda stall: (stall.proof.value, stall.has_ended))
    merged = [
        StreamStall(begin_s, end_s, has_ended, proof)
        for (proof, has_ended), alike in groupby(ordered, key=lambda stall: (stall.proof, stall.has_ended))
        for begin_s, end_s in joined((stall.begin_s, stall.end_s) for stall in alike)
    ]
    return sorted(merged, key=lambda one: one.begin_s)


def _long_waits(table: Mapping[WaitKey, Waits], disturbed: Sequence[Period]) -> Iterator[_Wait]:
    first, later = (_Usual(table, disturbed, is_first=is_first) for is_first in (True, False))
    for key, waits in table.items():
        if waits.longest_s >= (_LEAST_OPEN_S if key.outcome == STOPPED else _LEAST_S):
            apart = key.second if key.outcome == ANSWERED else None
            usual = later.median_and_p99_s(apart)
            # A model may think for long before its first token, and a periodic stream may begin at any phase.
            if key.is_first:
                of_first, of_later = first.median_and_p99_s(apart), usual or (0.0, 0.0)
                usual = of_first and (max(of_first[0], of_later[0]), max(of_first[1], of_later[1]))
            yield _Wait(_period(key, waits), waits.longest_s, key.outcome, *(usual or (math.inf, math.inf)))


def _data_stalls(table: Mapping[WaitKey, Waits], disturbed: Sequence[Period]) -> Iterator[StreamStall]:
    longest_s = max((waits.longest_s for key, waits in table.items() if key.outcome == ANSWERED), default=0.0)
    for wait in _long_waits(table, disturbed):
        is_answered = wait.outcome == ANSWERED
        if wait.is_unusual or (is_answered and wait.p99_s == math.inf and _is_disturbed(wait.period, disturbed)):
            yield wait.stall(Proof.UNUSUAL)
        elif not is_answered and wait.length_s >= max(RELAPSE_S, _BEYOND_LONGEST * longest_s):
            yield wait.stall(Proof.IDLE if wait.outcome == STOPPED else Proof.SUSPECT)
        elif wait.length_s >= HANG_FACTOR * wait.median_s:
            yield wait.stall(Proof.SUSPECT)


def _event_stalls(table: Mapping[WaitKey, Waits], disturbed: Sequence[Period]) -> Iterator[StreamStall]:
    """Behind heartbeats, a feed that has died looks like one with nothing more to say, unless a fault silenced it."""
    waits, is_regular = list(_long_waits(table, disturbed)), _Usual(table, disturbed, is_first=False).is_regular
    falls_quiet = any(
        not _is_disturbed((wait.period[0], wait.period[0] + max(_LEAST_S, wait.p99_s)), disturbed)
        for wait in waits
        if wait.is_unusual and wait.outcome != ANSWERED
    )
    for wait in waits:
        if wait.is_unusual and is_regular and (wait.outcome == STOPPED or not falls_quiet):
            yield wait.stall(Proof.IDLE if falls_quiet else Proof.UNUSUAL)
        elif wait.is_unusual or wait.length_s >= HANG_FACTOR * wait.median_s:
            yield wait.stall(Proof.SUSPECT)


def _period(key: WaitKey, waits: Waits) -> Period:
    end_s = key.second + waits.end_s
    return end_s - waits.longest_s, end_s


def _is_disturbed(period: Period, disturbed: Sequence[Period]) -> bool:
    return any(period[0] < end_s and begin_s < period[1] for begin_s, end_s in disturbed)
