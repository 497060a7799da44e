"""Whether a system kept up in some seconds of a run, and what it delivered.

A growing backlog fails a step too. Otherwise the result would depend on the length of the step.
"""

import itertools
import math
import statistics
from collections.abc import Iterator, Sequence
from dataclasses import dataclass, replace
from functools import cached_property
from typing import Final, NamedTuple

from swarmproof.judge.checks.performance.measuring import Samples, measure, why_inapplicable
from swarmproof.judge.limit_language.limit_names import find_request, is_only_of_listeners
from swarmproof.judge.limit_language.limits import Limit
from swarmproof.judge.limit_language.selectors import expanded, selection_of, store_for
from swarmproof.records.measurements.evidence import TASKS_STARTED
from swarmproof.records.measurements.histogram import Histogram, merge
from swarmproof.records.measurements.latency import RESPONSE, SERVICE, LatencyStore
from swarmproof.records.measurements.offered import REQUESTS, TASKS
from swarmproof.records.measurements.refused_calls import UNNAMED
from swarmproof.supervisor.search.capacity.goal import DEFAULT_FAILURES, Goal

#: An offered rate of 1 % above capacity adds 10 ms to response times each second. A short step would pass a generous
#: limit on latency nevertheless, so this growth fails it.
BACKLOG_GROWTH: Final = 0.01
#: Fewer samples of a request name show no trend.
_TREND_SAMPLES: Final = 10
#: Counts in whole seconds may differ from the offered rate by this share, and by two requests.
_SHORTFALL: Final = 0.05
#: The names that a breach of a limit with `*` shows.
_MOST_NAMES: Final = 5
BACKLOG: Final = "growing backlog"
SHORTFALL: Final = "unanswered requests"


class Breach(NamedTuple):
    """`limit` names what was broken, such as `p99 < 200ms`; `text` has the measured value."""

    limit: str
    text: str


#: How many requests succeeded, failed and went unanswered.
type _Counts = tuple[int, int, int]


class _FailureLimits(NamedTuple):
    """The limits on failures: those on all requests, and those on a request name, a class, or both."""

    general: list[Limit]
    by_name: dict[str, list[Limit]]
    by_class: dict[str, list[Limit]]
    by_source: dict[tuple[str, str], list[Limit]]


