"""Finds the script's variables that a function may read, and takes fingerprints of their values.

The rule: a function may read each variable that it names, or that a function which it names does. Of an object, only
the named attributes count. None of the script's code is run.
"""

import builtins
import contextlib
import functools
import hashlib
import inspect
import itertools
import linecache
import os
import symtable
import sys
from collections import defaultdict, deque
from collections.abc import Callable, Iterator, Sized
from datetime import date, timedelta
from numbers import Number
from types import CodeType, FunctionType, MethodType
from typing import Any, Final, NamedTuple
from uuid import UUID

from swarmproof.workloads.invariants.contents import (
    LibraryObjects,
    attributes,
    entries,
    is_of_script,
    may_write,
    parts_of,
)
from swarmproof.workloads.invariants.watched_dict import unwatched

#: A fingerprint covers so many objects, and the length of each container that it reaches.
_MAX_OBJECTS: Final = 200_000
_MAX_FUNCTIONS: Final = 500
#: Below so many attributes or keys, an object counts as a whole.
_MAX_DEPTH: Final = 4
_PLAIN: Final = frozenset({str, bytes, int, float, bool, type(None)})
_VALUES: Final = (str, bytes, bytearray, Number, date, timedelta, UUID, itertools.count)
#: Builtins that reach outside the process, or code that is not searched.
_UNSEEN_EFFECTS: Final = frozenset({"open", "exec", "eval", "globals", "__import__"})
#: Python's ways to read attributes without naming them.
_REFLECTION: Final = frozenset({"getattr", "hasattr", "vars", "asdict", "astuple", "__dict__"})
_MISSING: Final = object()


class Variable(NamedTuple):
    value: Any
    digest: str
    #: The dict or class that has it under `key`, if it can be replaced there.
    holder: Any = None
    key: str = ""


