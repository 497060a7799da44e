"""How much a figure has changed between two runs, with its interval. The table and the gate both read it from here."""

import math
from collections.abc import Callable, Hashable, Sequence
from dataclasses import dataclass, field
from functools import cache, partial
from statistics import median
from typing import Final, NamedTuple

import numpy as np

from swarmproof.core.lookups import lookup
from swarmproof.core.units import US_PER_S
from swarmproof.judge.checks.performance.measuring import metric_figure
from swarmproof.judge.limit_language.limits import Stretch
from swarmproof.judge.limit_language.statistics import Statistic
from swarmproof.records.measurements.distribution import Distribution
from swarmproof.records.measurements.histogram import Histogram
from swarmproof.records.measurements.latency import LatencyStore
from swarmproof.report.changes.detection import SURE_Z
from swarmproof.report.comparison.betting import END_ERROR, Observations, bounds, rank_weight
from swarmproof.report.comparison.change import Interval
from swarmproof.report.comparison.figures import counted_outcomes, figure_of, share_noise, whole_figure
from swarmproof.report.comparison.periods import Period, Timing, periods_of, timing_of
from swarmproof.report.contents import Contents

HIGHER: Final = "higher"
LOWER: Final = "lower"
WITHIN: Final = "not clearly different"
TOO_FEW: Final = "too few samples to tell"

#: With fewer observations the test could reach no decision, even if all of them agreed.
LEAST_SEPARATE: Final = 5
LEAST_PAIRED: Final = 10

#: Where the values that stand for a period's samples lie in the band around a percentile, from -1 to 1.
_BAND: Final = np.linspace(-7 / 8, 7 / 8, 8)
#: A period of a rate needs so many events in both runs together. Fewer would mostly be ties.
_LEAST_EVENTS: Final = 4
#: The ratio within periods never stands for a quotient of the whole runs that differs from it by this factor.
_MOST_DISAGREEMENT: Final = 1.5


class _Samples(NamedTuple):
    """Those of one name in one run, in some seconds or in all."""

    size: int
    figure: float | None
    percentiles: Callable[[Sequence[float]], list[float]]


#: Takes the seconds, or None for all, and for how long they had the load.
type _Reader = Callable[[Stretch | None, float], _Samples]
#: Returns the times of one name in the seconds [start, end).
type _Times = Callable[[int | None, int | None], Histogram]


class Ratios(NamedTuple):
    """An estimate for a table. Each figure is run / base, or None if it is unknown or infinite."""

    ratio: float | None
    says: str
    #: The ends of the interval.
    low: float | None = None
    high: float | None = None
    #: Within the same periods.
    paired: float | None = None


@dataclass(frozen=True, slots=True)
class Estimate:
    """A figure in both whole runs. `interval` is None if they have too few samples or observations to be judged."""

    base: float | None
    run: float | None
    sizes: tuple[int, int]
    interval: Interval | None = None
    observations: int = 0
    #: Whether some periods had too few samples, and were joined with the next.
    is_sparse: bool = False

    @property
    def says(self) -> str:
        if self.interval is None:
            return TOO_FEW
        return HIGHER if self.interval.low > 0 else LOWER if self.interval.high < 0 else WITHIN

    def ratios(self) -> Ratios:
        """A ratio needs a positive base."""
        if self.base is None or self.run is None or self.base <= 0:
            return Ratios(None, self.says)
        if self.interval is None:
            return Ratios(round(self.run / self.base, 4), self.says)
        ratio, low, high, paired = (
            round(1 + change, 4) if change is not None and math.isfinite(change) else None
            for change in (self.interval.change, self.interval.low, self.interval.high, self.interval.paired)
        )
        return Ratios(ratio, self.says, low, high, paired)


@dataclass(slots=True)
class _Progress:
    """The observations of one figure in the periods that have been read."""

    periods: int = 0
    #: The periods since the last observation, and their samples in each run.
    pending: Period | None = None
    pending_sizes: tuple[int, int] = (0, 0)
    rows: list[tuple[list[float], list[float], float, float]] = field(default_factory=list)
    #: The last `_tested`, and the numbers of rows and of names that it is for.
    tested: tuple[float | None, float, float] = (None, -math.inf, math.inf)
    tested_for: tuple[int, int] = (0, 0)


@dataclass(slots=True)
class Following:
    """What one limit keeps between looks at growing runs, which are then read only where they are new."""

    #: The intervals need only be precise at this change.
    limit: float | None = None
    progress: dict[Hashable, _Progress] = field(default_factory=dict)


