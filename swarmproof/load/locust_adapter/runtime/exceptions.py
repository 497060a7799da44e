"""Reports the exceptions that end greenlets, threads, futures and asyncio tasks. Call each function once."""

import functools
import logging
import sys
import threading
from collections.abc import Callable
from concurrent.futures import Future
from types import FrameType, TracebackType
from typing import Any

import gevent
from gevent.hub import Hub

from swarmproof.load.locust_adapter.patches import Function, around, wrap
from swarmproof.load.locust_adapter.runtime.internal_errors import attempt

#: Takes the exception and, if the script can still fetch it, what holds it.
Report = Callable[..., None]
#: Decides whether a traceback is printed.
IsShown = Callable[[BaseException | None, TracebackType | None], bool]


def watch_greenlets(report: Report, defers_exit: Callable[[SystemExit, TracebackType | None], bool]) -> None:
    """The hub hears of greenlets, its callbacks and timers, and the jobs of its thread pool."""

    @around(Hub, "handle_error")
    def handle(original: Function, hub: Any, context: Any, *raised: Any) -> None:
        _, error, trace = raised
        if isinstance(error, SystemExit) and attempt(lambda: defers_exit(error, trace), False):
            return
        if not isinstance(error, hub.NOT_ERROR):
            report(error, context if isinstance(context, gevent.Greenlet | tuple) else None)
        original(hub, context, *raised)


@functools.cache
def filter_greenlet_tracebacks(is_shown: IsShown) -> None:
    @around(Hub, "print_exception")
    def print_if_shown(original: Function, hub: Any, context: Any, *raised: Any) -> None:
        _, error, trace = raised
        if not isinstance(error, BaseException) or attempt(lambda: is_shown(error, trace), True):
            original(hub, context, *raised)


def watch_threads(report: Report, matters: Callable[[TracebackType | None], bool], is_shown: IsShown) -> None:
    """`matters` selects among the exceptions of finalizers, and of threads that `_thread` started."""

    @around(threading, "excepthook")
    def on_thread(original: Function, arguments: Any) -> None:
        report(error := arguments.exc_value)
        if isinstance(error, SystemExit) or attempt(lambda: is_shown(error, arguments.exc_traceback), True):
            original(arguments)

    @around(sys, "unraisablehook")
    def on_unraisable(original: Function, arguments: Any) -> None:
        if attempt(lambda: matters(arguments.exc_traceback), True):
            report(arguments.exc_value)
        original(arguments)


def watch_futures(report: Report, on_fetch: Callable[[BaseException, FrameType], None]) -> None:
    """`on_fetch` is given what `Future.exception` returns, and its caller."""

    @around(Future, "set_exception")
    def set_exception(original: Function, future: Future[Any], exception: BaseException | None) -> None:
        if exception is not None and (exception.__traceback__ or exception.__cause__):  # not just made to end a wait
            report(exception, future)
        original(future, exception)

    def fetching(original: Function) -> Function:
        def exception(future: Future[Any], timeout: float | None = None) -> Any:
            if (error := original(future, timeout)) is not None:
                on_fetch(error, sys._getframe(1))
            return error

        return exception

    def logged(record: logging.LogRecord) -> bool:
        report(record.exc_info[1] if record.exc_info else None, None)
        return True

    wrap(Future, "exception", fetching)
    logging.getLogger("concurrent.futures").addFilter(logged)  # it only logs what a future's callback raises


def watch_pools(report: Report) -> None:
    """The pools of `multiprocessing` keep a job's exception in its result, until `get` or an iteration raises it."""
    from multiprocessing import pool  # a plain load test need not wait for this import

    def set_result(original: Function, result: Any, index: int, outcome: tuple[bool, Any]) -> None:
        has_succeeded, value = outcome
        # A map raises only its first exception, so a script that handles that one has handled them all.
        if not has_succeeded and getattr(result, "_success", True):
            report(value, result)
        original(result, index, outcome)

    for owner in (pool.ApplyResult, pool.MapResult, pool.IMapIterator, pool.IMapUnorderedIterator):
        around(owner, "_set")(set_result)


def watch_asyncio(report: Report) -> None:
    """asyncio reports a task's exception only when the task is collected, which may be never."""
    import asyncio  # a plain load test need not wait for this import

    def on_done(task: Any) -> None:
        if task._log_traceback:  # `exception()` would count as fetching it
            report(task._exception, task)

    @around(asyncio.BaseEventLoop, "create_task")
    def create_task(original: Function, *arguments: Any, **named: Any) -> Any:
        task = original(*arguments, **named)
        task.add_done_callback(on_done)
        return task

    @around(asyncio.BaseEventLoop, "default_exception_handler")
    def handle(original: Function, loop: Any, context: dict[str, Any]) -> None:
        report(context.get("exception"))
        original(loop, context)
