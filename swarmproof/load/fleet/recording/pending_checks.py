"""Finds the threads and greenlets of the script that still have an `assert` before them when the load ends.

They get a short time to reach it, and are reported if they do not. Other background work is left alone: whatever has no
`assert` ahead, a monitor that repeats its checks in a loop, and a request in flight, which has rules of its own.
Under Locust, a thread is a greenlet too.

Only its source tells a thread that sleeps before a check from one that sleeps before it renews a token. Reporting
every running thread would make the second UNKNOWN, and reporting none would pass a check that never ran.
"""

import ast
import contextlib
import functools
import inspect
import linecache
import threading
import time
from collections.abc import Iterable, Iterator, Mapping
from pathlib import Path
from traceback import walk_stack
from types import CodeType, FrameType, FunctionType
from typing import Any, Final, NamedTuple
from weakref import WeakValueDictionary

import gevent

from swarmproof.load.fleet.recording.listener_errors import listener_errors
from swarmproof.load.fleet.recording.script_exceptions import is_ours, is_users_file
from swarmproof.load.locust_adapter.http_clients.in_flight import waiting_greenlets
from swarmproof.records.measurements.evidence import Evidence
from swarmproof.records.run.load_kinds import UNFINISHED_CHECK

#: How long the end of a test waits for them. A supervisor allows Locust several times as long to stop.
_GRACE_S: Final = 3.0
_POLL_S: Final = 0.05

_FUNCTIONS: Final = (ast.FunctionDef, ast.AsyncFunctionDef, ast.Lambda)
_LOOPS: Final = (ast.While, ast.For, ast.AsyncFor)

#: By their ids. The garbage collector cannot list them, because most objects are frozen.
_greenlets: Final[WeakValueDictionary[int, Any]] = WeakValueDictionary()


class _Scope(NamedTuple):
    """A function of the script, and what its names refer to."""

    code: CodeType
    names: Mapping[str, Any]
    owner: Any


class PendingChecks:
    """Those of one process at the end of one test."""

    def __init__(self) -> None:
        #: Greenlets that were in a request when the load ended, or have passed their check since.
        self._settled: set[Any] = set()

    def wait(self) -> None:
        """Give them time to finish. Call it when the users have stopped, while requests are still recorded."""
        self._settled = {*waiting_greenlets(), *(one for one in _running() if _is_in_our_client(one))}
        pending, deadline = dict(self._find(_running())), time.monotonic() + _GRACE_S
        while pending and time.monotonic() < deadline:
            gevent.sleep(_POLL_S)
            left = dict(self._find(pending))
            self._settled |= pending.keys() - left.keys()
            pending = left

    def report(self) -> None:
        """Observe those that are still pending. Call it once, as late as the verdict allows."""
        codes = [code for _, code in self._find(_running())]

        def note(evidence: Evidence) -> None:
            for code in codes:
                where = f"{code.co_qualname} ({Path(code.co_filename).name}:{code.co_firstlineno})"
                text = f"{where} had not reached its assert {_GRACE_S:g} s after the load; wait for it in `test_stop`"
                evidence.observe(UNFINISHED_CHECK, code.co_name, text)

        listener_errors.record(note)

    def _find(self, greenlets: Iterable[Any]) -> Iterator[tuple[Any, CodeType]]:
        for greenlet in greenlets:
            if greenlet and greenlet not in self._settled and (code := _pending_in(greenlet)):
                yield greenlet, code


def _running() -> list[Any]:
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