class Estimator:
    """Estimates the changes between two runs."""

    def __init__(self, base: Contents, run: Contents, following: Following | None = None) -> None:
        self.base, self.run = base, run
        self.stores = base.latency, run.latency
        self.is_paired = timing_of(base, run) is not Timing.SEPARATE
        self.least_observations = LEAST_PAIRED if self.is_paired else LEAST_SEPARATE
        self._following = following or Following()
        self._periods: dict[bool, list[Period]] = {}
        #: Of the latest request only: the table asks for several of its figures in a row.
        self._times: dict[tuple[str | None, ...], list[_Times]] = {}
        self._names = len({name for store in self.stores for name in store.viewed.operations()})
        self._metrics = len({info.name for store in self.stores for info in store.metrics.all()})

    def of_requests(self, statistic: Statistic, names: Sequence[str | None]) -> Estimate:
        """`names` has the request of each run, or None for all."""
        sides, subject = list(zip(self.stores, names, strict=True)), tuple(names)
        if subject not in self._times:
            self._times = {subject: [cache(partial(store.timed, name)) for store, name in sides]}
        sources = zip(sides, self._times[subject], strict=True)
        readers = [partial(_requests, statistic, *side, read=times) for side, times in sources]
        return self._estimate(statistic, readers, subject, self._names)

    def of_metric(self, statistic: Statistic, names: Sequence[str], *, is_upper_limit: bool) -> Estimate:
        sides = zip(self.stores, names, strict=True)
        readers = [partial(_values, statistic, *side, is_upper_limit=is_upper_limit) for side in sides]
        return self._estimate(statistic, readers, (*names, is_upper_limit), self._metrics)

    def _estimate(self, statistic: Statistic, readers: Sequence[_Reader], subject: Hashable, names: int) -> Estimate:
        base, run = (read(None, 0.0) for read in readers)
        sizes = base.size, run.size
        if statistic.is_rate not in self._periods:
            self._periods[statistic.is_rate] = periods_of(statistic, self.base, self.run)
        periods = self._periods[statistic.is_rate]
        has_samples = (max if statistic.is_rate else min)(sizes) >= needed_samples(statistic)
        if base.figure is None or run.figure is None or not (periods and has_samples):
            return Estimate(base.figure, run.figure, sizes)
        progress = self._following.progress.setdefault((statistic.name, subject, periods[0]), _Progress())
        for period in periods[progress.periods :]:
            _observe(statistic, readers, period, progress)
        if (number := len(progress.rows)) < self.least_observations:
            return Estimate(base.figure, run.figure, sizes, None, number)
        if progress.tested_for != (number, names):
            progress.tested, progress.tested_for = self._tested(statistic, progress, names), (number, names)
        typical, low, high = progress.tested
        change = _change(statistic, base.figure, run.figure)
        shown = [change]
        if typical is not None:
            # A percentile of the whole run moves with the mixture of quiet and busy seconds, which pairing avoids.
            shown = [typical] if _explains(typical, statistic, base, run) else [change, typical]
        if statistic.is_ratio:
            high = max(high, change + _unseen_share(max(base.figure, run.figure), min(sizes)))
        # An outage fills too few periods to move the test. So the interval also covers what the whole runs show.
        interval = Interval(change, min(low, *shown), max(high, *shown), typical)
        return Estimate(base.figure, run.figure, sizes, interval, number, number < len(periods))

    def _tested(self, statistic: Statistic, progress: _Progress, names: int) -> tuple[float | None, float, float]:
        """Return the typical change of a paired percentile, and the ends that the observations allow."""
        before, after, weights, blurs = map(np.array, zip(*progress.rows, strict=True))
        observed = Observations(before, after, weights, statistic.is_ratio, blurs[:, np.newaxis])
        typical = observed.typical_change() if self.is_paired and statistic.percent else None
        return typical, *bounds(observed, max(1, names), is_paired=self.is_paired, limit=self._following.limit)


@lookup
def estimator_of(base: Contents, run: Contents) -> Estimator:
    """Within `reading_once`, the limits, the advice and the table share one, which tests each figure only once."""
    return Estimator(base, run)


def of_recoveries(statistic: Statistic, base_s: Sequence[float], run_s: Sequence[float], blur_s: float) -> Estimate:
    """Each fault is one observation."""
    before, after = (median(values) if values else None for values in (base_s, run_s))
    sizes = len(base_s), len(run_s)
    if before is None or after is None or (number := min(sizes)) < LEAST_SEPARATE:
        return Estimate(before, after, sizes)
    ours, theirs = (np.array(values[:number])[:, np.newaxis] for values in (base_s, run_s))
    low, high = bounds(Observations(ours, theirs, np.ones(number), blur=blur_s), 1, is_paired=False)
    change = _change(statistic, before, after)
    return Estimate(before, after, sizes, Interval(change, min(low, change), max(high, change)), number)


def needed_samples(statistic: Statistic) -> int:
    """Return how many each run needs: 10 for p50, 100 for p95. No other statistic needs fewer than the median."""
    if statistic.percent:
        return LEAST_SEPARATE * (_samples_of_observation(statistic) + 1)
    return LEAST_SEPARATE * max(2, _samples_of_observation(statistic))


