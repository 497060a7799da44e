"""Decides whether a load process has no CPU time to spare, as opposed to being kept waiting by other programs."""

import os
from collections import deque
from pathlib import Path
from typing import Final, NamedTuple

from swarmproof.core.cores import quota_of
from swarmproof.core.units import NS_PER_S

#: A process that uses more than this share of one core can no longer send requests on time.
CPU_SHARE_LIMIT: Final = 0.9
#: The shares are averages over this time, so that a burst of work is no saturation.
_WINDOW_S: Final = 1.0
_SCHEDULER_TIMES: Final = Path("/proc/thread-self/schedstat")


class _Reading(NamedTuple):
    at_s: float
    busy_s: float
    queued_s: float


def queued_s() -> float:
    """Return how long this thread has waited for a core so far; 0 if the system does not show it."""
    try:
        return int(_SCHEDULER_TIMES.read_bytes().split()[1]) / NS_PER_S
    except OSError, ValueError, IndexError:
        return 0.0


class Saturation:
    """A single process is saturated if it uses nearly a whole core.

    The `workers` of one host may have to share their cores. One of them is also saturated if it is hardly ever idle,
    and its share times their number is as large. So is any process for which that product is nearly its CPU quota.
    """

    def __init__(self, workers: int, now_s: float, busy_s: float) -> None:
        self._workers, self._quota = workers, quota_of(os.getpid())
        self._recent = deque([self._read(now_s, busy_s)])

    def _read(self, now_s: float, busy_s: float) -> _Reading:
        return _Reading(now_s, busy_s, queued_s() if self._workers > 1 else 0.0)

    def update(self, now_s: float, busy_s: float) -> bool:
        """Return whether it is saturated now. `busy_s` is the CPU time that it has used so far."""
        recent = self._recent
        recent.append(last := self._read(now_s, busy_s))
        while recent[1].at_s <= now_s - _WINDOW_S:
            recent.popleft()
        first = recent[0]
        used_s, limit_s = busy_s - first.busy_s, CPU_SHARE_LIMIT * max(now_s - first.at_s, _WINDOW_S)
        if self._quota and used_s * self._workers > limit_s * self._quota:
            return True
        return used_s + last.queued_s - first.queued_s > limit_s and used_s * self._workers > limit_s
