"""Takes one user of each class through its hooks and tasks.

The classes start one after another. As in a run, one may depend on another: so the next starts early if a step waits,
and no user stops before all have run their tasks.
"""

import contextlib
import inspect
import sys
import time
from collections.abc import Iterator
from functools import partial
from types import FrameType
from typing import Any, Final

import gevent
from gevent.event import Event
from locust import User
from locust.exception import StopTest, StopUser

from swarmproof.load.fleet.recording.script_exceptions import is_ours, place_of
from swarmproof.load.locust_adapter.task_lists import unrunnable_functions
from swarmproof.load.locust_adapter.task_walk import TaskWalk
from swarmproof.load.rehearsal.journal import Journal, OpenStep, script_lines
from swarmproof.load.rehearsal.time_limit import Overdue, TimeLimits

#: After a step has taken this long, the next class starts.
_HEAD_START_S: Final = 1.0


class ClassRehearsal:
    """The steps of one user class."""

    def __init__(self, user_class: Any, selected: str, journal: Journal, limits: TimeLimits) -> None:
        self._class, self._name, self._journal, self._limits = user_class, user_class.__name__, journal, limits
        self._walk = TaskWalk(user_class, selected, self)
        self.has_run_tasks, self.may_stop = Event(), Event()
        self.task_names: list[str] = []
        self.is_selected = self._was_killed = False
        self._began = 0.0
        self._user: Any = None

    def wait_while_active(self) -> None:
        """Return when it has run its tasks, or one of its steps is waiting."""
        while not self.has_run_tasks.wait(_HEAD_START_S) and time.monotonic() - self._began < _HEAD_START_S:
            pass

    def run(self, runner: Any) -> None:
        """A user that stops itself is replaced for the remaining tasks."""
        try:
            while self._spawn(runner):
                before = len(self._walk.begun)
                self._user.greenlet.join()
                is_over = self.has_run_tasks.is_set() or self._was_killed
                if is_over or len(self._walk.begun) == before or not self._remaining():
                    break
        finally:
            self.has_run_tasks.set()

    def report_remaining(self) -> None:
        if self._user is None and not self.has_run_tasks.is_set():
            with self._journal.step("on_start", self._name) as step:
                step.fail("not run: the script ended the test first")
        for name in self._remaining():
            with self._journal.step(name, self._name) as step:
                step.note("not reached", was_tried=False)

    def _remaining(self) -> list[str]:
        return [] if self._user is None else self._walk.remaining(self._user)

    def _spawn(self, runner: Any) -> bool:
        with self._reporting():
            self._begin("__init__", is_optional=True)
            (user,) = runner.spawn_users({self._name: 1})
            user.run = lambda: None
            if not user.tasks and hasattr(user, "next_payload"):  # it is written for --engine
                user.tasks = [next_payload]
            self.task_names = self._walk.names(user)
            if self._journal.is_partial and not self._walk.remaining(user):
                return False
            self.is_selected = True
            if hasattr(user, "client_class") and (mistake := getattr(user, "mistake", "")):
                self._journal.current.fail(mistake)
                return False
            for name in sorted(unrunnable_functions(user)):
                self._journal.current.fail(f"Locust cannot run {name}, which is `async def` or contains `yield`")
            self._user, user.run, user.on_stop = user, self._run_user, partial(self._stop_user, user.on_stop)
            return True
        return False

    def _run_user(self) -> None:
        with self._reporting():
            self._begin("on_start", is_optional=not self._defines("on_start"))
            self._walk.run(self._user, self._journal.on_exception)

    def _stop_user(self, on_stop: Any) -> None:
        end = sys.exception()
        self._was_killed = isinstance(end, gevent.GreenletExit)  # the script has ended the test
        if isinstance(end, StopUser | StopTest) and not self.may_stop.is_set():
            place = place_of(end, end.__traceback__)
            text = f"{': '.join(filter(None, (place.exception, str(end))))} ({place.line})"
            if self._walk.begun and not isinstance(end, StopIteration):  # that is a feed without rows
                self._journal.current.note(f"the user stopped: {text}")
            elif self._walk.begun:
                self._journal.current.note(text, was_tried=False)
            else:
                self._journal.current.fail(f"the user stopped before its first task: {text}")
        self._begin("on_stop", is_optional=not self._defines("on_stop"))
        on_stop()

    def _defines(self, hook: str) -> bool:
        module = getattr(inspect.unwrap(getattr(self._class, hook)), "__module__", "")
        return module != User.__module__ and not module.startswith("swarmproof.")

    @contextlib.contextmanager
    def _reporting(self) -> Iterator[None]:
        try:
            with self.stoppable():
                yield
        except (Exception, SystemExit, gevent.Timeout) as error:
            self._journal.on_exception(error)
        finally:
            self._limits.cancel()
            self._journal.end()

    def _begin(self, name: str, *, is_optional: bool) -> None:
        self._limits.cancel()
        step = self._journal.begin(self._name, name, is_optional=is_optional)
        step.result.host, self._began = str(self._class.host or ""), time.monotonic()
        self._limits.start(partial(self._on_overdue, step))

    def _on_overdue(self, step: OpenStep, frames: list[FrameType]) -> None:
        limit = f"{self._limits.limit_s:g} s"
        if any(frame.f_code.co_name == "listen" and is_ours(frame) for frame in frames):
            step.note(f"stopped listening after {limit}")
        else:
            lines = script_lines((frame, frame.f_lineno or frame.f_code.co_firstlineno) for frame in frames)
            step.fail("\n".join([f"did not return within {limit} (--task-timeout), and was stopped", *lines]))

    # The observer of its `TaskWalk`.

    def begin(self, name: str) -> None:
        self._begin(name, is_optional=False)

    def stoppable(self) -> contextlib.AbstractContextManager[None]:
        return contextlib.suppress(Overdue)

    def after_tasks(self) -> None:
        self._limits.cancel()
        self._journal.begin(self._name, "idle", is_optional=True)
        self.has_run_tasks.set()
        self.may_stop.wait()


def next_payload(user: Any) -> None:
    user.client.request(user.next_payload(), user.request_name)


def rehearse_users(environment: Any, selected: str, journal: Journal, limit_s: float) -> None:
    """`selected` is the name of the only task to run, or ""."""
    limits, greenlets = TimeLimits(limit_s), []
    # Locust keeps the classes of the command line in no particular order.
    in_order = dict.fromkeys([*environment.available_user_classes.values(), *environment.user_classes])
    classes = [
        ClassRehearsal(user_class, selected, journal, limits)
        for user_class in in_order
        if user_class in environment.user_classes and (user_class.weight or user_class.fixed_count)
    ]
    try:
        with limits.enforced():
            for rehearsal in classes:
                greenlets.append(gevent.spawn(rehearsal.run, environment.runner))
                rehearsal.wait_while_active()
            gevent.wait([rehearsal.has_run_tasks for rehearsal in classes])
            for rehearsal, greenlet in reversed(list(zip(classes, greenlets, strict=True))):
                rehearsal.may_stop.set()
                greenlet.join()
    finally:
        gevent.killall(greenlets)
        for rehearsal in classes:
            rehearsal.report_remaining()
    if not (journal.has_failure or any(rehearsal.is_selected for rehearsal in classes)):
        names = ", ".join(dict.fromkeys(name for rehearsal in classes for name in rehearsal.task_names))
        with journal.step("tasks") as step:
            step.fail(f"there is no task {selected}; there are: {names}" if names else "no task is left to run")
