"""The statistics that a limit can be on, one row each. Percentiles are rows made on demand.

Thresholds, `compare`, `capacity` and the rule for slowdowns ask a row for its traits, and never test its name. A trait
that is left out has its cautious value: whatever needs it then refuses the statistic, or answers UNKNOWN.
"""

import math
import re
from collections.abc import Callable
from dataclasses import KW_ONLY, dataclass
from enum import Enum, auto
from functools import lru_cache
from typing import Final, NoReturn

from swarmproof.core.units import US_PER_S
from swarmproof.records.measurements.distribution import Distribution
from swarmproof.records.measurements.histogram import Histogram
from swarmproof.records.measurements.latency import FAILED, UNKNOWN

ANY_PERCENTILE: Final = "percentiles such as p75 or p99.95"
#: Samples beyond the percentile that a stretch must hold, or its percentile is one sample's luck.
LEAST_BEYOND: Final = 2

_PERCENTILE: Final = re.compile(r"p[1-9]?[0-9](?:\.[0-9]{1,10})?")
_WITHOUT_POINT: Final = {"p999": 99.9, "p9999": 99.99}
#: More than a plan has limits. The names come from users, so the cache needs a bound.
_CACHED_PERCENTILES: Final = 256


class Source(Enum):
    """What a statistic is computed from."""

    #: The response times of requests, or the values of a metric or group.
    DISTRIBUTION = auto()
    #: How the requests or blocks ended.
    OUTCOMES = auto()
    #: How many samples there are, or what they add up to.
    AMOUNT = auto()
    #: The outages of the whole run.
    OUTAGES = auto()
    #: The processes of the service that the limit names.
    SERVICE = auto()
    #: The requests that clients sent again by themselves, in the whole run.
    RESENDS = auto()


class Unit(Enum):
    #: Seconds for requests and groups, and otherwise that of the metric.
    OF_SAMPLES = auto()
    SHARE = auto()
    SAMPLES = auto()
    SAMPLES_PER_S = auto()
    SECONDS = auto()
    BYTES = auto()


class Better(Enum):
    LOWER = auto()
    HIGHER = auto()
    EITHER = auto()


def _undefined(_: object) -> NoReturn:
    raise TypeError("this statistic is not computed from such samples")


@dataclass(frozen=True, slots=True)
class Statistic:
    """One row of `STATISTICS`. Errors: ValueError if it lacks what its source needs."""

    name: str
    source: Source
    unit: Unit
    _: KW_ONLY
    #: The figure, in seconds, of response times of which there is at least one.
    of_times: Callable[[Histogram], float] = _undefined
    #: The figure of a metric's values, before any division by the time. Only an amount can be asked about none.
    of_values: Callable[[Distribution], float] = _undefined
    #: For a ratio: FAILED or UNKNOWN.
    outcome: int | None = None
    better: Better = Better.EITHER
    #: The samples that each stretch of a run needs. `compare` refuses a statistic without this.
    least_samples: float = math.inf
    #: Only for a percentile.
    percent: float | None = None
    #: The percentile that stands in for it where the samples beyond a limit are counted. To give one is to declare that
    #: the figure lies between the least and the greatest value, and that a higher value can only raise it.
    rank_percent: float | None = None
    #: Of the users' time, all but this percentage may pass in waits that left no sample.
    sampled_percent: float = 100.0
    #: Whether it is the sum of the values over their number.
    is_average: bool = False
    #: For a statistic that `is_unordered`: how far it can move if each time is lowered by at most one unit.
    most_shift: float = math.inf

    def __post_init__(self) -> None:
        if self.is_of_distribution and self.of_times is _undefined:
            raise ValueError(f"the statistic {self.name} needs of_times")
        if (self.is_of_distribution or self.is_amount) and self.of_values is _undefined:
            raise ValueError(f"the statistic {self.name} needs of_values")
        if self.is_ratio and self.outcome not in (FAILED, UNKNOWN):
            raise ValueError(f"the statistic {self.name} needs FAILED or UNKNOWN as its outcome")

    @property
    def is_of_distribution(self) -> bool:
        return self.source is Source.DISTRIBUTION

    @property
    def is_ratio(self) -> bool:
        return self.source is Source.OUTCOMES

    @property
    def is_amount(self) -> bool:
        return self.source is Source.AMOUNT

    @property
    def is_of_outages(self) -> bool:
        return self.source is Source.OUTAGES

    @property
    def is_of_service(self) -> bool:
        return self.source is Source.SERVICE

    @property
    def is_of_resends(self) -> bool:
        return self.source is Source.RESENDS

    @property
    def is_of_samples(self) -> bool:
        """Whether any seconds of the load have a figure. Otherwise only the whole run has one."""
        return not (self.is_of_outages or self.is_of_service or self.is_of_resends)

    @property
    def is_rate(self) -> bool:
        return self.unit is Unit.SAMPLES_PER_S

    @property
    def is_total(self) -> bool:
        """Whether it grows with the length of the load."""
        return self.is_amount and not self.is_rate

    @property
    def counts_samples(self) -> bool:
        return self.unit in (Unit.SAMPLES, Unit.SAMPLES_PER_S)

    @property
    def counts_failures(self) -> bool:
        return self.outcome == FAILED

    @property
    def needs_metric(self) -> bool:
        """Whether it adds up values, which means something only for a script's `Metric`."""
        return self.is_amount and not self.counts_samples

    @property
    def can_be_time(self) -> bool:
        """Whether it is a time, unless it is that of a metric with another unit."""
        return self.unit in (Unit.OF_SAMPLES, Unit.SECONDS)

    @property
    def is_comparable(self) -> bool:
        return self.least_samples < math.inf

    @property
    def is_ordered(self) -> bool:
        """Whether it is a level of the values, which a higher value can only raise."""
        return self.rank_percent is not None

    @property
    def is_unordered(self) -> bool:
        """Whether it is of the distribution but no level, such as a spread. Bounds of the values do not bound it."""
        return self.is_of_distribution and not self.is_ordered

    @property
    def is_least(self) -> bool:
        """Whether the lowest value alone decides it."""
        return self.rank_percent == 0

    @property
    def is_greatest(self) -> bool:
        """Whether the highest value alone decides it."""
        return self.rank_percent == 100

    @property
    def ignored_share(self) -> float:
        """The share of the values that may be arbitrarily high without any effect on it."""
        return 0.0 if self.percent is None else 1 - self.percent / 100

    @property
    def unsampled_share(self) -> float:
        """The share of the users' time that may pass in waits that left no sample."""
        return 1 - self.sampled_percent / 100


