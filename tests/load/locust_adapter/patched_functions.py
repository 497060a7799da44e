"""Runs a locustfile up to its call of `report`, which lists the foreign functions that have changed meanwhile.

It compares modules and classes, inspects all objects, and asks swarmproof nothing.
"""

import locust.main  # isort: skip

import asyncio  # noqa: F401
import colorsys  # noqa: F401
import concurrent.futures.thread  # noqa: F401
import functools
import gc
import inspect
import json
import multiprocessing.pool  # noqa: F401
import posix
import sys
from pathlib import Path
from types import FunctionType, GetSetDescriptorType, MethodType

import gevent.ssl
import gevent.threadpool


def functions():
    """By owner and name, all that can be called in foreign modules and their classes."""
    found = {}
    for name, module in list(sys.modules.items()):
        if inspect.ismodule(module) and name.split(".")[0] not in ("swarmproof", "locustfile", "__main__"):
            classes = [value for value in vars(module).values() if issubclass(type(value), type)]
            classes.append(gevent.ssl.orig_SSLContext)  # gevent has removed it from `ssl`
            for owner in (module, *(value for value in classes if value.__module__ == name)):
                found |= {(owner, key): plain(value) for key, value in vars(owner).items() if callable(plain(value))}
    return found


def plain(value):
    return value.__func__ if type(value) in (staticmethod, classmethod, MethodType) else value


def file_of(function):
    if type(function) is not FunctionType:
        return ""
    if function.__code__.co_filename.endswith("adapter/patches.py") and "function" in function.__code__.co_freevars:
        return file_of(inspect.getclosurevars(function).nonlocals["function"])
    return function.__code__.co_filename


def is_ours(value):
    function = plain(value.func if type(value) is functools.partial else value)
    return file_of(function).startswith(sys.modules["swarmproof"].__path__[0])


def attributes_of(target):
    """Runs no code of the object, which may be a proxy."""
    for base in type(target).__mro__:
        if type(slot := vars(base).get("__dict__")) is GetSetDescriptorType and base is not type:
            return dict(slot.__get__(target))
    return {}


def replaced_on_objects():
    """The names of the foreign methods that some object hides behind a function of ours."""
    gc.unfreeze()
    return {
        name
        for target in gc.get_objects()
        for name, value in attributes_of(target).items()
        if is_ours(value) and any((base, name) in BEFORE for base in type(target).__mro__)
    }


def report():
    Path("objects.json").write_text(json.dumps(sorted(replaced_on_objects())))
    changes = {}
    for (owner, name), now in functions().items():
        bases = owner.__mro__ if isinstance(owner, type) else [owner]
        then = next((BEFORE[base, name] for base in bases if (base, name) in BEFORE), None)
        if now is not then and (is_ours(now) or (owner, name) in BEFORE):
            label = f"{owner.__module__}.{owner.__name__}" if isinstance(owner, type) else owner.__name__
            changes[f"{label}.{name}"] = {
                "is_once": plain(getattr(now, "__wrapped__", None)) is then,
                "is_in_adapter": "/swarmproof/load/locust_adapter/" in file_of(now),
            }
    Path("changes.json").write_text(json.dumps(changes))
    posix._exit(0)


if __name__ == "__main__":
    BEFORE = functions()
    locust.main.main()
