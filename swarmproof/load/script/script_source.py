"""What the source of a script's function refers to. None of the script's code is run.

This is the only place that parses it. No observation shows that a sleeping thread has an `assert` ahead, or that an
invariant reads one entry of a dict and not another.
"""

import ast
import builtins
import contextlib
import functools
import inspect
import linecache
import os
import sys
from collections import defaultdict
from collections.abc import Iterable, Iterator, Mapping
from numbers import Number
from types import CodeType, FrameType, FunctionType, MethodType
from typing import Any, Final

from swarmproof.core.portable.text import site_folders
from swarmproof.load.script.script_exceptions import is_users_file

#: The value of an expression that only running it would show.
UNRESOLVED: Final = object()

_FUNCTIONS: Final = (ast.FunctionDef, ast.AsyncFunctionDef, ast.Lambda)


def body_of(code: CodeType) -> list[ast.AST]:
    """Return the statements of a function, or none if its source is gone."""
    return _bodies(code.co_filename).get((code.co_name, code.co_firstlineno), [])


@functools.cache
def _bodies(file: str) -> dict[tuple[str, int], list[ast.AST]]:
    bodies: dict[tuple[str, int], list[ast.AST]] = defaultdict(list)
    with contextlib.suppress(SyntaxError, ValueError):
        for node in ast.walk(ast.parse("".join(linecache.getlines(file)))):
            if isinstance(node, ast.Lambda):
                bodies["<lambda>", node.lineno].append(ast.copy_location(ast.Return(node.body), node))
            elif isinstance(node, ast.FunctionDef | ast.AsyncFunctionDef):
                bodies[node.name, (node.decorator_list[0] if node.decorator_list else node).lineno] += node.body
    return bodies


def nodes_in(nodes: Iterable[ast.AST], *kinds: type) -> Iterator[Any]:
    """Yield the nodes of these kinds at any depth, except in the functions that are defined there."""
    for node in nodes:
        if isinstance(node, kinds):
            yield node
        if not isinstance(node, _FUNCTIONS):
            yield from nodes_in(ast.iter_child_nodes(node), *kinds)


def is_within(frame: FrameType, kind: type[ast.stmt]) -> bool:
    """Return whether a frame is executing such a statement. A lambda counts as a `return`."""
    return any(node.lineno <= frame.f_lineno <= node.end_lineno for node in nodes_in(body_of(frame.f_code), kind))


@functools.cache
def is_script_file(file: str) -> bool:
    return is_users_file(file) and not file.startswith(tuple(site_folders()))


def is_script_function(value: Any) -> bool:
    """Return whether it is a function or a bound method that the script defines."""
    function = value.__func__ if type(value) is MethodType else value
    return type(function) is FunctionType and is_script_file(function.__code__.co_filename)


def names_of(function: Any) -> dict[str, Any]:
    """Return the variables of a function or bound method whose values are known before it is called."""
    code = function.__code__
    arguments = code.co_varnames[: code.co_argcount]
    names = {name: function.__globals__.get(name, vars(builtins).get(name)) for name in _outer_names(code)}
    names.update(zip(reversed(arguments), reversed(function.__defaults__ or ()), strict=False))
    names.update(function.__kwdefaults__ or {})
    if arguments and isinstance(function, MethodType):
        names[arguments[0]] = names["super"] = function.__self__
    for name, cell in zip(code.co_freevars, function.__closure__ or (), strict=True):
        with contextlib.suppress(ValueError):  # it has no value yet
            names[name] = cell.cell_contents
    nodes = (node for statement in body_of(code) for node in ast.walk(statement))
    for node in (node for node in nodes if isinstance(node, ast.Import | ast.ImportFrom)):
        for alias in node.names:
            name = alias.asname or alias.name.partition(".")[0]
            if isinstance(node, ast.Import):
                names[name] = sys.modules.get(alias.name if alias.asname else name)
            else:
                names[name] = inspect.getattr_static(sys.modules.get(node.module or ""), alias.name, None)
    return names


def _outer_names(code: CodeType) -> set[str]:
    inner = (_outer_names(constant) for constant in code.co_consts if isinstance(constant, CodeType))
    return set(code.co_names).union(*inner).difference(code.co_varnames, code.co_cellvars)


def resolve(node: ast.AST, names: Mapping[str, Any]) -> Any:
    """Return the value of a name with its attributes and constant keys, such as `Shop.totals["sold"]`."""
    match node:
        case ast.Constant(value):
            return value
        case ast.Name(name):
            return names.get(name, UNRESOLVED)
        case ast.Attribute(base, name) if (owner := resolve(base, names)) is not UNRESOLVED:
            return _attribute(owner, name)
        case ast.Subscript(base, ast.Constant(key)) | ast.Call(ast.Attribute(base, "get"), [ast.Constant(key), *_]):
            if (table := resolve(base, names)) is os.environ and isinstance(key, str):
                return table.get(key)
            if isinstance(table, dict):
                return entries(table).get(key)
        case ast.Call(function, [ast.Constant(str(variable)), *_]) if resolve(function, names) is os.getenv:
            return os.getenv(variable)
    return UNRESOLVED


def _attribute(owner: Any, name: str) -> Any:
    """A property of the script resolves to its method. A library's method may read anything of its object."""
    member: Any = inspect.getattr_static(owner, name, UNRESOLVED)
    is_class = isinstance(owner, type)
    is_of_class = is_class or member is inspect.getattr_static(type(owner), name, None)
    if not (is_of_class and hasattr(type(member), "__get__")):
        return member
    if inspect.ismemberdescriptor(member):
        return getattr(owner, name, None)
    member = member.fget if isinstance(member, property) else member
    if not is_script_function(getattr(member, "__func__", member)):
        return UNRESOLVED
    return member.__get__(None, owner) if is_class else member.__get__(owner)


def entries(table: dict[Any, Any]) -> dict[Any, Any]:
    """Return a plain dict, without the empty entries that reading adds to a defaultdict."""
    empty = (Number, str, list, set, dict) if isinstance(table, defaultdict) else ()
    return {key: value for key, value in dict.items(table) if not isinstance(value, empty) or value}
