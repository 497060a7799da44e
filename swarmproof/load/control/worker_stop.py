"""Stops the workers' users while a master's `test_stop` listeners wait for something.

A master that quits tells its workers only after those listeners. Until then their users would go on, meet the clean-up,
and add requests to a measured period that has ended. The timer is in the worker, because a listener may block the
master's event loop, as a database driver does.
"""

from typing import Any, Final

import gevent
from gevent.event import Event
from locust.env import Environment
from locust.runners import STATE_RUNNING, STATE_SPAWNING, MasterRunner, WorkerRunner

from swarmproof.load.locust_adapter.environment.parts import runner_of
from swarmproof.load.locust_adapter.listeners import after_listeners, prepend_listener
from swarmproof.load.locust_adapter.run_time import ignore_spawn_jobs

_LISTENERS_BEGIN: Final = "swarmproof_test_stop_begins"
_LISTENERS_END: Final = "swarmproof_test_stop_ends"
#: Listeners that return sooner leave Locust's order of events as it is.
_AFTER_S: Final = 0.1


class WorkerStop:
    """Create it at `init`, in every process."""

    def __init__(self, environment: Environment) -> None:
        self._runner, events = runner_of(environment), environment.events
        self._has_announced = False
        self._timer: Any = None
        self._listeners_ended = Event()
        if isinstance(self._runner, WorkerRunner):
            self._runner.register_message(_LISTENERS_BEGIN, self._start_timer)
            self._runner.register_message(_LISTENERS_END, self._end_timer)
            ignore_spawn_jobs(self._runner, lambda: self._timer is not None)  # the master continues its ramp
        elif isinstance(self._runner, MasterRunner):
            prepend_listener(events.test_stop, self._announce_begin)
            after_listeners(events.test_stop, self._announce_end)

    def _announce_begin(self, **_: Any) -> None:
        self._has_announced = bool(self._runner.user_count)
        if self._has_announced:
            self._runner.send_message(_LISTENERS_BEGIN)

    def _announce_end(self, **_: Any) -> None:
        if self._has_announced:
            self._runner.send_message(_LISTENERS_END)

    def _start_timer(self, **_: Any) -> None:
        self._listeners_ended.clear()
        self._timer = gevent.spawn(self._stop_users_if_late)

    def _stop_users_if_late(self) -> None:
        if not self._listeners_ended.wait(_AFTER_S) and self._runner.state in (STATE_SPAWNING, STATE_RUNNING):
            self._runner.stop()

    def _end_timer(self, **_: Any) -> None:
        """The next message is `quit`, which must wait until the users have stopped."""
        self._listeners_ended.set()
        if self._timer is not None:
            self._timer.join()
            self._timer = None
