"""Stops the workers' users while a master's `test_stop` listeners wait for something.

A master that quits tells its workers only after those listeners. Until then their users would go on, meet the clean-up,
and add requests to a measured period that has ended.
"""

from typing import Any, Final

import gevent
from locust.runners import STATE_RUNNING, MasterRunner, WorkerRunner

from swarmproof.load.locust_adapter.listeners import after_listeners, prepend_listener

_STOP: Final = "swarmproof_stop_users"
#: Listeners that return sooner leave Locust's order of events as it is.
_AFTER_S: Final = 0.1


class WorkerStop:
    """Create it at `init`, in every process."""

    def __init__(self, environment: Any) -> None:
        self._runner, events = environment.runner, environment.events
        self._was_running = False
        self._timer: Any = None
        if isinstance(self._runner, WorkerRunner):
            self._runner.register_message(_STOP, self._stop_users)
        elif isinstance(self._runner, MasterRunner):
            events.test_stopping.add_listener(self._note_state)
            prepend_listener(events.test_stop, self._start_timer)
            after_listeners(events.test_stop, self._cancel_timer)

    def _note_state(self, **_: Any) -> None:
        """A master that is still spawning would start a second test in a stopped worker."""
        self._was_running = self._runner.state == STATE_RUNNING

    def _start_timer(self, **_: Any) -> None:
        if self._was_running and self._runner.user_count:
            self._timer = gevent.spawn_later(_AFTER_S, self._runner.send_message, _STOP)

    def _cancel_timer(self, **_: Any) -> None:
        if self._timer is not None:
            self._timer.kill(block=False)
            self._timer = None

    def _stop_users(self, **_: Any) -> None:
        if self._runner.state == STATE_RUNNING:
            self._runner.stop()
