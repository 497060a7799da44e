"""Takes the internal errors of all processes to the run directory, by a way that needs none of the other records.

A worker adds them to Locust's reports, and the master or local runner appends them to the observations.
"""

import weakref
from collections.abc import Callable, Iterable
from contextlib import suppress
from typing import Any, Final

import gevent
from locust import User
from locust.env import Environment

from swarmproof.core.exit_codes import EXIT_HARNESS
from swarmproof.core.redaction import redact
from swarmproof.load.locust_adapter.environment.parts import runner_of
from swarmproof.load.locust_adapter.listeners import after_listeners, prepend_listener
from swarmproof.load.locust_adapter.runtime.internal_errors import guarded
from swarmproof.load.locust_adapter.users import STOPPING, WAITING, set_state, state_of
from swarmproof.load.tracking.greenlet_state import greenlet_state
from swarmproof.load.tracking.internal_errors import internal_errors
from swarmproof.records.run.internal_errors import InternalError
from swarmproof.records.run.observations import append_observation
from swarmproof.records.run_directory import RunDirectory

_REPORT_KEY: Final = "swarmproof_internal_errors"
_SURVIVORS_EVERY_S: Final = 1.0


def send_to_master(environment: Environment) -> None:
    """In a worker. Call it after adding our other listeners of the report, so that it includes their errors."""

    def add_to_report(data: dict[str, Any], **_: Any) -> None:
        if errors := internal_errors.take():
            data[_REPORT_KEY] = [(error.line, redact(error.text), error.remedy) for error in errors]

    environment.events.report_to_master.add_listener(add_to_report)
    _stop_surviving_users(environment)


def _stop_surviving_users(environment: Environment) -> None:
    """An error that is raised while a user is killed takes the place of the kill, so Locust would wait for ever."""
    timer = gevent.get_hub().loop.timer(_SURVIVORS_EVERY_S, _SURVIVORS_EVERY_S, ref=False)

    def stop_after_error(users: Iterable[weakref.ref[User]]) -> None:
        for reference in users if internal_errors.has_any else ():
            if (user := reference()) is not None:
                _stop_before_next_task(user)

    def on_test_stopping(**_: Any) -> None:
        greenlets = runner_of(environment).user_greenlets  # a kill clears their `args`
        users = [weakref.ref(one.args[0]) for one in greenlets if one.args and isinstance(one.args[0], User)]
        if not timer.active:
            timer.start(stop_after_error, users)

    environment.events.test_stopping.add_listener(on_test_stopping)
    prepend_listener(environment.events.test_stop, lambda **_: timer.stop())


@guarded
def _stop_before_next_task(user: User) -> None:
    if state_of(user) == WAITING:  # perhaps for a task that the stopped scheduler will never start
        user.greenlet.kill(block=False)
    set_state(user, STOPPING)
    if (slot := greenlet_state(user.greenlet).slot) is not None and slot.visitor is not None:
        set_state(slot.visitor, STOPPING)


class ErrorReports:
    """In a master or local runner. `end_load` is called after an error, because the planned end may never come."""

    def __init__(self, environment: Environment, end_load: Callable[[], None]) -> None:
        self._end_load = end_load
        self._loop = gevent.get_hub().loop
        self._run: RunDirectory | None = None
        self._is_testing = False
        #: By line. Until a test has a directory they wait here, and afterwards they keep a fleet from repeating them.
        self._errors: dict[str, InternalError] = {}
        internal_errors.on_new = self._take
        prepend_listener(environment.events.worker_report, self._on_worker_report)
        prepend_listener(environment.events.test_start, self._on_test_start)
        prepend_listener(environment.events.test_stopping, self._on_test_stopping)
        after_listeners(environment.events.quit, self._on_quit)
        _stop_surviving_users(environment)

    def expect_test(self) -> None:
        """Keep further errors for the test that is starting."""
        if self._run is not None:
            self._run, self._errors = None, {}

    def write_to(self, run: RunDirectory | None) -> None:
        waiting, self._run, self._errors = list(self._errors.values()), run, {}
        self._add([*waiting, *internal_errors.take()])

    def _on_test_start(self, **_: Any) -> None:
        self._is_testing = True

    def _on_test_stopping(self, **_: Any) -> None:
        self._is_testing = False

    def _take(self) -> None:
        self._add(internal_errors.take())

    def _on_worker_report(self, data: dict[str, Any], **_: Any) -> None:
        self._add([InternalError(*map(str, fields)) for fields in data.get(_REPORT_KEY, ())])

    def _add(self, errors: list[InternalError]) -> None:
        for error in errors:
            if self._errors.setdefault(error.line, error) is not error:
                continue
            if self._run is not None:
                with suppress(OSError):  # the exit code still shows it
                    append_observation(self._run, error.observation())
            if self._is_testing:  # even if the error has kept the test from getting a directory
                self._loop.run_callback_threadsafe(self._end_load)

    def _on_quit(self, exit_code: int = 0, **_: Any) -> None:
        """An error may also come after the verdict, or in a test that gets none."""
        if self._errors and not exit_code:
            raise SystemExit(EXIT_HARNESS)
