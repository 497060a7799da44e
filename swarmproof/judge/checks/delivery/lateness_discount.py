"""Estimates the response times that a run would have had, had its generator always been on time.

It is the counterpart of `stall_discount` for the many short delays of a busy machine. In each second, the times are
lowered, the most delayed first, within three measured bounds:

    the floor    no time falls below the service time of the same rank
    each time    loses no more than the longest lateness of a process allows
    all times    lose no more than the requests' delay before sending, less their waits for a free user or connection

So a slow server remains slow, and so does the wait behind it. Service times exist only for requests. The times of
tasks and groups, and those that include a late reading of the reply, have about the quickest one as their floor.
"""

import math
from collections import Counter
from functools import cached_property
from typing import Final

import numpy as np

from swarmproof.core.lookups import lookup
from swarmproof.records.measurements.histogram import Histogram, Ints, highest_equivalent_us
from swarmproof.records.measurements.latency import RESPONSE, SERVICE, LatencyStore

#: The next step for whatever the lateness leaves undecided.
REPEAT_ON_TIME: Final = "give the load generator idle cores or more workers, or lower the load, and repeat the test"

#: A request can be late twice: the reply before it is read late, and then it is sent late.
_TURNS: Final = 2


class LatenessDiscount:
    """Removes the generator's lateness from the times that ended in one second. `name` is that of their request."""

    def __init__(self, store: LatencyStore, name: str | None = None) -> None:
        self._run, self._recorded = store.viewed, store.evidence.lateness
        self._store, self._name = store, name
        self._blur_s = math.ceil(store.span().blur_s)

    @cached_property
    def _connecting(self) -> list[Counter[int]]:
        """A wait for a connection is known only by its class, so it counts for each name of that class."""
        sources = self._store.sources() if self._name is None else self._store.sources_of(self._name)
        classes = {sender for sender, _ in sources}
        return [seconds for sender, seconds in self._recorded.connecting_us.items() if sender in classes]

    def most_us(self) -> int:
        """Return the most by which any time is lowered."""
        return (_TURNS + 1) * max(self._recorded.longest_us.values(), default=0)

    def of_requests(self, at_s: int, times: Histogram, service: Histogram, *, is_read_late: bool) -> Histogram:
        if not (times.total and (longest_us := self._longest_us(at_s))):
            return times
        service = service.highest(times.total)  # `times` lacks the sends without a reply
        if service.total == times.total and service.sum_us < times.sum_us:
            total_us = _sent_late_us(self._run, at_s) if self._recorded.waited_us[at_s] else math.inf
            if connecting_us := sum(seconds[at_s] for seconds in self._connecting):
                total_us = min(total_us, max(times.sum_us - service.sum_us - connecting_us, 0))
            times = _lowered(times, service, _TURNS * longest_us, total_us)
        if is_read_late and (unread_us := self._recorded.timed_unread_us[at_s]):
            times = _lowered(times, self._floor(at_s, times, unread_us), longest_us, unread_us)
        return times

    def of_blocks(self, at_s: int, times: Histogram) -> Histogram:
        """As `of_requests`, for the times of tasks or groups."""
        if not (times.total and (longest_us := self._longest_us(at_s))):
            return times
        unread_us = self._recorded.unread_us[at_s] + self._recorded.timed_unread_us[at_s]
        floor = self._floor(at_s, times, unread_us)
        return _lowered(times, floor, _TURNS * longest_us, _sent_late_us(self._run, at_s) + unread_us)

    def _floor(self, at_s: int, times: Histogram, unread_us: int) -> Histogram:
        """In place of service times: the quickest time, or less if even that reply was probably read late."""
        requests = max(_requests_in(self._run, at_s), 1)
        floor_us = min(times.min_us, times.sum_us // times.total - unread_us // requests)
        return Histogram.of(np.array([floor_us]), np.array([times.total]))

    def _longest_us(self, at_s: int) -> int:
        """A request that ended in this second may have been sent in the one before."""
        seconds = range(at_s - 1 - self._blur_s, at_s + 1 + self._blur_s)
        return max(self._recorded.longest_us[second] for second in seconds)


@lookup
def _sent_late_us(run: LatencyStore, at_s: int) -> int:
    recorded = run.evidence.lateness
    response, service = (run.histogram(None, kind, at_s, at_s + 1) for kind in (RESPONSE, SERVICE))
    connecting_us = sum(seconds[at_s] for seconds in recorded.connecting_us.values())
    return max(response.sum_us - service.sum_us - recorded.waited_us[at_s] - connecting_us, 0)


@lookup
def _requests_in(run: LatencyStore, at_s: int) -> int:
    return sum(run.outcomes(None, at_s, at_s + 1))


def includes_reading(store: LatencyStore, name: str | None) -> bool:
    """Whether some times of this request, or of all, end only when one of Locust's HTTP clients has read the reply."""
    heard, custom = store.evidence.heard, store.evidence.custom
    return any(one in heard and one not in custom for one in ([name] if name else store.operations()))


def _at_ranks(times: Histogram, ranks: Ints) -> Ints:
    indices = times.indices[np.searchsorted(np.cumsum(times.counts), ranks)]
    return np.minimum(highest_equivalent_us(indices), times.max_us)


def _lowered(times: Histogram, floor: Histogram, each_us: int, total_us: float) -> Histogram:
    """Lower each time by up to `each_us`, and all by up to `total_us`. `floor` has as many values as `times`."""
    ranks = np.union1d(np.cumsum(times.counts), np.cumsum(floor.counts))
    values_us, counts = _at_ranks(times, ranks), np.diff(ranks, prepend=0)
    gaps_us = values_us - _at_ranks(floor, ranks)
    # Bisect for the least gap that must remain.
    kept_us, enough_us = 0, max(int(gaps_us.max()), 0) if total_us < math.inf else 0
    while kept_us < enough_us:
        middle_us = (kept_us + enough_us) // 2
        if (np.minimum(np.maximum(gaps_us - middle_us, 0), each_us) * counts).sum() <= total_us:
            enough_us = middle_us
        else:
            kept_us = middle_us + 1
    return Histogram.of(values_us - np.clip(gaps_us - kept_us, 0, each_us), counts)