MEAN: Final = Statistic(
    "mean",
    Source.DISTRIBUTION,
    Unit.OF_SAMPLES,
    of_times=lambda times: times.sum_us / times.total / US_PER_S,
    of_values=lambda values: values.mean,
    better=Better.LOWER,
    least_samples=1,
    rank_percent=50,
    sampled_percent=99,
    is_average=True,
)
MAX: Final = Statistic(
    "max",
    Source.DISTRIBUTION,
    Unit.OF_SAMPLES,
    of_times=lambda times: times.max_us / US_PER_S,
    of_values=lambda values: values.maximum,
    better=Better.LOWER,
    rank_percent=100,
    sampled_percent=99,
)
MIN: Final = Statistic(
    "min",
    Source.DISTRIBUTION,
    Unit.OF_SAMPLES,
    of_times=lambda times: times.min_us / US_PER_S,
    of_values=lambda values: values.minimum,
    rank_percent=0,
    sampled_percent=99,
)
FAIL_RATIO: Final = Statistic(
    "fail_ratio", Source.OUTCOMES, Unit.SHARE, outcome=FAILED, better=Better.LOWER, least_samples=1
)

#: By name, in the order in which messages list them.
STATISTICS: Final = {
    row.name: row
    for row in (
        MEAN,
        MAX,
        MIN,
        Statistic(
            "rate",
            Source.AMOUNT,
            Unit.SAMPLES_PER_S,
            of_values=lambda values: values.count,
            better=Better.HIGHER,
            least_samples=0,
        ),
        Statistic("count", Source.AMOUNT, Unit.SAMPLES, of_values=lambda values: values.count),
        Statistic("sum", Source.AMOUNT, Unit.OF_SAMPLES, of_values=lambda values: values.sum),
        FAIL_RATIO,
        Statistic("unknown_ratio", Source.OUTCOMES, Unit.SHARE, outcome=UNKNOWN, better=Better.LOWER, least_samples=1),
        Statistic("resend_ratio", Source.RESENDS, Unit.SHARE, better=Better.LOWER),
        Statistic("recovery", Source.OUTAGES, Unit.SECONDS, better=Better.LOWER, least_samples=1),
        Statistic("memory", Source.SERVICE, Unit.BYTES, better=Better.LOWER),
    )
}


def find_statistic(name: str) -> Statistic | None:
    """Return the row of this name, or that of a percentile above 0 and below 100, such as "p99.95"."""
    return STATISTICS.get(name) or _percentile(name)


def statistic_named(name: str) -> Statistic:
    """As `find_statistic`, for a name that a parser has accepted. Errors: ValueError."""
    if (found := find_statistic(name)) is None:
        raise ValueError(f"there is no metric {name}")
    return found


def least_samples(percent: float) -> float:
    """Return the samples that a stretch needs for this percentile."""
    return LEAST_BEYOND / (1 - max(percent, 100 - percent) / 100)


@lru_cache(_CACHED_PERCENTILES)
def _percentile(name: str) -> Statistic | None:
    percent = float(name[1:]) if _PERCENTILE.fullmatch(name) else _WITHOUT_POINT.get(name, 0.0)
    if not percent:
        return None
    return Statistic(
        name,
        Source.DISTRIBUTION,
        Unit.OF_SAMPLES,
        of_times=lambda times: times.percentile_us(percent) / US_PER_S,
        of_values=lambda values: values.percentile(percent),
        better=Better.LOWER,
        least_samples=least_samples(percent),
        percent=percent,
        rank_percent=percent,
        sampled_percent=percent,
    )
