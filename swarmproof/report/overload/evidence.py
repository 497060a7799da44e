"""The measurements that tell a queue from a fixed delay.

In a steady state the two look the same: each request takes equally long, and throughput is constant. They differ when
the demand changes. With a fixed delay, throughput follows the demand. With a queue, the times do.
"""

import math
from collections import Counter
from collections.abc import Iterable, Sequence
from dataclasses import dataclass
from enum import StrEnum
from statistics import fmean, median
from typing import Final, NamedTuple

from swarmproof.core.units import US_PER_S
from swarmproof.records.measurements.evidence import DROPPED_ARRIVALS
from swarmproof.records.measurements.histogram import merge
from swarmproof.records.measurements.latency import SERVICE, LatencyStore
from swarmproof.report.overload.flow import (
    FULL_LOAD,
    LEAST_REPLIES,
    SAME_RATE,
    Flow,
    halves_of,
    is_near,
    parts_of,
    seconds_before,
)
from swarmproof.report.overload.waits import CLEARLY, QUICK, Waits, names_of_on_start, names_sent_once

#: A rate that exceeds the throughput by a ninth makes the times grow by a tenth of a second in each second.
_LEAST_SURPLUS: Final = 0.1
#: Random arrivals exceed their rate by fewer standard deviations.
_DEVIATIONS: Final = 2.5
#: Times that change by this factor within a period have not settled.
_UNSETTLED: Final = 1.5
#: In a long queue, the quick requests take at least this share of the median.
_NARROW: Final = 0.75
#: Users who start together do so within a moment, in which the quickest of them are already served. The replies of
#: that moment can be off by this factor. Those of other names, such as logins, prove less and must fit better.
_FIRST_REPLIES: Final = 3
_FIRST_OF_OTHERS: Final = 1.5
#: The throughput of so many parts together varies half as much as that of one.
_MERGED_PARTS: Final = 4


class Sign(StrEnum):
    """What has shown that throughput is at a ceiling."""

    #: More users made the times longer, and hardly raised the throughput.
    MORE_USERS = "more users"
    #: Users who started together were answered one after another, at the later throughput.
    IN_TURN = "in turn"
    #: A rate made more requests due than were answered.
    SURPLUS = "surplus"


@dataclass(frozen=True, slots=True)
class Ceiling:
    sign: Sign
    #: For `MORE_USERS`, the fewest users that had about the same throughput, and that throughput.
    earlier_users: int = 0
    earlier_per_s: float = 0.0


class _Logins(NamedTuple):
    #: Of several names, that of the slowest.
    quickest_s: float
    longest_s: float
    #: The second in which the last one ended.
    last_s: int
    #: Whether the requests that ended next had waited as long as it, as they do in one queue.
    share_queue: bool


