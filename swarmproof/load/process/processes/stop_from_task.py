"""`runner.quit()` and `runner.stop()` run to their end when a task calls them.

Locust kills the calling user at its next wait. That would be in the middle of the shutdown, before the last records are
written, so the shutdown gets a greenlet of its own.
"""

import sys
from collections.abc import Callable
from functools import partial
from typing import Any, Final

import gevent
from gevent.lock import Semaphore
from locust.runners import STATE_CLEANUP, Runner

from swarmproof.load.locust_adapter.runners import wrap_shutdown
from swarmproof.load.locust_adapter.runtime.internal_errors import attempt
from swarmproof.load.locust_adapter.users import SpikeGroup
from swarmproof.load.locust_adapter.visits.slots import slot_of
from swarmproof.load.script.script_endings import note_quit
from swarmproof.load.tracking.lineage import lineage

_POLL_S: Final = 0.01


class StopFromTask:
    """Wraps `stop` and `quit` of a runner that has users, so that a user's call runs in a separate greenlet."""

    def __init__(self, runner: Runner) -> None:
        self._runner = runner
        self._one_at_a_time = Semaphore()
        self._stopping: Any = None  # the greenlet that runs the shutdown
        # As in Locust, a user returns from `stop`, so that it can call `quit` next, and does not return from `quit`.
        wrap_shutdown(runner, partial(self._call, user_returns=True), partial(self._call, user_returns=False))

    def _call(self, method: Callable[[], None], *, user_returns: bool) -> None:
        groups, current = (self._runner.user_greenlets, *SpikeGroup.instances), gevent.getcurrent()
        users = attempt(
            lambda: next((group for one in lineage(current) for group in groups if one in group), None), None
        )
        if current is self._stopping or users is None:
            method()
            return
        note_quit(sys.exception())
        shutdown = gevent.spawn(self._run, method)
        if slot := slot_of(current):
            current = slot.placeholder.greenlet
        if current in users:
            users.killone(current, block=False)  # or `--stop-timeout` would wait for it
            if user_returns:
                return
        shutdown.join()

    def _run(self, method: Callable[[], None]) -> None:
        with self._one_at_a_time:
            self._stopping = gevent.getcurrent()
            while self._runner.state == STATE_CLEANUP:  # called from `on_stop`, during another shutdown
                gevent.sleep(_POLL_S)
            method()
