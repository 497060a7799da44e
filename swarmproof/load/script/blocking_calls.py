"""Finds out whether the event loop is late because a task waits in a call that does not yield, as in a C client.

The loop cannot tell afterwards: a paused process and a blocked one both use no CPU time. So a native thread looks at it
while it is overdue. A pause stops that thread too, and on a busy machine it finds the loop runnable instead of asleep.
"""

import contextlib
import os
import sys
import time
from collections.abc import Callable
from traceback import walk_stack
from typing import Any, Final, NamedTuple

from gevent.monkey import get_original

from swarmproof.load.locust_adapter.frames import calls_tasks
from swarmproof.load.script.script_exceptions import is_users

#: At least two samples fall into a long stall.
_SAMPLE_EVERY_S: Final = 0.1

_start_thread, _allocate_lock, _get_ident = get_original("_thread", ["start_new_thread", "allocate_lock", "get_ident"])


class Blocking(NamedTuple):
    """For about how long the loop was seen to be blocked, and the line of the last such call."""

    seconds: float = 0.0
    place: str = ""


class BlockingCalls:
    """Watches the thread that calls `start`. `due_ns()` returns when its event loop should next run."""

    def __init__(self, due_ns: Callable[[], int]) -> None:
        self._due_ns = due_ns
        self._seen = Blocking()
        self._running: Any = None

    def start(self) -> None:
        self.stop()
        self._running = _allocate_lock()
        self._running.acquire()
        _start_thread(self._watch, (self._running, _get_ident()))

    def stop(self) -> None:
        if self._running is not None:
            self._running.release()
            self._running = None

    def take(self) -> Blocking:
        """Return what was seen since the last call."""
        seen, self._seen = self._seen, Blocking()
        return seen

    def _watch(self, running: Any, thread: int) -> None:
        while not running.acquire(timeout=_SAMPLE_EVERY_S):
            if time.monotonic_ns() > self._due_ns() and (place := _place_in_task(thread)) and _may_be_asleep():
                self._seen = Blocking(self._seen.seconds + _SAMPLE_EVERY_S, place)


def _place_in_task(thread: int) -> str:
    """Return the line of the script that a thread is in, or else that of a library's task; "" outside both."""
    innermost = sys._current_frames().get(thread)
    stack = list(walk_stack(innermost)) if innermost else []
    lines = [(frame, line) for frame, line in stack if is_users(frame) and frame.f_code.co_name != "<module>"]
    if not lines and not any(calls_tasks(frame) for frame, _ in stack):
        return ""
    frame, line = (lines or stack)[0]
    return f"{frame.f_code.co_qualname} ({os.path.basename(frame.f_code.co_filename)}:{line})"


def _may_be_asleep() -> bool:
    """Whether the main thread waits for something other than a core or a disk. Only Linux can rule that out."""
    with contextlib.suppress(OSError), open("/proc/self/stat", "rb", buffering=0) as file:
        return file.read().rpartition(b") ")[2].startswith(b"S")
    return True