@dataclass(frozen=True)
class MeasuredWindow:
    """The monotonic seconds [start, end) give the throughput. Latencies count until `until`, which may be later."""

    store: LatencyStore
    start: int
    end: int
    until: int

    @cached_property
    def _requests(self) -> list[str]:
        """Connection attempts and the gaps between pushed messages are no requests."""
        intervals = self.store.evidence.intervals
        return [
            name
            for name in sorted({*self.store.operations(), *self.store.refused.operations()} - {UNNAMED})
            if not self.store.evidence.is_connection_attempt(name) and name not in intervals
        ]

    @cached_property
    def names(self) -> list[str]:
        """The names that give throughput and latency: not those that are never timed, unless none is."""
        return [name for name in self._requests if self.store.timed(name).total] or self._requests

    def _successes(self, names: Sequence[str], start: int, end: int) -> int:
        """Count the timed successes, or all of them if these names are never timed."""
        if any(self.store.timed(name).total for name in names):
            return sum(self.store.responses(name, start, end) for name in names)
        return sum(self.store.outcomes(name, start, end)[0] for name in names)

    def successes(self) -> list[int]:
        """For each second."""
        return [self._successes(self.names, at, at + 1) for at in range(self.start, self.end)]

    def _activity(self, key: str) -> list[int]:
        return [self.store.evidence.activity[key][at] for at in range(self.start, self.end)]

    def task_s(self) -> float:
        """The mean duration of the tasks that ended; 0 unless the rate counts tasks."""
        return self.store.evidence.mean_task_s(range(self.start, self.end))

    def throughput(self, unit: str = REQUESTS) -> tuple[float, float]:
        """Successful requests or started tasks per second, and the standard error of that."""
        counts = (self._activity(TASKS_STARTED) if unit == TASKS else self.successes()) or [0]
        return statistics.fmean(counts), statistics.stdev(counts) / len(counts) ** 0.5 if len(counts) > 1 else 0.0

    def fail_ratio(self) -> float:
        """Of failed and unanswered requests. Those that the end of the run cut off count only as slow."""
        ok, failed, unknown = self._counts(self._requests)
        return (failed + unknown) / (ok + failed + unknown) if failed + unknown else 0.0

    def _counts(self, names: Sequence[str]) -> _Counts:
        """Count the requests of these names. Of events with a time of 0, only failures count.

        A call that a circuit breaker refused has failed. One without a name may have had any.
        """
        rows = [self.store.outcomes(name, self.start, self.end) for name in names]
        failed = sum(row[1] for row in rows)
        if names:
            failed += sum(self.store.refused.count(name, self.start, self.end) for name in (*names, UNNAMED))
        return self._successes(names, self.start, self.end), failed, sum(row[2] for row in rows)

    def times(self, kind: str = RESPONSE) -> Histogram:
        return merge([self.store.histogram(name, kind, self.start, self.until) for name in self.names])

    def mean_s(self, kind: str = SERVICE) -> float:
        times = self.times(kind)
        return times.sum_us / times.total / 1e6 if times.total else 0.0

    def samples(self, limit: Limit) -> Samples | None:
        return Samples.of(self.store, limit, [(self.start, self.until)], self.store.span())

    def measure(self, limit: Limit) -> float | None:
        if is_only_of_listeners(self.store, limit.operation):
            seconds = (named := store_for(self.store, limit.operation)).seconds()
            return measure(named, limit, [(seconds[0], seconds[-1] + 1)])
        return samples.figure() if (samples := self.samples(limit)) else None

    def figures(self, limit: Limit) -> list[tuple[Limit, float]]:
        """Return the limit with its figure, if it has one. For `*`, return those of each name, the worst first."""
        found = ((one, self.measure(one)) for one in expanded(self.store, limit))
        measured = [(one, value) for one, value in found if value is not None]
        return sorted(measured, key=lambda pair: pair[1], reverse=limit.is_upper)

    def breaches(self, goal: Goal, offered_per_s: float | None, *, needs_samples: bool = True) -> Iterator[Breach]:
        """The thresholds first, then the signs of overload that they may not show yet.

        `needs_samples`: a threshold is broken if there is nothing to measure for it.
        """
        for limit in goal.limits:
            figures = self.figures(limit)
            if not figures and needs_samples:
                problem = why_inapplicable(self.store, limit)
                why = problem.text if problem else "no such request ended, and no such metric has a value"
                yield Breach(name_of(limit), f"{limit.left} was not measured: {why}")
            elif missed := [one.show(value, self.store) for one, value in figures if not one.holds(value)]:
                more = [f"and {len(missed) - _MOST_NAMES} more"] if len(missed) > _MOST_NAMES else []
                yield Breach(name_of(limit), "; ".join([*missed[:_MOST_NAMES], *more]))
        failures, allowed_failures = self._failures_by_limit(goal)
        yield from failures
        throughput = self.throughput()[0]
        if offered_per_s is not None and (growth := self.growth()):
            yield Breach(BACKLOG, f"a backlog grows: response times rise by {growth * 1000:.0f} ms each second")
        expected = (offered_per_s or 0) * (1 - _SHORTFALL) * (self.end - self.start)
        if goal.unit == REQUESTS:  # those that may fail are no throughput
            expected -= (offered_per_s or 0) * goal.failure_limit.value * (self.end - self.start)
            expected -= allowed_failures
        spread = 2 + (3 * math.sqrt(max(0.0, expected)) if goal.arrivals == "poisson" else 0)
        delivered = self.throughput(goal.unit)[0]
        if not throughput:
            yield Breach(SHORTFALL, "only 0 requests a second succeeded")
        elif delivered * (self.end - self.start) < expected - spread:
            yield Breach(SHORTFALL, f"only {delivered:.4g} {goal.unit} a second {goal.outcome}")

    def default_samples(self, goal: Goal) -> Samples | None:
        """Return the requests that the default limit on failures applies to; None if none is left.

        A tolerance replaces it, as does a `fail_ratio` of all requests, a name or a class, but not of a task or group.
        """
        limits = self._failure_limits(goal)

        def is_replaced(sender: str, name: str) -> bool:
            of_source = limits.by_source.get((sender, name), ())
            own = (*limits.general, *limits.by_name.get(name, ()), *limits.by_class.get(sender, ()), *of_source)
            return any(one.statistic.counts_failures for one in own) or goal.tolerates(name)

        requests = set(self._requests)
        sources = [source for source in self.store.sources() if source[1] in requests]
        rest = [source for source in sources if not is_replaced(*source)]
        if sources and not rest:
            return None
        store = self.store if rest == sources else self.store.restricted_to(rest)
        return Samples.of(store, DEFAULT_FAILURES, [(self.start, self.until)], self.store.span())

    def _failures_by_limit(self, goal: Goal) -> tuple[list[Breach], int]:
        """Check the names and classes that have a limit on failures, and the remaining requests together.

        Also return how many requests failed outside that remainder.
        """
        limits = self._failure_limits(goal)
        by_name = limits.by_name
        apart = [name for name in self._requests if name in by_name or goal.tolerates(name)]
        others = sorted(set(self._requests).difference(apart))
        parts = [(self._counts([name]), by_name[name], name) for name in apart if name in by_name]
        rest, allowed = self._counts(others), sum(self._counts(apart)[1:])
        for name in dict.fromkeys([*limits.by_class, *(sender for sender, _ in limits.by_source)]):
            if view := self.store.of_class(name):
                of_class, counts = replace(self, store=view)._parts_of_class(name, limits, others)
                parts += of_class
                rest = (max(0, rest[0] - counts[0]), rest[1] - counts[1], rest[2] - counts[2])
                allowed += sum(counts[1:])
        has_parts = apart or limits.by_class or limits.by_source
        parts.insert(0, (rest, limits.general, "the other requests" if has_parts else "the requests"))
        return [breach for part in parts for breach in _failures(*part)], allowed

    def _failure_limits(self, goal: Goal) -> _FailureLimits:
        ratios = [limit for limit in goal.limits if limit.statistic.is_ratio]
        found = _FailureLimits([limit for limit in ratios if limit.operation is None], {}, {}, {})
        for limit, one in ((ratio, named) for ratio in ratios for named in expanded(self.store, ratio)):
            if (selection := selection_of(self.store, one.operation)) is None:
                found.by_name.setdefault(find_request(self.store, one.operation) or "", []).append(limit)
            elif selection.request:
                found.by_source.setdefault((selection.selector.user_class, selection.request), []).append(limit)
            elif selection.selector.user_class and not (selection.is_task or selection.selector.name):
                found.by_class.setdefault(selection.selector.user_class, []).append(limit)
        return found

    def _parts_of_class(
        self, name: str, limits: _FailureLimits, others: Sequence[str]
    ) -> tuple[list[tuple[_Counts, list[Limit], str]], _Counts]:
        """In the window of one class: return what its limits check, and how many of the `others` that covers."""
        own = dict.fromkeys(request for sender, request in limits.by_source if sender == name)
        parts = [(self._counts([one]), limits.by_source[name, one], f"{one} of {name}") for one in own]
        if name not in limits.by_class:
            return parts, self._counts([one for one in others if one in own])
        rest = self._counts([one for one in others if one not in own])
        return [*parts, (rest, limits.by_class[name], f"the requests of {name}")], self._counts(others)

    def first_sent_s(self) -> float:
        """The earliest time at which one of the requests that ended in these seconds can have been sent."""
        seconds = range(self.start, self.end)
        longest_us = ((at, replace(self, start=at, until=at + 1).times(SERVICE).max_us) for at in seconds)
        return min((at - time_us / 1e6 for at, time_us in longest_us), default=self.start)

    def is_falling(self) -> bool:
        """Whether the median of all requests is clearly lower in the last third than in the first."""
        length = max(1, (self.end - self.start) // 3)
        first, last = (replace(self, start=at, until=at + length).times() for at in (self.start, self.end - length))
        return bool(_rise([last, first], self.end - self.start - length))

    def growth(self) -> float:
        """By how many seconds per second the median of some request name rises steadily; 0 if none does."""
        length = (self.end - self.start) // 3
        if not length:
            return 0.0
        starts = (self.start, (self.start + self.end - length) // 2, self.end - length)
        thirds = ([self.store.histogram(name, RESPONSE, at, at + length) for at in starts] for name in self.names)
        return max((_rise(parts, starts[-1] - starts[0]) for parts in thirds), default=0.0)


def _failures(counts: _Counts, limits: Sequence[Limit], what: str) -> Iterator[Breach]:
    """Check failed and unanswered requests together against the loosest of `limits`, or the default."""
    ok, failed, unknown = counts
    total = ok + failed + unknown or 1
    loosest = max(limits, key=lambda one: one.value, default=DEFAULT_FAILURES)
    if not loosest.holds(ratio := (failed + unknown) / total):
        yield Breach(name_of(loosest), f"{ratio:.1%} of {what} failed or were not answered")
    elif not any(one.statistic.counts_failures for one in limits) and not DEFAULT_FAILURES.holds(failed / total):
        yield Breach(name_of(DEFAULT_FAILURES), f"{failed / total:.1%} of {what} failed")


def _rise(thirds: list[Histogram], apart_s: int) -> float:
    """Return by how much the median rises per second; 0 unless that is steady, and more than chance."""
    if min(part.total for part in thirds) < _TREND_SAMPLES:
        return 0.0
    quartiles = [[time_us / 1e6 for time_us in part.percentiles_us((25, 50, 75))] for part in thirds]
    medians = [median for _, median, _ in quartiles]
    rise = medians[-1] - medians[0]
    # A median's standard error is about the interquartile range over the root of the count.
    errors = [(high - low) / math.sqrt(part.total) for (low, _, high), part in zip(quartiles, thirds, strict=True)]
    is_steady = all(later - earlier > rise / 5 for earlier, later in itertools.pairwise(medians))
    is_real = rise > max(BACKLOG_GROWTH * apart_s, 3 * math.hypot(errors[0], errors[-1]))
    return rise / apart_s if is_steady and is_real else 0.0


def name_of(limit: Limit) -> str:
    return f"{limit.left} {limit.right.removesuffix('abort').strip()}"
