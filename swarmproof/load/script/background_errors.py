"""Counts the exceptions that end greenlets, threads, futures and asyncio tasks, of which Locust hears nothing.

The script may still fetch such an exception, as with `greenlet.get()`. It then counts only if it leaves a task. So each
one is kept until it is raised again, which gives it a new traceback, or until nobody can fetch it any more.

Reading `greenlet.exception` and using `link_exception` cannot be observed, so they do not count as fetching it.
"""

import functools
import time
import traceback
import weakref
from collections import deque
from collections.abc import Callable
from dataclasses import dataclass
from types import FrameType, TracebackType
from typing import Any, Final

import gevent

from swarmproof.core.portable.text import with_slashes
from swarmproof.core.script_objects import attribute_of
from swarmproof.load.locust_adapter.frames import is_locusts
from swarmproof.load.locust_adapter.http_clients.raised_blocks import withdraw_successes
from swarmproof.load.locust_adapter.listeners import ENDINGS
from swarmproof.load.locust_adapter.runtime.exceptions import (
    watch_asyncio,
    watch_futures,
    watch_greenlets,
    watch_pools,
    watch_threads,
)
from swarmproof.load.locust_adapter.runtime.internal_errors import attempt, guarded
from swarmproof.load.script.listener_errors import listener_errors
from swarmproof.load.script.raised_calls import unreported_failure
from swarmproof.load.script.repeated_tracebacks import repeated_tracebacks
from swarmproof.load.script.script_exceptions import (
    ScriptException,
    is_ours,
    is_users,
    is_users_file,
    lacked_setup,
    place_of,
    second_of_loss,
)
from swarmproof.load.tracking.exception_state import exception_state
from swarmproof.load.tracking.internal_errors import internal_errors, is_internal
from swarmproof.records.measurements.evidence import Place

#: Exceptions that wait to be fetched. Each keeps its frames alive; beyond this number the oldest is counted.
_MAX_PENDING: Final = 2_000
#: Fetching is noticed once a second, so its delay is known to about this.
_SLACK_S: Final = 2.0
#: Packages that only start or call the code whose exception it is.
_RUNNERS: Final = frozenset({"gevent", "threading", "concurrent", "asyncio", "functools", "contextlib"})
#: The web UI's server reports broken connections of browsers, which are not part of the test.
_SERVERS: Final = frozenset({"gevent.pywsgi", "gevent.baseserver", "gevent.server"})


@dataclass(slots=True)
class _Failure:
    error: BaseException
    tb: TracebackType | None
    #: Returns the greenlet or future from which it can be fetched; None once that is gone.
    holder: Callable[[], Any]
    at_s: float
    #: With these defaults, an exception whose origin could not be determined counts as the script's.
    loss_s: int | None = None
    is_spawned_by_script: bool = True
    is_task: bool = False
    lacks_setup: bool = False

    @property
    def is_handled(self) -> bool:
        if self.error.__traceback__ is not self.tb or exception_state(self.error).is_seen:
            return True
        # asyncio notes whether a task's exception was fetched, and reports it itself when the task is collected.
        return self.is_task and not getattr(self.holder(), "_log_traceback", False)

    @property
    def place(self) -> Place:
        return place_of(self.error, self.tb)