class ScriptState:
    """What a function may read at this moment."""

    def __init__(self, function: Callable[..., Any]) -> None:
        #: By a label such as `locustfile:Customer.orders`.
        self.variables: dict[str, Variable] = {}
        #: The identifiers in its code; and the strings in its code and variables.
        self.names: set[str] = set()
        self.texts: set[str] = set()
        #: The strings that are values of its dicts.
        self.dict_texts: set[str] = set()
        #: Whether it uses a library by which it could write, such as an SQL driver or its own session.
        self.may_write = False
        self._roots: dict[str, tuple[Any, Any, str]] = {}
        self._followed: dict[int, Any] = {}
        self._digests: dict[int, tuple[Any, str]] = {}
        self._follow(function)
        if not isinstance(function, FunctionType):
            self._roots[":self"] = function, None, ""
        size = None
        while size != (size := (len(self._followed), len(self.texts))):  # each function brings new names
            self.variables.clear()
            for label, root in list(self._roots.items()):
                self._visit(label, *root)

    @property
    def fingerprints(self) -> dict[str, str]:
        return {label: variable.digest for label, variable in self.variables.items()}

    def _follow(self, function: Any) -> None:
        if id(function) in self._followed or len(self._followed) >= _MAX_FUNCTIONS:
            return
        self._followed[id(function)] = function
        if isinstance(function, functools.partial):
            self._add_local("partial", "the arguments of a partial", (function.args, function.keywords))
            self._follow(function.func)
        elif isinstance(function, MethodType):
            self._add_local(function.__name__, "self", function.__self__)
            self._follow(function.__func__)
        elif isinstance(function, FunctionType) and is_of_script(function):
            self._add_names(function, function.__code__)
            for name, value in _bound_values(function):
                self._add_local(function.__qualname__, name, value)
        if (wrapped := attributes(function).get("__wrapped__")) is not None:
            self._follow(wrapped)

    def _add_local(self, scope: str, name: str, value: Any) -> None:
        while f"{scope}:{name}" in self._roots:  # another closure of the same function
            scope += "'"
        self._roots[f"{scope}:{name}"] = value, None, ""

    def _add_names(self, function: FunctionType, code: CodeType) -> None:
        scope, symbols = function.__globals__, _symbols(code.co_filename).get(code.co_name.strip("<>"))
        self.names.update(code.co_names)
        for name in code.co_names:  # globals, attributes and modules alike
            if symbols is None or any(symbol.is_global() and symbol.get_name() == name for symbol in symbols):
                self.may_write |= name in _UNSEEN_EFFECTS
                if name in scope or not hasattr(builtins, name):
                    self._roots[f"{scope.get('__name__')}:{name}"] = scope.get(name, _MISSING), scope, name
            if name in sys.modules and (symbols is None or any(symbol.is_imported() for symbol in symbols)):
                self._roots[f"import:{name}"] = sys.modules[name], None, ""
        for constant in code.co_consts:
            if isinstance(constant, CodeType):
                self._add_names(function, constant)
            items = constant if isinstance(constant, tuple | frozenset) else [constant]
            self.texts.update(item for item in items if isinstance(item, str))

    def _visit(self, label: str, value: Any, holder: Any, key: str, depth: int = 0) -> None:
        with contextlib.suppress(Exception):  # a proxy object can raise anything, and must not hide the others
            value = os.environ if value is os.getenv else unwatched(value)
            is_whole = True
            if isinstance(value, str):
                self.texts.add(value)
            elif depth < _MAX_DEPTH and (isinstance(value, dict) or value is os.environ):
                for text in sorted(self.texts.intersection(entries(value))):
                    self._visit(f"{label}[{text!r}]", value[text], value, text, depth + 1)
                is_whole = value is not os.environ
                self.dict_texts.update(item for item in value.values() if type(item) is str and is_whole)
            elif depth < _MAX_DEPTH and not isinstance(value, _VALUES):
                is_whole = not self._visit_attributes(label, value, depth + 1)
            if callable(value):
                self._follow(value)
            digest = self._digest(value) if is_whole else type(value).__name__
            self.variables[label] = Variable(value, digest, holder, key)

    def _visit_attributes(self, label: str, value: Any, depth: int) -> bool:
        """Visit the named attributes and methods. Returns whether they are all that is used of the object."""
        is_class, is_scripts = isinstance(value, type), is_of_script(value)
        fields: dict[str, tuple[Any, Any]] = {}
        has_methods = False
        is_container = isinstance(value, list | tuple | set | deque if is_scripts else Sized)
        is_opaque = is_container or (is_scripts and bool(self.names & _REFLECTION))
        for base in reversed((value if is_class else type(value)).__mro__):
            for name, member in [(name, unwatched(member)) for name, member in vars(base).items()]:
                method = _function_of(member)
                is_implicit = name.startswith("__") and (is_class or name != "__init__")
                if method and is_of_script(method) and (name in self.names or is_implicit):
                    if not method.__code__.co_filename.startswith("<"):  # generated, as by `dataclass`
                        self._follow(method)
                    has_methods |= not is_implicit
                elif name not in self.names:
                    continue
                elif inspect.ismemberdescriptor(member) and not is_class:
                    fields[name] = getattr(value, name, _MISSING), None
                elif not hasattr(type(member), "__get__"):
                    fields[name] = member, base
                else:  # a library's method may read anything of its object
                    self._follow(method or member)
                    is_opaque |= not is_class
        if not is_class:
            own = attributes(value)
            fields |= {name: (own[name], own) for name in self.names.intersection(own)}
        if is_scripts or not is_opaque:
            for name in sorted(fields):
                self._visit(f"{label}.{name}", *fields[name], name, depth)
        if callable(value) and not (is_scripts or isinstance(value, MethodType)):
            self.may_write |= may_write(value)
        return bool(fields or has_methods) and not is_opaque

    def _digest(self, value: Any) -> str:
        if id(value) not in self._digests:  # the reference keeps the id from being used again
            digest = hashlib.sha256()
            for text in self._contents(value):
                digest.update(text.encode(errors="replace"))
            self._digests[id(value)] = value, digest.hexdigest()[:16]
        return self._digests[id(value)][1]

    def _contents(self, root: Any) -> Iterator[str]:
        """Describe the data that can be reached from `root`. Clients of data outside the process are left out."""
        # With each value, whether it is inside an object of a library that is known to be no client.
        pending, seen, libraries = deque([(root, False)]), {}, LibraryObjects()
        for _ in range(_MAX_OBJECTS):
            if not pending:
                return
            value, is_inside = pending.popleft()
            value = unwatched(value)
            if isinstance(value, _VALUES) and not is_of_script(value):
                self.may_write |= isinstance(value, itertools.count)
                yield repr(value)
            elif id(value) not in seen:
                seen[id(value)] = value
                if callable(value) and not isinstance(value, type):
                    self._follow(value)
                self.may_write |= not (is_inside or is_of_script(value)) and may_write(value)
                if (parts := parts_of(value)) is None:
                    parts, is_inside = libraries.parts(value, is_inside=is_inside), True
                yield f"{type(value).__name__}({len(parts)})"
                if _PLAIN.issuperset(map(type, parts)):
                    yield repr(parts)
                else:
                    pending.extend((part, is_inside) for part in parts[: _MAX_OBJECTS - len(pending)])


def _function_of(member: Any) -> FunctionType | None:
    if isinstance(member, property):
        member = member.fget
    elif isinstance(member, classmethod | staticmethod):
        member = member.__func__
    return member if isinstance(member, FunctionType) else None


def _bound_values(function: FunctionType) -> Iterator[tuple[str, Any]]:
    """Yield the default arguments, and the variables of enclosing functions."""
    code = function.__code__
    yield from zip(reversed(code.co_varnames[: code.co_argcount]), reversed(function.__defaults__ or ()), strict=False)
    yield from (function.__kwdefaults__ or {}).items()
    for name, cell in zip(code.co_freevars, function.__closure__ or (), strict=True):
        with contextlib.suppress(ValueError):  # it has no value yet
            yield name, cell.cell_contents


@functools.cache
def _symbols(file: str) -> dict[str, list[symtable.Symbol]]:
    """By the name of a function. They tell a global `items` from the method `items`."""
    found: dict[str, list[symtable.Symbol]] = defaultdict(list)
    with contextlib.suppress(SyntaxError, ValueError):
        tables = symtable.symtable("".join(linecache.getlines(file)), file, "exec").get_children()
        for table in tables:
            found[table.get_name()] += table.get_symbols()
            tables += table.get_children()
    return found
