"""Time limits that are met only because of which requests there were many of, or few of.

A server that refuses at once gets many quick samples. One that freezes gets few slow ones, because a waiting user sends
nothing else.
"""

import math
from collections import Counter
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, field, replace
from functools import cached_property
from typing import Final

import numpy as np

from swarmproof.core.message import LOOK_UP_SLOW, SEE_EXAMPLES, Message
from swarmproof.core.units import NS_PER_S, NS_PER_US, US_PER_S
from swarmproof.core.yielding import interruptible
from swarmproof.judge.checks.performance.doubts.readings import OfSamples
from swarmproof.judge.checks.performance.evidence import counts_waits
from swarmproof.judge.checks.performance.measuring import Samples
from swarmproof.judge.checks.performance.stalled_limits import times_in
from swarmproof.judge.limit_language.limits import DURING, Limit
from swarmproof.judge.limit_language.selector_syntax import EACH
from swarmproof.judge.wording import plural
from swarmproof.records.measurements.bursts import WAIT_NS, Ending
from swarmproof.records.measurements.evidence import BLOCKED_AFTER_S
from swarmproof.records.measurements.histogram import Histogram, bucket_indices, lowest_equivalent_us, merge
from swarmproof.records.measurements.latency import FAILED, OK, RESPONSE, UNKNOWN, LatencyStore
from swarmproof.records.measurements.metrics import GROUP
from swarmproof.records.measurements.roles import Role

