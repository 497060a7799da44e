"""One request name, second by second: when it failed more often than usual, and when its users waited in vain.

"Usual" is what the name did before the first fault, so a page that always fails now and then has no outage. A timeout
counts in the second in which its request was sent: it says nothing about the moment at which the client gave up.
"""

import math
from bisect import bisect_left, bisect_right
from collections import Counter
from collections.abc import Iterator, Sequence
from typing import Final, NamedTuple

from swarmproof.records.histogram import highest_equivalent_us
from swarmproof.records.latency import RESPONSE, SERVICE, LatencyStore

US_PER_S: Final = 1_000_000
#: A request is stalled when it takes this long, and `STALL_FACTOR` times the p99 before the first fault.
STALLED_US: Final = 250_000
STALL_FACTOR: Final = 3
#: A request that is in flight at the end of the load hangs only if it has waited this long.
HANGS_US: Final = US_PER_S
#: A share of failures below this is never an outage; the `fail_ratio` threshold is for that.
MIN_SHARE: Final = 0.02
#: Failures that do not follow a fault directly must be at least so many, and no accident. Every second of every name
#: is a chance for one, so the limits are strict: a G statistic of 20 is about one in 100,000.
MIN_FAILURES: Final = 3
MIN_G: Final = 20.0
BY_CHANCE: Final = 1e-4


class Counts(NamedTuple):
    ok: int
    failed: int

    @property
    def share(self) -> float:
        """Of failures."""
        return self.failed / (self.ok + self.failed) if self.failed else 0.0


class Trouble(NamedTuple):
    """Seconds `first` to `last`, inclusive. `is_brief`: a wait that left no whole second without a success."""

    first: int
    last: int
    is_brief: bool = False
    #: Of a wait: how long its request took.
    took_s: float = math.inf


