"""Counts the tasks that users begin. Locust has no event for a task, and drops what a task returns."""

from collections.abc import Callable
from types import AsyncGeneratorType, CoroutineType, FunctionType
from typing import Any

from gevent import getcurrent, sleep
from locust.exception import StopUser
from locust.user.task import DefaultTaskSet, TaskSet

from swarmproof.load.locust_adapter import patches
from swarmproof.load.locust_adapter.task_lists import is_task_set, task_name
from swarmproof.load.locust_adapter.users import note_stopped_users, was_told_to_stop
from swarmproof.records.recorder import recorder
from swarmproof.records.tracking.user_life import USER_LIFE, UserLife

UserCallback = Callable[[Any], None]


def is_locusts_method(function: patches.Function) -> bool:
    """Decide by where it was defined: a plugin may be imported first, and functools.wraps copies the names."""
    return bool(getattr(function, "__globals__", {}).get("__name__") == TaskSet.__module__)


def count_tasks(on_first_task: UserCallback, on_stop_user: UserCallback) -> None:
    """Count tasks in each user's `UserLife`. `on_stop_user` is called while a task's `StopUser` is handled."""

    def counting(original: patches.Function) -> patches.Function:
        is_plain = is_locusts_method(original)
        is_root = original is DefaultTaskSet.execute_task

        def execute_task(self: Any, task: Any) -> None:
            greenlet = getcurrent()
            if was_told_to_stop(greenlet):
                sleep(0)  # a kill that was queued during the think time must arrive here, not inside the task
            life: UserLife | None = getattr(greenlet, USER_LIFE, None)
            is_function = type(task) is FunctionType
            if life is None or (not is_function and is_task_set(task)):
                original(self, task)
                return
            if not life.tasks:
                on_first_task(self.user)
            life.tasks += 1
            life.task_runs[task.__qualname__ if is_function else task_name(task)].count += 1
            try:
                if not (is_function and is_plain):
                    original(self, task)
                elif (result := task(self.user if is_root else self)) is not None:
                    note_result(life, result)
            except StopUser:
                on_stop_user(self.user)
                raise

        return execute_task

    note_stopped_users()
    for owner in (DefaultTaskSet, TaskSet):
        patches.unwrap(owner, "execute_task")
        patches.wrap(owner, "execute_task", counting)


def note_result(life: UserLife, result: Any) -> None:
    """Notice an `async def` task behind a decorator, which only its result gives away."""
    if isinstance(result, CoroutineType | AsyncGeneratorType):
        recorder.evidence.load.classes[life.class_name].unrunnable.add(task_name(result))
