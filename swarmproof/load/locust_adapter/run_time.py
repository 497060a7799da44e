"""Counts the run time, and the time of a load shape, from the start of the users or of their schedule.

Locust starts these clocks before `test_start`, so its listeners, and those of the workers, would use up a part of the
load. Locust has no hook for its timer: it is recognized among the calls of `gevent.spawn_later`.
"""

import logging
import math
import signal
import time
from collections.abc import Callable
from importlib import import_module
from typing import Any, Final, Protocol

import gevent
from gevent.event import AsyncResult
from locust.env import Environment
from locust.runners import MasterRunner, Runner, WorkerRunner
from locust.web import WebUI

from swarmproof.load.locust_adapter.channel.master_messages import master_messages
from swarmproof.load.locust_adapter.environment.parts import options_of, runner_of
from swarmproof.load.locust_adapter.patches import replace

#: A run time also ends a test whose listeners never return. They get this long, or the run time if that is longer.
#: A worker that spends more in a listener misses its master's heartbeats, and quits anyway.
SETUP_WITHIN_S: Final = 60.0
#: Locust asks a shape for its users at this interval.
SHAPE_TICK_S: Final = 1.0
#: The functions that Locust schedules for the end of the run time, by module.
ENDINGS: Final = {"locust.main": "stop_and_optionally_quit", "locust.web": "_stop_runners"}

logger = logging.getLogger("swarmproof.fleet")


class ScheduledLoad(Protocol):
    """A load that starts the clock itself, and needs time to end."""

    def limit(self, run_time_s: float) -> None: ...

    def wait(self) -> bool:
        """Wait for its end, and return whether the test still has to be stopped."""


class RunTimer:
    """The start of the users in a master or a local runner. `on_start` gets it in monotonic nanoseconds."""

    def __init__(
        self, environment: Environment, on_start: Callable[[int], None], on_timeout: Callable[[str], None]
    ) -> None:
        self._environment, self._on_start, self._on_timeout = environment, on_start, on_timeout
        self._start: Any = AsyncResult()  # of the current test, or of the next one
        self._listeners_done_ns = 0
        self._held_until_s = -math.inf
        self._scheduled: ScheduledLoad | None = None
        self._run_time_s = 0.0

    @property
    def has_started(self) -> bool:
        return bool(self._start.ready())

    @property
    def has_expired(self) -> bool:
        """Whether the current test has reached its run time, so that this timer will end it."""
        return self.has_started and 0 < self._run_time_s * 1e9 <= time.monotonic_ns() - self._start.get()

    def install(self) -> None:
        """Call it at `init`."""
        runner, events = runner_of(self._environment), self._environment.events
        start = runner.start
        fire: Callable[..., None] = events.test_start.fire

        def fire_test_start(**arguments: Any) -> None:
            if self.has_started:  # the previous test ended without `test_stopping`
                self._on_test_stopping()
            pending = self._start
            fire(**arguments)
            if pending.ready():  # stopped meanwhile
                return
            self._listeners_done_ns = time.monotonic_ns()
            if not (isinstance(runner, MasterRunner) and runner.target_user_count):
                self.note_start(self._listeners_done_ns)

        def start_and_hold_shape(*arguments: Any, **keywords: Any) -> None:
            pending = None if self.has_started else self._start
            start(*arguments, **keywords)
            is_shape = gevent.getcurrent() is runner.shape_greenlet
            if is_shape and pending is not None and (start_ns := pending.wait(SETUP_WITHIN_S)):
                _sleep_until(start_ns + SHAPE_TICK_S * 1e9)

        replace(events.test_start, "fire", fire_test_start)
        replace(runner, "start", start_and_hold_shape)
        if isinstance(runner, MasterRunner):
            master_messages(self._environment).observe("spawning_complete", self._on_spawning_complete)
        events.test_stopping.add_listener(self._on_test_stopping)
        for name, ending in ENDINGS.items():
            locust_module = import_module(name)
            replace(locust_module, "gevent", _Gevent(ending, self._replace_timer))

    def _on_spawning_complete(self, _worker: str, msg: Any) -> None:
        """For workers that do not announce their users earlier (see `before_first_users`)."""
        if msg.data.get("user_count"):
            self.note_start(time.monotonic_ns())

    def hold(self) -> None:
        """Let `after` wait for the start of the users without a limit, until `release`."""
        self._held_until_s = math.inf

    def release(self, *, will_start: bool) -> None:
        self._held_until_s = time.monotonic()
        if not will_start:
            self._on_test_stopping()

    def follow(self, scheduled: ScheduledLoad) -> None:
        """Let this test begin at `begin`, and not with its first users. Call it during `test_start`."""
        self._scheduled = scheduled
        if self._run_time_s:
            scheduled.limit(self._run_time_s)

    def note_start(self, start_ns: int) -> None:
        """Users have started."""
        if self._scheduled is None:
            self.begin(start_ns)

    def begin(self, start_ns: int) -> None:
        """Start the clock. Only the first call in a test counts."""
        if self.has_started or not self._listeners_done_ns:
            return
        start_ns = max(start_ns, self._listeners_done_ns)
        self._start.set(start_ns)
        if shape := self._environment.shape_class:
            shape.start_time = time.perf_counter() - (time.monotonic_ns() - start_ns) / 1e9
        self._on_start(start_ns)

    def after(self, run_time_s: float, end: Callable[[], None]) -> Any:
        """Call `end` when the users have run for so long, counted from now at the earliest. Returns the greenlet."""
        start, armed_ns, limit_s = self._start, time.monotonic_ns(), max(SETUP_WITHIN_S, run_time_s)
        self._run_time_s = run_time_s
        if self._scheduled:
            self._scheduled.limit(run_time_s)

        def wait_and_end() -> None:
            start_ns = start.wait(limit_s)
            while not start_ns and (left_s := self._held_until_s + limit_s - time.monotonic()) > 0:
                start_ns = start.wait(min(left_s, limit_s))
            if start_ns:
                scheduled = self._scheduled
                _sleep_until(max(start_ns, armed_ns) + run_time_s * 1e9)
                is_stopped = scheduled is not None and not (start is self._start and scheduled.wait())
                if is_stopped and options_of(self._environment).headless:  # and so it is quitting already
                    return
            else:
                problem = (
                    f"no user started within {limit_s:g} s; check that the test_start listeners return, "
                    "and move long preparations into a @setup, which has no time limit"
                )
                logger.error("%s", problem)
                self._on_timeout(problem)
            end()

        return gevent.spawn(wait_and_end)

    def _replace_timer(self, run_time_s: float, end: Callable[[], None]) -> Any:
        if self._environment.shape_class:  # Locust sets this timer after the shape has ended
            return gevent.spawn_later(run_time_s, end)
        return self.after(run_time_s, end)

    def _on_test_stopping(self, **_: Any) -> None:
        if not self.has_started:  # stopped before its users started, which is no timeout
            self._start.set(time.monotonic_ns())
        self._start, self._listeners_done_ns = AsyncResult(), 0
        self._scheduled, self._run_time_s = None, 0.0


