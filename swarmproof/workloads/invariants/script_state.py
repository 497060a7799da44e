"""Finds the script's variables that a function reads, and takes fingerprints of their values.

The search follows the function's bytecode through globals, closures, default arguments, attributes, constant keys and
the script's own functions. It runs none of the script's code.
"""

import builtins
import contextlib
import dis
import functools
import hashlib
import inspect
import itertools
import os
import site
import sys
import sysconfig
import threading
from collections import defaultdict, deque
from collections.abc import Callable, Iterator, Mapping
from dataclasses import dataclass
from datetime import date, timedelta
from numbers import Number
from pathlib import Path
from types import CodeType, FunctionType, MethodType, ModuleType
from typing import Any, Final, cast
from uuid import UUID

from gevent.event import Event

from swarmproof.workloads.invariants.library_state import LibraryObjects, may_write

#: A fingerprint covers so many objects, and the length of each container that it reaches.
_MAX_OBJECTS: Final = 200_000
_MAX_FUNCTIONS: Final = 500
_PLAIN: Final = frozenset({str, bytes, int, float, bool, type(None)})
_VALUES: Final = (str, bytes, bytearray, Number, date, timedelta, UUID, itertools.count)
#: Library classes that only hold data, in their attributes.
_HOLDERS: Final = ("queue", "collections", "argparse", "types")
_LIBRARIES: Final = (sysconfig.get_path("stdlib"), *site.getsitepackages(), str(Path(__file__).parents[2]))
_LOADS: Final = ("LOAD_GLOBAL", "LOAD_NAME", "LOAD_DEREF", "LOAD_FAST")
#: Builtins that reach outside the process, or code that is not searched.
_UNSEEN_EFFECTS: Final = ("open", "exec", "eval", "globals", "__import__")
_PADDING: Final = ("EXTENDED_ARG", "PRECALL", "PUSH_NULL")
_MISSING: Final = object()
#: Begins the fingerprint of a value that can only be read by changing it.
CONSUMED: Final = "consumed:"


@dataclass(frozen=True)
class _Call:
    """A call whose first argument is a constant."""

    argument: Any


#: An attribute's name, a key in a tuple, or a call.
_Step = str | tuple[Any] | _Call


def fingerprints(function: Callable[..., Any]) -> dict[str, str]:
    """Return a digest for each variable that `function` reads. Keys are `function name:expression`."""
    search = _Search()
    search.follow(function)
    return search.found


def data_variables(function: Callable[..., Any]) -> set[str]:
    """Return the keys of `fingerprints` that are not modules, classes or functions."""
    search = _Search()
    search.follow(function)
    return search.data


def has_other_effects(function: Callable[..., Any]) -> bool:
    """Return whether `function` uses a library by which it could write, such as an SQL driver or its own session."""
    search = _Search()
    search.follow(function)
    return search.may_write


