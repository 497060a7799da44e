"""Runs the checks of `abort` beside the users, who must not notice them.

A check reads every name and second that its limit covers. So each limit has its own greenlet, which works in slices.
"""

import time
from collections.abc import Callable
from typing import Final

import gevent

from swarmproof.core.yielding import yielding_to
from swarmproof.judge.limit_language.limits import Limit
from swarmproof.load.control.abort_thresholds import AbortWatch
from swarmproof.load.control.shared_slices import Slices
from swarmproof.load.locust_adapter.runtime.internal_errors import guarded
from swarmproof.records.measurements.latency import LatencyStore

#: The share of the time that the checks of one limit may take. It is checked less often if they would need more.
#: A limit with a window gets a greater share, because a window that is skipped cannot end the run later.
_SHARE, _SHARE_WITH_WINDOW = 0.05, 0.2


class AbortChecks:
    """`abort` is called with the description of a miss."""

    def __init__(self, watch: AbortWatch, abort: Callable[[str], None]) -> None:
        self.watch: Final = watch
        self._abort = abort
        self._jobs: dict[Limit, gevent.Greenlet] = {}
        self._due_s: dict[Limit, float] = {}

    def start(self, store: LatencyStore, now_ns: int, start_ns: int, *, has_workers: bool) -> None:
        """Begin to check each limit that is due, and whose last check has ended. Call it once a second."""
        for limit in self.watch.limits:
            if not self._jobs.get(limit) and time.monotonic() >= self._due_s.get(limit, 0):
                self._jobs[limit] = gevent.spawn(self._check, limit, store, now_ns, start_ns, has_workers=has_workers)

    def cancel(self) -> None:
        gevent.killall([job for job in self._jobs.values() if job], block=False)

    @guarded
    def _check(self, limit: Limit, store: LatencyStore, now_ns: int, start_ns: int, *, has_workers: bool) -> None:
        began_s, slices = time.monotonic(), Slices()
        with yielding_to(slices.pause_if_due):
            missed = self.watch.missed(store, now_ns, start_ns, has_workers=has_workers, only=limit)
        self._due_s[limit] = began_s + slices.cpu_s / (_SHARE_WITH_WINDOW if limit.window_s else _SHARE)
        if missed:
            self._abort(missed)
