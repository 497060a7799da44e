"""Moves users between workers without a new ramp.

Locust calls `start` for each change of its workers. That blocks the master's reader for up to a second, fires
`spawning_complete` again, which can reset the statistics, and leaves a flag set that suppresses the next change.
"""

import time
from typing import Any

from locust.runners import STATE_INIT, STATE_MISSING, STATE_RUNNING

#: The number of users by worker and class.
Assignment = dict[str, dict[str, int]]


class Dispatch:
    """A master's dispatcher. While `is_deferring`, the caller must `send` the users when it `has_changed`."""

    def __init__(self, runner: Any) -> None:
        self._runner = runner
        self.is_deferring = False
        start = runner.start

        def start_unless_deferred(user_count: int, spawn_rate: float, *arguments: Any, **named: Any) -> None:
            is_same = user_count == runner.target_user_count and not (arguments or named)
            if not (self.is_deferring and is_same and self.is_steady and self.has_changed):
                start(user_count, spawn_rate, *arguments, **named)

        runner.start = start_unless_deferred

    @property
    def _dispatcher(self) -> Any:
        return self._runner._users_dispatcher

    @property
    def is_steady(self) -> bool:
        """Whether the test runs and is not on a ramp, whose next step applies any change."""
        return self._dispatcher is not None and self._runner.state == STATE_RUNNING

    @property
    def has_changed(self) -> bool:
        return bool(self._dispatcher._rebalance)

    @property
    def users(self) -> int:
        """The number of users that the ramp has reached."""
        return int(self._dispatcher.get_current_user_count()) if self._dispatcher else 0

    def remove(self, node: Any) -> None:
        """Declare a worker missing. It must not be the last one."""
        node.state, node.user_classes_count = STATE_MISSING, {}
        if self._dispatcher:
            self._dispatcher.remove_worker(node)

    def restore(self, node: Any) -> None:
        """Take a missing worker back. Locust does so only if a heartbeat precedes its other messages."""
        if self._dispatcher and node.id not in self._dispatcher._users_on_workers:
            self._dispatcher.add_worker(node)

    def take(self) -> Assignment:
        """Return a copy of the dispatcher's assignment, and reset `has_changed`."""
        self._dispatcher._rebalance = False
        return {worker: dict(counts) for worker, counts in self._dispatcher._users_on_workers.items()}

    def send(self, assignment: Assignment) -> None:
        runner, environment = self._runner, self._runner.environment
        job = {
            "timestamp": time.time(),
            "host": environment.host,
            "stop_timeout": environment.stop_timeout,
            "parsed_options": vars(environment.parsed_options),
        }
        new = {node.id for node in runner.clients.all if node.state == STATE_INIT}
        for worker, counts in assignment.items():
            runner.send_message("spawn", job | {"user_classes_count": counts}, worker)
            if worker in new:  # its users may wait for this event
                runner.send_message("spawning_complete", {"user_count": runner.target_user_count}, worker)
