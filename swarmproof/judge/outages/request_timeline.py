"""The counts and response times of one request name over time, for the costs of faults and for the charts.

It has the whole seconds of the latency histograms, and knows nothing about faults. All times are of the monotonic
clock, and `first` and `stop` are whole seconds, from `first` to before `stop`.
"""

from collections import defaultdict
from collections.abc import Iterator, Sequence
from functools import cache, cached_property
from typing import Final

from swarmproof.core.units import NS_PER_S
from swarmproof.core.yielding import give_way, interruptible
from swarmproof.judge.outages.baseline import Counts
from swarmproof.records.measurements.histogram import Histogram, merge
from swarmproof.records.measurements.latency import RESPONSE, LatencyStore
from swarmproof.records.measurements.latency_pages import outcomes_of

#: A request has stalled when it takes so many times its usual p99.
STALL_FACTOR: Final = 3
#: The length of a period that others are compared with: long enough for a 99th percentile, short enough to be near.
BASELINE_S: Final = 5


class Timeline:
    """The requests of one name, of several together, or with `None` of the whole run. Nothing is read until needed.

    `end_s` is the end of the load, or of what is known so far.
    """

    def __init__(self, latency: LatencyStore, names: str | Sequence[str] | None, *, end_s: float | None = None) -> None:
        self.latency, span = latency, latency.span()
        self.begin_s, self.end_s = span.begin_s, span.end_s if end_s is None else end_s
        self._names: Sequence[str | None] = [names] if names is None or isinstance(names, str) else names
        # A connection attempt is part of another request: its failure is an error, but it is no request by itself.
        self.request_names = [
            name for name in self._names if not latency.evidence.is_connection_attempt(name or "")
        ] or self._names

    @cached_property
    def seconds(self) -> dict[int, Counts]:
        """Every second in which a request ended or was cancelled, in order."""
        successes, failures = defaultdict[int, float](float), defaultdict[int, float](float)
        for at_s, ok, failed in interruptible(self._dated_counts()):
            successes[at_s] += ok
            failures[at_s] += failed
        shared = cache(Counts)  # an object for each second would cause full garbage collections
        return {
            at_s: shared(round(successes[at_s]), round(failures[at_s])) for at_s in interruptible(sorted(successes))
        }

    def _dated_counts(self) -> Iterator[tuple[int, float, float]]:
        requests = set(self.request_names)
        for name in self._names:
            for at_s, _, (ok, failed, unknown, _) in self.latency.counts_by_second(name):
                yield at_s, ok if name in requests else 0, failed + unknown

    def at(self, at_s: int) -> Counts:
        """Count the successes and failures of one second."""
        give_way()  # every search over the seconds comes here
        return self.seconds.get(at_s) or Counts(0, 0)

    def outcomes(self, first: int | None = None, stop: int | None = None) -> tuple[int, int, int, int]:
        """Count the requests that ended (ok, failed, unknown, cancelled), without reading any other second."""
        return outcomes_of(self.latency.outcomes(name, first, stop) for name in self.request_names)

    def histogram(self, first: int | None, stop: int | None, kind: str = RESPONSE) -> Histogram:
        """Return the response or service times of the requests that ended in these seconds."""
        return merge([self.latency.histogram(name, kind, first, stop) for name in self.request_names])

    def baseline(self, at_ns: int) -> tuple[int, int]:
        """Return the period of up to `BASELINE_S` before a moment in which the load was running, in nanoseconds."""
        stop = at_ns // NS_PER_S
        first = max(stop - BASELINE_S, next(iter(self.seconds), stop) + 1)  # the first second is incomplete
        return min(first, stop) * NS_PER_S, stop * NS_PER_S

    def ended(self, begin_ns: int, end_ns: int) -> Counts:
        """Count the successes and errors that ended in this period, rounded down to whole seconds."""
        seconds = [self.at(at_s) for at_s in range(begin_ns // NS_PER_S, end_ns // NS_PER_S)]
        return Counts(sum(second.ok for second in seconds), sum(second.failed for second in seconds))

    def p99_us(self, begin_ns: int, end_ns: int) -> float:
        """Return the 99th percentile of the same requests."""
        return self.histogram(begin_ns // NS_PER_S, end_ns // NS_PER_S).percentile_us(99)