class _Gevent:
    """Replaces `gevent` in one module of Locust, and diverts the timer of the function named `ending`."""

    def __init__(self, ending: str, timer: Callable[..., Any]) -> None:
        self._ending, self._timer = ending, timer

    def __getattr__(self, name: str) -> Any:
        return getattr(gevent, name)

    def spawn_later(self, seconds: float, function: Any, *arguments: Any, **keywords: Any) -> Any:
        is_ending = getattr(function, "__name__", "") == self._ending
        return (self._timer if is_ending else gevent.spawn_later)(seconds, function, *arguments, **keywords)


def end_test(environment: Environment, is_stopping: Callable[[], bool]) -> None:
    """End a test as Locust does at its run time: quit unless there is a web UI, and follow `--autoquit`."""
    runner, options = runner_of(environment), options_of(environment)
    if runner.shape_greenlet and not is_stopping():
        runner.shape_greenlet.kill()
        gevent.sleep(0)  # if Locust has started the shape by itself, it now ends the test
    if is_stopping():
        return
    if environment.web_ui is None:
        runner.quit()
        return
    runner.stop()
    if options.autostart and options.autoquit != -1:
        gevent.sleep(options.autoquit)
        runner.quit()
        environment.web_ui.stop()


def keep_web_timer(web_ui: WebUI, is_kept: Callable[[], bool]) -> None:
    """Let the run time continue when `is_kept()`. Locust cancels it at each `/swarm`, even one that only adds users."""
    cancel: Callable[[], None] = web_ui._cancel_run_time_timer
    replace(web_ui, "_cancel_run_time_timer", lambda: None if is_kept() else cancel())


def handle_sigterm_in_shape(runner: Runner, end: Callable[[], None]) -> None:
    """Call `end` on SIGTERM while a shape runs. Headless Locust installs its handler only afterwards, and would die."""
    start_shape = runner.start_shape

    def start_with_handler() -> None:
        start_shape()
        gevent.signal_handler(signal.SIGTERM, lambda: end() if runner.shape_greenlet else None)

    replace(runner, "start_shape", start_with_handler)


def before_first_users(worker: WorkerRunner, announce: Callable[[], None]) -> None:
    """Call `announce` whenever a worker without users is about to start some."""
    start_worker = worker.start_worker

    def announce_and_start(user_classes_count: dict[str, int], **keywords: Any) -> None:
        if any(user_classes_count.values()) and not worker.user_count:
            announce()
        start_worker(user_classes_count, **keywords)

    replace(worker, "start_worker", announce_and_start)


def ignore_spawn_jobs(worker: WorkerRunner, is_ignored: Callable[[], bool]) -> None:
    """Leave a worker's number of users unchanged by the master's jobs that arrive while `is_ignored()`."""
    start_worker = worker.start_worker

    def start_unless_ignored(user_classes_count: dict[str, int], **keywords: Any) -> None:
        if not is_ignored():
            start_worker(user_classes_count, **keywords)

    replace(worker, "start_worker", start_unless_ignored)


def _sleep_until(due_ns: float) -> None:
    gevent.sleep(max(0.0, (due_ns - time.monotonic_ns()) / 1e9))
