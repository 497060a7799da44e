"""Finds a `Load` that no user class has. The class that it was meant for would run with `-u` and without its rate."""

import inspect
import sys
from collections.abc import Collection, Iterator

from locust import TaskSet, User

from swarmproof.load.startup.used_files import user_modules
from swarmproof.records.loads.load import CREATED_LOADS, Load, declared_load


def why_load_is_unused(user_classes: Collection[type]) -> str:
    """Return the refusal of a `Load` that has no effect, or "". `user_classes` includes those that were not chosen.

    A script may choose among several `Load`s. So spare ones are accepted if each class says what its load is.
    """
    bases = {base for user_class in _subclasses(User) for base in user_class.__mro__}
    used = {id(vars(base).get("load")) for base in bases}
    unused = {id(load): load for load in CREATED_LOADS if id(load) not in used}
    if not unused:
        return ""
    for place, load in _attributes_named_load():
        if id(load) in unused:
            return f"{load!r} has no effect in {place}; assign it to `load` in the user class"
    for user_class in user_classes:
        if not (declared_load(user_class) or inspect.getattr_static(user_class, "load", False) is None):
            return (
                f"no user class uses {next(iter(unused.values()))!r}; assign it to `load` in its class, "
                f"or write `load = None` in {user_class.__name__} if that class is to follow -u"
            )
    return ""


def _attributes_named_load() -> Iterator[tuple[str, Load]]:
    """Yield the `load` of each task set and of each of the script's modules, with the name of that place."""
    for task_set in _subclasses(TaskSet):
        if load := declared_load(task_set):
            yield f"the task set {task_set.__name__}", load
    for name, file in user_modules().items():
        if isinstance(load := vars(sys.modules[name]).get("load"), Load):
            yield f"a variable of {file.name}", load


def _subclasses(base: type) -> Iterator[type]:
    subclass: type
    for subclass in type.__subclasses__(base):
        yield subclass
        yield from _subclasses(subclass)
