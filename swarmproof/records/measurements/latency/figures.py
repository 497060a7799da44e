"""The questions that a store of latencies answers: counts, histograms and summaries of any operation and period."""

import math
from collections import Counter
from collections.abc import Callable, Iterable, Iterator, Sequence
from dataclasses import dataclass, replace
from pathlib import Path
from typing import NamedTuple

from swarmproof.core.units import NS_PER_S
from swarmproof.core.yielding import interruptible
from swarmproof.records.measurements.bursts import GAP_NS, Burst, Ending, from_bytes
from swarmproof.records.measurements.evidence import Evidence
from swarmproof.records.measurements.histogram import Histogram, HistogramSum, merge
from swarmproof.records.measurements.latency.rows import UNSENT, RequestRows
from swarmproof.records.measurements.latency.summary import Summary, write_summaries_csv, write_summaries_json
from swarmproof.records.measurements.latency_pages import Total, histogram_of, outcomes_of
from swarmproof.records.measurements.latency_recorder import (
    FAILED,
    OK,
    RESPONSE,
    SERVICE,
    UNKNOWN,
)
from swarmproof.records.measurements.quick_failures import QuickFailures
from swarmproof.records.measurements.roles import Role
from swarmproof.records.run.span import Span

#: Users are counted once a second, and a worker's seconds are rounded: a smaller gap does not show that they had ended.
_USERS_GONE_AFTER_S = 2
#: The seconds [start, end) of any run.
ALWAYS = (-(1 << 62), 1 << 62)


@dataclass(frozen=True, slots=True)
class Abandoned:
    """Unanswered requests of one name whose users were stopped together: at the end of the load, or by a ramp-down."""

    name: str
    count: int
    #: The longest wait.
    waited_s: float
    #: The part of that wait which lies within the load.
    begin_s: float
    end_s: float
    is_final: bool


class Pushed(NamedTuple):
    messages: int
    #: How many of them have the wait since the previous one as their time.
    intervals: int


