"""What happened to the requests of one name over time. Outages, their costs and the charts are all read from this.

A timeline always has whole seconds, from the latency histograms. Where the users record a history it also has exact
times. It knows nothing about faults. All times are of the monotonic clock, and `first` and `stop` are whole seconds,
from `first` to before `stop`.
"""

import copy
from bisect import bisect_left, bisect_right
from collections import Counter, defaultdict
from collections.abc import Callable, Sequence
from dataclasses import dataclass, field
from functools import cached_property
from typing import Final, NamedTuple

import numpy as np

from swarmproof.core.units import NS_PER_S, US_PER_S
from swarmproof.judge.outages.history import UserHistory, within
from swarmproof.records.histories.history import consumes
from swarmproof.records.measurements.histogram import Histogram, highest_equivalent_us, lowest_equivalent_us, merge
from swarmproof.records.measurements.latency import RESPONSE, SERVICE, LatencyStore
from swarmproof.records.measurements.latency_pages import outcomes_of

#: A request is stalled when it takes this long, and `STALL_FACTOR` times its usual p99.
STALLED_US: Final = 250_000
STALL_FACTOR: Final = 3
#: A request that is in flight at the end of the load hangs only if it has waited this long.
HANGS_US: Final = US_PER_S
#: A share of failures below this is never an outage; the `fail_ratio` threshold is for that.
MIN_SHARE: Final = 0.02
#: The length of a period that others are compared with: long enough for a 99th percentile, short enough to be near.
BASELINE_S: Final = 5


class Counts(NamedTuple):
    """Numbers of requests. `failed` includes those with an unknown outcome."""

    ok: int
    failed: int

    @property
    def share(self) -> float:
        """The share of failures, from 0 to 1."""
        return self.failed / (self.ok + self.failed) if self.failed else 0.0


@dataclass(slots=True)
class Second:
    """The requests that ended in one second. `errors` is `failed` plus `unknown` plus failed connection attempts."""

    ok: int = 0
    failed: int = 0
    unknown: int = 0
    errors: int = 0
    longest_us: int = 0
    #: Successes without a response time, counted only beside timed failures, which they must not outweigh.
    untimed: int = 0


class Stall(NamedTuple):
    """Stalled requests: the latest second in which they can have been sent, and the second in which they ended."""

    sent: int
    ended: int
    #: Whether they were still unanswered at the end of the load.
    hangs: bool


@dataclass(slots=True)
class _Attempts:
    """Outcomes by second, with each timeout in the second in which it was sent, and the longest time of each stall."""

    ok: Counter[int] = field(default_factory=Counter)
    failed: Counter[int] = field(default_factory=Counter)
    stalls: dict[Stall, float] = field(default_factory=dict)


