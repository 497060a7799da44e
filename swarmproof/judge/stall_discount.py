"""Estimates the response times and failures that a run would have had at best, had its generator not stalled.

Reports keep the measured times. The estimate only decides whether a stall can explain a missed limit, and keeps a stall
out of what counts as a usual response time.

Times are stored by the second in which their requests ended. For a stall from 3.4 s to 4.4 s:

    second 2   unchanged
    second 3   each time is lowered by up to 0.6 s
    second 4   by up to 1 s, if its slowest request was pending throughout the stall
    second 5   the backlog is worked off; the same, and so on for as long as the mean falls

No time is lowered below the median of the other seconds, so a slow server remains slow.
"""

import math
from collections import Counter
from collections.abc import Callable, Iterator, Sequence
from typing import Final

from swarmproof.core.intervals import joined
from swarmproof.core.lookups import lookup
from swarmproof.core.units import NS_PER_S, US_PER_S
from swarmproof.core.yielding import interruptible
from swarmproof.records.measurements import during
from swarmproof.records.measurements.bursts import GAP_NS, Burst, Ending
from swarmproof.records.measurements.evidence import ERROR_REPLIES, USERS_STARTED
from swarmproof.records.measurements.generator_stalls import LONG_STALL_S, Stall
from swarmproof.records.measurements.histogram import Histogram, merge
from swarmproof.records.measurements.latency import CANCELLED, FAILED, SERVICE, LatencyStore

#: Seconds [first, stop) of the monotonic clock.
_Stretch = tuple[int, int]

#: The next step for whatever a stall leaves undecided.
REPEAT_WITHOUT_STALLS: Final = "repeat the test; if the load generator stalls again, give it idle cores or more workers"


class StallDiscount:
    """Removes `stalls` from one series of times. `ended_in(first, stop)` returns the measured ones of these seconds.

    `undisturbed_in` replaces it for the seconds without a stall.
    """

    def __init__(
        self,
        store: LatencyStore,
        stalls: Sequence[Stall],
        ended_in: Callable[[int, int], Histogram],
        stretches: Sequence[_Stretch],
        undisturbed_in: Callable[[int, int], Histogram] | None = None,
    ) -> None:
        self._ended_in, self._undisturbed_in = ended_in, undisturbed_in or ended_in
        every = merge([ended_in(*stretch) for stretch in stretches])
        #: By second, the most that its requests can have been delayed.
        self.delays_s = self._delays_s(store, stalls, every.max_us / US_PER_S)
        others = merge([self._undisturbed_in(*part) for stretch in stretches for part in self._undisturbed(*stretch)])
        self.floor_us = int(others.percentile_us(50))
        if every.total and not others.total:
            # If the run has more requests than the stalls can have met, its quickest one met none.
            so_far = ended_in(int(store.span().begin_s), max(stop for _, stop in stretches))
            if so_far.total > len(stalls) * max(store.evidence.activity[USERS_STARTED].total(), 1):
                self.floor_us = so_far.min_us

    def times(self, first: int, stop: int) -> Histogram:
        """Return the estimated times of these seconds."""
        parts = [self._undisturbed_in(*part) for part in self._undisturbed(first, stop)]
        for at_s in interruptible(filter(self.delays_s.get, range(first, stop))):
            delay_us = round(self.delays_s[at_s] * US_PER_S)
            parts.append(self._ended_in(at_s, at_s + 1).lowered(delay_us, self.floor_us))
        return merge(parts)

    def _undisturbed(self, first: int, stop: int) -> list[_Stretch]:
        return during.joined(at_s for at_s in range(first, stop) if at_s not in self.delays_s)

    def _delays_s(self, store: LatencyStore, stalls: Sequence[Stall], longest_s: float) -> dict[int, float]:
        blur_s, recorded = store.span().blur_s, store.evidence.stalls
        # By second, the begin of the first stall whose backlog it may have.
        backlogs = {
            at_s: stall.begin_s for stall in interruptible(reversed(stalls)) for at_s in backlog_seconds(store, stall)
        }
        reaches = joined((stall.begin_s - blur_s, stall.end_s + longest_s + blur_s) for stall in stalls)
        end = max((store.newest_second() or 0) + 1, *(store.metrics.extent or (0, 0)))
        reached = {at_s for begin_s, end_s in reaches for at_s in range(int(begin_s), min(int(end_s) + 1, end))}
        delays_s = {}
        for at_s in interruptible(reached | backlogs.keys()):
            sent_s = at_s - blur_s - self._ended_in(at_s, at_s + 1).max_us / US_PER_S
            if delay_s := recorded.delay_s(min(sent_s, backlogs.get(at_s, math.inf)), at_s + 1 + blur_s):
                delays_s[at_s] = delay_s
        return delays_s


def backlog_seconds(store: LatencyStore, stall: Stall) -> Iterator[int]:
    """Yield the seconds in which the requests that became due in a stall may have kept later ones waiting."""
    last = int(stall.end_s + stall.longest_s)
    yield from range(int(stall.end_s), last + 1)
    while stall.is_long and _mean_us(store, last + 1) < _mean_us(store, last):
        yield (last := last + 1)


@lookup
def _mean_us(store: LatencyStore, at_s: int) -> float:
    times = store.histogram(None, start_s=at_s, end_s=at_s + 1)
    return times.sum_us / times.total if times.total else math.inf


def possible_timeouts(store: LatencyStore, name: str | None = None) -> Counter[int]:
    """Count, by second, the failed and unanswered requests that a stall may have caused. By default, of all names."""
    stalls, found = store.evidence.stalls, Counter[int]()
    for operation in ([name] if name else store.operations()) if stalls else ():
        if not any(store.outcomes(operation)[FAILED:CANCELLED]):
            continue
        usual_s = store.histogram(operation).percentile_us(50) / US_PER_S
        for burst in interruptible(store.bursts(operation)):
            if burst.ending in (Ending.FAILED, Ending.ABANDONED) and (count := _held(store, operation, burst, usual_s)):
                found[int(burst.last_ended_s)] += count
    replies, blur = store.evidence.activity[ERROR_REPLIES], math.ceil(store.span().blur_s)
    for at_s in found:
        first, stop = at_s - blur, at_s + 1 + blur
        failed = _failed_in(store, first, stop)
        found[at_s] = min(found[at_s], failed - sum(replies[second] for second in range(first, stop)))
    return +found


@lookup
def _failed_in(store: LatencyStore, first: int, stop: int) -> int:
    return sum(sum(store.outcomes(operation, first, stop)[FAILED:CANCELLED]) for operation in store.operations())


def _held(store: LatencyStore, name: str, burst: Burst, usual_s: float) -> int:
    """Count the requests of a burst that stalls kept waiting for most of their time, or for all beyond the usual."""
    stalls, at_s = store.evidence.stalls, int(burst.last_ended_s)
    if burst.first_sent_s < burst.first_ended_s:
        took_s, delay_s = burst.last_ended_s - burst.last_sent_s, stalls.delay_s(burst.last_sent_s, burst.last_ended_s)
        return round(burst.requests) if delay_s and delay_s >= min(took_s / 2, took_s - usual_s) else 0
    # Only the ends of quicker requests are known. A long stall would have made them slow.
    near = stalls.within(burst.first_ended_s - GAP_NS / NS_PER_S, burst.last_ended_s)
    if not (lengths_s := [stall.longest_s for stall in near if stall.longest_s < 2 * LONG_STALL_S]):
        return 0
    slow = store.histogram(name, SERVICE, at_s, at_s + 1).above(min(lengths_s) / 2 * US_PER_S)
    return min(round(burst.requests), slow.total)
