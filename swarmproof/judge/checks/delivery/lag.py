"""Decides whether the load generator was late. Every load process uses this for its warning, so it imports no check."""

from swarmproof.judge.checks.delivery.deviations import MAX_MISSING_SHARE
from swarmproof.records.measurements.generator_stalls import LONG_STALL_S, Stall
from swarmproof.records.measurements.latency import LatencyStore
from swarmproof.records.run.load_info import LoadInfo

#: An event loop that wakes users later than this (p99) is the bottleneck, unless that comes from brief stalls.
MAX_HUB_LAG_S = 0.25
#: Long stalls are brief if they add up to no more than this, or to no more of the load than may be missing.
_BRIEF_S = 3.0
#: A process that was stalled for more than this share of the time was overloaded, however short the load was.
_MOSTLY = 0.5

#: A CPU limit stops a pod for up to 100 ms at a time, which stays below that lag. A worker that is stopped for more
#: than this share of its time has those pauses in its 95th and higher percentiles.
MAX_THROTTLED_SHARE = 0.03

#: A generator that used less of a core than this was not late because of its own work.
IDLE_CPU_SHARE = 0.25
REMEDY_IF_HELD_UP = "run on a machine with idle cores, or remove calls that block the event loop"


def long_stalls(latency: LatencyStore | None) -> list[Stall]:
    """Return the long stalls during the load, including its warm-up."""
    if latency is None:
        return []
    span = latency.span()
    stalls = latency.evidence.stalls.long(span.begin_s, span.end_s)
    return [stall for stall in stalls if stall.overlap_s(span.begin_s, span.end_s) > LONG_STALL_S]


def was_bottleneck(load: LoadInfo) -> bool:
    """Whether the generator's lag puts the whole run in doubt, because it lasted or came from a blocking client."""
    if (load.hub_lag_p99_s or 0.0) <= MAX_HUB_LAG_S:
        return False
    if (stalls := load.stalls) is None or stalls.blocking_call:
        return True
    return stalls.share > _MOSTLY or (stalls.long_s > _BRIEF_S and stalls.long_share > MAX_MISSING_SHARE)


def was_held_up(load: LoadInfo) -> bool:
    """Whether the generator used too little CPU to have caused its own lag."""
    is_throttled = (load.generator_throttled_share or 0.0) > MAX_THROTTLED_SHARE
    return load.generator_cpu_share is not None and load.generator_cpu_share < IDLE_CPU_SHARE and not is_throttled
