"""Divides what one request name or task did into the phases of a run, which are those of the thresholds."""

from collections.abc import Callable, Iterable, Mapping, Sequence
from dataclasses import dataclass, replace
from functools import cache
from itertools import accumulate, chain, pairwise, starmap
from typing import Final, NamedTuple

from swarmproof.core.units import NS_PER_S, US_PER_S
from swarmproof.core.yielding import interruptible
from swarmproof.judge.limit_language.limits import AFTER, BEFORE, DURING, PHASES, Stretch
from swarmproof.judge.limit_language.phases import stretches_of
from swarmproof.judge.outages.baseline import Counts
from swarmproof.records.measurements.during import filled_seconds, joined, periods_of, times_after, times_during
from swarmproof.records.measurements.histogram import Histogram, merge, supports
from swarmproof.records.measurements.latency import LatencyStore
from swarmproof.records.run.faults import FaultRecord

#: The only phase of a run without faults.
WHOLE: Final = "whole"
#: The phases reach at most so far beyond the requests, since a damaged run.json can give the load any length.
_LONGEST_SILENCE_S: Final = 3600
#: The times of so many seconds are added up once, because the phases read most of a run several times.
_BLOCK_S: Final = 128


class Outcomes(NamedTuple):
    """`unknown` includes the requests that got no reply."""

    ok: int = 0
    failed: int = 0
    unknown: int = 0

    @classmethod
    def total(cls, parts: Iterable[Outcomes]) -> Outcomes:
        return cls(*map(sum, zip(*parts, strict=True)))

    @property
    def counts(self) -> Counts:
        return Counts(self.ok, self.failed + self.unknown)


