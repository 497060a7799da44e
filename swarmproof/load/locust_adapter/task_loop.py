"""Locust's task loop, without what plain tasks do not need.

Locust's own loop puts each task into a queue, takes it out again, and asks after nested task sets and the think time
in methods of their own: a third of what a round trip costs when the task is one call. Here tasks that are plain
functions and the waits between them follow each other directly. Everything else is left to Locust: its loop runs
around this one, and whatever a task raises goes to it. If a plugin has replaced one of the methods that would be
skipped, as locust-plugins does for `--iterations`, nothing is skipped.
"""

import random
from types import FunctionType
from typing import Any, ClassVar, Final

from gevent import getcurrent
from locust.exception import StopUser
from locust.user.task import LOCUST_STATE_RUNNING, LOCUST_STATE_STOPPING, LOCUST_STATE_WAITING, DefaultTaskSet

from swarmproof.load.locust_adapter import patches
from swarmproof.load.locust_adapter.task_counts import is_locusts_method, note_result
from swarmproof.records.tracking.user_life import life_of

_random_bits: Final = random.getrandbits
_SKIPPED: Final = ("execute_next_task", "get_next_task", "schedule_task", "wait", "wait_time")


def _is_patched() -> bool:
    methods = [getattr(DefaultTaskSet, name) for name in _SKIPPED]
    return not all(map(is_locusts_method, [*methods, patches.without_wrapper(DefaultTaskSet, "execute_task")]))


class TaskLoop(DefaultTaskSet):
    """A root task set that behaves as Locust's."""

    #: The class of `user.pace` in closed-loop load; a subclass of it means open-loop load.
    pace_class: ClassVar[type[Any]]

    def __init__(self, parent: Any) -> None:
        super().__init__(parent)
        self._is_patched: bool | None = None  # known at the first task: on_start may still patch

    def execute_next_task(self) -> None:
        """The next task, and those after it for as long as each one waits for a reply."""
        if self._is_patched is None:
            self._is_patched = _is_patched()
        if self._is_patched:
            super().execute_next_task()  # type: ignore[no-untyped-call]
            return
        user: Any = self.user
        queue, pace, closed_loop = self._task_queue, user.pace, self.pace_class
        # Whether there is a `wait_time` is asked once: finding it costs as much as calling it.
        goes_on = isinstance(pace, closed_loop) and user.wait_time is not None
        is_open = type(pace) is not closed_loop
        task, life = queue.popleft(), life_of(getcurrent())
        while True:
            if type(task) is not FunctionType or (life is not None and not life.tasks):
                self.execute_task(task)  # type: ignore[no-untyped-call]
            elif life is None:
                task(user)
            else:  # as in `count_tasks`, without its call
                life.tasks += 1
                life.task_runs[task] += 1
                if (result := task(user)) is not None:
                    note_result(life, result)
            if not goes_on or not pace.has_yielded or queue or user._state == LOCUST_STATE_STOPPING:
                return
            seconds = user.wait_time()
            if seconds > 0 or is_open:  # as Locust's `wait`
                user._state = LOCUST_STATE_WAITING
                self._sleep(seconds)  # type: ignore[no-untyped-call]
                if user._state == LOCUST_STATE_STOPPING:
                    raise StopUser
                user._state = LOCUST_STATE_RUNNING
                if queue:
                    task = queue.popleft()
                    continue
            else:
                pace.has_yielded = False  # waiting for the reply has given the others their turn
            tasks = user.tasks
            if not tasks:
                return
            count, index = len(tasks), 0
            if count > 1:  # the draws of `random.choice`, without its two Python frames
                bits = count.bit_length()
                while (index := _random_bits(bits)) >= count:
                    pass
            task = tasks[index]
