"""Measures how a node's CPU use is spread over its threads, and what limits it (see proc(5) and sched-stats)."""

import os
import time
from collections.abc import Iterator, Mapping
from contextlib import suppress
from functools import lru_cache
from pathlib import Path
from typing import Final, NamedTuple

from swarmproof.core.cores import busy_s, quota_of
from swarmproof.core.units import NS_PER_S
from swarmproof.records.run.resources import SHORTEST_SAMPLE_S, CpuDemand

#: A sample reads so many threads, those of the busiest processes first.
_MAX_THREADS: Final = 64
#: Nodes that are sampled within this time share one reading of the machine's counters.
_SHARED_S: Final = 0.05
_QUOTA_KEPT_S: Final = 10.0


class _Thread(NamedTuple):
    ran_s: float
    #: How long it could have run, but had no processor. That includes the time in which a quota stopped it.
    waited_s: float


class DemandMeter:
    """Each reading covers the time since the previous one."""

    def __init__(self) -> None:
        self._at_s = self._quota = self._quota_due_s = 0.0
        self._threads: dict[str, _Thread] = {}
        self._busy_s: dict[frozenset[int], float] = {}

    def read(self, used_s: Mapping[int, float], newly_runnable: int) -> CpuDemand | None:
        """`used_s` has the CPU time of each living process in that time. The first reading is None.

        Short-lived processes take their counters with them, so each new one that is runnable stands for all the time.
        """
        pids, now_s = sorted(used_s, key=used_s.__getitem__, reverse=True), time.monotonic()
        old_threads, old_busy_s, length_s = self._threads, self._busy_s, now_s - self._at_s
        self._at_s, self._threads, self._busy_s = now_s, dict(_threads_of([pid for pid in pids if used_s[pid]])), {}
        try:
            cores = frozenset(os.sched_getaffinity(pids[0]))
        except OSError, IndexError:
            return None
        self._busy_s = {cores: _shared_busy_s(cores, int(now_s / _SHARED_S))}
        if cores not in old_busy_s or length_s < SHORTEST_SAMPLE_S:
            return None
        if now_s >= self._quota_due_s:
            self._quota, self._quota_due_s = quota_of(pids[0]) or 0.0, now_s + _QUOTA_KEPT_S
        threads = [(now, old) for name, now in self._threads.items() if (old := old_threads.get(name))]
        figures = (
            self._quota,
            (self._busy_s[cores] - old_busy_s[cores]) / length_s,
            used_s[pids[0]] / length_s,
            max((now.ran_s - old.ran_s for now, old in threads), default=0.0) / length_s,
            sum(sum(now) - sum(old) for now, old in threads) / length_s + newly_runnable,
        )
        return CpuDemand(len(cores), *(round(max(figure, 0.0), 3) for figure in figures))


@lru_cache(maxsize=8)
def _shared_busy_s(cores: frozenset[int], _period: int) -> float:
    return busy_s(set(cores))


def _threads_of(pids: list[int]) -> Iterator[tuple[str, _Thread]]:
    room = _MAX_THREADS
    for pid in pids:
        with suppress(OSError, ValueError):  # it has ended, or the kernel keeps no such statistics
            for name in os.listdir(f"/proc/{pid}/task"):
                if (room := room - 1) < 0:
                    return
                ran_ns, waited_ns = map(int, Path(f"/proc/{pid}/task/{name}/schedstat").read_bytes().split()[:2])
                yield name, _Thread(ran_ns / NS_PER_S, waited_ns / NS_PER_S)