class _Search:
    def __init__(self) -> None:
        self.found: dict[str, str] = {}
        self.data: set[str] = set()
        self.may_write = False
        self._followed: set[tuple[int, int]] = set()
        self._digests: dict[int, tuple[Any, str]] = {}

    def follow(self, function: Any, owner: Any = _MISSING) -> None:
        """Search a callable of the script. `owner` is its `self` or `cls`."""
        if isinstance(function, functools.partial):
            self._note("partial:the arguments of a partial", (function.args, function.keywords))
            self.follow(function.func)
        elif isinstance(function, MethodType):
            self.follow(function.__func__, function.__self__)
        elif isinstance(function, staticmethod | classmethod):
            self.follow(function.__func__, owner if isinstance(function, classmethod) else _MISSING)
        elif isinstance(function, property):
            self.follow(function.fget, owner)
        elif (key := (id(function), id(owner))) not in self._followed and len(self._followed) < _MAX_FUNCTIONS:
            self._followed.add(key)
            if isinstance(function, FunctionType) and _is_script(function.__code__.co_filename):
                self._search(function, function.__code__, _variables(function, owner))
            elif _is_script_class(type(function)):
                self.follow(inspect.getattr_static(function, "__call__", None), function)
            if (wrapped := _attributes(function).get("__wrapped__")) is not None:
                self.follow(wrapped, owner)

    def _search(self, function: FunctionType, code: CodeType, variables: dict[str, Any]) -> None:
        variables = variables | dict(_imports(code))
        for name, is_global, steps in _expressions(code):
            value = (function.__globals__ if is_global else variables).get(name, _MISSING)
            self.may_write |= is_global and name in _UNSEEN_EFFECTS
            if is_global or name in variables:
                with contextlib.suppress(Exception):  # a proxy object can raise anything, and must not hide the others
                    self._resolve(f"{function.__qualname__}:{name}", value, steps)
        for inner in code.co_consts:
            if isinstance(inner, CodeType):
                self._search(
                    function, inner, {name: variables[name] for name in inner.co_freevars if name in variables}
                )

    def _resolve(self, label: str, value: Any, steps: list[_Step]) -> None:
        for step in steps:
            if isinstance(step, _Call):
                if value is os.getenv:
                    label, value = f"{label}({step.argument!r})", os.environ.get(step.argument, _MISSING)
                break
            if isinstance(step, tuple):
                if not (isinstance(value, dict) or value is os.environ):
                    self.follow(inspect.getattr_static(value, "get", None), value)
                    break
                label, value = f"{label}[{step[0]!r}]", _entries(value).get(step[0], _MISSING)
                continue
            part = inspect.getattr_static(value, step, _MISSING)
            if inspect.ismemberdescriptor(part) and not isinstance(value, type):
                part = getattr(value, step, _MISSING)
            is_method = isinstance(part, FunctionType | classmethod | staticmethod | property)
            if part is _MISSING and isinstance(value, ModuleType) and not _is_own(value):
                break  # it is imported on demand
            if is_method and (isinstance(value, type) or step not in _attributes(value)):
                self.follow(part, value)
                if _is_script(getattr(_code_of(part), "co_filename", None)):
                    return
                break
            if inspect.ismethoddescriptor(part) or inspect.isgetsetdescriptor(part):
                break
            label, value = f"{label}.{step}", part
        self._note(label, value)

    def _note(self, label: str, value: Any) -> None:
        is_builtin = value is _MISSING and hasattr(builtins, label.partition(":")[2].partition(".")[0])
        if not (is_builtin or callable(value) or isinstance(value, ModuleType)):
            self.data.add(label)
        if id(value) not in self._digests:
            self._digests[id(value)] = value, ""  # the reference keeps the id from being used again
            digest = hashlib.sha256()
            for text in self._contents(value):
                digest.update(text.encode(errors="replace"))
            mark = CONSUMED if isinstance(value, itertools.count) else ""
            self._digests[id(value)] = value, mark + digest.hexdigest()[:16]
        # Two closures of one function have the same labels.
        self.found[label] = self.found.get(label, "") + self._digests[id(value)][1]

    def _contents(self, root: Any) -> Iterator[str]:
        """Describe the data that can be reached from `root`. Clients of data outside the process are left out."""
        # With each value, whether it is inside an object of a library that is known to be no client.
        pending, seen, libraries = deque([(root, False)]), {}, LibraryObjects()
        for _ in range(_MAX_OBJECTS):
            if not pending:
                return
            value, is_inside = pending.popleft()
            if isinstance(value, _VALUES) and not _is_script_class(type(value)):
                self.may_write |= isinstance(value, itertools.count)
                yield repr(value)
            elif id(value) not in seen:
                seen[id(value)] = value
                if callable(value) and not isinstance(value, type):
                    self.follow(value)
                self.may_write |= not (is_inside or _is_own(value) or _is_environment(value)) and may_write(value)
                if (parts := _parts(value)) is None:
                    parts, is_inside = libraries.parts(value, is_inside=is_inside), True
                yield f"{type(value).__name__}({len(parts)})"
                if _PLAIN.issuperset(map(type, parts)):
                    yield repr(parts)
                else:
                    pending.extend((part, is_inside) for part in parts[: _MAX_OBJECTS - len(pending)])


def _is_environment(value: Any) -> bool:
    return value is os.environ or value is os.getenv


def _is_own(value: Any) -> bool:
    """Return whether a module, function, class or instance is defined by the script."""
    if isinstance(value, ModuleType):
        return _is_script(vars(value).get("__file__"))
    if isinstance(value, FunctionType):
        return _is_script(value.__code__.co_filename)
    return _is_script_class(value if isinstance(value, type) else type(value))


def _parts(value: Any) -> list[Any] | None:
    """Return the contents of a container or of an object of the script, and None for other objects."""
    kind = type(value)
    if value is sys.modules or isinstance(value, FunctionType | MethodType):
        return [os.environ] if value is os.getenv else []
    if isinstance(value, dict) or value is os.environ:
        entries = _entries(value)
        return [*entries.keys(), *entries.values()]
    if isinstance(value, list | tuple | set | frozenset | deque):
        return list(value)
    if kind.__module__ in ("numpy", "array") and hasattr(value, "tobytes"):
        return [value.tobytes()]
    if isinstance(value, threading.Event | Event):
        return [value.is_set()]
    if "queue" in kind.__module__ and hasattr(value, "queue"):
        return list(value.queue)
    if not (_is_own(value) or kind.__module__ in _HOLDERS):
        return None
    slots = [name for base in kind.__mro__ for name, one in vars(base).items() if inspect.ismemberdescriptor(one)]
    fields = {name: getattr(value, name, None) for name in slots if not name.startswith("__")} | dict(
        _attributes(value)
    )
    own = [part for name, one in fields.items() if not name.startswith("__") for part in (name, one)]
    return [*own, *(base for base in (value if isinstance(value, type) else kind).__mro__ if _is_script_class(base))]


