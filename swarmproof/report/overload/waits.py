"""Whether the requests of all names wait alike in a period, and for the server."""

import statistics
from collections.abc import Sequence
from typing import Final, NamedTuple

from swarmproof.core.units import US_PER_S
from swarmproof.judge.checks.delivery.lag import was_bottleneck
from swarmproof.judge.checks.delivery.late_waking import lost_tasks
from swarmproof.records.measurements.histogram import Histogram, merge
from swarmproof.records.measurements.latency import OK, SERVICE, LatencyStore
from swarmproof.records.measurements.roles import Role
from swarmproof.records.run.load_info import LoadInfo

#: Times differ clearly by this factor.
CLEARLY: Final = 2
#: The percentile that stands for the quick requests. Fewer may jump the queue, as they do at an unfair lock.
QUICK: Final = 25
#: A name that is not like the others must have become slower by this factor.
_GROWN: Final = 3
#: A name with fewer replies has no typical time.
_LEAST_OF_NAME: Final = 3
#: A request needs several turns of the generator's event loop, each of which can be late.
_LATE_SHARE: Final = 0.1
#: A generator that uses more of its core is itself a queue.
_FULL_CORE: Final = 0.9


class Waits(NamedTuple):
    """The times from sending to the reply, of the names that had replies in a period."""

    names: list[str]
    times: Histogram
    #: The lowest and the highest median of a name.
    medians_s: tuple[float, float]

    def percentile_s(self, percent: float) -> float:
        return self.times.percentile_us(percent) / US_PER_S


def answered_names(store: LatencyStore) -> list[str]:
    """Return the names whose times are those of a server's replies."""
    evidence = store.evidence
    names = set(store.rows_in(Role.REQUEST)).difference(evidence.one_way, evidence.intervals)
    return sorted(name for name in names if store.responses(name) and not evidence.is_connection_attempt(name))


def names_of_on_start(store: LatencyStore) -> set[str]:
    return {name for account in store.evidence.load.classes.values() for name in account.start_requests}


def names_sent_once(store: LatencyStore) -> set[str]:
    """Return the names of `on_start` that no task repeats."""
    users = sum(account.started for account in store.evidence.load.classes.values())
    return {name for name in names_of_on_start(store) if sum(store.outcomes(name)) <= users}


def waits_alike(store: LatencyStore, names: Sequence[str], earlier: range, period: range) -> Waits | None:
    """Return None unless each name takes about as long as the slowest, or clearly longer than it did `earlier`.

    A queue adds the same wait to each request. A server that shares its time among them multiplies each one's time.
    """
    names = [name for name in names if store.outcomes(name, period.start, period.stop)[OK]]
    times = {name: store.histogram(name, SERVICE, period.start, period.stop) for name in names}
    typical = {name: one.percentiles_us((QUICK, 50)) for name, one in times.items() if one.total >= _LEAST_OF_NAME}
    if not typical:
        return None
    medians_us = [median_us for _, median_us in typical.values()]
    slowest_us = max(medians_us)
    together = merge(list(times.values()))
    is_scattered = together.percentile_us(QUICK) * CLEARLY < together.percentile_us(50)
    for name, (quick_us, median_us) in typical.items():
        if is_scattered or median_us * CLEARLY < slowest_us:
            before = store.histogram(name, SERVICE, earlier.start, earlier.stop)
            if before.total < _LEAST_OF_NAME or quick_us < _GROWN * before.percentile_us(QUICK):
                return None
    return Waits(names, together, (min(medians_us) / US_PER_S, slowest_us / US_PER_S))


def may_wait_for_generator(store: LatencyStore, load: LoadInfo, period: range, wait_s: float) -> bool:
    """Whether the generator may have limited the throughput, or caused a notable part of `wait_s`."""
    if was_bottleneck(load) or (load.generator_cpu_share or 0.0) > _FULL_CORE:
        return True
    evidence = store.evidence
    late_s = statistics.median(evidence.lateness.longest_us[second] for second in period) / US_PER_S
    return (
        (late_s if evidence.lateness else load.hub_lag_p99_s or 0.0) > _LATE_SHARE * wait_s
        or lost_tasks(store, load, (period.start, period.stop)) is not None
        or evidence.had_shortage(period.start, period.stop)
    )
