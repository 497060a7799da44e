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
from dataclasses import replace
from itertools import accumulate
from typing import Final, NamedTuple

from swarmproof.core.intervals import joined
from swarmproof.judge.outages.availability import REGULAR_WAITS
from swarmproof.judge.outages.detection import RELAPSE_S
from swarmproof.judge.outages.periods import IDLE, STALLED, Incident, Period
from swarmproof.judge.outages.request_timeline import STALL_FACTOR
from swarmproof.judge.outages.symptoms import HANG_FACTOR
from swarmproof.records.measurements.generator_stalls import Stalls
from swarmproof.records.measurements.stream_waits import ANSWERED, HEARTBEAT, STOPPED, StreamWaits, WaitKey, Waits

_Table = Mapping[WaitKey, Waits]

#: No shorter wait is a stall. One that the end of the load interrupts may come from the shutdown, and needs more.
_LEAST_S: Final = 1.0
_LEAST_OPEN_S: Final = 2.0
#: Less waiting than this, of all streams together, does not show what is usual.
_ENOUGH_S: Final = 0.5
#: Each stream has one first wait, so any other will do.
_ENOUGH_FIRST_S: Final = 1e-6
#: A wait that never ended is remarkable if it lasted this many times as long as any that did.
_BEYOND_LONGEST: Final = 1.5
#: The waits for data and for an event that one pause causes differ by less than this.
_SAME_S: Final = 0.5

#: The symptom of a long wait, and whether it is a suspicion: the name has several such pauses, or too few other waits.
_UNUSUAL: Final = STALLED, False
_SUSPECT: Final = STALLED, True


class _Usual:
    """The answered waits of one kind, outside the disturbed periods: the time spent in each class, and its longest."""

    def __init__(self, table: _Table, disturbed: Sequence[Period], *, is_first: bool) -> None:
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
        # All users may get the same events, so the long waits that ended in one second count once.
        return self._total_s.get(0, 0.0) >= _ENOUGH_S or len(self._long) > REGULAR_WAITS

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


def find_stalls(
    streams: StreamWaits, name: str, disturbed: Sequence[Period] = (), generator: Stalls | None = None
) -> list[Incident]:
    """Return the stalls of one request name, in order.

    No wait in a `disturbed` period or in a long stall of the `generator` counts as usual. One that is unusual only
    because of the latter is a suspicion.
    """
    generator = generator or Stalls()
    table = streams.by_name.get(name, {})
    event_waits = _event_waits(streams.for_events.get(name, {}), table)
    of_data = _joined(_stalls(name, table, disturbed, generator, for_events=False))
    of_events = _joined(_stalls(name, event_waits, disturbed, generator, for_events=True))
    of_events = [stall for stall in of_events if not any(_explains(known, stall) for known in of_data)]
    return [stall.with_stalls(generator) for stall in _joined([*of_data, *of_events])]


def _event_waits(recorded: _Table, for_data: _Table) -> _Table:
    """Complete the waits for events with those from before the first heartbeat."""
    since = min((key.second for key in recorded if key.outcome == HEARTBEAT), default=0)
    earlier = {key: one for key, one in for_data.items() if key.second < since and (key.length_class or key.is_first)}
    return {**earlier, **recorded}


def _explains(known: Incident, stall: Incident) -> bool:
    is_as_sure = (known.symptom, known.is_suspicion) == _UNUSUAL or stall.is_suspicion
    return is_as_sure and stall.lies_within(known.begin_s, known.end_s, _SAME_S)


def _joined(stalls: Iterable[Incident]) -> list[Incident]:
    alike = defaultdict(list)
    for stall in stalls:
        alike[stall.symptom == IDLE, stall.is_suspicion, stall.has_ended].append(stall)
    merged = [
        replace(group[0], begin_s=begin_s, first_s=begin_s, series_s=begin_s, last_s=end_s, end_s=end_s)
        for _, group in sorted(alike.items())
        for begin_s, end_s in joined((stall.begin_s, stall.end_s) for stall in group)
    ]
    return sorted(merged, key=lambda stall: stall.begin_s)


