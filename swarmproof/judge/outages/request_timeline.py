"""The counts and response times of one request name over time, for the costs of faults and for the charts.

A timeline always has whole seconds, from the latency histograms. Where the users record a history it also has exact
times. It knows nothing about faults. All times are of the monotonic clock, and `first` and `stop` are whole seconds,
from `first` to before `stop`.
"""

import copy
from collections import defaultdict
from collections.abc import Callable, Sequence
from dataclasses import dataclass
from functools import cached_property
from typing import Final

import numpy as np

from swarmproof.core.units import NS_PER_S
from swarmproof.judge.outages.baseline import Counts
from swarmproof.judge.outages.history import UserHistory, within
from swarmproof.records.measurements.histogram import Histogram, merge
from swarmproof.records.measurements.latency import RESPONSE, LatencyStore
from swarmproof.records.measurements.latency_pages import outcomes_of

#: A request has stalled when it takes so many times its usual p99.
STALL_FACTOR: Final = 3
#: The length of a period that others are compared with: long enough for a 99th percentile, short enough to be near.
BASELINE_S: Final = 5


@dataclass(slots=True)
class Second:
    """The requests that ended in one second. `errors` is `failed` plus `unknown` plus failed connection attempts."""

    ok: int = 0
    failed: int = 0
    unknown: int = 0
    errors: int = 0


class Timeline:
    """The requests of one name, of several together, or with `None` of the whole run. Nothing is read until needed.

    `history` makes it exact. `end_s` is the end of the load, or of what is known so far.
    `pause` is called before each name is read.
    """

    def __init__(
        self,
        latency: LatencyStore,
        names: str | Sequence[str] | None,
        *,
        history: UserHistory | None = None,
        end_s: float | None = None,
        pause: Callable[[], None] = lambda: None,
    ) -> None:
        span = latency.span()
        self.latency, self.history, self.pause = latency, history, pause
        self.begin_s, self.end_s = span.begin_s, span.end_s if end_s is None else end_s
        self._names: Sequence[str | None] = [names] if names is None or isinstance(names, str) else names
        # A connection attempt is part of another request: its failure is an error, but it is no request by itself.
        self.request_names = [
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
        """Every second in which a request ended or was cancelled, in order."""
        seconds: dict[int, Second] = defaultdict(Second)
        requests = set(self.request_names)
        for name in self._names:
            is_request = name in requests
            self.pause()
            for at_s, _, (ok, failed, unknown, _) in self.latency.counts_by_second(name):
                second = seconds[at_s]
                second.errors += failed + unknown
                if is_request:
                    second.ok += ok
                    second.failed += failed
                    second.unknown += unknown
        return dict(sorted(seconds.items()))

    def second(self, at_s: int) -> Second:
        """Return the requests that ended in this second; all counts are 0 if none did."""
        return self.seconds.get(at_s) or Second()

    def outcomes(self, first: int | None = None, stop: int | None = None) -> tuple[int, int, int, int]:
        """Count the requests that ended (ok, failed, unknown, cancelled), without reading any other second."""
        return outcomes_of(self.latency.outcomes(name, first, stop) for name in self.request_names)

    def histogram(self, first: int | None, stop: int | None, kind: str = RESPONSE) -> Histogram:
        """Return the response or service times of the requests that ended in these seconds."""
        parts = [self.latency.histogram(name, kind, first, stop) for name in self.request_names]
        return parts[0] if len(parts) == 1 else merge(parts)

    # -- at the best resolution that there is: without a history, periods are rounded down to whole seconds ----------

    def baseline(self, at_ns: int) -> tuple[int, int]:
        """Return the period of up to `BASELINE_S` before a moment in which the load was running, in nanoseconds."""
        if self.history is not None:
            ends = within(self.history.completed[0], at_ns - BASELINE_S * NS_PER_S, at_ns)
            return int(ends[0]) if len(ends) else at_ns, at_ns
        stop = at_ns // NS_PER_S
        first = max(stop - BASELINE_S, next(iter(self.seconds), stop) + 1)  # the first second is incomplete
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


def as_seconds(duration_ns: int) -> float:
    """Convert nanoseconds to seconds, with the precision of outages.csv."""
    return round(duration_ns / NS_PER_S, 4)
