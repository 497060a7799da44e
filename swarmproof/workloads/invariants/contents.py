"""Takes the fingerprint of the data that an object holds in this process. Tools and clients hold none."""

import contextlib
import gc
import hashlib
import io
import itertools
import os
import re
import sys
import threading
from collections.abc import Callable, Iterator
from datetime import date, timedelta
from numbers import Number
from types import BuiltinFunctionType, CodeType, FrameType, FunctionType, MethodType, ModuleType
from typing import Any, Final
from uuid import UUID
from weakref import ReferenceType

from gevent.event import Event

from swarmproof.load.script.script_source import entries, is_script_file, is_script_function

#: A fingerprint covers so many objects of the script, and as many inside those of libraries.
_MAX_OBJECTS: Final = 100_000
_VALUES: Final = (str, int, float, bytes, bytearray, Number, date, timedelta, UUID, itertools.count)
_CODE: Final = (type, ModuleType, FunctionType, MethodType, BuiltinFunctionType, CodeType, FrameType, ReferenceType)
#: The containers of these packages can hold clients beside data.
_HOLDERS: Final = ("builtins", "queue", "collections", "argparse", "types")
#: Using their objects changes them, but they keep no results. Locust and swarmproof inform the master themselves.
_TOOLS: Final = frozenset(
    {"asyncio", "concurrent", "faker", "gevent", "greenlet", "jinja2", "locust", "logging", "multiprocessing"}
    | {"contextvars", "functools", "pathlib", "random", "re", "swarmproof", "thread", "threading"}
)
#: A library's object is a client if it holds an instance of such a class. An idle one need not hold a socket.
_CHANNEL: Final = re.compile(
    r"(?i)socket|(?:conn|connection|connector|pool|poolmanager|client|transport|channel|fileio)$"
)


def module_of(value: Any) -> str:
    """Return the name of the module that defines an object."""
    if isinstance(value, BuiltinFunctionType | MethodType) and value.__self__ is not None:
        value = value.__self__
    if isinstance(value, ModuleType):
        return value.__name__
    if isinstance(value, FunctionType):  # a library's decorator copies `__module__` from the script
        return str(value.__globals__.get("__name__"))
    return (value if isinstance(value, type) else type(value)).__module__ or ""


def package_of(value: Any) -> str:
    return module_of(value).partition(".")[0].lstrip("_")


def is_of_script(value: Any) -> bool:
    module = sys.modules.get(module_of(value))
    return module is not None and is_script_file(vars(module).get("__file__") or "<built-in>")


def fingerprint(root: Any, visit: Callable[[Any], None]) -> str:
    """`visit` gets each object on the way, except those inside a library's."""
    budget = iter(range(_MAX_OBJECTS))

    def parts(value: Any) -> list[Any]:
        visit(value)
        if isinstance(value, dict | list | tuple) or package_of(value) in _HOLDERS or is_of_script(value):
            return _parts(value)
        channels: list[Any] = []

        def parts_inside(inner: Any) -> list[Any]:
            if _CHANNEL.search(type(inner).__name__):
                channels.append(inner)
                if package_of(inner) != "sqlalchemy":  # whose pools may hold SQLite connections
                    return []
            return _parts(inner)

        digest = _digest(value, parts_inside, budget)
        return [sum(map(_changes_in_memory, channels)) if channels else digest]

    return _digest([root], parts, iter(range(_MAX_OBJECTS)))


def _digest(root: Any, parts_of: Callable[[Any], list[Any]], budget: Iterator[int]) -> str:
    digest, found, seen = hashlib.sha256(), [root], {id(root)}
    for value, _ in zip(found, budget, strict=False):
        parts = parts_of(value)
        digest.update(ascii([part if isinstance(part, _VALUES) else type(part).__name__ for part in parts]).encode())
        new = {id(part): part for part in parts if not isinstance(part, _VALUES) and id(part) not in seen}
        seen.update(new)
        found += new.values()
    return digest.hexdigest()[:16]


def _parts(value: Any) -> list[Any]:
    if value is os.getenv or value is os.environ:
        return sorted(os.environ.items())
    if isinstance(value, type | ModuleType) and is_of_script(value):
        members = vars(value).items()
        used = {name: part for name, part in members if not name.startswith("__") or is_script_function(part)}
        return [used | {"__init__": None}, *(value.__bases__ if isinstance(value, type) else ())]
    if isinstance(value, dict):
        return [] if value is sys.modules else [*itertools.chain.from_iterable(entries(value).items())]
    if isinstance(value, io.StringIO | io.BytesIO):
        return [] if value.closed else [value.getvalue()]
    if isinstance(value, threading.Event | Event):
        return [value.is_set()]
    if type(value).__module__ in ("numpy", "array") and hasattr(value, "tobytes"):
        return [value.tobytes()]
    if "queue" in type(value).__module__ and hasattr(value, "queue"):
        return list(value.queue)
    if isinstance(value, _CODE) or package_of(value) in _TOOLS:
        return []
    with contextlib.suppress(AttributeError):
        object.__getattribute__(value, "__dict__")  # Python creates it on demand, which changes the referents
    return gc.get_referents(value)


def _changes_in_memory(channel: Any) -> int:
    """An in-memory SQLite database is the one client whose data is in this process."""
    sqlite3 = sys.modules.get("sqlite3")
    if sqlite3 and isinstance(channel, sqlite3.Connection):
        with contextlib.suppress(sqlite3.Error):  # it is closed, or belongs to another thread
            _, _, file = sqlite3.Cursor(channel).execute("PRAGMA database_list").fetchone()
            return 0 if file else int(channel.total_changes)
    return 0
