"""The state of the service at which calls wait, in the same seconds: its CPU use, and what a store's queries await."""

from collections import Counter
from collections.abc import Iterable, Sequence
from enum import Enum, auto
from statistics import fmean
from typing import Final, NamedTuple

from swarmproof.core.units import NS_PER_S
from swarmproof.records.hops import HopRow
from swarmproof.records.run.resources import CpuDemand, Sample
from swarmproof.records.store_activity import LOCK

#: A use is near a limit from this share of it, and at the limit within the same distance above.
_NEAR: Final = 0.85


class CpuLimitKind(Enum):
    #: That of its cgroup.
    QUOTA = auto()
    #: It uses all the cores that it may run on.
    CORES = auto()
    #: One thread uses a whole core.
    THREAD = auto()
    #: The threads of one process together stay at one core, as under Python's interpreter lock.
    PROCESS = auto()
    #: Other programs use the rest of its cores.
    MACHINE = auto()


class CpuUse(NamedTuple):
    """The means of one instance and all its child processes."""

    limit: CpuLimitKind
    instance: str
    cores: float
    demand: CpuDemand
    #: `cores` may lack children that have ended.
    is_partial: bool = False


def cpu_near_limit(samples: Iterable[Sample], rows: Sequence[HopRow], instances: Iterable[str]) -> CpuUse | None:
    """Return the use of the busiest of those instances that were near a limit during these rows."""
    during = [sample for sample in samples if any(sample.is_within(row.begin_ns, row.end_ns) for row in rows)]
    uses = filter(None, (_use_of(instance, during) for instance in instances))
    return max(uses, key=lambda use: use.cores, default=None)


def _use_of(instance: str, samples: Sequence[Sample]) -> CpuUse | None:
    lengths_s, used_s, demands, is_partial = [], 0.0, [], False
    for sample in samples:
        if (reading := sample.services.get(instance)) and reading.demand and sample.to_ns > sample.from_ns:
            lengths_s.append((sample.to_ns - sample.from_ns) / NS_PER_S)
            used_s += reading.cpu_s or 0.0
            demands.append(reading.demand)
            is_partial |= reading.cpu_is_partial
    if 2 * len(demands) <= len(samples):  # a few seconds do not stand for the others
        return None
    cores = used_s / sum(lengths_s)
    mean = CpuDemand(*(fmean(figures, lengths_s) for figures in zip(*demands, strict=True)))
    limit = _limit_of(cores, mean, demands)
    return CpuUse(limit, instance, cores, mean, is_partial) if limit else None


def _limit_of(cores: float, mean: CpuDemand, demands: Sequence[CpuDemand]) -> CpuLimitKind | None:
    has_quota = 0 < mean.quota < mean.allowed
    # A full machine is nothing to a service that sleeps.
    wants_more = mean.runnable >= max(_NEAR, cores / _NEAR) or 2 * cores >= mean.allowed
    at_one_core = sum(abs(demand.busiest_process - 1) <= 1 - _NEAR for demand in demands)
    reached = {
        CpuLimitKind.QUOTA: has_quota and cores >= _NEAR * mean.quota,
        CpuLimitKind.CORES: cores >= _NEAR * mean.allowed,
        CpuLimitKind.THREAD: mean.busiest_thread >= _NEAR,
        CpuLimitKind.PROCESS: at_one_core >= _NEAR * len(demands),
        CpuLimitKind.MACHINE: wants_more and mean.busy >= _NEAR * mean.allowed,
    }
    return next((limit for limit, is_reached in reached.items() if is_reached), None)


def active_queries(rows: Sequence[HopRow], service: str) -> dict[str, float]:
    """Return the mean of a store's `StoreActivity.active`, the largest first. Older runs have only waits for locks."""
    activities = [row.stores[service] for row in rows if service in row.stores]
    totals: Counter[str] = Counter()
    for activity in activities:
        totals.update(activity.active or {LOCK: activity.waiting_for_locks})
    return {awaited: total / len(activities) for awaited, total in (+totals).most_common()}
