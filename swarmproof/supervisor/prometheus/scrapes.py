"""Tells the scrapes behind an answer from the steps at which the server only repeated a sample.

A range query has a value at each step for up to five minutes after the last sample, and `sum` goes on without an
instance that is gone. `timestamp(selector)` shows both, so it is asked for each metric that the query reads. A series
of that answer is a *source*. Times are seconds since the start of the load.

Prometheus stamps all samples of a target alike, at a fixed interval. Some exporters, such as the kubelet, stamp each
sample with the time at which they collected it. Those times are irregular, and only a longer silence is a gap.
"""

import math
from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, replace
from functools import cache
from itertools import pairwise
from statistics import median_low
from typing import Final, NamedTuple

from swarmproof.records.prometheus import Gap, Series
from swarmproof.supervisor.prometheus.api import RawSeries
from swarmproof.supervisor.prometheus.period import RESOLUTION_STEPS

OF_TARGET: Final = ("job", "instance")
#: The samples of a series are counted in windows of this length, which gives their interval however they are stamped.
COUNTED_S: Final = 300
#: Times are regular if this share of their distances is a whole number of intervals, give or take the tolerance.
_REGULAR_SHARE: Final = 2 / 3
_TOLERANCE_INTERVALS: Final = 0.05

#: The values of the labels `OF_TARGET`.
type Target = tuple[str, ...]


class _Rhythm(NamedTuple):
    interval_s: float
    is_regular: bool

    def missed_in(self, silence_s: float, step_s: float, *, is_closed: bool) -> int:
        """Return how many scrapes a silence lacks. It is closed if it lies between two samples."""
        intervals = silence_s / self.spacing_s(step_s)
        if not self.is_regular:  # the last sample may have been an interval old when it was scraped
            return round(intervals) - 2
        return round(intervals) - 1 if is_closed else math.floor(intervals)

    def spacing_s(self, step_s: float) -> float:
        return max(self.interval_s, RESOLUTION_STEPS * step_s)


@dataclass(frozen=True)
class ScrapeSource:
    labels: Mapping[str, str]
    #: By step, the time of the newest sample. A step is missing if the server knows that the series has ended.
    newest: Mapping[float, float]
    rhythm: _Rhythm
    gaps: tuple[Gap, ...]
    #: Whether a scrape that was due during the load may still arrive.
    is_awaited: bool

    @property
    def first_s(self) -> float:
        return min(self.newest.values())

    def feeds(self, labels: Mapping[str, str]) -> bool:
        return all(labels.get(key, value) == value for key, value in self.labels.items())


def target_of(labels: Mapping[str, str]) -> Target:
    return tuple(labels.get(key, "") for key in OF_TARGET)


def sources_of(
    timestamps: Sequence[RawSeries], counts: Mapping[Target, float], length_s: float, step_s: float
) -> list[ScrapeSource]:
    """Return the sources of one metric that existed during the load. `counts` are those of samples in `COUNTED_S`."""
    by_target: dict[Target, list[RawSeries]] = {}
    for one in timestamps:
        by_target.setdefault(target_of(one.labels), []).append(one)
    rhythms = {target: _rhythm(own, counts.get(target, 0)) for target, own in by_target.items()}
    usual_s = max((rhythm.interval_s for rhythm in rhythms.values()), default=0.0) or length_s
    last_step = max((max(one.values) for one in timestamps), default=0.0)
    sources = []
    for target, own in by_target.items():
        of_target = _newest(own)
        for labels, values in own:
            if not any(0 <= step < length_s + step_s for step in values):
                continue
            rhythm, scrapes = _scrapes(values, of_target, rhythms[target], usual_s)
            name = labels.get("instance") or labels.get("job") or "its source"
            gaps = tuple(_gaps(name, scrapes, rhythm, length_s, step_s))
            has_ended = max(values) < min(length_s, last_step - rhythm.interval_s)
            is_awaited = not has_ended and scrapes[-1] + rhythm.interval_s < length_s
            sources.append(ScrapeSource(labels, values, rhythm, gaps, is_awaited))
    return sources


def _newest(timestamps: Iterable[RawSeries]) -> dict[float, float]:
    newest: dict[float, float] = {}
    for one in timestamps:
        newest.update({step: at_s for step, at_s in one.values.items() if at_s > newest.get(step, -math.inf)})
    return newest


def _distances_s(scrapes: Iterable[float]) -> list[float]:
    return [later - earlier for earlier, later in pairwise(sorted(set(scrapes)))]


