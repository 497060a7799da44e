"""Decides whether the generator's own lateness is a large part of a run's response times."""

import math
from typing import Final, NamedTuple

from swarmproof.judge.checks.delivery.lateness_discount import LatenessDiscount, includes_reading
from swarmproof.records.measurements.histogram import merge, supports
from swarmproof.records.measurements.latency import SERVICE, LatencyStore

#: Lateness is large from this share of a time on,
_LARGE_SHARE: Final = 1 / 3
#: unless it is shorter than this, as on an idle machine with a very quick server.
_MIN_US: Final = 500
#: Higher percentiles rest on few moments, which the remarks on stalls cover.
_PERCENTS: Final = (50, 90)
#: These bound the cost: the busiest names are examined, in evenly spaced seconds.
_MAX_NAMES: Final = 6
_MAX_SECONDS: Final = 60


class LargeLateness(NamedTuple):
    #: None for all requests.
    name: str | None
    percent: int
    share: float
    #: The estimate of that percentile without the lateness.
    on_time_us: float


def large_lateness(store: LatencyStore) -> LargeLateness | None:
    """Return the lowest percentile of which lateness is a large part, of all requests or else of a frequent one."""
    if not store.evidence.lateness:
        return None
    names = sorted(store.request_rows(), key=store.outcomes, reverse=True)[:_MAX_NAMES]
    candidates = ((name, percent) for percent in _PERCENTS for name in ([None, *names] if names[1:] else names))
    return next(filter(None, (_large_in(store, *candidate) for candidate in candidates)), None)


def _large_in(store: LatencyStore, name: str | None, percent: int) -> LargeLateness | None:
    whole, is_read_late = store.timed(name), includes_reading(store, name)
    measured_us = whole.percentile_us(percent)
    least_us = max(_MIN_US, _LARGE_SHARE * measured_us)
    floor_us = 0 if is_read_late else store.histogram(name, SERVICE).percentile_us(percent)
    if not supports(whole.total, percent) or measured_us - floor_us < least_us:
        return None
    seconds, discount = store.seconds(name), LatenessDiscount(store, name)
    times = {at_s: store.timed(name, at_s, at_s + 1) for at_s in seconds[:: math.ceil(len(seconds) / _MAX_SECONDS)]}
    on_time = (
        discount.of_requests(at_s, one, store.histogram(name, SERVICE, at_s, at_s + 1), is_read_late=is_read_late)
        for at_s, one in times.items()
    )
    sampled_us = merge(list(times.values())).percentile_us(percent)
    share = 1 - merge(list(on_time)).percentile_us(percent) / sampled_us if sampled_us else 0.0
    return LargeLateness(name, percent, share, (1 - share) * measured_us) if share * measured_us >= least_us else None
