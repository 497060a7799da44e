"""The seconds of a run that a limit applies to: all of them, or those before, during or after its faults."""

import math
from collections.abc import Sequence

from swarmproof.core.lookups import lookup
from swarmproof.judge.limit_language.limits import BEFORE, DURING, Limit, Stretch
from swarmproof.records.measurements.during import joined, periods_of, touched_seconds
from swarmproof.records.measurements.latency import LatencyStore
from swarmproof.records.run.faults import FaultRecord


def period_of(whole: LatencyStore, limit: Limit) -> LatencyStore:
    """A fault may fall into the warm-up of --reset-stats; a limit on its effect must still see it."""
    return whole.measured() if limit.phase in (None, BEFORE) else whole


@lookup
def seconds_with_requests(store: LatencyStore) -> list[int]:
    return store.seconds()


@lookup
def all_seconds(store: LatencyStore) -> Stretch:
    """Return the seconds of the load, and those beyond it in which anything was recorded."""
    if store.viewed is not store:  # the last task may end after the last request
        first, end = all_seconds(store.viewed)
        return first, max([end, *(at_s + 1 for at_s in store.seconds()[-1:])])
    seconds, load = store.seconds(), store.span()
    extents = [(math.floor(load.begin_s), math.ceil(load.end_s))]
    extents += [(seconds[0], seconds[-1] + 1)] if seconds else []
    extents += [(min(refused), max(refused) + 1)] if (refused := store.refused.by_second()) else []
    extents += [store.metrics.extent] if store.metrics.extent else []
    return min(first for first, _ in extents), max(end for _, end in extents)


def stretches_for(faults: Sequence[FaultRecord], limit: Limit, whole: Stretch) -> list[Stretch]:
    """Return the seconds of a limit's phase that lie in its stage."""
    if limit.stage is None:
        return stretches_of(faults, limit.phase, whole)
    if limit.phase is None:
        return [limit.stage.seconds]
    parts = map(limit.stage.within, stretches_of(faults, limit.phase, whole))
    return [(first, stop) for first, stop in parts if first < stop]


def stretches_of(faults: Sequence[FaultRecord], phase: str | None, whole: Stretch) -> list[Stretch]:
    """Return the whole seconds of a phase. In a run with faults, each second is in exactly one.

    A second in which a fault was injected or healed is `during` it; the time between faults is `after`.
    """
    if phase is None:
        return [whole]
    first, last = whole
    disturbed = touched_seconds(periods_of(faults, last), first, last)
    if not disturbed or phase == DURING:
        return joined(disturbed)
    return joined(range(first, min(disturbed)) if phase == BEFORE else set(range(min(disturbed), last)) - disturbed)
