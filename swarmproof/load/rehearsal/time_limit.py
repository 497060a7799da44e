"""Stops a step that takes too long, whether it waits, computes, or catches every exception."""

import contextlib
import sys
import time
from collections.abc import Callable, Iterator
from functools import cached_property
from traceback import walk_stack
from types import CodeType, FrameType
from typing import Any, Final

import gevent

from swarmproof.core.portable import system
from swarmproof.load.rehearsal.hooks import Rehearsal
from swarmproof.load.script.script_exceptions import is_users

_POLL_S: Final = 0.1
#: The time for a stopped step's `finally` blocks.
_GRACE_S: Final = 0.5
#: Those of `sys.monitoring`. The lowest are meant for debuggers, coverage and profilers.
_TOOL_IDS: Final = range(5, -1, -1)


class Overdue(BaseException):
    """Raised in a step whose time is up."""


class TimeLimits:
    def __init__(self, limit_s: float) -> None:
        self.limit_s = limit_s
        #: By greenlet: the deadline, and what to call with its stack when that first passes.
        self._running: dict[Any, tuple[float, Callable[[list[FrameType]], None] | None]] = {}
        #: The greenlets in which `Overdue` is to be raised at the script's next line.
        self._caught: set[Any] = set()

    def start(self, on_overdue: Callable[[list[FrameType]], None]) -> None:
        """Limit the current greenlet from now on."""
        self._running[gevent.getcurrent()] = time.monotonic() + self.limit_s, on_overdue

    def cancel(self) -> None:
        self._running.pop(gevent.getcurrent(), None)
        self._caught.discard(gevent.getcurrent())

    def applies(self) -> bool:
        """Whether the current greenlet has a limit, and has not been stopped for it."""
        return self._running.get(gevent.getcurrent(), (0, None))[1] is not None

    def expire(self) -> None:
        """End the time of the current greenlet."""
        self._running[gevent.getcurrent()] = 0, self._running[gevent.getcurrent()][1]

    @contextlib.contextmanager
    def suspended(self) -> Iterator[None]:
        """Do not count the time that the current greenlet spends in this block."""
        deadline, on_overdue = self._running.pop(gevent.getcurrent())
        left_s = deadline - time.monotonic()
        try:
            yield
        finally:
            self._running[gevent.getcurrent()] = time.monotonic() + left_s, on_overdue

    @contextlib.contextmanager
    def enforced(self) -> Iterator[None]:
        timer = gevent.get_hub().loop.timer(_POLL_S, _POLL_S)
        timer.start(self._stop_waiting)
        try:
            with system.interrupting(self._stop_busy, self.limit_s, _POLL_S):
                yield
        finally:
            timer.close()

    def _stop_waiting(self) -> None:
        for greenlet in list(self._running):
            if self._must_stop(greenlet, greenlet.gr_frame):
                greenlet.throw(Overdue)

    def _stop_busy(self, _number: int, frame: FrameType | None) -> None:
        if self._must_stop(gevent.getcurrent(), frame):
            raise Overdue

    def _must_stop(self, greenlet: Any, top: FrameType | None) -> bool:
        if Rehearsal.is_debugged or top is None or greenlet not in self._running:
            return False
        deadline, on_overdue = self._running[greenlet]
        if time.monotonic() < deadline:
            return False
        self._running[greenlet] = time.monotonic() + _GRACE_S, None
        frames = [frame for frame, _ in walk_stack(top)]
        if on_overdue is not None:
            on_overdue(frames)
        else:  # the script has caught it, so it is raised again in the `except` clause
            self._caught.add(greenlet)
            for frame in filter(is_users, frames):
                sys.monitoring.set_local_events(self._line_watch, frame.f_code, sys.monitoring.events.LINE)
        return True

    @cached_property
    def _line_watch(self) -> int:
        """The id of a tool of `sys.monitoring`. `sys.settrace` can crash Python when a suspended greenlet resumes."""
        tool = next(tool for tool in _TOOL_IDS if sys.monitoring.get_tool(tool) is None)
        sys.monitoring.use_tool_id(tool, "swarmproof try")
        sys.monitoring.register_callback(tool, sys.monitoring.events.LINE, self._on_line)
        return tool

    def _on_line(self, _code: CodeType, _line: int) -> None:
        if (greenlet := gevent.getcurrent()) in self._caught:
            self._caught.remove(greenlet)
            raise Overdue