def _entries(table: Mapping[Any, Any]) -> Mapping[Any, Any]:
    """Leave out the empty entries of a defaultdict, which are added by reading it."""
    if not isinstance(table, defaultdict):
        return table
    return {key: one for key, one in table.items() if not isinstance(one, Number | str | list | set | dict) or one}


def _attributes(value: Any) -> Mapping[str, Any]:
    try:
        return cast("Mapping[str, Any]", vars(value))
    except TypeError:
        return {}


def _code_of(method: Any) -> CodeType | None:
    function = method.fget if isinstance(method, property) else getattr(method, "__func__", method)
    return getattr(function, "__code__", None)


def _is_script(file: object) -> bool:
    return isinstance(file, str) and not file.startswith((*_LIBRARIES, "<frozen"))


def _is_script_class(kind: type) -> bool:
    module = sys.modules.get(kind.__module__)
    return module is None or _is_script(vars(module).get("__file__"))


def _variables(function: FunctionType, owner: Any) -> dict[str, Any]:
    """Return the local variables whose values are known before the call."""
    code, defaults = function.__code__, function.__defaults__ or ()
    arguments = code.co_varnames[: code.co_argcount]
    known = dict(zip(reversed(arguments), reversed(defaults), strict=False)) | (function.__kwdefaults__ or {})
    if arguments and owner is not _MISSING:
        known[arguments[0]] = owner
    for name, cell in zip(code.co_freevars, function.__closure__ or (), strict=True):
        known[name] = _MISSING
        with contextlib.suppress(ValueError):  # it has no value yet
            known[name] = cell.cell_contents
    return known


def _imports(code: CodeType) -> Iterator[tuple[str, Any]]:
    """Yield the local names that `import` statements bind, with their values. Nothing is imported."""
    module = value = _MISSING
    for one in dis.get_instructions(code):
        if one.opname == "IMPORT_NAME":
            module, value = (sys.modules.get(name, _MISSING) for name in (one.argval, one.argval.partition(".")[0]))
        elif one.opname == "IMPORT_FROM":
            value = _attributes(module).get(one.argval, _MISSING)
        elif one.opname in ("STORE_FAST", "STORE_DEREF") and value is not _MISSING:
            yield one.argval, value
            value = _MISSING


def _expressions(code: CodeType) -> Iterator[tuple[str, bool, list[_Step]]]:
    """Yield each variable that is loaded, whether it is global, and the attributes and keys that follow it."""
    listed = [one for one in dis.get_instructions(code) if one.opname not in _PADDING]
    for place, one in enumerate(listed):
        if one.opname.startswith(_LOADS) or one.opname == "STORE_FAST_LOAD_FAST":
            *others, name = one.argval if isinstance(one.argval, tuple) else [one.argval]
            yield from ((other, False, []) for other in others)
            yield name, one.opname in _LOADS[:2], list(_steps(listed, place + 1))


def _is_call_with_key(listed: list[dis.Instruction]) -> bool:
    """Return whether the instructions are those of `("key")` or `("key", default)`."""
    calls = [(place, one.argval) for place, one in enumerate(listed) if one.opname == "CALL"]
    return listed[0].opname == "LOAD_CONST" and calls[:1] in ([(1, 1)], [(2, 2)])


def _steps(listed: list[dis.Instruction], place: int) -> Iterator[_Step]:
    while place + 2 < len(listed):
        one, second = listed[place : place + 2]
        is_attribute = one.opname in ("LOAD_ATTR", "LOAD_METHOD")
        if is_attribute and one.argval == "get" and _is_call_with_key(listed[place + 1 : place + 4]):
            yield (second.argval,)
            return
        if _is_call_with_key(listed[place : place + 3]):
            yield _Call(one.argval)
            return
        if is_attribute:
            yield one.argval
        elif one.opname == "LOAD_CONST" and (second.opname == "BINARY_SUBSCR" or second.argrepr == "[]"):
            yield (one.argval,)
        else:
            return
        place += 1 if is_attribute else 2
