"""Names the tasks of a Locust user, and finds those that Locust cannot run."""

import inspect
from collections.abc import Iterator
from typing import Any

from locust import TaskSet


def task_name(task: Any) -> str:
    """Return a name such as "Customer.buy", for a task or its qualified name."""
    task = getattr(task, "func", task)  # functools.partial
    name = task if isinstance(task, str) else str(getattr(task, "__qualname__", type(task).__qualname__))
    return name.rpartition("<locals>.")[2]


def is_task_set(task: Any) -> bool:
    return isinstance(task, type) and issubclass(task, TaskSet)


def declared_tasks(user: Any) -> set[str]:
    """Return the names of a user's tasks, including those of its task sets."""
    return {task_name(task) for holder in _holders(user) for task in holder.tasks if not is_task_set(task)}


def unrunnable_functions(user: Any) -> set[str]:
    """Return the names of the tasks and hooks that are `async def` or contain `yield`. Calling one runs nothing."""
    tests = inspect.iscoroutinefunction, inspect.isasyncgenfunction, inspect.isgeneratorfunction
    functions = []
    for holder in _holders(user):
        functions += [getattr(holder if is_task_set(holder) else type(user), hook) for hook in ("on_start", "on_stop")]
        if holder is user or holder.execute_task is TaskSet.execute_task:  # an override may await them
            functions += holder.tasks
    return {task_name(function) for function in functions if any(test(function) for test in tests)}


def _holders(user: Any) -> Iterator[Any]:
    """Yield the user and its task sets, which may refer to each other."""
    waiting, seen = [user], set[type]()
    while waiting:
        yield (holder := waiting.pop())
        nested = set(filter(is_task_set, holder.tasks)) - seen
        seen |= nested
        waiting += nested