def _interval_s(distances_s: Sequence[float]) -> float:
    """Return the usual one; 0 if there is none."""
    return round(median_low(distances_s or [0.0]), 3)


def _rhythm(of_target: Sequence[RawSeries], count: float) -> _Rhythm:
    distances_s = [distance_s for one in of_target for distance_s in _distances_s(one.values.values())]
    if not (interval_s := _interval_s(distances_s)):
        return _Rhythm(0.0, True)
    whole = sum(abs(math.remainder(one / interval_s, 1)) <= _TOLERANCE_INTERVALS for one in distances_s)
    if whole >= _REGULAR_SHARE * len(distances_s):
        return _Rhythm(interval_s, True)
    # A source may join many series with times of their own, so its distances can be far below their interval.
    times = [at_s for one in of_target for at_s in one.values.values()]
    counted_s = min(COUNTED_S, max(times) - min(times)) / max(count - 1, 1)
    return _Rhythm(max(interval_s, round(counted_s, 3)), False)


def _scrapes(
    own: Mapping[float, float], of_target: Mapping[float, float], rhythm: _Rhythm, usual_s: float
) -> tuple[_Rhythm, list[float]]:
    """Return the rhythm of a source and the times at which it was scraped, given the `rhythm` of its target.

    A series may end while its target is still scraped, as that of a closed connection does. The server cannot know
    that if the exporter stamps it, and repeats its last sample.
    """
    if not rhythm.is_regular:
        return rhythm, sorted(set(of_target.values()))
    interval_s = _interval_s(_distances_s(own.values())) or rhythm.interval_s or usual_s
    later = (at_s for step, at_s in of_target.items() if step not in own)
    return _Rhythm(interval_s, True), sorted({*own.values(), *later})


def _gaps(target: str, scrapes: Sequence[float], rhythm: _Rhythm, length_s: float, step_s: float) -> Iterator[Gap]:
    silences = [(earlier, later, True) for earlier, later in pairwise(scrapes)] + [(scrapes[-1], length_s, False)]
    for earlier, later, is_closed in silences:
        missed = rhythm.missed_in(later - earlier, step_s, is_closed=is_closed)
        if (gap := Gap(target, round(earlier + rhythm.spacing_s(step_s), 3), later, missed)).missed_between(
            0, length_s
        ):
            yield gap


def scraped_series(answer: Sequence[RawSeries], sources: Sequence[ScrapeSource], length_s: float) -> list[Series]:
    """Return the series of an answer, each with only the values that a new scrape gave."""
    first_seen = cache(lambda numbers: _first_seen(sources[number] for number in numbers))
    found, attributed = [], set[int]()
    for labels, values in answer:
        # `label_replace` can give a series labels that no source has.
        own = tuple(number for number, source in enumerate(sources) if source.feeds(labels)) or range(len(sources))
        attributed.update(own)
        points = {at_s: values[step] for step, at_s in first_seen(own).items() if step in values and at_s < length_s}
        found.append(_series(labels, points, [sources[number] for number in own]))
    # The query may have dropped the series of a target just because its scrapes failed, as `rate` does.
    others = [gap for number, source in enumerate(sources) if number not in attributed for gap in source.gaps]
    return [replace(series, gaps=tuple(dict.fromkeys([*series.gaps, *others]))) for series in found]


def _first_seen(own: Iterable[ScrapeSource]) -> dict[float, float]:
    """Return the steps at which any of these has a new sample, each with the time of the newest."""
    first_seen: dict[float, float] = {}
    for source in own:
        previous_s = -math.inf
        for step, at_s in source.newest.items():
            if at_s > previous_s:
                first_seen[step], previous_s = max(at_s, first_seen.get(step, at_s)), at_s
    return first_seen


def _series(labels: Mapping[str, str], points: Mapping[float, float], own: Sequence[ScrapeSource]) -> Series:
    gaps = tuple(gap for source in own for gap in source.gaps)
    return Series(labels, tuple(sorted(points.items())), max(source.rhythm.interval_s for source in own), gaps)


def late_start(sources: Sequence[ScrapeSource], step_s: float) -> tuple[Gap, ...]:
    """Return the gap before the first scrape of any source. One that begins later than others may be a new instance."""
    first = min(sources, key=lambda source: source.first_s)
    missed = first.rhythm.missed_in(first.first_s, step_s, is_closed=False)
    return (Gap("any target", 0.0, first.first_s, missed),) if missed > 0 else ()
