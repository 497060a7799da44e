"""Sleeping to the moment, for think time.

gevent's timers count milliseconds: a user that thinks for 19 ms wakes up to one late, and response times are counted
from when it meant to go on. All sleepers of an event loop share one `DueTimer`; each is woken in the order of its time.
"""

from heapq import heapify, heappop, heappush
from itertools import count
from time import monotonic_ns
from typing import Any, Final
from weakref import WeakKeyDictionary

from gevent import get_hub
from greenlet import getcurrent, greenlet

from swarmproof.load.scheduling.timing.due_timer import DueTimer
from swarmproof.load.tracking.own_lateness import own_lateness

# Users that were stopped while they slept leave their entries in the heap; more than this and half of it are cleared.
MAX_LEFT_BEHIND: Final = 1_000

# The event loop's own timers may be this late on an idle machine.
_LOOP_TIMER_NS: Final = 2_000_000

# The hub's own `switch` would report the sleep to the sleeper's pace, which has asked for it.
_switch: Final = greenlet.switch


class Sleepers:
    """The sleepers of one event loop."""

    def __init__(self) -> None:
        self._timer = DueTimer(self._wake)
        self._numbers = count()
        # [due_ns, number, greenlet, or None: has gone]
        self._heap: list[list[Any]] = []
        self._left_behind = 0

    def sleep_until(self, due_ns: int) -> None:
        entry: list[Any] = [due_ns, next(self._numbers), getcurrent()]
        heappush(self._heap, entry)
        if self._heap[0] is entry:
            self._timer.set(due_ns)
        try:
            _switch(get_hub())
        finally:
            if entry[2] is not None:  # stopped before its time
                entry[2] = None
                self._left_behind += 1
                if self._left_behind > max(MAX_LEFT_BEHIND, len(self._heap) // 2):
                    self._heap = [other for other in self._heap if other[2] is not None]
                    heapify(self._heap)
                    self._left_behind = 0

    def _wake(self) -> None:
        now_ns = monotonic_ns()
        due = []
        while self._heap and self._heap[0][0] <= now_ns:
            due.append(heappop(self._heap))
        try:
            for entry in due:
                waiter, entry[2] = entry[2], None
                if waiter is None:
                    self._left_behind -= 1
                else:
                    waiter.switch()
        finally:  # not before: they are due, and it takes a while
            if self._heap:
                self._timer.set(self._heap[0][0])


sleepers_of: WeakKeyDictionary[Any, Sleepers] = WeakKeyDictionary()


def sleep_until(due_ns: int) -> None:
    """Sleep until `due_ns` (of the monotonic clock). If that has passed, the others have their turn."""
    hub = get_hub()
    sleepers = sleepers_of.get(hub)
    if sleepers is None:
        sleepers = sleepers_of[hub] = Sleepers()
    sleepers.sleep_until(due_ns)


def sleep_past(due_ns: int) -> int:
    """As `sleep_until`, on the event loop's own timers: far cheaper, and up to a millisecond late. Returns how late."""
    hub = get_hub()
    left_ns = due_ns - monotonic_ns()
    while True:
        timer = hub.loop.timer(left_ns / 1e9 if left_ns > 0 else 0.0)
        try:
            timer.start(getcurrent().switch, update=True)
            _switch(hub)
        finally:
            timer.close()
        left_ns = due_ns - monotonic_ns()
        if left_ns <= 0:  # libuv's timers may be early
            if -left_ns > _LOOP_TIMER_NS:
                own_lateness.note(due_ns, due_ns - left_ns)
            return -left_ns
