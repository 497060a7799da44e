"""Locust's task loop, with a place to wait before the first task."""

from typing import Any

from locust import User
from locust.user.task import DefaultTaskSet

from swarmproof.load.locust_adapter.task_starts import current_gate


class TaskLoop(DefaultTaskSet):
    """A root task set that behaves as Locust's."""

    #: In place of Locust's property, which its loop reads ten times for each task.
    user: Any = None
    _has_begun = False

    def __init__(self, user: User) -> None:
        self.user = user
        super().__init__(user)

    def _before_first_task(self) -> None:
        """A subclass may wait here. A wait in `on_start` would count as a part of the user's login."""

    def execute_next_task(self) -> None:
        if not self._has_begun:
            self._has_begun = True
            current_gate(self.user)  # waits until the load has started
            self._before_first_task()
        super().execute_next_task()  # type: ignore[no-untyped-call]