class LatencyFigures:
    """The reading half of `LatencyStore`, which fills these attributes. Nothing here changes them."""

    def __init__(self, start_ns: int | None, end_ns: int | None) -> None:
        self.start_ns, self.end_ns = start_ns, end_ns
        #: When the first request was due, and when the last ended.
        self.samples_ns: tuple[int, int] | None = None
        self.newest_s: int | None = None
        #: How far seconds of other clocks lie beside ours.
        self.blur_ns = 0
        #: In the view of a class, and in a run with turns: the periods in which it did not run, which rates leave out.
        self.pauses: tuple[tuple[float, float], ...] = ()
        self.rows = RequestRows()
        self.quick_failures = QuickFailures()
        #: What the processes know of themselves.
        self.evidence = Evidence()

    @property
    def without_response(self) -> Counter[str]:
        """By operation, the requests without a response that the script called successes."""
        return self.rows.without_response

    def abandoned(self, end_s: float, operations: Iterable[str] | None = None) -> Iterator[Abandoned]:
        """The unanswered requests by the second in which their users were stopped. The load ended at `end_s`."""
        for name in sorted(self.rows.waits) if operations is None else operations:
            for at_s, (count, longest_us) in interruptible(self.rows.waits.get(name, {}).items()):
                waited_s = longest_us / 1e6
                begin_s = min(self.stopped_s(at_s, end_s) - waited_s, end_s)
                yield Abandoned(name, count, waited_s, begin_s, min(at_s + 1, end_s), is_final=at_s + 1 >= end_s)

    def abandoned_in(self, operation: str, second: int) -> int:
        """Count the requests that had waited for long when their users were stopped in this second."""
        return self.rows.waits.get(operation, {}).get(second, (0, 0))[0]

    def bursts(self, operation: str | None, start_s: int | None = None, end_s: int | None = None) -> Iterator[Burst]:
        """Yield the bursts of all processes, second by second."""
        seconds = self.rows.pages.by_second(self._names(operation), start_s, end_s)
        return from_bytes(b"".join([stored for _, rows in seconds for row in rows for stored in row[3:]]))

    def stopped_s(self, second: int, end_s: float) -> float:
        """Return by when the users that were stopped in this second had stopped.

        With workers or --stop-timeout, that is after `end_s`, the end of the load.
        """
        return min(second + 1, max(end_s, (self.samples_ns or (0, 0))[1] / NS_PER_S))

    def unanswered(self) -> dict[str, tuple[int, int]]:
        """Operations that had requests waiting for long when their users were stopped: how many, and the longest wait
        in microseconds."""
        waits = {name: found.histogram(RESPONSE) for name, found in self.rows.unanswered.items()}
        return {name: (histogram.total, histogram.max_us) for name, histogram in sorted(waits.items())}

    def operations(self) -> list[str]:
        return sorted(self.rows.totals)

    def request_rows(self) -> list[str]:
        """Return the operations that the figures of all requests include."""
        return sorted(name for name in self._names(None) if name != UNSENT)

    def rows_in(self, role: Role) -> list[str]:
        """Return the operations that have this role."""
        return [name for name in self.rows.totals if self.evidence.role_of(name) is role]

    def count_in(self, role: Role, outcome: int, start_s: int | None = None) -> int:
        """Count one outcome, such as `FAILED`, in the operations that have this role."""
        return sum(self.outcomes(name, start_s)[outcome] for name in self.rows_in(role))

    def has_failures_before(self, end_s: int | None) -> bool:
        """Whether a request or a connection attempt had failed or timed out by then."""
        rows = (self.outcomes(name, None, end_s) for name in interruptible(self.rows.totals))
        return any(outcomes[FAILED] or outcomes[UNKNOWN] for outcomes in rows)

    def final_refusals(self) -> Counter[int]:
        """Count, by second, the failed connection attempts after which the server accepted no other.

        While the load runs, a server that has accepted one before may only be restarting, and is left out.
        """
        found: Counter[int] = Counter()
        for name in self.rows_in(Role.CONNECT):
            ok, failed, *_ = self.outcomes(name)
            if failed and (self.end_ns is not None or not ok):
                for at_s, _, outcomes in reversed(list(self.counts_by_second(name))):
                    if outcomes[OK]:
                        break
                    found[at_s] += outcomes[FAILED]
        return found

    def failed_pushes(self) -> Counter[int]:
        """Count, by second, the failures in the rows of pushes that the figures of all requests leave out."""
        found: Counter[int] = Counter()
        for name in set(self.rows_in(Role.PUSH)).difference(self._names(None)):
            if self.outcomes(name)[FAILED]:
                found.update({at_s: outcomes[FAILED] for at_s, _, outcomes in self.counts_by_second(name)})
        return found

    def seconds(self, operation: str | None = None) -> list[int]:
        """The monotonic seconds in which something ended, of one operation or of all."""
        names = [operation] if operation is not None else self.operations()
        return self.rows.pages.seconds(names)

    def newest_second(self) -> int | None:
        """The last one in which something ended."""
        return self.newest_s

    def span(self) -> Span:
        """From when to when the load ran; where nobody has told (yet), from its first sample, to its last one.

        A load whose users all ended by themselves ends with them, although Locust idles until its run time is over.
        """
        end_ns, until_s = self.end_ns, self.evidence.users_until_s
        if end_ns and until_s and self.samples_ns and (until_s + _USERS_GONE_AFTER_S) * NS_PER_S < end_ns:
            end_ns = min(end_ns, max(until_s * NS_PER_S, self.samples_ns[1]))
        span = Span.of((self.start_ns, end_ns), self.samples_ns, self.blur_ns)
        return replace(span, pauses=self.pauses) if self.pauses else span

    def rate(
        self,
        count: float,
        count_in: Callable[[int, int], float],
        operation: str | None = None,
        stretches: Sequence[tuple[int, int]] = (ALWAYS,),
        span: Span | None = None,
    ) -> float | None:
        """Return the rate of `count` events in these seconds of the load; None if it did not run in them.

        `count_in` counts them in the seconds [start, end). Those that ended after the load, as under --stop-timeout,
        count only together with that time. If this would lower the rate, as a single straggler does, both are left out.
        """
        span = span or self.span()
        if not (length_s := sum(span.overlap_s(*stretch) for stretch in stretches)):
            return None
        if not (self.end_ns and self.samples_ns):
            return count / length_s
        last, until_s = math.floor(span.end_s), max(self.samples_ns[1] / NS_PER_S, span.end_s)
        second = math.floor(until_s) + 1
        while operation is None and count_in(second, ALWAYS[1]):  # a task or a block can end after the last request
            until_s = second = second + 1
        if until_s <= span.end_s + GAP_NS / NS_PER_S:  # any stop takes a moment, which bursts do not resolve
            return count / length_s
        overtime = Span(span.end_s, until_s)
        late = sum(count_in(max(start, last + 1), end) for start, end in stretches if end > last + 1)
        if any(start <= last < end for start, end in stretches):
            late += self._late_share(operation, overtime) * count_in(last, last + 1)
        overtime_s = sum(overtime.overlap_s(*stretch) for stretch in stretches)
        return max((count - late) / length_s, count / (length_s + overtime_s))

    def request_rate(
        self,
        count: int,
        operation: str | None,
        stretches: Sequence[tuple[int, int]] = (ALWAYS,),
        span: Span | None = None,
    ) -> float | None:
        """Return the `rate` of the `count` requests that succeeded, failed or are unknown."""
        return self.rate(count, lambda *part: sum(self.outcomes(operation, *part)[:3]), operation, stretches, span)

    def _late_share(self, operation: str | None, overtime: Span) -> float:
        """Return the share of the events in the load's last second that came after it.

        The requests of a burst are taken to be evenly spread, and so are events that have no bursts.
        """
        end_s, last, total, late = overtime.begin_s, math.floor(overtime.begin_s), 0.0, 0.0
        for burst in self.bursts(operation, last, last + 1):
            if burst.ending not in (Ending.ABANDONED, Ending.WITHDRAWN):
                total += burst.requests
                if burst.first_ended_s > end_s:
                    late += burst.requests
                elif burst.last_ended_s > end_s:
                    late += burst.requests * (burst.last_ended_s - end_s) / (burst.last_ended_s - burst.first_ended_s)
        return late / total if total else overtime.overlap_s(last, last + 1) / (min(overtime.end_s, last + 1) - last)

    def histogram(
        self,
        operation: str | None = None,
        kind: str = RESPONSE,
        start_s: int | None = None,
        end_s: int | None = None,
    ) -> Histogram:
        """All values of one operation (or of all) in seconds ``start_s <= second < end_s``."""
        if start_s is None and end_s is None:
            return merge([total.histogram(kind) for total in self._totals_of(operation)])
        seconds = self.rows.pages.by_second(self._names(operation), start_s, end_s)
        return histogram_of((row for _, rows in seconds for row in rows), kind)

    def waited(self, operation: str | None = None, start_s: int | None = None, end_s: int | None = None) -> Histogram:
        """Return the response times without quick failures, such as refused connections. Timeouts count."""
        times = HistogramSum()
        for name in self._names(operation):
            hides_failures = self.rows.without_response[name]
            for _, rows in self.rows.pages.by_second([name], start_s, end_s):
                for row in rows:
                    has_failures = hides_failures or row[0][FAILED] or row[0][UNKNOWN]
                    times.add(self.quick_failures.removed_from(name, row) if has_failures else row[1])
        return times.histogram()

    def outcomes(
        self, operation: str | None = None, start_s: int | None = None, end_s: int | None = None
    ) -> tuple[int, int, int, int]:
        """How many ended (ok, failed, unknown, cancelled)."""
        if start_s is None and end_s is None:
            return outcomes_of(total.outcomes for total in self._totals_of(operation))
        seconds = self.rows.pages.by_second(self._names(operation), start_s, end_s)
        return outcomes_of(row[0] for _, rows in seconds for row in rows)

    def timed(self, operation: str | None = None, start_s: int | None = None, end_s: int | None = None) -> Histogram:
        """Return the response times without the zeros that earlier releases stored for untimed events."""
        times = self.histogram(operation, RESPONSE, start_s, end_s)
        return times if times.min_us else replace(times.above(0), sum_us=times.sum_us)

    def sends(self, operation: str | None, start_s: int, end_s: int) -> int:
        """Count the successes that expected no reply. Their time is that of a write to the socket."""
        count, recorded = 0, self.evidence.sends
        for name in self.evidence.one_way.intersection(self._names(operation)):
            ok, seconds = self.outcomes(name, start_s, end_s)[OK], recorded.get(name)
            count += min(ok, sum(seconds.get(at_s, 0) for at_s in range(start_s, end_s))) if seconds else ok
        return count

    def reply_times(self, start_s: int, end_s: int) -> Histogram:
        """Return the times of all operations without `intervals` and `sends`, taken to be their name's quickest."""
        if not (self.evidence.one_way or self.evidence.intervals):
            return self.timed(None, start_s, end_s)
        names = (name for name in self._names(None) if name not in self.evidence.intervals)
        by_name = ((self.timed(name, start_s, end_s), self.sends(name, start_s, end_s)) for name in names)
        return merge([times.highest(times.total - sends) for times, sends in by_name])

    def intervals(self, start_s: int, end_s: int) -> int:
        """Count the pushes among all operations whose time is only the interval since the previous push."""
        names = self.evidence.intervals.intersection(self._names(None))
        return sum(self.outcomes(name, start_s, end_s)[OK] for name in names)

    def unasked(self, operation: str) -> int:
        """Count the pushes in a row of requests: what a script received although it had nothing unanswered."""
        if not (by_second := self.evidence.unasked.get(operation)):
            return 0
        first_s = min(self.seconds(operation), default=0)  # a warm-up may be left out
        return min(self.outcomes(operation)[OK], sum(n for at_s, n in by_second.items() if at_s >= first_s))

    def pushes(self, operation: str | None = None) -> Pushed:
        """Count the pushes among the successes of one operation, or of "all"."""
        count = intervals = 0
        for name in self._names(operation):
            is_push = self.evidence.role_of(name) is Role.PUSH
            found = self.outcomes(name)[OK] if is_push else self.unasked(name)
            count += found
            intervals += found if name in self.evidence.intervals or not is_push else 0
        return Pushed(count, intervals)

    def has_only_intervals(self, operation: str | None = None) -> bool:
        """Whether the times of all its successes are intervals between pushes, and so no response times."""
        return 0 < self.pushes(operation).intervals == self.outcomes(operation)[OK]

    def untimed(self, operation: str | None = None, start_s: int | None = None, end_s: int | None = None) -> int:
        """Count the successes without a response time, such as sent or pushed messages. They are not responses."""
        count = 0
        for name in self._names(operation):
            if recorded := self.rows.untimed_totals[name]:
                if start_s is not None or end_s is not None:
                    seconds = self.rows.untimed_pages.by_second([name], start_s, end_s)
                    recorded = sum(row[0][OK] for _, rows in seconds for row in rows)
                count += min(recorded, self.outcomes(name, start_s, end_s)[OK])
            elif self.outcomes(name)[OK] > self.timed(name).total:  # earlier releases did not count them
                count += max(0, self.outcomes(name, start_s, end_s)[OK] - self.timed(name, start_s, end_s).total)
        return count

    def responses(self, operation: str | None = None, start_s: int | None = None, end_s: int | None = None) -> int:
        """Count the successes that have a response time."""
        return self.outcomes(operation, start_s, end_s)[OK] - self.untimed(operation, start_s, end_s)

    def summary(
        self,
        operation: str | None = None,
        kind: str = RESPONSE,
        start_s: int | None = None,
        end_s: int | None = None,
    ) -> Summary:
        """Counts, rate and percentiles of one operation (None: of all together) in a stretch of time.

        The rate is over the given stretch, or over all the time that the load ran when none is given.
        """
        histogram = self.histogram(operation, kind, start_s, end_s)
        ok, failed, unknown, cancelled = self.outcomes(operation, start_s, end_s)
        count = ok + failed + unknown
        if start_s is None and end_s is None:
            rate = self.request_rate(count, operation) or 0.0
        else:
            span = self.span()
            length_s = (span.end_s if end_s is None else end_s) - (span.begin_s if start_s is None else start_s)
            rate = count / length_s if length_s > 0 else 0.0
        p50, p90, p95, p99, p999, p9999 = histogram.percentiles_us((50, 90, 95, 99, 99.9, 99.99))
        return Summary(
            operation=operation or "all",
            count=count,
            failed=failed,
            unknown=unknown,
            cancelled=cancelled,
            rate=rate,
            min_us=float(histogram.min_us) if histogram.total else 0.0,
            mean_us=histogram.sum_us / histogram.total if histogram.total else 0.0,
            p50_us=p50,
            p90_us=p90,
            p95_us=p95,
            p99_us=p99,
            p999_us=p999,
            p9999_us=p9999,
            max_us=float(histogram.max_us),
            is_untimed=count > 0 and not histogram.total,
        )

    def by_second(
        self, operation: str | None = None, kind: str = RESPONSE, start_s: int | None = None
    ) -> Iterator[tuple[int, Histogram, tuple[int, int, int, int]]]:
        """Each second in which something ended (from `start_s` on), in order: its histogram, and how many ended (ok,
        failed, unknown, cancelled). One pass over the run, where asking for each by itself would be one pass each."""
        for second, rows in self.rows.pages.by_second(self._names(operation), start_s, None):
            yield second, histogram_of(rows, kind), outcomes_of(row[0] for row in rows)

    def counts_by_second(
        self, operation: str | None = None, start_s: int | None = None, end_s: int | None = None
    ) -> Iterator[tuple[int, int, tuple[int, int, int, int]]]:
        """As `by_second` and much quicker, with only the longest response time (us) in place of the histogram."""
        for second, rows in self.rows.pages.by_second(self._names(operation), start_s, end_s):
            yield second, max([row[1][3] for row in rows]), outcomes_of([row[0] for row in rows])

    def write_csv(self, path: Path, labels: dict[str, str] | None = None) -> None:
        """One row per operation and kind of time, latencies in microseconds."""
        write_summaries_csv(path, self._summaries(), labels or {})

    def write_json(self, path: Path, labels: dict[str, str] | None = None) -> None:
        """The rows of `write_csv` as a list of objects."""
        write_summaries_json(path, self._summaries(), labels or {})

    def _summaries(self) -> Iterator[tuple[str, Summary]]:
        return ((kind, self.summary(name, kind)) for name in self.operations() for kind in (RESPONSE, SERVICE))

    def _names(self, operation: str | None) -> list[str]:
        """One operation, or those of "all": no connection attempts, and intervals only if users just listen."""
        if operation is not None:
            return [operation]
        role_of, intervals = self.evidence.role_of, self.evidence.intervals
        names = [name for name in self.rows.totals if role_of(name) is not Role.CONNECT]
        timed = [name for name in names if name not in intervals]
        has_responses = any(
            role_of(name) is Role.REQUEST or (role_of(name) is Role.PUSH and self.outcomes(name)[OK]) for name in timed
        )
        return (timed if has_responses else names) + [UNSENT] * any(self.rows.unsent.outcomes)

    def _totals_of(self, operation: str | None) -> list[Total]:
        names = self._names(operation)
        tables = (self.rows.totals, self.rows.unanswered, {UNSENT: self.rows.unsent})
        return [totals[name] for totals in tables for name in names if name in totals]
