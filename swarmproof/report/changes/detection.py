"""Compares a name with itself before the faults. A difference is a change if it is large, and no matter of chance."""

import math
from dataclasses import dataclass
from enum import StrEnum
from typing import Final

from swarmproof.judge.limit_language.statistics import least_samples
from swarmproof.judge.outages.baseline import MIN_G, MIN_SHARE, Counts, chance_of
from swarmproof.judge.outages.figures import DELAYED_US
from swarmproof.judge.outages.request_timeline import STALL_FACTOR
from swarmproof.records.measurements.histogram import Histogram
from swarmproof.report.changes.samples import Sample

#: Two-sided one percent of the normal distribution.
SURE_Z: Final = 2.576
#: Times and rates that differ by a smaller factor are alike.
FACTOR: Final = 1.5
#: A median that rose by less is a minor change, and none at all below `STALL_FACTOR`.
NOTICEABLE_US: Final = 20_000
#: Shorter waits are a minor change.
WAIT_US: Final = 500_000


class Measure(StrEnum):
    """What got worse. The values are in `swarmproof report --json`."""

    FAILURES = "failures"
    REDIRECTS = "redirects"
    MEDIAN = "median"
    #: Some requests took far longer than usual, although the median did not show it.
    WAITS = "waits"
    RATE = "rate"


@dataclass(frozen=True, slots=True)
class Change:
    """One measure that was worse in `phase` than before the faults."""

    measure: Measure
    phase: str
    #: For sorting: a factor for times, and otherwise a share.
    size: float
    #: A minor change is in the table, but no sentence names it.
    is_major: bool


def more_failures(usual: Counts, later: Sample, phase: str, chance: float) -> Change | None:
    """Failures that `chance` does not rule out are a minor change, if there were none before."""
    counts = later.worst_counts
    is_certain = chance_of(usual, counts) < chance
    if not (is_certain or (later.outcomes.failed and not usual.failed)):
        return None
    rise = max(_least_share(counts) - usual.share, 0.0)
    return Change(Measure.FAILURES, phase, rise, is_certain and counts.failed > 1 and rise > MIN_SHARE)


def more_redirects(before: Sample, later: Sample, phase: str, chance: float) -> Change | None:
    usual, counts = (
        Counts(max(sum(sample.outcomes) - sample.redirected, 0), sample.redirected) for sample in (before, later)
    )
    if chance_of(usual, counts) >= chance:
        return None
    rise = max(_least_share(counts) - usual.share, 0.0)
    return Change(Measure.REDIRECTS, phase, rise, rise > MIN_SHARE)


def _least_share(counts: Counts) -> float:
    """Return the lower end of Wilson's interval, which puts 900 failures of 1,000 before 2 of 2."""
    spread = SURE_Z * math.sqrt(counts.share * counts.ok + SURE_Z**2 / 4)
    return (counts.failed + SURE_Z**2 / 2 - spread) / (sum(counts) + SURE_Z**2)


def higher_median(usual: Histogram, later: Histogram, phase: str, chance: float) -> Change | None:
    usual_us, later_us = usual.percentile_us(50), later.percentile_us(50)
    is_noticeable = later_us > usual_us + NOTICEABLE_US
    if min(usual.total, later.total) < least_samples(50) or not usual_us:
        return None
    if later_us < (FACTOR if is_noticeable else STALL_FACTOR) * usual_us:
        return None
    if _chance_above(math.sqrt(usual_us * later_us), usual, later) >= chance:
        return None
    return Change(Measure.MEDIAN, phase, later_us / usual_us, is_noticeable)


def long_waits(usual: Histogram, later: Histogram, phase: str, chance: float, stalled_us: float) -> Change | None:
    """`stalled_us` is the longest stall of the generator, for which the server is not to blame."""
    limit_us = max(DELAYED_US, STALL_FACTOR * usual.percentile_us(99)) + stalled_us
    if not 0 < FACTOR * usual.max_us < later.max_us or _chance_above(limit_us, usual, later) >= chance:
        return None
    # A few waits weigh as much as the least factor by which all requests would count as stalled.
    return Change(Measure.WAITS, phase, STALL_FACTOR, later.max_us > WAIT_US)


def _chance_above(limit_us: float, usual: Histogram, later: Histogram) -> float:
    """Return how likely so many of the later times exceed the limit if nothing has changed."""
    slow_before, slow = usual.above(limit_us).total, later.above(limit_us).total
    return chance_of(Counts(usual.total - slow_before, slow_before), Counts(later.total - slow, slow))


def has_lower_rate(usual_per_s: float, later: Sample) -> bool:
    """Whether there were clearly fewer successes than random arrivals at the usual rate would give (a G-test)."""
    expected, ok = usual_per_s * later.inner_s, later.inner.ok
    return FACTOR * ok < expected and 2 * (expected - ok + (ok and ok * math.log(ok / expected))) > MIN_G