def _pending_in(greenlet: Any) -> CodeType | None:
    """Return the function in which this greenlet has yet to reach an `assert`."""
    frames = _frames(greenlet)[::-1]
    own = [frame for frame in frames if is_users_file(frame.f_code.co_filename)]
    for frame in own:
        scope = _Scope(frame.f_code, {**frame.f_globals, **frame.f_locals}, frame.f_locals.get("self"))
        nodes, line = _nodes(scope.code), frame.f_lineno
        loop_ends = [end for one in nodes if isinstance(one, _LOOPS) and one.lineno <= line <= (end := _end(one))]
        ahead = [one for one in nodes if _end(one) > max(loop_ends, default=line)]
        if not loop_ends:  # it may be evaluating an assert; a call that it is in is judged by the next frame
            ahead += [one for one in nodes if isinstance(one, ast.Assert) and _end(one) == line]
        if _is_single_check(scope, ahead):
            return scope.code
        if loop_ends:
            return None
    if not own and (waiting := _scope_of(_scheduled(greenlet, frames))):
        return waiting.code if _is_single_check(waiting, _nodes(waiting.code)) else None
    return None


def _scheduled(greenlet: Any, frames: list[FrameType]) -> Any:
    """Return the function that a `Timer` or `spawn_later` is waiting to call."""
    for frame in frames:
        if frame.f_code is threading.Timer.run.__code__:
            timer = frame.f_locals["self"]
            return None if timer.finished.is_set() else timer.function
    return None if frames else vars(greenlet).get("_run")


def _is_single_check(scope: _Scope, nodes: Iterable[ast.AST]) -> bool:
    """Whether these nodes lead to an `assert`. A function that names itself, to set its next timer, is a monitor."""
    return scope.code.co_name not in scope.code.co_names + scope.code.co_freevars and _asserts(scope, nodes, set())


def _asserts(scope: _Scope, nodes: Iterable[ast.AST], seen: set[CodeType]) -> bool:
    """Whether one of these nodes is an `assert`, or calls a function of the script that leads to one."""
    seen.add(scope.code)
    for node in nodes:
        if isinstance(node, ast.Assert):
            return True
        called = _scope_of(_resolve(node.func, scope)) if isinstance(node, ast.Call) else None
        if called and called.code not in seen and _asserts(called, _nodes(called.code), seen):
            return True
    return False


def _resolve(node: ast.AST, scope: _Scope) -> Any:
    """Return what a dotted name refers to, without running any code of the script."""
    if isinstance(node, ast.Name):
        return scope.owner if node.id == "self" else scope.names.get(node.id)
    if isinstance(node, ast.Attribute):
        owner = _resolve(node.value, scope)
        found = inspect.getattr_static(owner, node.attr, None)
        return found.__get__(owner) if isinstance(found, FunctionType) and owner is not None else found
    return None


def _scope_of(function: Any) -> _Scope | None:
    if isinstance(function, functools.partial):
        function = function.func
    owner = None
    if inspect.ismethod(function):
        owner, function = function.__self__, function.__func__
    if not isinstance(function, FunctionType) or not is_users_file(function.__code__.co_filename):
        return None
    names = dict(function.__globals__)
    for name, cell in zip(function.__code__.co_freevars, function.__closure__ or (), strict=True):
        with contextlib.suppress(ValueError):  # it has no value yet
            names[name] = cell.cell_contents
    return _Scope(function.__code__, names, names.get("self") if owner is None else owner)


@functools.lru_cache(maxsize=1024)
def _nodes(code: CodeType) -> tuple[ast.AST, ...]:
    """The syntax of a function, without that of the functions that it defines. Empty if its source is gone."""
    try:
        tree = ast.parse("".join(linecache.getlines(code.co_filename)))
    except (SyntaxError, ValueError):
        return ()
    for node in ast.walk(tree):
        if isinstance(node, _FUNCTIONS) and getattr(node, "name", "<lambda>") == code.co_name:
            first = min(one.lineno for one in (node, *getattr(node, "decorator_list", ())))
            if first == code.co_firstlineno:
                return tuple(_below(node))
    return ()


def _below(node: ast.AST) -> Iterator[ast.AST]:
    for child in ast.iter_child_nodes(node):
        if not isinstance(child, _FUNCTIONS):
            yield child
            yield from _below(child)


def _end(node: ast.AST) -> int:
    return getattr(node, "end_lineno", None) or 0


# On import, because a locustfile may start its threads before the first test.
gevent.Greenlet.add_spawn_callback(lambda greenlet: _greenlets.__setitem__(id(greenlet), greenlet))
