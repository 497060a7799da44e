"""How much of a compared run's times may be due to a machine that was busier than for its base."""

from statistics import median
from typing import Final

from swarmproof.core.network.local_hosts import leads_to_loopback
from swarmproof.core.units import US_PER_S
from swarmproof.judge.checks.delivery.lateness import large_lateness
from swarmproof.records.measurements.latency import LatencyStore
from swarmproof.records.run.traffic import host_and_port

#: The waits of two runs on an equally busy machine differ by less than this factor.
_CLEARLY_BUSIER: Final = 1.5
#: A replicated write waits for a core at the leader, at a follower, at the leader again, and at the client.
_WAITS_PER_REQUEST: Final = 4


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