class _LongWait(NamedTuple):
    key: WaitKey
    period: Period
    length_s: float
    #: That of the other waits; infinite if they are too few.
    p99_s: float

    def may_be_due_to(self, generator: Stalls) -> bool:
        """Whether it would be usual without the stalls of the generator."""
        if self.key.outcome != ANSWERED or not generator.long(*self.period):
            return False
        least_s = max(_LEAST_S, STALL_FACTOR * self.p99_s if self.p99_s < math.inf else 0)
        return self.length_s - generator.delay_s(*self.period) < least_s


class _Norm:
    """What is usual for the waits of one name, for data or for events."""

    def __init__(self, table: _Table, disturbed: Sequence[Period], generator: Stalls, *, for_events: bool) -> None:
        self._disturbed, self._for_events = disturbed, for_events
        unusual = [*disturbed, *(stall[:2] for stall in generator.long())]
        self._first, self._later = (_Usual(table, unusual, is_first=is_first) for is_first in (True, False))
        answered = (waits for key, waits in table.items() if key.outcome == ANSWERED)
        self._longest_s = max((waits.longest_s for waits in answered), default=0.0)
        self.long_waits = [
            _LongWait(key, _period(key, waits), waits.longest_s, self._usual_s(key, 0.99))
            for key, waits in table.items()
            if waits.longest_s >= (_LEAST_OPEN_S if key.outcome == STOPPED else _LEAST_S)
        ]
        # Behind heartbeats, a feed that has died looks like one with nothing more to say, unless a fault silenced it.
        self._falls_quiet = for_events and any(
            not _is_disturbed((begin_s, begin_s + max(_LEAST_S, p99_s)), disturbed)
            for key, (begin_s, _), length_s, p99_s in self.long_waits
            if key.outcome != ANSWERED and length_s >= STALL_FACTOR * p99_s
        )

    def _usual_s(self, key: WaitKey, share: float) -> float:
        # A model may think for long before its first token, and a periodic stream may begin at any phase.
        apart = key.second if key.outcome == ANSWERED else None
        of_later = self._later.quantile_s(share, apart)
        of_its_kind = self._first.quantile_s(share, apart) if key.is_first else of_later
        return math.inf if of_its_kind is None else max(of_its_kind, of_later or 0)

    def proof_of(self, wait: _LongWait) -> tuple[str, bool] | None:
        """Return its symptom, and whether it is a suspicion; None if it is usual."""
        key, period, length_s, p99_s = wait
        undecided = (IDLE, False) if key.outcome == STOPPED else _SUSPECT
        for_data, is_answered = not self._for_events, key.outcome == ANSWERED
        if length_s >= STALL_FACTOR * p99_s:
            if not (for_data or self._later.is_regular):
                return _SUSPECT
            return undecided if self._falls_quiet else _UNUSUAL
        if for_data and not is_answered and length_s >= max(RELAPSE_S, _BEYOND_LONGEST * self._longest_s):
            return undecided  # data never came again, and no earlier wait was nearly as long
        if length_s >= HANG_FACTOR * self._usual_s(key, 0.5):
            return _SUSPECT  # several pauses are each other's p99
        if for_data and is_answered and p99_s == math.inf and _is_disturbed(period, self._disturbed):
            return _UNUSUAL  # it met a fault, and no other wait shows that it is usual
        return None


def _stalls(
    name: str, table: _Table, disturbed: Sequence[Period], generator: Stalls, *, for_events: bool
) -> Iterator[Incident]:
    norm = _Norm(table, disturbed, generator, for_events=for_events)
    for wait in norm.long_waits:
        if proof := norm.proof_of(wait):
            symptom, is_suspicion = _SUSPECT if wait.may_be_due_to(generator) else proof
            has_ended = wait.key.outcome != STOPPED
            yield Incident(name, symptom, *wait.period, *wait.period, has_ended=has_ended, is_suspicion=is_suspicion)


def _period(key: WaitKey, waits: Waits) -> Period:
    end_s = key.second + waits.end_s
    return end_s - waits.longest_s, end_s


def _is_disturbed(period: Period, disturbed: Sequence[Period]) -> bool:
    return any(period[0] < end_s and begin_s < period[1] for begin_s, end_s in disturbed)
