"""A timer for an absolute monotonic time, as exact as the machine wakes a process.

gevent's timers come from an event loop that counts milliseconds: half a millisecond late on average, which would be
the larger part of a fast server's response time in open load. On Linux a timerfd, watched like a socket, has
nanoseconds. Elsewhere gevent's timer does.

A process that sleeps is woken some 50 us late, on a virtual machine later still. So the timer wakes it shortly before,
and the event loop then turns without sleeping, and may serve what comes in meanwhile, until the time has come.
That takes CPU, so the timer learns how much earlier this machine needs it, and uses an eighth of a core at most.

The timerfd is never read: once it has expired it stays readable, which keeps the loop turning until it is set again.
"""

import math
import os
import time
from collections.abc import Callable
from time import monotonic_ns
from typing import Any, Final

from gevent import get_hub

from swarmproof.core.units import NS_PER_MS
from swarmproof.load.scheduling.timing.loop_watchers import before_poll
from swarmproof.load.tracking.own_lateness import MIN_LATE_NS, own_lateness

HAS_TIMERFD: Final = hasattr(os, "timerfd_create")
_READ: Final = 1  # libev's event mask

#: So long before its time the process stays awake, at first and at most.
AWAKE_NS: Final = 100_000
#: Each timer's share of a core is one in so many,
SHARE: Final = 8
#: give or take so many times that come close together.
AT_ONCE: Final = 16
# The lead shrinks with each wake-up that was in time and grows with each late one: it settles where three in four
# are. For nine in ten it would stay awake twice as long, and gain only some microseconds.
_SHRINK_NS: Final = 200
_GROW_NS: Final = 3 * _SHRINK_NS


_awake: set[DueTimer] = set()


def somebody_is_awaited() -> bool:
    """Whether a timer is about to go off: work that can wait should, or it makes that late."""
    return bool(_awake)


class DueTimer:
    """Calls `on_due` from gevent's event loop at the time that was set last. One shot; set it again."""

    def __init__(self, on_due: Callable[[], None]) -> None:
        self._on_due = on_due
        self._loop = get_hub().loop
        self._is_closed = False
        # An event loop that cannot tell when it is about to poll (libuv) has gevent's timers.
        self._fd = _new_timerfd() if HAS_TIMERFD and before_poll(self._loop) is not None else -1
        self._watcher: Any = None
        self._due_ns = 0  # 0: it is not set
        self._free_ns = 0  # its due time, or when it was set if that is later
        self._wake_ns = 0  # what the timerfd is set to
        self._lead_ns = AWAKE_NS
        self._paid_until_ns = 0  # before that it does not stay awake again
        if self._fd >= 0:
            self._watcher = self._loop.io(self._fd, _READ, priority=self._loop.MAXPRI)
            self._watcher.start(self._on_readable)

    def set(self, due_ns: int) -> None:
        """Wake at `due_ns` (of the monotonic clock); at once if it has passed. Nothing once it is closed."""
        if self._is_closed:
            return
        if self._fd < 0:
            if self._watcher is not None:
                self._watcher.close()
            self._loop.update_now()  # its clock stands still within a turn, and the timer would be early by that
            # libuv rounds down to milliseconds, and so may be early.
            self._watcher = self._loop.timer(math.ceil(max(0, due_ns - monotonic_ns()) / NS_PER_MS) / 1000)
            self._watcher.start(self._on_timer, due_ns)
            self._free_ns = max(due_ns, monotonic_ns())
            return
        _awake.discard(self)
        self._due_ns = due_ns = due_ns if due_ns > 0 else 1
        now_ns, wake_ns = monotonic_ns(), due_ns - self._lead_ns
        self._free_ns = due_ns if due_ns > now_ns else now_ns
        if wake_ns > now_ns:
            self._arm(wake_ns if self._paid_until_ns <= wake_ns else due_ns)
        elif self._paid_until_ns <= now_ns < due_ns:
            self._arm(now_ns)
            self._stay_awake(now_ns)
        else:
            self._arm(due_ns)

    def close(self) -> None:
        self._is_closed = True
        if self._watcher is not None:
            self._watcher.close()
            self._watcher = None
        if self._fd >= 0:
            os.close(self._fd)
            self._fd = -1
            _awake.discard(self)

    def _on_timer(self, due_ns: int) -> None:
        if monotonic_ns() < due_ns:
            self.set(due_ns)
        else:
            free_ns = self._free_ns
            self._on_due()
            own_lateness.note(free_ns, monotonic_ns())

    def _on_readable(self) -> None:
        now_ns, due_ns = monotonic_ns(), self._due_ns
        if now_ns < due_ns:
            if self not in _awake and now_ns >= self._wake_ns:  # else it has been set anew since it was ready
                self._lead_ns -= _SHRINK_NS
                self._stay_awake(now_ns)
            return
        if self in _awake:
            _awake.remove(self)
        elif now_ns - AWAKE_NS < self._wake_ns < due_ns:  # a longer lead would have helped
            self._lead_ns = min(self._lead_ns + _GROW_NS, AWAKE_NS)
        self._due_ns = 0
        try:
            if due_ns:
                free_ns = self._free_ns
                self._on_due()
                if (now_ns := monotonic_ns()) - free_ns > MIN_LATE_NS:
                    own_lateness.note(free_ns, now_ns)
        finally:
            if not (self._due_ns or self._is_closed):
                self._arm(0)

    def _stay_awake(self, now_ns: int) -> None:
        paid_ns = max(self._paid_until_ns, now_ns - AT_ONCE * SHARE * AWAKE_NS)
        self._paid_until_ns = paid_ns + SHARE * (self._due_ns - now_ns)
        _awake.add(self)

    def _arm(self, wake_ns: int) -> None:
        self._wake_ns = wake_ns
        os.timerfd_settime_ns(self._fd, flags=os.TFD_TIMER_ABSTIME, initial=wake_ns)


def _new_timerfd() -> int:
    """A timerfd, or -1 if the process cannot have one."""
    try:
        return os.timerfd_create(time.CLOCK_MONOTONIC, flags=os.TFD_NONBLOCK)
    except OSError:
        return -1