class Timeline:
    """The requests of one name, of several together, or with `None` of the whole run. Nothing is read until needed.

    `history` makes it exact. `end_s` is the end of the load, or of what is known so far. The seconds before
    `usual_until` show what is usual for these requests, so a page that always fails now and then has no outage; by
    default they are the first `BASELINE_S` of the load. `pause` is called before each name is read.
    """

    def __init__(
        self,
        latency: LatencyStore,
        names: str | Sequence[str] | None,
        *,
        history: UserHistory | None = None,
        end_s: float | None = None,
        usual_until: int | None = None,
        pause: Callable[[], None] = lambda: None,
    ) -> None:
        span = latency.span()
        self.latency, self.history, self._pause = latency, history, pause
        self.name = names if isinstance(names, str) else ""
        self.begin_s, self.end_s = span.begin_s, span.end_s if end_s is None else end_s
        self.usual_until = int(span.begin_s) + BASELINE_S if usual_until is None else usual_until
        self._names: Sequence[str | None] = [names] if names is None or isinstance(names, str) else names
        # A connection attempt is part of another request: its failure is an error, but it is no request by itself.
        self._requests = [
            name for name in self._names if not latency.evidence.is_connection_attempt(name or "")
        ] or self._names

    def with_history(self, history: UserHistory) -> "Timeline":
        """Return an exact timeline of the same requests, which shares what has been read so far."""
        exact = copy.copy(self)
        exact.history = history
        return exact

    # -- by the second in which requests ended ---------------------------------------------------------------------

    @cached_property
    def seconds(self) -> dict[int, Second]:
        """Every second in which a request ended or was cancelled."""
        seconds: dict[int, Second] = defaultdict(Second)
        requests = set(self._requests)
        for name in self._names:
            is_request = name in requests
            self._pause()
            has_untimed = self.latency.untimed(name) > 0
            for at_s, longest_us, (ok, failed, unknown, _) in self.latency.counts_by_second(name):
                second = seconds[at_s]
                second.errors += failed + unknown
                if is_request:
                    second.ok += ok
                    second.failed += failed
                    second.unknown += unknown
                    second.longest_us = max(second.longest_us, longest_us)
                    if has_untimed and longest_us and failed + unknown:
                        second.untimed += self.latency.untimed(name, at_s, at_s + 1)
        return dict(seconds)

    def second(self, at_s: int) -> Second:
        """Return the requests that ended in this second; all counts are 0 if none did."""
        return self.seconds.get(at_s) or Second()

    def outcomes(self, first: int | None = None, stop: int | None = None) -> tuple[int, int, int, int]:
        """Count the requests that ended (ok, failed, unknown, cancelled), without reading any other second."""
        return outcomes_of(self.latency.outcomes(name, first, stop) for name in self._requests)

    def histogram(self, first: int | None, stop: int | None, kind: str = RESPONSE) -> Histogram:
        """Return the response or service times of the requests that ended in these seconds."""
        parts = [self.latency.histogram(name, kind, first, stop) for name in self._requests]
        return parts[0] if len(parts) == 1 else merge(parts)

    # -- at the best resolution that there is: without a history, periods are rounded down to whole seconds ----------

    def baseline(self, at_ns: int) -> tuple[int, int]:
        """Return the period of up to `BASELINE_S` before a moment in which the load was running, in nanoseconds."""
        if self.history is not None:
            ends = within(self.history.completed[0], at_ns - BASELINE_S * NS_PER_S, at_ns)
            return int(ends[0]) if len(ends) else at_ns, at_ns
        stop = at_ns // NS_PER_S
        first = max(stop - BASELINE_S, min(self.seconds, default=stop) + 1)  # the load began within its first second
        return min(first, stop) * NS_PER_S, stop * NS_PER_S

    def ended(self, begin_ns: int, end_ns: int) -> Counts:
        """Count the successes and errors that ended in this period."""
        if self.history is not None:
            ends, _, ok = self.history.completed
            ok = ok[slice(*np.searchsorted(ends, (begin_ns, end_ns)))]
            return Counts(int(ok.sum()), int((~ok).sum()))
        seconds = [self.second(at_s) for at_s in range(begin_ns // NS_PER_S, end_ns // NS_PER_S)]
        return Counts(sum(second.ok for second in seconds), sum(second.errors for second in seconds))

    def p99_us(self, begin_ns: int, end_ns: int) -> float:
        """Return the 99th percentile of a period with a success. A history gives that of the successes alone."""
        if self.history is None:
            return self.histogram(begin_ns // NS_PER_S, end_ns // NS_PER_S).percentile_us(99)
        ends, took, ok = self.history.completed
        rows = slice(*np.searchsorted(ends, (begin_ns, end_ns)))
        return float(np.percentile(took[rows][ok[rows]], 99)) / 1000

    def exact_successes_s(self, begin_s: float, end_s: float) -> list[float]:
        """Return the times in the history that show this name to work; none without a history.

        The history does not have request names. Only writes count, unless this name is a read or nothing is written.
        """
        if self.history is None:
            return []
        writes = self.history.acknowledged_writes
        workload, _, what = self.name.partition(" ")
        reads = what in ("get", "read") or consumes(workload, what) or not len(writes)
        times = within(self.history.successes if reads else writes, int(begin_s * NS_PER_S), int(end_s * NS_PER_S))
        return [at_ns / NS_PER_S for at_ns in times.tolist()]

    # -- availability: a timeout counts when it was sent, since the moment of giving up says nothing about the service

    def counts(self, first: int, stop: int) -> Counts:
        """Count the successes and failures of these seconds, with timeouts dated by when they were sent."""
        seconds, attempts = self.active(first, stop), self._attempts
        return Counts(sum(attempts.ok[at_s] for at_s in seconds), sum(attempts.failed[at_s] for at_s in seconds))

    def at(self, at_s: int) -> Counts:
        """Return the `counts` of one second."""
        return Counts(self._attempts.ok[at_s], self._attempts.failed[at_s])

    def active(self, first: int, stop: int) -> list[int]:
        """Return those of these seconds that have a success or a failure."""
        return self._active[bisect_left(self._active, first) : bisect_left(self._active, stop)]

    @cached_property
    def good(self) -> list[int]:
        """The seconds with a success, in order."""
        return sorted(+self._attempts.ok)

    def success_after(self, at_s: int) -> int | None:
        """Return the first second after this one that has a success."""
        place = bisect_right(self.good, at_s)
        return self.good[place] if place < len(self.good) else None

    @property
    def stalls(self) -> dict[Stall, float]:
        """The stalled requests, each with the longest time in seconds that one of them took."""
        return self._attempts.stalls

    @cached_property
    def usual(self) -> Counts:
        """The counts from the first success to before `usual_until`."""
        return self.counts(self.good[0], self.usual_until) if self.good else Counts(0, 0)

    @cached_property
    def rate(self) -> float:
        """The usual number of successes per second."""
        return self.usual.ok / max(self.usual_until - self.good[0], 1) if self.good else 0.0

    def excess(self, at_s: int) -> float:
        """Return by how many the failures of a second exceed the share that is tolerated for these requests."""
        ok, failed = self.at(at_s)
        return failed - self._tolerated * (ok + failed)

    def is_failing(self, at_s: int) -> bool:
        """Whether a second has more failures than are tolerated."""
        return self.excess(at_s) > 0

    def median_s(self, first: int, stop: int) -> float:
        """Return the median service time of these seconds, or 0 unless most requests succeeded."""
        ok, failed = self.counts(first, stop)
        return self.histogram(first, stop, SERVICE).percentile_us(50) / US_PER_S if ok > failed else 0.0

    @cached_property
    def stalled_us(self) -> float:
        """A request that takes longer is stalled. It can be set until the first count is read."""
        return max(STALLED_US, STALL_FACTOR * self.histogram(None, self.usual_until).percentile_us(99))

    @cached_property
    def _tolerated(self) -> float:
        expected = (self.usual.failed + 1) / (
            sum(self.usual) + 2
        )  # few requests say little about how rare failures are
        return min(2 * expected + MIN_SHARE, (1 + expected) / 2)

    @cached_property
    def _active(self) -> list[int]:
        return sorted(self._attempts.ok + self._attempts.failed)

    @cached_property
    def _unanswered(self) -> int:
        """The number of requests that had waited for long when the load ended."""
        return sum(
            one.count for one in self.latency.abandoned(self.end_s, filter(None, self._requests)) if one.is_final
        )

    @cached_property
    def _attempts(self) -> _Attempts:
        found = _Attempts()
        stalled_us = self.stalled_us
        for ended, second in self.seconds.items():
            in_flight = min(second.unknown, self._unanswered) if ended >= int(self.end_s) else 0
            limit_us = max(stalled_us, HANGS_US) if in_flight else stalled_us
            at_s = min(ended, int(self.end_s))
            found.ok[at_s] += second.ok - second.untimed
            if second.longest_us <= limit_us:
                found.failed[at_s] += second.failed + second.unknown - in_flight
                continue
            stalled = self.histogram(ended, ended + 1).above(limit_us)
            failed = second.failed + second.unknown - max(in_flight - stalled.total, 0)
            # A hang that is dated too early makes the successes before it look like a recovery.
            ended_s = self.latency.stopped_s(ended, self.end_s) if in_flight else ended + 1
            waited_us = lowest_equivalent_us if in_flight else highest_equivalent_us
            for least_us, took_us in zip(
                waited_us(stalled.indices).tolist(), highest_equivalent_us(stalled.indices).tolist(), strict=True
            ):
                stall = Stall(min(int(ended_s - least_us / US_PER_S), at_s), at_s, in_flight > 0)
                found.stalls[stall] = max(found.stalls.get(stall, 0.0), took_us / US_PER_S)
            if failed and (slow := self.histogram(ended, ended + 1, SERVICE).above(limit_us)).total:
                slow = slow.highest(min(failed, slow.total))
                for took_us, count in zip(waited_us(slow.indices), slow.counts.tolist(), strict=True):
                    sent_s = max(int(ended_s - took_us / US_PER_S), self.usual_until)
                    found.failed[min(sent_s, at_s)] += count
                    failed -= count
            found.failed[at_s] += failed
        self._add_streams(found)
        return found

    def _add_streams(self, found: _Attempts) -> None:
        """Count a second in which only streams got data as a success, unless new requests were failing or hanging."""
        streams = self.latency.evidence.streams
        flowing = {at_s for name in self._requests for at_s in streams.flowing_seconds(name) if at_s <= self.end_s}
        if not flowing:
            return
        flowing -= {at_s for stall in found.stalls for at_s in range(stall.sent, stall.ended + 1)}
        is_working = True
        for at_s in sorted({*flowing, *found.ok, *found.failed}):
            if found.ok[at_s] > 0 or found.failed[at_s]:
                is_working = found.ok[at_s] > 0
            elif is_working and at_s in flowing:
                found.ok[at_s] = 1


def as_seconds(duration_ns: int) -> float:
    """Convert nanoseconds to seconds, with the precision of outages.csv."""
    return round(duration_ns / NS_PER_S, 4)