class Series(NamedTuple):
    """The record of one name, by the second in which a request or task ended."""

    seconds: Mapping[int, Outcomes]
    #: The times from one second to before another.
    times: Callable[[int, int], Histogram]
    #: The replies that led to another page than the same user's earlier ones.
    redirected: Mapping[int, int] = {}
    #: Whether a user that was listening missed these pushes at some time.
    was_overdue: bool = False
    #: The unknown requests that did not end, but were still waiting when their users were stopped.
    unanswered: Mapping[int, int] = {}
    #: Whether `times` is a weighted sample.
    is_sampled: bool = False

    def outcomes(self, stretches: Iterable[Stretch]) -> Outcomes:
        return Outcomes.total(_within(self.seconds, stretches))

    def cached(self) -> Series:
        """Return an equal series that keeps the times which it has read."""
        of_block = cache(self.times)

        def times(first: int, stop: int) -> Histogram:
            edges = first, *range((first // _BLOCK_S + 1) * _BLOCK_S, stop, _BLOCK_S), stop
            return merge(list(starmap(of_block, interruptible(pairwise(edges)))))

        return self._replace(times=times)


def _within[T](by_second: Mapping[int, T], stretches: Iterable[Stretch]) -> Iterable[T]:
    return filter(None, map(by_second.get, chain.from_iterable(starmap(range, stretches))))


@dataclass(frozen=True, slots=True)
class Sample:
    """One name in one phase."""

    outcomes: Outcomes
    #: The outcomes in the seconds that lie wholly in the phase, if there are any, and the length of these.
    inner: Outcomes
    inner_s: float
    #: All times; during faults also those of the requests that certainly met one (see `records.measurements.during`).
    times: Sequence[Histogram]
    max_us: int
    redirected: int
    #: The successes that were in flight at a heal, and so are not in `inner`.
    outlasting: int
    unanswered: int

    @property
    def ok_per_s(self) -> float:
        return self.inner.ok / self.inner_s if self.inner_s else 0.0

    @property
    def worst_counts(self) -> Counts:
        """The counts with the higher share of failures: requests beside a fault must not dilute it."""
        inner = self.inner.counts.plus(Counts(self.outlasting, 0))
        return max(self.outcomes.counts, inner, key=lambda counts: counts.share)

    def worst_times(self, percent: float) -> Histogram:
        return max(self.times, key=lambda times: times.percentile_us(percent))

    def percentile_us(self, percent: float) -> float | None:
        """Return None if there are too few times for this percentile."""
        times = self.worst_times(percent)
        return times.percentile_us(percent) if supports(times.total, percent) else None


class Phases:
    """The seconds of each phase that the measured load reached."""

    def __init__(self, store: LatencyStore, faults: Sequence[FaultRecord]) -> None:
        self.span = span = store.span()
        seconds = store.seconds()
        first = min(seconds[0], max(int(span.begin_s), seconds[0] - _LONGEST_SILENCE_S))
        self._whole = whole = first, max(seconds[-1] + 1, min(int(span.end_s), seconds[-1] + _LONGEST_SILENCE_S))
        #: If requests ended in seconds after the load, as under --stop-timeout: the second from which no rate counts.
        self._overtime_from = int(span.end_s) if seconds[-1] > span.end_s > span.begin_s + 1 else None
        self._periods = periods_of(faults, whole[1])
        found = {phase: stretches_of(faults, phase, whole) for phase in PHASES}
        self.stretches = {phase: stretches for phase, stretches in found.items() if stretches} or {WHOLE: [whole]}
        self._filled_seconds = filled_seconds(self._periods, *whole)
        self._filled = joined(self._filled_seconds)

    def length_s(self, stretches: Iterable[Stretch]) -> float:
        return sum(self.span.overlap_s(*stretch) for stretch in stretches)

    def samples(self, series: Series) -> dict[str, Sample]:
        found = {phase: self._sample(series, phase) for phase in self.stretches}
        if AFTER in found:
            # Whole seconds do not show on which side of a heal some requests were sent. No phase has their times.
            max_us = series.times(self.stretches[DURING][0][0], self._whole[1]).max_us
            if max_us > found[AFTER].max_us:
                found[DURING] = replace(found[DURING], max_us=max_us)
        return found

    def _sample(self, series: Series, phase: str) -> Sample:
        stretches = inner = self.stretches[phase]
        times: Sequence[Histogram]
        outlasting = 0
        if phase == DURING:
            times, inner = times_during(series.times, self._periods, *self._whole), self._filled or stretches
            outlasting = times.certain.total - sum(series.times(*stretch).total for stretch in self._filled)
            if outlasting:
                outlasting = max(outlasting - self._failures_after_heals(series, times.certain.max_us), 0)
        elif phase == AFTER:
            times = [times_after(series.times, self._periods, stretches[0][0], self._whole[1])]
        else:
            times = [merge([series.times(*stretch) for stretch in stretches])]
        if self._overtime_from is not None:
            inner = [(start, min(end, self._overtime_from)) for start, end in inner if start < self._overtime_from]
        redirected = sum(_within(series.redirected, stretches))
        return Sample(
            series.outcomes(stretches),
            series.outcomes(inner),
            self.length_s(inner),
            times,
            times[0].max_us,
            redirected,
            outlasting,
            sum(_within(series.unanswered, stretches)),
        )

    def _failures_after_heals(self, series: Series, longest_us: int) -> int:
        """Return the most requests that can have been in flight at a heal, and then did not succeed."""
        heals = (period.end_ns // NS_PER_S for period in self._periods)
        stop = self._whole[1]
        seconds = {at_s for heal in heals for at_s in range(heal, min(heal + longest_us // US_PER_S + 2, stop))}
        return series.outcomes(joined(seconds - self._filled_seconds)).counts.failed

    def lowest_rate(self, series: Series, length_s: float) -> float:
        """Return the fewest successes per second in any period of this length shortly before the faults.

        It is 0 for one-time work, and for work that comes in waves. The first half is left out as the users' start.
        """
        ((first, stop),) = self.stretches[BEFORE]
        counts = [series.seconds[at_s].ok if at_s in series.seconds else 0 for at_s in range((first + stop) // 2, stop)]
        width = max(1, min(int(length_s), len(counts) // 2))
        totals = [0, *accumulate(counts)]
        return min(later - earlier for earlier, later in zip(totals, totals[width:], strict=False)) / width