def _samples_of_observation(statistic: Statistic) -> int:
    """For a percentile, so many that their extreme is expected at it: 1 for p50, and 99 for p99."""
    if percent := statistic.percent:
        return math.ceil(round(100 / min(percent, 100 - percent), 6)) - 1
    return math.ceil(statistic.least_samples)


def _observe(statistic: Statistic, readers: Sequence[_Reader], period: Period, progress: _Progress) -> None:
    """Add a period. It completes an observation once both runs have enough samples, a rule that favours neither."""

    def read(part: Period) -> list[_Samples]:
        return [readers[0](part.base, part.loaded_s[0]), readers[1](part.run, part.loaded_s[1])]

    base, run = read(period)
    sizes = progress.pending_sizes[0] + base.size, progress.pending_sizes[1] + run.size
    whole = progress.pending.until(period) if progress.pending else period
    progress.periods += 1
    if min(sizes) < _samples_of_observation(statistic) or (statistic.is_rate and sum(sizes) < _LEAST_EVENTS):
        progress.pending, progress.pending_sizes = whole, sizes
        return
    if progress.pending:
        base, run = read(whole)
    progress.pending, progress.pending_sizes = None, (0, 0)
    if percent := statistic.percent:
        reach = min(percent, 100 - percent)
        band = (percent + reach * _BAND).tolist()
        weight = rank_weight(*(max(1.0, size * reach / 50) for size in sizes))
        progress.rows.append((base.percentiles(band), run.percentiles(band), weight, 0.0))
    else:
        blur = 0.5 / whole.loaded_s[1] if statistic.is_rate else 0.0  # events are counted in whole numbers
        progress.rows.append(([base.figure or 0.0], [run.figure or 0.0], 1.0, blur))


def _change(statistic: Statistic, base: float, run: float) -> float:
    if statistic.is_ratio or base == run:
        return run - base
    return (run - base) / abs(base) if base else math.copysign(math.inf, run)


def _explains(change: float, statistic: Statistic, base: _Samples, run: _Samples) -> bool:
    """Whether this change gives the percentiles of both whole runs, apart from chance. It does not after an outage."""
    percent, before, after = statistic.percent or 0.0, base.figure or 0.0, run.figure or 0.0
    less, more = sorted((1 + change, 1 + _change(statistic, before, after)))
    if more >= _MOST_DISAGREEMENT * less:
        return False
    slack = 100 * SURE_Z * share_noise(percent / 100, (base.size, run.size))
    near = max(0, percent - slack), min(100, percent + slack)
    of_base = [_change(statistic, value, after) for value in base.percentiles(near)]
    of_run = [_change(statistic, before, value) for value in run.percentiles(near)]
    return all(min(ends) <= change <= max(ends) for ends in (of_base, of_run))


def _unseen_share(share: float, size: int) -> float:
    """Return the rise that so many requests may miss (Bernstein's bound). Periods without failures only seem equal."""
    surprise = -math.log(END_ERROR)
    return surprise / size + math.sqrt(4 * surprise * share * (1 - share) / size)


def _requests(
    statistic: Statistic,
    store: LatencyStore,
    name: str | None,
    seconds: Stretch | None,
    loaded_s: float,
    *,
    read: _Times,
) -> _Samples:
    start, end = seconds or (None, None)
    times = read(start, end)
    if seconds and statistic.percent:  # a period is compared by the values around the percentile
        size, figure = times.total, None
    elif statistic.is_of_distribution:
        size, figure = times.total, statistic.of_times(times) if times.total else None
    else:
        outcomes = counted_outcomes(statistic, store, name, start, end)
        figure = figure_of(statistic, times, outcomes, loaded_s) if seconds else whole_figure(statistic, store, name)
        size = 0 if figure is None else sum(outcomes[:3])
    return _Samples(size, figure, lambda percents: [us / US_PER_S for us in times.percentiles_us(percents)])


def _values(
    statistic: Statistic,
    store: LatencyStore,
    name: str,
    seconds: Stretch | None,
    loaded_s: float,
    *,
    is_upper_limit: bool,
) -> _Samples:
    info = store.metrics.get(name)
    values = info.values() if info and not seconds else store.metrics.values(name, [seconds] if seconds else [])
    figure = metric_figure(values, statistic, loaded_s, is_upper_limit=is_upper_limit)
    if statistic.is_rate and not seconds:
        figure = store.metric_rate(name)

    def percentiles(percents: Sequence[float]) -> list[float]:
        counted = values.complete
        if is_upper_limit and (slower := values.incomplete.above(statistic.of_values(counted))).count:
            counted = Distribution.merged([counted.pack(), slower.pack()])
        return list(map(counted.percentile, percents))

    return _Samples(values.complete.count + values.failed * statistic.counts_failures, figure, percentiles)
