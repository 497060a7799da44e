"""The figure that a compared run might have had without the delays of its generator, or on a quieter machine."""

from statistics import median
from typing import Final

from swarmproof.core.network.local_hosts import leads_to_loopback
from swarmproof.core.units import US_PER_S
from swarmproof.judge.checks.delivery.lag import long_stalls
from swarmproof.judge.checks.delivery.lateness import large_lateness
from swarmproof.judge.checks.performance.stalled_limits import Delays, without_delays
from swarmproof.judge.limit_language.limit_names import find_metric
from swarmproof.judge.limit_language.limits import Limit
from swarmproof.judge.limit_language.statistics import Statistic
from swarmproof.records.measurements.latency import LatencyStore
from swarmproof.records.run.traffic import host_and_port
from swarmproof.report.comparison.figures import whole_samples

#: `lateness_in` is an estimate, and a busy machine also slows the system calls within a service time. So a remainder
#: below this share of the lateness shows nothing about the server.
LATENESS_ERROR: Final = 0.25
#: The waits of two runs on an equally busy machine differ by less than this factor.
_CLEARLY_BUSIER: Final = 1.5
#: A replicated write waits for a core at the leader, at a follower, at the leader again, and at the client.
_WAITS_PER_REQUEST: Final = 4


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


def added_by_machine_s(base: LatencyStore, run: LatencyStore) -> float:
    """Return the most that other work on the machine can have added to the times of `run`; 0 without a sign of it.

    The servers do not report their waits for a core, but those of the generator beside them were measured.
    """
    base_us, run_us = _usual_wait_us(base), _usual_wait_us(run)
    is_busier = run_us >= _CLEARLY_BUSIER * base_us > 0
    if not (is_busier and _has_only_local_servers(run) and large_lateness(run)):
        return 0.0
    return _WAITS_PER_REQUEST * (run_us - base_us) / US_PER_S


def _usual_wait_us(store: LatencyStore) -> float:
    """The longest lateness of a typical second."""
    return median(store.evidence.lateness.longest_us.values() or [0])


def _has_only_local_servers(store: LatencyStore) -> bool:
    addresses = [address for account in store.evidence.load.classes.values() for address in account.addresses]
    return bool(addresses) and all(leads_to_loopback(host_and_port(address)[0]) for address in addresses)
