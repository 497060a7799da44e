"""Decides whether the generator's own delays can explain a missed limit. They never turn it into one that is met."""

import math
from collections.abc import Callable, Mapping
from dataclasses import dataclass, field
from enum import Flag, auto
from functools import cache, cached_property, partial
from typing import Final

import numpy as np

from swarmproof.core.message import Message
from swarmproof.core.units import US_PER_S
from swarmproof.core.yielding import interruptible
from swarmproof.judge.checks.delivery.lateness_discount import REPEAT_ON_TIME, LatenessDiscount, includes_reading
from swarmproof.judge.checks.performance.measuring import Samples
from swarmproof.judge.stall_discount import REPEAT_WITHOUT_STALLS, StallDiscount, backlog_seconds, possible_timeouts
from swarmproof.records.measurements.evidence import CallFailure
from swarmproof.records.measurements.histogram import HIGHEST_US, Histogram, merge
from swarmproof.records.measurements.latency import SERVICE
from swarmproof.records.measurements.metrics import GROUP

#: Earlier stalls are not examined, so that checking a live window takes no longer as the run goes on.
_LOOK_BACK_S: Final = 60


class Delays(Flag):
    STALLS = auto()
    #: The short delays of every second. They explain only times.
    LATENESS = auto()
    ALL = STALLS | LATENESS


@dataclass(frozen=True)
class _BestTimes(Samples):
    """The times of requests or of a metric, each lowered by what the generator can have added."""

    times_in: Callable[[int, int], Histogram] = field(kw_only=True)

    @cached_property
    def times(self) -> Histogram:
        return merge([self.times_in(*stretch) for stretch in self.stretches])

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
        elif self.limit.statistic.counts_failures:  # refused calls fall in proportion: failures opened their breaker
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


@dataclass(frozen=True)
class _BestSpread(Samples):
    """A figure that lower times need not lower, moved towards its limit by as much as the delays can account for."""

    delay_s: float = field(kw_only=True)

    def window_figure(self) -> float | None:
        if (figure := super().window_figure()) is None:
            return None
        shift_s = self.delay_s * self.limit.statistic.most_shift
        return max(figure - shift_s, 0.0) if self.limit.is_upper else figure + shift_s


def without_delays(samples: Samples, delays: Delays = Delays.ALL) -> Samples | None:
    """Return the samples as they might have been at best; None if the delays cannot have made their figure worse."""
    store, limit, info = samples.store, samples.limit, samples.info
    if limit.statistic.is_unordered:
        delay_s = _most_delay_s(samples, delays)
        return samples.viewed_as(_BestSpread, delay_s=delay_s) if delay_s else None
    on_time_in = _on_time(samples) if Delays.LATENESS in delays else None
    if not (Delays.STALLS in delays and (stalls := store.evidence.stalls)):
        return samples.viewed_as(_BestTimes, info=None, times_in=on_time_in) if on_time_in else None
    if limit.statistic.is_ratio:
        timeouts = possible_timeouts(store.viewed if samples.task else store, samples.request)
        raised = store.evidence.raised_calls(CallFailure.TIMEOUT) if samples.raised else {}
        timeouts.update({at_s: count for at_s, count in raised.items() if stalls.long(at_s, at_s + 1)})
        return samples.viewed_as(_BestRatio, timeouts=timeouts) if limit.is_upper and timeouts else None
    if not limit.is_of_distribution:
        return samples.viewed_as(_BestThroughput)
    if not limit.is_upper or (info and not info.is_time):
        return None
    since_s = min((start for start, _ in samples.stretches), default=math.inf) - _LOOK_BACK_S
    recent = stalls.within(since_s, math.inf)
    discount = StallDiscount(store, recent, partial(times_in, samples), samples.stretches, on_time_in)
    return samples.viewed_as(_BestTimes, info=None, times_in=discount.times)


