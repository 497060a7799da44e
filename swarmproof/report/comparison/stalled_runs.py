"""The figure that a compared run might have had without the delays of its generator."""

from typing import Final

from swarmproof.judge.checks.delivery.lag import long_stalls
from swarmproof.judge.checks.performance.stalled_limits import Delays, without_delays
from swarmproof.judge.limit_language.limit_names import find_metric
from swarmproof.judge.limit_language.limits import Limit
from swarmproof.judge.limit_language.statistics import Statistic
from swarmproof.records.measurements.latency import LatencyStore
from swarmproof.report.comparison.figures import whole_samples

#: `lateness_in` is an estimate, and a busy machine also slows the system calls within a service time. So a remainder
#: below this share of the lateness shows nothing about the server.
LATENESS_ERROR: Final = 0.25


def figure_without_stalls(store: LatencyStore, statistic: Statistic, name: str | None, measured: float) -> float:
    """Return the best value that `measured` can stand for. The bounds of a recovery already allow for stalls."""
    if statistic.is_of_outages or not long_stalls(store):
        return measured
    return _figure_without(Delays.STALLS, store, statistic, name, measured)


def lateness_in(store: LatencyStore, statistic: Statistic, name: str | None, measured: float) -> float:
    """Return the part of the time `measured` that is the generator's own lateness; 0 for any other figure."""
    if not statistic.is_of_distribution:
        return 0.0
    return max(measured - _figure_without(Delays.LATENESS, store, statistic, name, measured), 0.0)


def _figure_without(
    delays: Delays, store: LatencyStore, statistic: Statistic, name: str | None, measured: float
) -> float:
    info = find_metric(store, name)
    is_time = statistic.can_be_time and (not info or info.is_time)
    sign, unit = "<", "s" if is_time else None
    if statistic.is_rate:
        sign, unit = ">", "/s"
    limit = Limit(statistic.name, "", statistic.name, name, None, None, sign, measured, unit, aborts=False)
    if (samples := whole_samples(store, limit)) is None or (estimate := without_delays(samples, delays)) is None:
        return measured
    if (of_samples := samples.figure()) is None or (best := estimate.figure()) is None:
        return measured
    # A compared figure can include pushes, which the samples of a threshold without a name leave out.
    return best + max(measured - of_samples, 0.0)
