"""Tells what an object holds: data in this process, or none, as with tools and clients of data elsewhere."""

import contextlib
import gc
import inspect
import io
import os
import re
import site
import sys
import sysconfig
import threading
from collections import defaultdict, deque
from collections.abc import Iterator, Mapping
from numbers import Number
from pathlib import Path
from types import BuiltinFunctionType, CodeType, FrameType, FunctionType, MethodType, ModuleType
from typing import Any, Final, cast
from weakref import ReferenceType

from gevent.event import Event

#: Library classes that only hold data, in their attributes.
_HOLDERS: Final = ("queue", "collections", "argparse", "types")
_LIBRARIES: Final = (sysconfig.get_path("stdlib"), *site.getsitepackages(), str(Path(__file__).parents[2]))
#: Using their objects changes them, but they keep no results. Locust and swarmproof inform the master themselves.
_TOOLS: Final = frozenset(
    {"asyncio", "concurrent", "faker", "gevent", "greenlet", "jinja2", "locust", "logging", "multiprocessing"}
    | {"contextvars", "functools", "pathlib", "random", "re", "swarmproof", "thread", "threading"}
)
_CODE: Final = (type, ModuleType, FunctionType, BuiltinFunctionType, CodeType, FrameType, ReferenceType)
#: An object is a client if it holds an instance of such a class.
_CHANNEL: Final = re.compile(
    r"(?i)socket|(?:conn|connection|connector|pool|poolmanager|client|transport|channel|fileio)$"
)
#: So many objects are searched for one.
_MAX_SEARCHED: Final = 50_000
#: Packages and modules by which a function cannot change anything outside its process.
_HARMLESS: Final = frozenset(
    {"abc", "base64", "binascii", "bisect", "builtins", "collections", "concurrent", "contextlib", "copy", "csv"}
    | {"dataclasses", "datetime", "decimal", "enum", "fractions", "functools", "hashlib", "heapq", "hmac", "html"}
    | {"itertools", "json", "logging", "math", "operator", "pprint", "random", "re", "statistics", "string", "struct"}
    | {"thread", "threading", "time", "types", "typing", "urllib.parse", "uuid", "xml", "argparse"}
    | {"bs4", "gevent", "jsonschema", "lxml", "numpy", "pydantic", "pydantic_core", "pytest", "swarmproof"}
)


def is_of_script(value: Any) -> bool:
    """Return whether a module, function, class or instance is defined by the script."""
    if isinstance(value, ModuleType):
        return _is_script(vars(value).get("__file__"))
    if isinstance(value, FunctionType):
        return _is_script(value.__code__.co_filename)
    return _is_script_class(value if isinstance(value, type) else type(value))


def parts_of(value: Any) -> list[Any] | None:
    """Return the contents of a container or of an object of the script, and None for other objects."""
    kind = type(value)
    if value is sys.modules or isinstance(value, FunctionType | MethodType):
        return [os.environ] if value is os.getenv else []
    if isinstance(value, dict) or value is os.environ:
        table = entries(value)
        return [*table.keys(), *table.values()]
    if isinstance(value, list | tuple | set | frozenset | deque):
        return list(value)
    if kind.__module__ in ("numpy", "array") and hasattr(value, "tobytes"):
        return [value.tobytes()]
    if isinstance(value, threading.Event | Event):
        return [value.is_set()]
    if "queue" in kind.__module__ and hasattr(value, "queue"):
        return list(value.queue)
    if not (is_of_script(value) or kind.__module__ in _HOLDERS):
        return None
    slots = [name for base in kind.__mro__ for name, one in vars(base).items() if inspect.ismemberdescriptor(one)]
    fields = {name: getattr(value, name, None) for name in slots if not name.startswith("__")} | dict(attributes(value))
    own = [part for name, one in fields.items() if not name.startswith("__") for part in (name, one)]
    return [*own, *(base for base in (value if isinstance(value, type) else kind).__mro__ if _is_script_class(base))]


def entries(table: Mapping[Any, Any]) -> Mapping[Any, Any]:
    """Leave out the empty entries of a defaultdict, which are added by reading it."""
    if not isinstance(table, defaultdict):
        return table
    return {key: one for key, one in table.items() if not isinstance(one, Number | str | list | set | dict) or one}


def attributes(value: Any) -> Mapping[str, Any]:
    try:
        return cast("Mapping[str, Any]", vars(value))
    except TypeError:
        return {}


def _is_script(file: object) -> bool:
    return isinstance(file, str) and not file.startswith((*_LIBRARIES, "<frozen"))


def _is_script_class(kind: type) -> bool:
    module = sys.modules.get(kind.__module__)
    return module is None or _is_script(vars(module).get("__file__"))


class LibraryObjects:
    """Opens the objects of libraries in one variable. The search for clients has one budget for all of them."""

    def __init__(self) -> None:
        self._searchable = _MAX_SEARCHED

    def parts(self, value: Any, *, is_inside: bool) -> list[Any]:
        """Return the objects that make up the data in `value`. A client has none, except for in-memory SQLite.

        `is_inside`: it was reached through another object of a library, which was no client.
        """
        if isinstance(value, io.StringIO | io.BytesIO):
            return [] if value.closed else [value.getvalue()]
        if not is_inside and self._searchable <= 0:
            return []
        if not is_inside and (channels := self._channels(value)):
            return [part for one in channels if _is_sqlite(one) for part in _changes_in_memory(one)]
        return _referents(value)

    def _channels(self, root: Any) -> list[Any]:
        """Return the connections, pools and files that an object is or holds."""
        pending, seen, found = deque([root]), {id(root): root}, []
        while pending and self._searchable > 0:
            self._searchable -= 1
            value = pending.popleft()
            if _is_sqlite(value) or _CHANNEL.search(type(value).__name__):
                found.append(value)
                if _package(type(value).__module__) != "sqlalchemy":  # whose pools may hold SQLite connections
                    continue
            new = {id(one): one for one in _referents(value) if id(one) not in seen}
            seen |= new
            pending.extend(new.values())
        return found


def may_write(value: Any) -> bool:
    """Return whether using a library's module, function, class or object may have an effect that is not observed."""
    if isinstance(value, Iterator):
        return True
    if isinstance(value, BuiltinFunctionType) and value.__self__ is not None:
        value = value.__self__
    if isinstance(value, ModuleType):
        module = value.__name__
    else:
        module = (value if isinstance(value, type | FunctionType) else type(value)).__module__ or ""
    return module != "http" and module not in _HARMLESS and _package(module) not in _HARMLESS


def _is_sqlite(value: Any) -> bool:
    return "sqlite3" in sys.modules and isinstance(value, sys.modules["sqlite3"].Connection)


def _package(module: str) -> str:
    return module.partition(".")[0].lstrip("_")


def _referents(value: Any) -> list[Any]:
    if isinstance(value, _CODE) or _package(type(value).__module__) in _TOOLS or value is sys.modules:
        return []
    with contextlib.suppress(AttributeError):
        object.__getattribute__(value, "__dict__")  # Python creates it on demand, which changes the referents
    return [one for one in gc.get_referents(value) if not isinstance(one, _CODE)]


def _changes_in_memory(connection: Any) -> list[Any]:
    sqlite3 = sys.modules["sqlite3"]  # Python can be built without it
    try:
        _, _, file = sqlite3.Cursor(connection).execute("PRAGMA database_list").fetchone()
        return [] if file else [connection.total_changes]
    except sqlite3.Error:  # it is closed, or belongs to another thread
        return []
