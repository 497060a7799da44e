"""Finds the threads and greenlets of the script that still have an `assert` before them when the load ends.

They get a short time to reach it, and are reported if they do not. Other background work is left alone: whatever has no
`assert` ahead, a monitor that repeats its checks in a loop, and a request in flight, which has rules of its own.
Under Locust, a thread is a greenlet too.

Only its source tells a thread that sleeps before a check from one that sleeps before it renews a token. Reporting
every running thread would make the second UNKNOWN, and reporting none would pass a check that never ran.
"""

import ast
import functools
import threading
import time
from collections.abc import Iterable, Iterator, Mapping
from pathlib import Path
from traceback import walk_stack
from types import CodeType, FrameType
from typing import Any, Final
from weakref import WeakValueDictionary

import gevent

from swarmproof.load.locust_adapter.http_clients.in_flight import waiting_greenlets
from swarmproof.load.script import script_source as source
from swarmproof.load.script.listener_errors import listener_errors
from swarmproof.load.script.script_exceptions import is_ours, is_users_file
from swarmproof.records.measurements.evidence import Evidence
from swarmproof.records.run.load_kinds import UNFINISHED_CHECK

#: How long the end of a test waits for them. A supervisor allows Locust several times as long to stop.
_GRACE_S: Final = 3.0
_POLL_S: Final = 0.05

#: By their ids. The garbage collector cannot list them, because most objects are frozen.
_greenlets: Final[WeakValueDictionary[int, Any]] = WeakValueDictionary()


class PendingChecks:
    """Those of one process at the end of one test."""

    def __init__(self) -> None:
        #: Greenlets that were in a request when the load ended, or have passed their check since.
        self._settled: set[Any] = set()

    def wait(self) -> None:
        """Give them time to finish. Call it when the users have stopped, while requests are still recorded."""
        self._settled = {*waiting_greenlets(), *(one for one in running_greenlets() if _is_in_our_client(one))}
        pending, deadline = dict(self._find(running_greenlets())), time.monotonic() + _GRACE_S
        while pending and time.monotonic() < deadline:
            gevent.sleep(_POLL_S)
            left = dict(self._find(pending))
            self._settled |= pending.keys() - left.keys()
            pending = left

    def report(self) -> None:
        """Observe those that are still pending. Call it once, as late as the verdict allows."""
        codes = [code for _, code in self._find(running_greenlets())]

        def note(evidence: Evidence) -> None:
            for code in codes:
                where = f"{code.co_qualname} ({Path(code.co_filename).name}:{code.co_firstlineno})"
                text = f"{where} had not reached its assert {_GRACE_S:g} s after the load"
                evidence.observe(UNFINISHED_CHECK, code.co_name, text)

        listener_errors.record(note)

    def _find(self, greenlets: Iterable[Any]) -> Iterator[tuple[Any, CodeType]]:
        for greenlet in greenlets:
            if greenlet and greenlet not in self._settled and (code := _pending_in(greenlet)):
                yield greenlet, code


def running_greenlets() -> list[Any]:
    """The other greenlets that run or are scheduled to."""
    return [one for ref in _greenlets.valuerefs() if (one := ref()) and one is not gevent.getcurrent()]


def _frames(greenlet: Any) -> list[FrameType]:
    """From the innermost outwards."""
    return [frame for frame, _ in walk_stack(greenlet.gr_frame)] if greenlet.gr_frame else []


def _is_in_our_client(greenlet: Any) -> bool:
    for frame in _frames(greenlet):
        if is_ours(frame) or is_users_file(frame.f_code.co_filename):
            return is_ours(frame)
    return False


def has_pending_check(greenlet: Any) -> bool:
    return _pending_in(greenlet) is not None


def _pending_in(greenlet: Any) -> CodeType | None:
    """Return the function in which this greenlet has yet to reach an `assert`."""
    frames = _frames(greenlet)[::-1]
    in_script = [frame for frame in frames if is_users_file(frame.f_code.co_filename)]
    for frame in in_script:
        code, line = frame.f_code, frame.f_lineno
        loops = source.nodes_in(source.body_of(code), ast.While, ast.For, ast.AsyncFor)
        loop_end = max((loop.end_lineno for loop in loops if loop.lineno <= line <= loop.end_lineno), default=0)
        names = {**frame.f_globals, **frame.f_locals}
        is_ahead = _reaches_assert(code, names, set(), after=loop_end or line)
        if (is_ahead or (not loop_end and source.is_within(frame, ast.Assert))) and not _is_monitor(code):
            return code
        if loop_end:
            return None
    if in_script or not source.is_script_function(function := _scheduled(greenlet, frames)):
        return None
    code = function.__code__
    return code if _reaches_assert(code, source.names_of(function), set()) and not _is_monitor(code) else None


def _scheduled(greenlet: Any, frames: list[FrameType]) -> Any:
    """Return the function that a `Timer` or `spawn_later` is waiting to call."""
    for frame in frames:
        if frame.f_code is threading.Timer.run.__code__:
            timer = frame.f_locals["self"]
            return None if timer.finished.is_set() else _unwrapped(timer.function)
    return None if frames else _unwrapped(vars(greenlet).get("_run"))


def _unwrapped(function: Any) -> Any:
    return function.func if isinstance(function, functools.partial) else function


def _is_monitor(code: CodeType) -> bool:
    """Whether a function names itself, to set its next timer."""
    return code.co_name in code.co_names + code.co_freevars


def _reaches_assert(code: CodeType, names: Mapping[str, Any], seen: set[CodeType], after: int = 0) -> bool:
    """Whether a function has an `assert` after this line, or calls a function of the script that leads to one."""
    seen.add(code)
    for node in (
        node for node in source.nodes_in(source.body_of(code), ast.Assert, ast.Call) if node.end_lineno > after
    ):
        if isinstance(node, ast.Assert):
            return True
        called = _unwrapped(source.resolve(node.func, names))
        is_new = source.is_script_function(called) and called.__code__ not in seen
        if is_new and _reaches_assert(called.__code__, source.names_of(called), seen):
            return True
    return False


# On import, because a locustfile may start its threads before the first test.
gevent.Greenlet.add_spawn_callback(lambda greenlet: _greenlets.__setitem__(id(greenlet), greenlet))