class SlowPeriod:
    """A period in which all names wait alike, with the seconds that led to it."""

    def __init__(
        self, store: LatencyStore, names: Sequence[str], waits: Waits, users: Counter[int], period: range
    ) -> None:
        self._store, self._names, self._waits, self._users, self._period = store, names, waits, users, period
        self._earlier = seconds_before(store, period)
        seconds = range(self._earlier.start, period.stop)
        #: All names, and only those of the period. Logins are often quicker or slower than the rest.
        self._all, self._own = Flow(store, names, seconds), Flow(store, waits.names, seconds)
        self._per_s, self._time_s = self._all.per_s(period), self._own.time_s(period)
        #: Requests of this mean time have hardly waited.
        self._quick_s = max(waits.percentile_s(QUICK) / CLEARLY, self._time_s / CLEARLY**2)
        length_s = math.ceil(LEAST_REPLIES / self._per_s)
        #: The earlier seconds, from the latest.
        self._parts = list(parts_of(self._earlier, length_s))

    @property
    def users(self) -> float:
        return self._users_in(self._period)

    def is_lasting(self) -> bool:
        """Whether the replies came steadily, and the queue did not shrink as it does after a stall or a burst."""
        first, second = map(self._own.time_s, halves_of(self._period))
        return self._all.keeps(self._per_s, self._period, CLEARLY) and first <= second * _UNSETTLED

    def ceiling_under_users(self) -> Ceiling | None:
        first, second = halves_of(self._period)
        growth = self._users_in(second) / (self._users_in(first) or math.inf)
        if self._own.time_s(second) > self._own.time_s(first) * _UNSETTLED * growth:  # it has just become slower
            return None
        if ceiling := self._with_more_users():
            return ceiling
        return Ceiling(Sign.IN_TURN) if self._began_in_turn() else None

    def ceiling_under_rate(self) -> Ceiling | None:
        """A system that became slower has had a higher throughput. With too few users, none was ever quick."""
        first, second = map(self._own.time_since_due_s, halves_of(self._period))
        dropped = sum(self._store.evidence.activity[DROPPED_ARRIVALS][at_s] for at_s in self._period)
        replies = self._all.replies(self._period)
        surplus = max((second - first) / (len(self._period) / 2), dropped / replies)
        if surplus < max(_LEAST_SURPLUS, _DEVIATIONS / math.sqrt(replies)) or self._had_more(self._earlier):
            return None
        was_quick = any(self._own.time_s(range(at_s, at_s + 1)) <= self._quick_s for at_s in self._earlier)
        return Ceiling(Sign.SURPLUS) if was_quick or self._began_in_turn() else None

    def _users_in(self, seconds: range) -> float:
        return fmean(self._users[second] for second in seconds)

    def _had_more(self, seconds: range) -> bool:
        """Whether throughput was clearly higher for as long as the period lasts, or until it began."""
        for part in parts_of(seconds, len(self._period)):
            expected = self._per_s * len(part)
            if self._all.replies(part) > expected * SAME_RATE + math.sqrt(expected):
                return True
        return False

    def _with_more_users(self) -> Ceiling | None:
        fewer = [part for part in self._parts if 0 < self._users_in(part) <= self.users / SAME_RATE]
        quick = [part for part in fewer if self._own.time_s(part) <= self._quick_s]
        if not quick or self._became_slower(fewer[0]) or self._dipped_after(quick):
            return None
        before = range(self._earlier.start, fewer[0].stop)
        stretches = [*fewer, *parts_of(before, _MERGED_PARTS * len(self._parts[0]))]
        if not (flat := list(filter(self._is_flat_since, stretches))):
            return None
        level = [part for part in flat if self._all.per_s(part) >= self._per_s / math.sqrt(SAME_RATE)]
        part = min(level, key=self._users_in) if level else max(flat, key=self._all.per_s)
        return Ceiling(Sign.MORE_USERS, round(self._users_in(part)), self._all.per_s(part))

    def _is_flat_since(self, part: range) -> bool:
        """Whether throughput has made less than half of the users' way, by their factors and beyond chance."""
        replies, users = self._all.replies(part), self._users_in(part)
        if not 0 < users <= self.users / SAME_RATE:
            return False
        return self._per_s * len(part) <= (replies - math.sqrt(replies)) * math.sqrt(self.users / users)

    def _became_slower(self, last_fewer: range) -> bool:
        """Whether the times grew for another reason than the last of the users: before they came, or after that."""
        since, least = range(last_fewer.stop, self._period.start), FULL_LOAD * self.users
        full_s = next((at_s for at_s in since if self._users[at_s] >= least), since.stop)
        settled = range(full_s + math.ceil(self._time_s), since.stop)
        # The logins of the last users can have made the times longer than they are now.
        grown_s = max(self._time_s, self._own.time_s(range(since.start, settled.start)))
        if self._own.time_s(last_fewer) * math.sqrt(SAME_RATE) > grown_s:
            return True
        return self._had_more(since) or self._was_quick_in(settled) or self._was_quick_in(since, CLEARLY)

    def _dipped_after(self, quick: Sequence[range]) -> bool:
        """A delay that appears during a ramp lowers the throughput, which then rises again with the users."""
        per_s = min(median(map(self._all.per_s, quick[:3])), self._per_s)  # the gap can begin in the last quick part
        return self._all.has_gap(per_s, range(quick[0].stop, self._period.stop))

    def _was_quick_in(self, seconds: range, factor: float = 1) -> bool:
        """A few requests that jump the queue do not count."""
        parts = (part for part in self._parts if seconds.start <= part.start and part.stop <= seconds.stop)
        busy = (part for part in parts if self._own.per_s(part) * CLEARLY >= self._per_s)
        return any(self._own.time_s(part) * factor <= self._quick_s for part in busy)

    def _began_in_turn(self) -> bool:
        """Whether the queue has been there since the users started."""
        waited_s = self._earlier.start + math.ceil(self._time_s) + 1
        if self._was_quick_in(range(waited_s, self._period.start)):
            return False
        # Of widely scattered delays, the shortest also end first.
        if self._waits.percentile_s(QUICK) < _NARROW * self._waits.percentile_s(50):
            return False
        if self._has_staircase():
            return True
        if (logins := self._logins()) is None or self._all.has_gap(self._per_s, self._round_after(logins)):
            return False
        return self._has_login_staircase(logins) or self._drained_after(logins)

    def _round_after(self, logins: _Logins) -> range:
        """Return the whole seconds in which each user would get one more reply."""
        return range(logins.last_s + 1, min(logins.last_s + math.floor(self.users / self._per_s), self._period.stop))

    def _has_staircase(self) -> bool:
        return self._first_replies_fit(set(self._waits.names) - names_sent_once(self._store), _FIRST_REPLIES)

    def _first_replies_fit(self, names: Iterable[str], factor: float) -> bool:
        """Whether the first requests filled an empty queue: the nth quickest took the time of n at this throughput."""
        start_s, wait_s = self._earlier.start, self._waits.percentile_s(QUICK)
        stop_s = start_s + math.ceil(wait_s) + 2
        times = merge([self._store.histogram(name, SERVICE, start_s, stop_s) for name in names])
        step_s = wait_s / CLEARLY**2
        first, both = (times.not_above(steps * step_s * US_PER_S).total for steps in (1, 2))
        expected = self._per_s * step_s
        is_spread = all(is_near(count, expected, _FIRST_REPLIES) for count in (first, both - first))
        return expected >= 2 and is_spread and is_near(both, 2 * expected, factor)

    def _has_login_staircase(self, logins: _Logins) -> bool:
        """Requests that jump the queue hold up the logins, but show that they need no long time themselves."""
        jumped = self._waits.times.not_above(self._quick_s / CLEARLY * US_PER_S).total
        return (logins.share_queue or jumped > 1) and self._first_replies_fit(self._names, _FIRST_OF_OTHERS)

    def _drained_after(self, logins: _Logins) -> bool:
        """Whether the users' first requests queued behind the logins, and then ended at the later throughput.

        None of them was quick, so the quickest login has to show that the system can be.
        """
        round_s, first_round = self.users / self._per_s, self._round_after(logins)
        factor = _FIRST_OF_OTHERS if logins.share_queue else SAME_RATE
        if logins.quickest_s > self._quick_s or not self._own.keeps(self._per_s, first_round, factor):
            return False
        times_s = [self._own.time_s(range(at_s, at_s + 1)) for at_s in first_round]
        lowest_s = self._waits.percentile_s(QUICK) / SAME_RATE
        highest_s = self._waits.percentile_s(100 - QUICK) * SAME_RATE
        if logins.share_queue:  # then the times that grew beyond theirs are a change too
            highest_s = min(highest_s, logins.longest_s * SAME_RATE)
        were_all_pending = any(time_s * SAME_RATE >= round_s for time_s in times_s)
        return were_all_pending and any(time_s < lowest_s or time_s > highest_s for time_s in times_s)

    def _logins(self) -> _Logins | None:
        """Return the requests of `on_start` that had all ended before the period."""
        names = names_of_on_start(self._store).intersection(self._names).difference(self._waits.names)
        seconds = [at_s for name in names for at_s in self._store.seconds(name) if at_s in self._earlier]
        if not seconds:
            return None
        times = [self._store.histogram(name, SERVICE, None, self._earlier.stop) for name in names]
        quickest_us, longest_us = max(one.min_us for one in times), max(one.max_us for one in times)
        if max(one.percentile_us(50) for one in times) * CLEARLY**2 < longest_us:  # a straggler, and no queue
            return None
        last_s = max(seconds)
        next_s = (self._own.time_s(range(at_s, at_s + 1)) for at_s in (last_s, last_s + 1))
        share_queue = any(is_near(time_s, longest_us / US_PER_S, SAME_RATE) for time_s in next_s)
        return _Logins(quickest_us / US_PER_S, longest_us / US_PER_S, last_s, share_queue)