def _most_delay_s(samples: Samples, delays: Delays) -> float:
    """Return the most that these delays can have added to one of the times."""
    store, info = samples.store, samples.info
    if not samples.stretches or (info and not info.is_time):
        return 0.0
    delay_s = LatenessDiscount(store).most_us() / US_PER_S if Delays.LATENESS in delays else 0.0
    if Delays.STALLS in delays:
        starts, ends = zip(*samples.stretches, strict=True)
        delay_s += store.evidence.stalls.total_s(min(starts) - _LOOK_BACK_S, max(ends))
    return delay_s


def _on_time(samples: Samples) -> Callable[[int, int], Histogram] | None:
    """Return a function like `times_in` that leaves out the lateness; None if that cannot be part of the figure."""
    store, limit, info = samples.store, samples.limit, samples.info
    is_of_waits = limit.is_upper and limit.is_of_distribution and (not info or info.kind == GROUP)
    if not (is_of_waits and store.evidence.lateness):
        return None
    discount, is_read_late = LatenessDiscount(store, samples.request), includes_reading(store, samples.request)

    @cache
    def in_second(at_s: int) -> Histogram:
        times = times_in(samples, at_s, at_s + 1)
        if info or samples.task:
            return discount.of_blocks(at_s, times)
        service = store.histogram(samples.request, SERVICE, at_s, at_s + 1)
        return discount.of_requests(at_s, times, service, is_read_late=is_read_late)

    return lambda first, stop: merge([in_second(at_s) for at_s in interruptible(range(first, stop))])


def times_in(samples: Samples, first: int, stop: int) -> Histogram:
    part = samples.within((first, stop))
    if not part.info:
        return part.times
    counted = part.values.complete, part.values.incomplete.above(part.limit.value)
    times_us = (np.minimum(values.values() * US_PER_S, HIGHEST_US).round().astype(np.int64) for values in counted)
    return merge([Histogram.of(times, values.counts) for times, values in zip(times_us, counted, strict=True)])


def why_stalls_may_explain(
    samples: Samples, measured: float | None, figure: Callable[[Samples], float | None], delays: Delays | None
) -> Message | None:
    """Return why a limit that `measured` misses is undecided; None if it would have been missed anyway.

    With `delays`, only these are tried, in one pass. The message then does not say which of them explains the miss.
    """
    if delays is not None:
        is_explained = measured is not None and _met_without(samples, delays, measured, figure) is not None
        return Message("the load generator's own delays could explain that") if is_explained else None
    limit, stalls, load = samples.limit, samples.store.evidence.stalls, samples.store.span()
    if measured is None:
        text = "no request ended in that period, in which the load generator stalled"
        is_explained = bool(limit.phase or limit.stage) and any(stalls.long(*stretch) for stretch in samples.stretches)
        return Message(text, REPEAT_WITHOUT_STALLS) if is_explained else None
    longest_s = max((stall.longest_s for stall in stalls.within(load.begin_s, math.inf)), default=0.0)
    if longest_s and _met_without(samples, Delays.STALLS, measured, figure) is not None:
        why = f"a stall of the load generator ({longest_s:.2f} s) could explain that"
        return Message(f"it is {limit.in_unit(measured)}, but {why}", REPEAT_WITHOUT_STALLS)
    if (best := _met_without(samples, Delays.ALL if longest_s else Delays.LATENESS, measured, figure)) is None:
        return None
    why = f"about {limit.in_unit(best)} without the load generator's own lateness"
    return Message(f"it is {limit.in_unit(measured)}, but {why}", REPEAT_ON_TIME)


def _met_without(
    samples: Samples, delays: Delays, measured: float, figure: Callable[[Samples], float | None]
) -> float | None:
    """Return the figure without these delays if that keeps the limit, and otherwise None."""
    store, limit = samples.store, samples.limit
    is_only_late = not (Delays.STALLS in delays and store.evidence.stalls)
    has_simple_bound = is_only_late and not limit.statistic.is_unordered
    if has_simple_bound and not limit.holds(measured - LatenessDiscount(store).most_us() / US_PER_S):
        return None  # this saves a pass over every second
    best = figure(estimate) if (estimate := without_delays(samples, delays)) else None
    return best if best is not None and limit.holds(best) else None
