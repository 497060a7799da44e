"""Finds the script's variables that a function reads, also through the script's other functions.

A variable is a name with its attributes and constant keys, as it is written. All that it holds counts as read.
"""

import ast
import contextlib
import functools
import inspect
import itertools
import os
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from types import MethodType
from typing import Any, Final

from swarmproof.load.script.script_source import UNRESOLVED, body_of, is_script_function, names_of, resolve
from swarmproof.workloads.invariants.contents import fingerprint, is_of_script, module_of, package_of

_MAX_FUNCTIONS: Final = 500
#: Packages by which a function cannot change anything outside its process.
_HARMLESS: Final = frozenset(
    {"abc", "base64", "binascii", "bisect", "builtins", "collections", "concurrent", "contextlib", "copy", "csv"}
    | {"dataclasses", "datetime", "decimal", "enum", "fractions", "functools", "hashlib", "heapq", "hmac", "html"}
    | {"itertools", "json", "logging", "math", "operator", "pprint", "random", "re", "statistics", "string", "struct"}
    | {"thread", "threading", "time", "types", "typing", "uuid", "xml", "argparse"}
    | {"bs4", "gevent", "jsonschema", "lxml", "numpy", "pydantic", "pydantic_core", "pytest", "swarmproof"}
)


class ScriptState:
    """What a function may read at this moment."""

    def __init__(self, function: Callable[..., Any]) -> None:
        #: Both by function and variable, such as `stock:Customer.orders`.
        self.values: dict[str, Any] = {}
        self.fingerprints: dict[str, str] = {}
        #: The strings that it uses as they are, and not as part of another; and the attributes that it names.
        self.texts: set[str] = set()
        self.attributes: set[str] = set()
        #: Whether it uses a library by which it could write, such as an SQL driver or its own session.
        self.may_write = False
        self._followed: set[tuple[int, int, bool]] = set()
        self._search("", [ast.Name("self")], {"self": function}, in_headers=False)

    def _add(self, label: str, value: Any, *, in_headers: bool) -> None:
        self.may_write |= isinstance(value, Iterator)
        if in_headers and isinstance(value, itertools.count):  # it numbers the requests
            return
        while self.values.get(label, value) is not value:  # the same function with another object or closure
            label = f"'{label}"
        if label in self.values and not callable(value):
            return
        self.values[label] = value
        self.fingerprints[label] = fingerprint(value, functools.partial(self._visit, in_headers=in_headers))
        if isinstance(value, type) and is_script_function(constructor := inspect.getattr_static(value, "__init__")):
            self._visit(constructor, in_headers=in_headers)

    def _visit(self, value: Any, *, in_headers: bool) -> None:
        self.may_write = self.may_write or _may_write(value)
        if not callable(value) or len(self._followed) >= _MAX_FUNCTIONS:
            return
        function, owner = (value.__func__, value.__self__) if inspect.ismethod(value) else (value, None)
        if (key := (id(function), id(owner), in_headers)) in self._followed:
            return
        self._followed.add(key)
        if isinstance(value, functools.partial):
            self._add(":the arguments of a partial", (value.func, value.args, value.keywords), in_headers=in_headers)
        elif is_script_function(value):
            names = names_of(value)
            nodes = body_of(value.__code__) or map(ast.Name, sorted(names))
            self._search(value.__qualname__, nodes, names, in_headers=in_headers)
        if callable(wrapped := inspect.getattr_static(function, "__wrapped__", None)):
            self._visit(wrapped if owner is None else MethodType(wrapped, owner), in_headers=in_headers)

    def _search(self, scope: str, nodes: Iterable[ast.AST], names: Mapping[str, Any], *, in_headers: bool) -> None:
        for node in (node for node in nodes if not isinstance(node, ast.Constant)):
            children: Sequence[ast.AST] = list(ast.iter_child_nodes(node))
            with contextlib.suppress(Exception):  # a proxy object can raise anything, and must not hide the others
                if isinstance(node, ast.Attribute):
                    self.attributes.add(node.attr)
                if (value := resolve(node, names)) is not UNRESOLVED:
                    children = node.args if isinstance(node, ast.Call) else ()
                    self._add(f"{scope}:{ast.unparse(node)}", value, in_headers=in_headers)
                elif isinstance(node, ast.Call | ast.Assign | ast.Tuple | ast.List):
                    items = (resolve(child, names) for child in children)
                    self.texts.update(item for item in items if isinstance(item, str))
            is_headers = isinstance(node, ast.keyword) and node.arg == "headers"
            self._search(scope, children, names, in_headers=in_headers or is_headers)


def _may_write(value: Any) -> bool:
    """Return whether using an object may have an effect that is not observed."""
    if isinstance(value, Iterator) or any(value is unseen for unseen in (exec, eval, globals, __import__)):
        return True
    is_harmless = package_of(value) in _HARMLESS or module_of(value) in ("http", "urllib.parse")
    return not (is_harmless or is_of_script(value) or value is os.environ or value is os.getenv)