class Timeline:
    """`fault_s`: the second of the first fault. `end_s`: the end of the load. Both are of the monotonic clock."""

    def __init__(self, latency: LatencyStore, name: str, fault_s: int, end_s: float, unanswered: int = 0) -> None:
        self.name, self._latency = name, latency
        usual_us = latency.histogram(name, RESPONSE, None, fault_s).percentile_us(99)
        stalled_us = max(STALLED_US, STALL_FACTOR * usual_us)
        self._ok: Counter[int] = Counter()
        self._failed: Counter[int] = Counter()
        # Stalled requests: the latest second in which one can have been sent, that of its end, and whether it hangs.
        # The value is the longest time of such a request.
        self._waits: dict[tuple[int, int, bool], float] = {}
        for second, longest_us, (ok, refused, unknown, _) in latency.counts_by_second(name):
            in_flight = min(unknown, unanswered) if second >= int(end_s) else 0
            limit_us = max(stalled_us, HANGS_US) if in_flight else stalled_us
            at_s = min(second, int(end_s))
            self._ok[at_s] += ok
            if longest_us <= limit_us:
                self._failed[at_s] += refused + unknown - in_flight
                continue
            response, service = (latency.histogram(name, kind, second, second + 1) for kind in (RESPONSE, SERVICE))
            stalled = response.above(limit_us)
            failed = refused + unknown - max(in_flight - stalled.total, 0)
            ended_s = end_s if in_flight else second + 1
            for took_us in highest_equivalent_us(stalled.indices).tolist():
                wait = min(int(ended_s - took_us / US_PER_S), at_s), at_s, in_flight > 0
                self._waits[wait] = max(self._waits.get(wait, 0.0), took_us / US_PER_S)
            if failed and (slow := service.above(limit_us)).total:
                slow = slow.highest(min(failed, slow.total))
                for took_us, count in zip(highest_equivalent_us(slow.indices), slow.counts.tolist(), strict=True):
                    sent_s = max(int(ended_s - took_us / US_PER_S), fault_s)
                    self._failed[min(sent_s, at_s)] += count
                    failed -= count
            self._failed[at_s] += failed
        self._active = sorted(self._ok + self._failed)
        #: The seconds with a success.
        self.good = sorted(+self._ok)
        began_s = self.good[0] if self.good else fault_s
        self.usual = self.counts(began_s, fault_s)
        #: Successes per second before the first fault.
        self.rate = self.usual.ok / max(fault_s - began_s, 1)
        # Few requests before the fault say little about how rare failures are.
        expected = (self.usual.failed + 1) / (sum(self.usual) + 2)
        self._tolerated = min(2 * expected + MIN_SHARE, (1 + expected) / 2)

    def counts(self, first: int, stop: int) -> Counts:
        """Of the seconds from `first` to before `stop`."""
        seconds = self._between(first, stop)
        return Counts(sum(self._ok[at_s] for at_s in seconds), sum(self._failed[at_s] for at_s in seconds))

    def median_s(self, first: int, stop: int) -> float:
        """The median service time in these seconds; 0 unless most requests succeeded."""
        ok, failed = self.counts(first, stop)
        if ok <= failed:
            return 0.0
        return self._latency.histogram(self.name, SERVICE, first, stop).percentile_us(50) / US_PER_S

    def success_after(self, at_s: int) -> int | None:
        """The next second with a success."""
        place = bisect_right(self.good, at_s)
        return self.good[place] if place < len(self.good) else None

    def waits(self, first: int, stop: int, injected_s: int, healed_s: int, patience_s: float) -> Iterator[Trouble]:
        """Periods in which a request was stalled and none of its name succeeded.

        A request that is sent after the heal and ends within `patience_s` is merely slow, or one failure. A brief
        wait counts only up to `injected_s`, when the fault was complete: later ones have other causes too.
        """
        for (sent, ended, hangs), took_s in self._waits.items():
            last = min(self.success_after(sent) or ended, ended)
            if last < first or sent >= stop:
                continue
            # Without a later success, a single timeout is no more than a single failure.
            is_late = sent > (healed_s if self.success_after(sent) else first) + 1
            if is_late and not hangs and ended - sent < patience_s and not self._is_down(first, sent):
                continue
            is_brief = last - sent < 2 and self._ok[sent] + self._ok[last] > 0
            if not is_brief or sent <= injected_s + 1:
                yield Trouble(max(sent - 1, first), min(last, stop - 1), is_brief, took_s)

    def failures(self, first: int, stop: int) -> Iterator[Trouble]:
        """Periods with more failures than usual, after a fault in second `first`."""
        seconds = self._between(first, stop)
        place = 0
        while place < len(seconds) and seconds[place] <= first + 1 and not self.is_failing(seconds[place]):
            place += 1
        begin = place
        while place < len(seconds) and self.is_failing(seconds[place]):
            place += 1
        if place > begin and (not self.usual.failed or self._is_unusual(seconds[begin:place], self.usual)):
            yield self._trouble(seconds[begin:place])
        else:
            place = 0
        yield from self._later_failures(seconds[place:])

    def _later_failures(self, seconds: Sequence[int]) -> Iterator[Trouble]:
        calm, place = self.usual, 0
        while place < len(seconds):
            stop = self._end_of_excess(seconds, place)
            if stop > place and self._is_unusual(seconds[place:stop], calm):
                yield self._trouble(seconds[place:stop])
                place = stop
                continue
            # Suspect seconds of a name that never failed must not become the standard for the next ones.
            if stop == place or self.usual.failed:
                calm = Counts(calm.ok + self._ok[seconds[place]], calm.failed + self._failed[seconds[place]])
            place += 1

    def _end_of_excess(self, seconds: Sequence[int], begin: int) -> int:
        """Where the failures beyond the tolerated share, summed from `begin`, reach their maximum."""
        total, most, stop = 0.0, 0.0, begin
        for place in range(begin, len(seconds)):
            total += self._excess(seconds[place])
            if total <= 0:
                break
            if total > most:
                most, stop = total, place + 1
        return stop

    def _trouble(self, seconds: Sequence[int]) -> Trouble:
        """With the second in which a complete outage ended, however few failures fell into it."""
        last = seconds[-1]
        return Trouble(seconds[0], last + 1 if not self._ok[last] and self._failed[last + 1] else last)

    def _is_unusual(self, seconds: Sequence[int], calm: Counts) -> bool:
        found = self.counts(seconds[0], seconds[-1] + 1)
        if found.failed < MIN_FAILURES or found.share <= calm.share:
            return False
        if seconds[-1] > self.good[-1]:  # it never succeeded again
            in_a_row = self.counts(self.good[-1] + 1, seconds[-1] + 1).failed
            if in_a_row >= MIN_FAILURES and calm.share**in_a_row < BY_CHANCE:
                return True
        together = Counts(found.ok + calm.ok, found.failed + calm.failed)
        return 2 * (_log_likelihood(found) + _log_likelihood(calm) - _log_likelihood(together)) > MIN_G

    def _is_down(self, first: int, at_s: int) -> bool:
        """Whether requests have kept failing since the last success up to this second."""
        place = bisect_right(self.good, at_s)
        since = self.good[place - 1] if place else first
        return self.counts(since + 1, at_s + 1).failed >= (1 if since <= first else MIN_FAILURES)

    def is_failing(self, at_s: int) -> bool:
        return self._excess(at_s) > 0

    def _excess(self, at_s: int) -> float:
        return self._failed[at_s] - self._tolerated * (self._ok[at_s] + self._failed[at_s])

    def _between(self, first: int, stop: int) -> list[int]:
        return self._active[bisect_left(self._active, first) : bisect_left(self._active, stop)]


def _log_likelihood(counts: Counts) -> float:
    return sum(count * math.log(count / sum(counts)) for count in counts if count)
