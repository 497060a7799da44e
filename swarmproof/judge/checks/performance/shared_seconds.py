"""Limits on a stage that begins or ends inside a recorded second, whose samples may be of either stage.

A schedule's stages start on a whole second, so this concerns load shapes, stages with fractions of a second, workers
with another clock, and the runs of earlier releases.
"""

from collections.abc import Callable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field, replace
from functools import cached_property

from swarmproof.core.message import Message
from swarmproof.core.units import US_PER_S
from swarmproof.judge.checks.performance.measuring import Samples
from swarmproof.judge.limit_language.limits import Stretch
from swarmproof.records.breakdown.stage_period import StagePeriod
from swarmproof.records.measurements.distribution import Distribution
from swarmproof.records.measurements.histogram import Histogram, merge
from swarmproof.records.measurements.metric_store import Values


@dataclass(frozen=True)
class _Reading(Samples):
    """The stage's own seconds, with those samples of the shared ones that raise the figure, lower it, or both."""

    stage: StagePeriod = field(kw_only=True)
    adds_high: bool = field(kw_only=True)
    adds_low: bool = field(kw_only=True)

    @cached_property
    def _own(self) -> Samples:
        return self._plain(self.stage.own_seconds)

    @cached_property
    def _shared(self) -> Samples:
        (first, stop), (earliest, latest) = self.stage.own_seconds, self.stage.widest_seconds
        return self._plain((earliest, first), (stop, latest))

    def _plain(self, *periods: Stretch) -> Samples:
        return self.viewed_as(Samples, stretches=_common(self.stretches, periods))

    @cached_property
    def times(self) -> Histogram:
        shared, limit_us = self._shared.times, self.limit.value * US_PER_S
        parts = (shared.above(limit_us), self.adds_high), (shared.not_above(limit_us), self.adds_low)
        return merge([self._own.times, *(times for times, is_added in parts if is_added)])

    @cached_property
    def values(self) -> Values:
        shared, value, none = self._shared.values, self.limit.value, Distribution()
        if self.limit.statistic.is_ratio:
            high, low = replace(shared, complete=none), Values(shared.complete, none, 0, 0)
        else:
            high, low = shared.above(value), Values(shared.complete.not_above(value), none, 0, 0)
        return Values.merged([self._own.values, *[high] * self.adds_high, *[low] * self.adds_low])

    @cached_property
    def outcomes(self) -> tuple[int, int, int]:
        bad = 1 if self.limit.statistic.counts_failures else 2
        added = (self.adds_high if place == bad else self.adds_low for place in range(3))
        ok, failed, unknown = (
            own + shared * (is_added or self.limit.is_of_distribution)
            for own, shared, is_added in zip(self._own.outcomes, self._shared.outcomes, added, strict=True)
        )
        return ok, failed, unknown

    @property
    def untimed(self) -> int:
        return self._own.untimed + self._shared.untimed * self.adds_low

    @property
    def refused_calls(self) -> int:
        return self._own.refused_calls + self._shared.refused_calls * self.adds_high

    def total_of(self, by_second: Mapping[int, int]) -> int:
        return self._own.total_of(by_second) + self._shared.total_of(by_second) * self.adds_high

    def window_figure(self) -> float | None:
        """An amount is least without the shared seconds, and greatest with all of them."""
        statistic, span = self.limit.statistic, self.stage.span
        if not statistic.is_amount:
            return super().window_figure()
        part = self._plain(self.stage.widest_seconds) if self.adds_high else self._own
        if not statistic.is_rate:
            return part.window_figure()
        count = part.values.complete.count if self.info else sum(part.outcomes)
        length_s = sum(span.overlap_s(*stretch) for stretch in self.stretches)
        return count / length_s if length_s else None


def _common(stretches: Sequence[Stretch], periods: Sequence[Stretch]) -> list[Stretch]:
    parts = ((max(one[0], other[0]), min(one[1], other[1])) for one in stretches for other in periods)
    return [(first, stop) for first, stop in parts if first < stop]


def _readings(samples: Samples) -> Iterator[Samples]:
    """Yield the extremes of what the stage's samples may be; nothing if they are known."""
    if (stage := samples.limit.stage) is None or stage.bounds is None:
        return
    (first, stop), (earliest, latest) = stage.seconds, stage.widest_seconds
    stretches = [(earliest if one == first else one, latest if end == stop else end) for one, end in samples.stretches]
    limit = replace(samples.limit, stage=replace(stage, seconds=stage.widest_seconds, weights={}))
    widened = replace(samples, limit=limit, stretches=stretches)
    for adds_high, adds_low in ((True, False), (False, True), (True, True), (False, False)):
        yield widened.viewed_as(_Reading, stage=stage, adds_high=adds_high, adds_low=adds_low)


def why_shared_seconds_may_decide(
    samples: Samples, measured: float | None, figure: Callable[[Samples], float | None]
) -> Message | None:
    """Return why a limit is unknown; None if it has the same answer whichever samples are those of its stage."""

    def is_met(found: float | None) -> bool:
        return found is not None and samples.limit.holds(found)

    is_open = any(is_met(figure(reading)) is not is_met(measured) for reading in _readings(samples))
    return _why(samples) if is_open else None


def why_shared_seconds_may_miss(samples: Samples) -> Message | None:
    """Return why a limit is unknown although the stage's own seconds keep it; None if the shared ones do too."""
    figures = (reading.figure() for reading in _readings(samples))
    return _why(samples) if any(one is not None and not samples.limit.holds(one) for one in figures) else None


def _why(samples: Samples) -> Message:
    assert samples.limit.stage is not None
    return Message(
        f"stage {samples.limit.stage.number} shares a recorded second with another stage, and the answer depends on "
        "which of them has that second's samples",
        "use stages of whole seconds in a Load or --rate, or put a stage at the same level beside this one",
    )