#: A long wait is so many times the median of its name. The usual scatter of a slow page stays below that.
_FAR_ABOVE_USUAL: Final = 5
#: A wait that begins so soon after a fault was healed, as for a server that is still starting, belongs to that fault.
_AFTER_FAULT_S: Final = 3
#: Where the bucket begins that has the least time of a slow burst.
_SLOW_FROM_US: Final = int(lowest_equivalent_us(bucket_indices(np.array([WAIT_NS // NS_PER_US])))[0])


@dataclass(frozen=True)
class _WithoutQuickFailures(Samples):
    """Successes and failures share a histogram. Its quickest times are taken to be those of the quick failures."""

    quick: Mapping[int, int] = field(kw_only=True)

    @cached_property
    def times(self) -> Histogram:
        times = super().times
        return times.highest(times.total - self.total_of(self.quick))


@dataclass(frozen=True)
class _Successes(Samples):
    """The least times that the successes can have had. Bursts count the slow ones, and the others count as 0."""

    @cached_property
    def times(self) -> Histogram:
        store = self.store
        names = [self.request] if self.request else set(store.request_rows()) - store.evidence.intervals
        seconds = (
            (name, *row) for name in names for part in self.stretches for row in store.counts_by_second(name, *part)
        )
        return merge([_least_times(store, name, at_s, counts[OK]) for name, at_s, _, counts in interruptible(seconds)])


def _least_times(store: LatencyStore, name: str, at_s: int, successes: int) -> Histogram:
    bursts = list(store.bursts(name, at_s, at_s + 1))
    waited = (one for one in bursts if one.first_sent_s < one.first_ended_s)  # a quick one has only its end
    slow = sum(one.requests for one in waited if one.ending == Ending.SUCCEEDED)
    withdrawn = sum(one.requests for one in bursts if one.ending == Ending.WITHDRAWN)
    times = store.timed(name, at_s, at_s + 1).above(_SLOW_FROM_US - 1)
    counts = np.diff(np.minimum(np.cumsum(times.counts), max(int(slow - withdrawn), 0)), prepend=0)
    values_us = np.append(lowest_equivalent_us(times.indices), 0)
    counts = np.append(counts, successes - counts.sum())
    return Histogram.of(values_us[counts > 0], counts[counts > 0])


def successes_of(samples: Samples) -> Samples | None:
    """Return the successes with their least times; None if no failure can have lowered the limit's figure."""
    return samples.viewed_as(_Successes) if _may_be_flattered(samples) else None


def _may_be_flattered(samples: Samples) -> bool:
    limit = samples.limit
    return not samples.info and limit.accepts_times and not limit.statistic.is_greatest and any(samples.outcomes[1:])


def why_quick_failures_may_hide_a_miss(reading: OfSamples) -> Message | None:
    """Return why a time limit is unknown; None if it also holds without the failures that kept it."""
    samples, limit = reading.samples, reading.limit
    if not _may_be_flattered(samples):
        return None
    quick = Counter[int]()
    for name in [samples.request] if samples.request else samples.store.request_rows():
        quick.update(_quick_failures(samples.store, name, limit.value))
    figure = reading.figure(samples.viewed_as(_WithoutQuickFailures, quick=quick)) if quick.total() else None
    if figure is None or limit.holds(figure):
        return None
    failures = plural(samples.total_of(quick), "quick failure")
    return Message(f"it is {limit.in_unit(figure)} without {failures}", f"{SEE_EXAMPLES}, and {LOOK_UP_SLOW}")


def _quick_failures(store: LatencyStore, name: str, limit_s: float) -> dict[int, int]:
    """Count, by second, the requests without a success that may have ended within the limit."""
    found: dict[int, int] = {}
    if not any(store.outcomes(name)[FAILED : UNKNOWN + 1]):
        return found
    for at_s, _, outcomes in store.counts_by_second(name):
        if bad := outcomes[FAILED] + outcomes[UNKNOWN]:
            bursts = (
                one for one in store.bursts(name, at_s, at_s + 1) if one.ending in (Ending.FAILED, Ending.ABANDONED)
            )
            slow = sum(one.requests for one in bursts if one.first_ended_s - one.first_sent_s > limit_s)
            within = store.timed(name, at_s, at_s + 1).not_above(limit_s * US_PER_S).total
            found[at_s] = max(min(bad - round(slow), within), 0)
    return found


def why_long_waits_may_miss(reading: OfSamples) -> Message | None:
    """Return why a percentile is unknown; None if it leaves out as much of the users' time as their long waits took.

    A wait counts with its part beyond the limit: a request that had been sent in that time would have missed it.
    """
    samples, limit = reading.samples, reading.limit
    if not _can_hide_waits(reading):
        return None
    counts, beyond_s, longest_s = Counter[int](), dict[int, float](), 0.0
    for at_s, waits in _long_waits(reading):
        counts[at_s] += waits.total
        beyond_s[at_s] = beyond_s.get(at_s, 0) + waits.sum_us / US_PER_S - waits.total * limit.value
        longest_s = max(longest_s, waits.max_us / US_PER_S)
    if not counts or any(_bounds_waits_of(other, reading) for other in reading.others):
        return None
    for window in samples.windows():
        lost_s = sum(beyond_s.get(at_s, 0) for stretch in window.stretches for at_s in range(*stretch))
        if lost_s > reading.tolerated_s(window.length_s):
            bound = f"'max < {math.ceil(2 * longest_s)}s'"
            return Message(
                f"{plural(window.total_of(counts), 'wait')} of up to {longest_s:.1f} s took more than "
                f"{limit.statistic.unsampled_share * 100:.3g}% of the users' time, and waiting users add no samples",
                f"{LOOK_UP_SLOW}; if such waits are acceptable, add a threshold such as {bound}",
            )
    return None


def _can_hide_waits(reading: OfSamples) -> bool:
    """A mean includes each wait in full, and under a rate the requests that were due meanwhile are samples."""
    samples, limit = reading.samples, reading.limit
    if not (limit.is_upper and limit.percent) or limit.phase == DURING or (samples.info and samples.info.kind != GROUP):
        return False
    return not counts_waits(reading.run.info.load, limit, samples.user_class)


def _bounds_waits_of(other: Limit, reading: OfSamples) -> bool:
    """Whether this limit declares how long the waits behind the reading may be."""
    if not other.is_upper or other.phase:
        return False
    selection = reading.samples.selection
    own = (None, EACH, reading.limit.operation, reading.samples.request, selection and str(selection.selector))
    return other.statistic.is_of_outages or (other.statistic.is_greatest and other.operation in own)


def _long_waits(reading: OfSamples) -> Iterator[tuple[int, Histogram]]:
    """Yield, for each name and second, the waits far above the name's usual time that no fault or stall explains."""
    least_us = max(reading.limit.value, BLOCKED_AFTER_S) * US_PER_S
    for part in _by_name(reading.samples, least_us):
        every = times_in(part, part.stretches[0][0], part.stretches[-1][1])
        if every.max_us <= (long_us := max(least_us, _FAR_ABOVE_USUAL * every.percentile_us(50))):
            continue
        for at_s in interruptible([at_s for stretch in part.stretches for at_s in range(*stretch)]):
            waits = times_in(part, at_s, at_s + 1).above(long_us)
            if waits.total and not _is_explained(reading, at_s, waits.max_us / US_PER_S):
                yield at_s, waits


def _by_name(samples: Samples, least_us: float) -> Sequence[Samples]:
    """Divide the samples into the names that may have a wait of this length. Waiting for a push keeps no user idle."""
    if samples.info:
        return [samples]
    store, evidence = samples.store, samples.store.evidence
    names = [samples.request] if samples.request else store.request_rows()
    return [
        replace(samples, request=name, limit=replace(samples.limit, operation=name))
        for name in names
        if evidence.role_of(name) is not Role.PUSH and name not in evidence.intervals and name not in evidence.unasked
        if store.histogram(name, RESPONSE).max_us > least_us
    ]


def _is_explained(reading: OfSamples, second: int, waited_s: float) -> bool:
    """Whether a wait that ended in this second met a fault, or passed mostly in stalls of the generator."""
    begin_s, end_s = second - waited_s, second + 1
    for fault in reading.faults:
        if fault.took_effect and (fault.requested_ns or fault.effect_ns or 0) / NS_PER_S < end_s:
            healed_s = math.inf if fault.healed_ns is None else fault.healed_ns / NS_PER_S
            if begin_s < healed_s + _AFTER_FAULT_S:
                return True
    return reading.samples.store.evidence.stalls.total_s(begin_s, end_s) > waited_s / 2
