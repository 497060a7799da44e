"""Names the tasks of a Locust user, and finds those that cannot be run or scheduled."""

import inspect
from collections.abc import Collection, Iterator
from functools import lru_cache
from types import CodeType, FunctionType
from typing import Any, Final

from locust import MarkovTaskSet, SequentialTaskSet, TaskSet, User
from locust.user.users import PytestUser

from swarmproof.core.script_objects import attribute_of, without_locals
from swarmproof.load.tracking.internal_errors import bookkeeping
from swarmproof.records.measurements.load_account import MAX_TASK_NAMES

LAMBDA: Final = "<lambda>"
_LIBRARIES: Final = ("locust.", "swarmproof.")
#: The ways out of a task set.
_EXITS: Final = frozenset({"interrupt", "InterruptTaskSet", "StopUser"})


@bookkeeping
def task_name(task: Any) -> str:
    """Return a name such as "Customer.buy", for a task or its qualified name."""
    task = attribute_of(task, "func", task)  # functools.partial
    name = task if isinstance(task, str) else str(attribute_of(task, "__qualname__", type(task).__qualname__))
    if type(task) is FunctionType and task.__name__ == LAMBDA:
        name += _place_of(task.__code__)
    return without_locals(name)


@lru_cache(maxsize=MAX_TASK_NAMES)
def _place_of(code: CodeType) -> str:
    """Return the line and column of a lambda's body, because all lambdas of a class have the same name."""
    places = ((line, column) for line, _, column, end in code.co_positions() if line and column is not None and end)
    line, column = min(places, default=(code.co_firstlineno, 0))
    return f":{line}:{column + 1}"


def is_task_set(task: Any) -> bool:
    return isinstance(task, type) and issubclass(task, TaskSet)


def declared_tasks(user: User) -> set[str]:
    """Return the names of a user's tasks, including those of its task sets."""
    return {task_name(task) for holder in _holders(user) for task in holder.tasks if not is_task_set(task)}


def whole_tasks(user: Any) -> set[str]:
    """Return the names of a user's sequences that are not part of another, and of its tasks outside these."""
    tasks = (task for holder in _holders(user, outside=SequentialTaskSet) for task in holder.tasks or ())
    return {task_name(task) for task in tasks if not is_task_set(task) or issubclass(task, SequentialTaskSet)}


def limitable_tasks(user_class: type, tags: Collection[str], excluded: Collection[str]) -> set[str]:
    """Return the names under which the runs of a class's tasks can be recorded, given `--tags` and `--exclude-tags`."""
    holders = list(_holders(user_class))
    names = {task_name(task) for holder in holders for task in holder.tasks or () if is_task_set(task)}
    names &= whole_tasks(user_class)
    for task in (task for holder in holders for task in holder.tasks or () if not is_task_set(task)):
        found = attribute_of(task, "locust_tag_set", set())
        if found.isdisjoint(excluded) and not (tags and found.isdisjoint(tags)):
            names.add(task_name(task))
    bases = {base for holder in holders for base in holder.__mro__ if not base.__module__.startswith(_LIBRARIES)}
    methods = [member for base in bases for member in vars(base).values() if inspect.isfunction(member)]
    if any(not {"tasks", "schedule_task"}.isdisjoint(_names_in(method)) for method in methods):
        # The script chooses tasks while it runs.
        functions = (member for method in methods for member in method.__globals__.values())
        names |= {task_name(one) for one in (*methods, *functions) if inspect.isfunction(one) or is_task_set(one)}
    return names


def unrunnable_functions(user: User) -> set[str]:
    """Return the names of the tasks and hooks that are `async def` or contain `yield`. Calling one runs nothing."""
    tests = inspect.iscoroutinefunction, inspect.isasyncgenfunction, inspect.isgeneratorfunction
    functions = []
    for holder in _holders(user):
        functions += [getattr(holder if is_task_set(holder) else type(user), hook) for hook in ("on_start", "on_stop")]
        if holder is user or holder.execute_task is TaskSet.execute_task:  # an override may await them
            functions += holder.tasks
    return {task_name(function) for function in functions if any(test(function) for test in tests)}


def why_task_hides_method(user_class: type) -> str:
    """Return the refusal of a task that has replaced a method with which Locust starts or stops users, or ""."""
    for name in ("start", "stop"):
        if getattr(user_class, name, None) in (getattr(user_class, "tasks", None) or ()):
            return f"the task {user_class.__name__}.{name} replaces Locust's method User.{name}; rename the task"
    return ""


def why_unschedulable(user_class: type) -> str:
    """Return why the tasks of a class cannot be scheduled or counted, or ""."""
    for holder in _holders(user_class):
        for method in ("run", "execute_next_task") if is_task_set(holder) else ("run",):
            if owner := _replacing(holder, method):
                return (
                    f"{owner.__name__}.{method} replaces Locust's task loop; "
                    f"move its work to a @task with another name, or call super().{method}()"
                )
    return ""


def _replacing(kind: type, method: str) -> type | None:
    """Return the class that overrides a method of Locust without referring to the inherited one."""
    inherited = {"super", *(base.__name__ for base in kind.__mro__)}
    for base in (base for base in kind.__mro__ if method in vars(base)):
        if base in (User, PytestUser, TaskSet):
            break
        names = set(_names_in(vars(base)[method]))
        if method not in names or names.isdisjoint(inherited):
            return base
    return None


def _names_in(function: Any) -> Iterator[str]:
    """Yield the attributes and outer variables that a function or a code object uses."""
    code = getattr(inspect.unwrap(function), "__code__", None) if inspect.isroutine(function) else function
    if isinstance(code, CodeType):
        yield from (*code.co_names, *code.co_freevars)
        for constant in code.co_consts:
            yield from _names_in(constant)


def why_endless(user_class: type) -> str:
    """Return why a pass through one of the class's sequences would never end, or ""."""
    for sequence in (holder for holder in _holders(user_class) if issubclass(holder, SequentialTaskSet)):
        for number, step in enumerate(sequence.tasks, 1):
            if not is_task_set(step) or (issubclass(step, SequentialTaskSet) and number == len(sequence.tasks)):
                continue
            members = (member for base in step.__mro__ if base is not TaskSet for member in vars(base).values())
            if all(_EXITS.isdisjoint(_names_in(function)) for function in (*members, *step.tasks)):
                return (
                    f"{sequence.__name__} counts as one task, but its step {step.__name__} never ends; "
                    f"call self.interrupt() in a method of {step.__name__}"
                )
    return ""


def why_no_visits(user_class: type) -> str:
    """Return why a class cannot have fresh sessions, or ""."""
    for pool in ("pool_manager", "client_pool"):
        if getattr(user_class, pool, None) is not None:
            return f"its visitors would share the connections of {pool}; remove that, or fresh_session"
    for holder in _holders(user_class, outside=SequentialTaskSet):
        if issubclass(holder, MarkovTaskSet):
            return (
                f"each visit would run only the first task of {holder.__name__}; "
                "make that a step of a SequentialTaskSet, and end it with interrupt()"
            )
    return ""


def _holders(user: Any, outside: type | tuple[()] = ()) -> Iterator[Any]:
    """Yield the user and its task sets, which may refer to each other. Those of the kind `outside` are not entered."""
    waiting, seen = [user], set[type]()
    while waiting:
        yield (holder := waiting.pop())
        nested = {task for task in holder.tasks or () if is_task_set(task) and not issubclass(task, outside)} - seen
        seen |= nested
        waiting += nested
