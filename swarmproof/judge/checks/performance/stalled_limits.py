"""Decides whether stalls of the generator can explain a missed limit. They never turn it into one that is met."""

import math
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, field, fields
from functools import cached_property, partial
from typing import Final

import numpy as np

from swarmproof.core.message import Message
from swarmproof.core.units import US_PER_S
from swarmproof.judge.checks.performance.limits import RATIOS, Limit, Stretch
from swarmproof.judge.checks.performance.measuring import Samples
from swarmproof.judge.stall_discount import REPEAT_WITHOUT_STALLS, StallDiscount, backlog_seconds, possible_timeouts
from swarmproof.records.measurements.evidence import CallFailure
from swarmproof.records.measurements.histogram import HIGHEST_US, Histogram, merge
from swarmproof.records.measurements.latency import LatencyStore
from swarmproof.records.run.span import Span

#: Earlier stalls are not examined, so that checking a live window takes no longer as the run goes on.
_LOOK_BACK_S: Final = 60


@dataclass(frozen=True)
class _BestTimes(Samples):
    """The times of requests or of a metric, each lowered by what the stalls can have added."""

    discount: StallDiscount = field(kw_only=True)

    @cached_property
    def times(self) -> Histogram:
        return merge([self.discount.times(*stretch) for stretch in self.stretches])

    def window_figure(self) -> float | None:
        return self.figure_of(self.times) if self.times.total else None


@dataclass(frozen=True)
class _BestRatio(Samples):
    """A share of failures, supposing that the possible timeouts had succeeded."""

    timeouts: Mapping[int, int] = field(kw_only=True)

    def window_figure(self) -> float | None:
        if not (share := super().window_figure()):
            return share
        # The seconds of a worker with a separate clock may lie beside those of its bursts.
        timeouts = self.within(*((start - 1, end + 1) for start, end in self.stretches)).total_of(self.timeouts)
        if self.info:
            failed = self.values.failed
        elif self.limit.metric == "fail_ratio":  # refused calls fall in proportion: failures opened their breaker
            failed = self.outcomes[1] + sum(map(self.total_of, (self.raised, self.refusals, self.failed_pushes)))
        else:
            failed = self.outcomes[2]
        return share * max(1 - timeouts / failed, 0.0) if failed else share


@dataclass(frozen=True)
class _BestThroughput(Samples):
    """A rate or a total, supposing that the users had worked on through the stalls instead of catching up later."""

    def window_figure(self) -> float | None:
        if (figure := super().window_figure()) is None or not (length_s := self.length_s):
            return figure
        stalls, load = self.store.evidence.stalls, self.load or self.store.span()
        periods = [(max(start, load.begin_s), min(end, load.end_s)) for start, end in self.stretches]
        if not self.limit.is_upper:
            running_s = length_s - sum(stalls.total_s(*period) for period in periods)
            return figure * length_s / running_s if running_s > 0 else math.inf
        earlier = ((start, stall) for start, _ in periods for stall in stalls.within(load.begin_s, start)[-1:])
        owed_s = sum(
            stall.overlap_s(load.begin_s, start)
            for start, stall in earlier
            if int(start) <= max(backlog_seconds(self.store, stall))
        )
        return figure * length_s / (length_s + owed_s)


def without_stalls(samples: Samples) -> Samples | None:
    """Return the samples as they might have been at best; None if no stall can have made their figure worse."""
    store, limit, info = samples.store, samples.limit, samples.info
    if not (stalls := store.evidence.stalls):
        return None
    shared = {column.name: getattr(samples, column.name) for column in fields(Samples)}
    if limit.metric in RATIOS:
        timeouts = possible_timeouts(store.viewed if samples.task else store, samples.request)
        raised = store.evidence.raised_calls(CallFailure.TIMEOUT) if samples.raised else {}
        timeouts.update({at_s: count for at_s, count in raised.items() if stalls.long(at_s, at_s + 1)})
        return _BestRatio(**shared, timeouts=timeouts) if limit.is_upper and timeouts else None
    if not limit.is_of_distribution:
        return _BestThroughput(**shared)
    if not limit.is_upper or (info and not info.is_time):
        return None
    since_s = min((start for start, _ in samples.stretches), default=math.inf) - _LOOK_BACK_S
    discount = StallDiscount(store, stalls.within(since_s, math.inf), partial(_times_in, samples), samples.stretches)
    return _BestTimes(**shared | {"info": None}, discount=discount)


def _times_in(samples: Samples, first: int, stop: int) -> Histogram:
    part = samples.within((first, stop))
    if not part.info:
        return part.times
    counted = part.values.complete, part.values.incomplete.above(part.limit.value)
    times_us = (np.minimum(values.values() * US_PER_S, HIGHEST_US).round().astype(np.int64) for values in counted)
    return merge([Histogram.of(times, values.counts) for times, values in zip(times_us, counted, strict=True)])


def why_stalls_may_explain(
    samples: Samples, measured: float | None, figure: Callable[[Samples], float | None] = Samples.figure
) -> Message | None:
    """Return why a limit that `measured` misses is undecided; None if it would have been missed anyway."""
    limit, stalls, load = samples.limit, samples.store.evidence.stalls, samples.store.span()
    if measured is None:
        text = "no request ended in that period, in which the load generator stalled"
        is_explained = bool(limit.phase) and any(stalls.long(*stretch) for stretch in samples.stretches)
    else:
        longest_s = max((stall.longest_s for stall in stalls.within(load.begin_s, math.inf)), default=0.0)
        text = (
            f"it is {limit.in_unit(measured)}, but a stall of the load generator ({longest_s:.2f} s) could explain that"
        )
        best = figure(estimate) if longest_s and (estimate := without_stalls(samples)) else None
        is_explained = best is not None and limit.holds(best)
    return Message(text, REPEAT_WITHOUT_STALLS) if is_explained else None


def best_figure(store: LatencyStore, limit: Limit, stretches: Sequence[Stretch], load: Span | None) -> float | None:
    """As `measure`, for the samples `without_stalls`."""
    samples = Samples.of(store, limit, stretches, load)
    return estimate.figure() if samples and (estimate := without_stalls(samples)) else None


def is_excused(store: LatencyStore, limit: Limit, stretches: Sequence[Stretch], load: Span | None = None) -> bool:
    """Whether a limit that is missed in these seconds might have been met without the stalls."""
    best = best_figure(store, limit, stretches, load)
    return best is not None and limit.holds(best)