class BackgroundErrors:
    """The uncaught exceptions of one process. `add` may be called from any thread."""

    def __init__(self) -> None:
        self._pending: deque[_Failure] = deque()
        #: The longest time after which an exception from each place was fetched.
        self._fetched_after_s: dict[Place, float] = {}
        self._hub: Any = None
        #: Is offered each `sys.exit` of the script outside the main greenlet, and returns whether it ends the run.
        self.on_exit: Callable[[SystemExit], bool] = lambda _: False

    def watch(self) -> None:
        """Install the hooks, once. They leave the exit codes alone."""
        if self._hub is None:
            self._hub = gevent.get_hub()
            watch_greenlets(self.add, lambda error, tb: _has_frame(tb, is_users) and self.on_exit(error))
            # A library's finalizer says nothing about the test.
            watch_threads(
                self.add, lambda tb: _has_frame(tb, is_users) or _has_frame(tb, is_ours), repeated_tracebacks.is_shown
            )
            watch_futures(self.add, _note_fetched)
            watch_pools(self.add)
            watch_asyncio(self.add)

    @guarded
    def add(self, error: BaseException | None, holder: Any = None) -> None:
        """Note an exception that has ended something. Without `holder`, it cannot be fetched."""
        if not isinstance(error, Exception | gevent.Timeout) or isinstance(error, ENDINGS):
            return
        try:
            held: Callable[[], Any] = weakref.ref(holder)
        except TypeError:  # None; or a job of gevent's thread pool, whose result is not at hand
            held = functools.partial(_constant, None if holder is None else True)
        failure = _Failure(error, error.__traceback__, held, time.monotonic())
        self._pending.append(failure)
        if len(self._pending) > _MAX_PENDING:
            self._hub.loop.run_callback_threadsafe(self._trim)
        if is_internal(error):
            exception_state(error).is_seen = True
        failure.loss_s, failure.is_task = second_of_loss(), attribute_of(holder, "_log_traceback") is not None
        failure.is_spawned_by_script, failure.lacks_setup = _by_script(holder), lacked_setup()

    def count_abandoned(self) -> None:
        """Count the exceptions that nobody can fetch any more. Call it once a second."""
        for _ in range(len(self._pending)):
            if not self._pending:  # counting may yield to another caller
                break
            failure = self._pending.popleft()
            is_held = failure.holder() is not None
            if failure.is_handled:
                place, delay_s = failure.place, time.monotonic() - failure.at_s
                self._fetched_after_s[place] = max(delay_s, self._fetched_after_s.get(place, 0.0))
            elif is_held:
                self._pending.append(failure)
            else:
                _count(failure)

    def forgive_recent(self) -> None:
        """When the users are told to stop: drop the exceptions that they were about to fetch, like earlier ones."""
        self.count_abandoned()
        now_s = time.monotonic()
        for failure in self._pending.copy():
            delay_s = self._fetched_after_s.get(failure.place)
            if delay_s is not None and now_s - failure.at_s <= delay_s + _SLACK_S:
                exception_state(failure.error).is_seen = True

    def count_all(self) -> None:
        """At the end of a test: count every exception that has not been fetched."""
        self._trim(0)
        self._fetched_after_s.clear()

    def count_asserts(self) -> None:
        """After the load: count the failed asserts that have not been fetched. Other errors no longer concern it."""
        for failure in self._pending.copy():
            if isinstance(failure.error, AssertionError) and not failure.is_handled:
                _count(failure)

    def take_since(self, since_s: float) -> BaseException | None:
        """Fetch the script's exceptions since a monotonic time, and return one of them, preferably a failed assert."""
        errors = [
            one.error
            for one in self._pending.copy()
            if one.at_s >= since_s
            and not one.is_handled
            and (one.is_spawned_by_script or any(is_users(frame) for frame, _ in traceback.walk_tb(one.tb)))
        ]
        for error in errors:
            exception_state(error).is_seen = True
        return min(errors, key=lambda error: not isinstance(error, AssertionError), default=None)

    def _trim(self, kept: int = _MAX_PENDING) -> None:
        while len(self._pending) > kept:
            failure = self._pending.popleft()
            if not failure.is_handled:
                _count(failure)


def _constant(value: Any) -> Any:
    return value


def _package(frame: FrameType) -> str:
    return str(frame.f_globals.get("__name__")).partition(".")[0]


def _by_script(greenlet: Any) -> bool:
    """Whether the script started this greenlet, as in `pool.spawn(self.client.get, url)`."""
    frame = attribute_of(greenlet, "spawning_stack")
    while frame is not None and "/gevent/" in with_slashes(frame.f_code.co_filename):
        frame = frame.f_back
    return frame is not None and is_users_file(frame.f_code.co_filename)  # gevent's copies of frames have no globals


def _count(failure: _Failure) -> None:
    exception_state(failure.error).is_seen = True
    raised = ScriptException.of(failure.error)
    if attempt(lambda: _classify(raised, failure), True):
        listener_errors.record(raised.add_to)


def _classify(raised: ScriptException, failure: _Failure) -> bool:
    """Fill in `raised`, and return whether the exception counts as one of the script."""
    error, tb = failure.error, failure.tb
    while tb is not None and tb.tb_next is not None and _package(tb.tb_frame) in _RUNNERS:
        if tb.tb_frame.f_globals.get("__name__") in _SERVERS:
            return False
        tb = tb.tb_next
    is_scripts = any(is_users(frame) for frame, _ in traceback.walk_tb(tb))
    began_in_generator = tb is not None and (is_ours(tb.tb_frame) or is_locusts(tb.tb_frame))
    place, loss_s = place_of(error, tb, lacks_setup=is_scripts and failure.lacks_setup), failure.loss_s
    if not is_scripts:
        place = place._replace(is_check=False)  # a library's assert is not a check of the server
        if isinstance(error, OSError | EOFError):  # a client's own thread has lost its connection
            loss_s = int(failure.at_s)
    withdraw_successes(error)
    raised.place, raised.loss_s = place, loss_s
    if is_scripts or failure.is_spawned_by_script:
        if how := unreported_failure(error, follows_failure=loss_s is not None):
            raised.call = how, int(failure.at_s)
    elif began_in_generator:
        internal_errors.add(error)
        return False
    return True


def _has_frame(tb: TracebackType | None, matches: Callable[[FrameType], bool]) -> bool:
    return any(matches(frame) for frame, _ in traceback.walk_tb(tb))


@guarded
def _note_fetched(error: BaseException, caller: FrameType) -> None:
    if _package(caller) not in _RUNNERS and not is_ours(caller):
        exception_state(error).is_seen = True


background_errors: Final = BackgroundErrors()
