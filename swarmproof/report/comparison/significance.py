"""How clearly one request name is beyond a limit, in standard deviations, whatever the number of its requests.

Percentiles and shares use a linear rank test on single requests, which assumes no distribution. For the median it is
Wilcoxon's test. Requests close in time are not independent, so the variance is raised by as much as the stretches of
the base differ more than independent requests would (Kish's design effect). Means and rates rank whole stretches.
"""

import math
from collections.abc import Sequence
from typing import NamedTuple

import numpy as np
from numpy.typing import NDArray

from swarmproof.judge.limit_language.limits import Stretch
from swarmproof.judge.limit_language.phases import seconds_with_requests
from swarmproof.judge.limit_language.statistics import Statistic
from swarmproof.records.measurements.histogram import Histogram, highest_equivalent_us, merge
from swarmproof.records.measurements.latency import FAILED, UNKNOWN, LatencyStore
from swarmproof.report.comparison.change import Change
from swarmproof.report.comparison.figures import counted_outcomes, equal_parts, extent_of, figure_of
from swarmproof.report.comparison.variation import LEAST_STRETCH_S, MOST_STRETCHES, rank_z


class Scores(NamedTuple):
    """The number of some requests, and the sums of their scores and of the squares of those."""

    size: float
    total: float
    squares: float

    @classmethod
    def joined(cls, parts: Sequence[Scores]) -> Scores:
        return cls(*(sum(part[column] for part in parts) for column in range(3)))

    @classmethod
    def of_share(cls, hits: float, size: float) -> Scores:
        return cls(size, hits, hits)

    @property
    def mean(self) -> float:
        return self.total / self.size

    @property
    def variance(self) -> float:
        return max(0.0, self.squares - self.total * self.mean) / max(1, self.size - 1)


def excess_z(change: Change, base: LatencyStore, run: LatencyStore, name: str) -> float:
    """Return how far the run lies beyond the base at the limit; negative if it is within the limit."""
    sign, statistic = 1 if change.above else -1, change.statistic
    if statistic.is_ratio:
        before, after = (share_scores(statistic, store, name) for store in (base, run))
        at_limit = (min(max(part.total + change.by * part.size, 0), part.size) for part in before)
        return sign * score_z(list(map(Scores.of_share, at_limit, (part.size for part in before))), after)
    if percent := statistic.percent:
        allowed = [_scaled(base.timed(name, *part), change.limit(1.0)) for part in _stretches(statistic, base)]
        return sign * _percentile_z(percent, allowed, run.timed(name))
    limits, found = list(map(change.limit, _figures(statistic, base, name))), _figures(statistic, run, name)
    return sign * rank_z(limits, found) if limits and found else 0.0


def share_scores(statistic: Statistic, store: LatencyStore, name: str) -> list[Scores]:
    """For each stretch, the failed or unknown requests among all of a name."""
    rows = (counted_outcomes(statistic, store, name, *part)[:3] for part in _stretches(statistic, store))
    outcome = FAILED if statistic.counts_failures else UNKNOWN
    return [Scores.of_share(row[outcome], sum(row)) for row in rows]


def score_z(base: Sequence[Scores], run: Sequence[Scores]) -> float:
    """Return how far the run's mean score lies above that of the base, which is given by stretch."""
    before, after = Scores.joined(base), Scores.joined(run)
    if not (before.size and after.size):
        return 0.0
    variance = Scores.joined([before, after]).variance * (1 / before.size + 1 / after.size) * _design_effect(base)
    return (after.mean - before.mean) / math.sqrt(variance) if variance > 0 else 0.0


def _design_effect(stretches: Sequence[Scores]) -> float:
    filled, whole = [part for part in stretches if part.size], Scores.joined(stretches)
    if len(filled) < 2 or not whole.variance:
        return 1.0
    between = sum((part.total - part.size * whole.mean) ** 2 for part in filled) * len(filled) / (len(filled) - 1)
    return max(1.0, between / (whole.size * whole.variance))


def _percentile_z(percent: float, base: Sequence[Histogram], run: Histogram) -> float:
    """A request's score is its rank, but only in the band of ranks that has the percentile in its middle."""
    pooled = merge([*base, run])
    ranks: NDArray[np.float64] = (np.cumsum(pooled.counts) - pooled.counts / 2) / max(1, pooled.total)
    reach = min(percent, 100 - percent) / 100
    scores = np.clip(ranks, percent / 100 - reach, percent / 100 + reach) - percent / 100

    def scored(times: Histogram) -> Scores:
        found = scores[np.searchsorted(pooled.indices, times.indices)]
        return Scores(times.total, float(found @ times.counts), float(found**2 @ times.counts))

    return score_z(list(map(scored, base)), [scored(run)])


def _scaled(times: Histogram, factor: float) -> Histogram:
    values_us = np.minimum(highest_equivalent_us(times.indices), times.max_us) * factor
    return Histogram.of(values_us.round().astype(np.int64), times.counts)


def _stretches(statistic: Statistic, store: LatencyStore) -> list[Stretch]:
    if not seconds_with_requests(store):
        return []
    first, last = extent_of(statistic, store)
    return equal_parts(first, last, max(1, min(MOST_STRETCHES, (last - first) // LEAST_STRETCH_S)))


def _figures(statistic: Statistic, store: LatencyStore, name: str) -> list[float]:
    found = (
        figure_of(statistic, store.timed(name, start, end), store.outcomes(name, start, end), end - start)
        for start, end in _stretches(statistic, store)
    )
    return [figure for figure in found if figure is not None]
