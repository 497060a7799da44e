"""The periods in which a stream waited unusually long for data, although its request had been answered.

What is usual follows from the name's other waits, weighted by their length: a stream that sends a burst every five
seconds spends its time in waits of five seconds, however many short ones it has.

Heartbeats end a wait for data, but not one for an event. A subscription may be quiet, so a long wait for an event is
only a stall if the name's events otherwise come regularly, and its streams do not fall quiet for good without a fault.

A fixed limit could not serve both tokens and heartbeats, so stalls are found afterwards, in the waits of all workers.
"""

import math
from bisect import bisect_left
from collections import defaultdict
from collections.abc import Iterable, Iterator, Mapping, Sequence
from enum import Enum, auto
from itertools import accumulate, groupby
from typing import Final, NamedTuple

from swarmproof.core.intervals import joined
from swarmproof.judge.outages.detection import RELAPSE_S
from swarmproof.judge.outages.periods import IDLE, STALLED, Incident, Period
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

    def quantile_s(self, share: float, without_second: int | None) -> float | None:
        """Leave out the long waits that ended about then, since they had the same cause. None without enough others."""
        spent = dict(sorted(self._total_s.items()))
        for second in () if without_second is None else range(without_second - 1, without_second + 2):
            for length_class, total_s in self._long.get(second, ()):
                spent[length_class] -= total_s
        sums_s = list(accumulate(spent.values()))
        if not sums_s or sums_s[-1] < self._enough_s:
            return None
        return self._longest_s[list(spent)[bisect_left(sums_s, share * sums_s[-1])]]


def find_stalls(streams: StreamWaits, name: str, disturbed: Sequence[Period] = ()) -> list[StreamStall]:
    """Return the stalls of one request name, in order. No wait in a `disturbed` period counts as usual."""
    table = streams.by_name.get(name, {})
    of_data = _joined(_stalls(table, disturbed, for_events=False))
    of_events = _joined(_stalls(_event_waits(streams.for_events.get(name, {}), table), disturbed, for_events=True))
    return _joined([*of_data, *(one for one in of_events if not any(_explains(known, one) for known in of_data))])


def stalls_of(streams: StreamWaits, name: str, disturbed: Sequence[Period] = ()) -> Iterator[Incident]:
    """Yield the results of `find_stalls` as incidents."""
    for begin_s, end_s, has_ended, proof in find_stalls(streams, name, disturbed):
        symptom = IDLE if proof is Proof.IDLE else STALLED
        yield Incident(
            name, symptom, begin_s, end_s, begin_s, end_s, has_ended, begin_s, is_suspicion=proof is Proof.SUSPECT
        )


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


def _stalls(table: Mapping[WaitKey, Waits], disturbed: Sequence[Period], *, for_events: bool) -> Iterator[StreamStall]:
    first, later = (_Usual(table, disturbed, is_first=is_first) for is_first in (True, False))

    def usual_s(key: WaitKey, share: float) -> float:
        # A model may think for long before its first token, and a periodic stream may begin at any phase.
        apart = key.second if key.outcome == ANSWERED else None
        of_later = later.quantile_s(share, apart)
        of_its_kind = first.quantile_s(share, apart) if key.is_first else of_later
        return math.inf if of_its_kind is None else max(of_its_kind, of_later or 0)

    longest_s = max((waits.longest_s for key, waits in table.items() if key.outcome == ANSWERED), default=0.0)
    long_waits = [
        (key, _period(key, waits), waits.longest_s, usual_s(key, 0.99))
        for key, waits in table.items()
        if waits.longest_s >= (_LEAST_OPEN_S if key.outcome == STOPPED else _LEAST_S)
    ]
    # Behind heartbeats, a feed that has died looks like one with nothing more to say, unless a fault silenced it.
    falls_quiet = for_events and any(
        not _is_disturbed((begin_s, begin_s + max(_LEAST_S, p99_s)), disturbed)
        for key, (begin_s, _), length_s, p99_s in long_waits
        if key.outcome != ANSWERED and length_s >= STALL_FACTOR * p99_s
    )
    for key, period, length_s, p99_s in long_waits:
        undecided = Proof.IDLE if key.outcome == STOPPED else Proof.SUSPECT
        if length_s >= STALL_FACTOR * p99_s:
            proof = undecided if falls_quiet else Proof.UNUSUAL
            proof = proof if later.is_regular or not for_events else Proof.SUSPECT
        elif not for_events and key.outcome != ANSWERED and length_s >= max(RELAPSE_S, _BEYOND_LONGEST * longest_s):
            proof = undecided
        elif length_s >= HANG_FACTOR * usual_s(key, 0.5):
            proof = Proof.SUSPECT
        elif not for_events and key.outcome == ANSWERED and p99_s == math.inf and _is_disturbed(period, disturbed):
            proof = Proof.UNUSUAL
        else:
            continue
        yield StreamStall(*period, key.outcome != STOPPED, proof)


def _period(key: WaitKey, waits: Waits) -> Period:
    end_s = key.second + waits.end_s
    return end_s - waits.longest_s, end_s


def _is_disturbed(period: Period, disturbed: Sequence[Period]) -> bool:
    return any(period[0] < end_s and begin_s < period[1] for begin_s, end_s in disturbed)
