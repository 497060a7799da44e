"""The values of the variables in a statement that raised. It calls no property, `__repr__` or other user code."""

import ast
import linecache
from collections.abc import Iterator, Mapping
from datetime import date, datetime, timedelta
from decimal import Decimal
from inspect import getattr_static
from traceback import walk_tb
from types import FrameType
from typing import Any, Final
from uuid import UUID

from swarmproof.core.read_only import ReadOnlyDict, ReadOnlyList
from swarmproof.core.redaction import HIDDEN
from swarmproof.core.redaction.logs import MARGIN_BYTES
from swarmproof.core.redaction.names import is_secret
from swarmproof.load.rehearsal.hooks import Rehearsal
from swarmproof.load.script.script_exceptions import is_users
from swarmproof.records.examples.exchange import REPLY_CHARS

_MAX_VALUES: Final = 8
_MAX_DEPTH: Final = 4
#: Enough for `safe_text` to find a secret that its cut divides.
_MAX_CHARS: Final = REPLY_CHARS + MARGIN_BYTES
_SCALARS: Final = (str, bytes, bytearray, int, float, bool, type(None), Decimal, UUID, date, datetime, timedelta)
_BRACKETS: Final[dict[Any, str]] = {dict: "{}", list: "[]", tuple: "()", set: "{}", frozenset: "{}"}
_UNKNOWN: Final = object()


def script_frames(error: BaseException) -> list[tuple[FrameType, int]]:
    """Return the script's frames and lines, the innermost last. A reader's exception arrives within another."""
    frames = [(frame, line) for frame, line in walk_tb(error.__traceback__) if is_users(frame)]
    return frames or (script_frames(error.__context__) if error.__context__ else [])


def values_at(error: BaseException) -> list[str]:
    """Return texts such as "rows = 10" for the script's innermost statement. They still need `safe_text`."""
    if not (frames := script_frames(error)):
        return []
    frame, line = frames[-1]
    try:
        nodes = _statement(ast.parse("".join(linecache.getlines(frame.f_code.co_filename))), line)
        scope = {**frame.f_globals, **frame.f_locals}
        is_inner = frame.f_code.co_name.startswith("<") and frame.f_locals is not frame.f_globals
        for name in _inner_names(nodes):  # outside of its comprehension or lambda, it is another variable
            if not (is_inner and name in frame.f_locals):
                scope.pop(name, None)
        return list(dict.fromkeys(text for node in nodes for text in _describe(node, scope)))[:_MAX_VALUES]
    except SyntaxError, ValueError:  # the file has changed, or a number is too long to print
        return []


def _statement(tree: ast.AST, line: int) -> list[ast.AST]:
    """Return the nodes of the innermost statement at this line, without its blocks and what it only assigns to."""
    found = [
        node for node in ast.walk(tree) if isinstance(node, ast.stmt) and node.lineno <= line <= (node.end_lineno or 0)
    ]
    parts = ast.iter_child_nodes(found[-1]) if found else ()
    nodes = [node for part in parts if isinstance(part, ast.expr | ast.withitem) for node in ast.walk(part)]
    if found and isinstance(found[-1], ast.AugAssign):  # it reads its target
        return nodes
    return [node for node in nodes if not isinstance(getattr(node, "ctx", None), ast.Store)]


def _inner_names(nodes: list[ast.AST]) -> Iterator[str]:
    for node in nodes:
        if isinstance(node, ast.comprehension):
            yield from (name.id for name in ast.walk(node.target) if isinstance(name, ast.Name))
        elif isinstance(node, ast.arg):
            yield node.arg


def _describe(node: ast.AST, scope: Mapping[str, Any]) -> Iterator[str]:
    value, names = _look_up(node, scope)
    if names and (type(value) in _SCALARS or _container(value)):
        yield f"{ast.unparse(node)} = {_text(value, names)}"
    elif value is _UNKNOWN and isinstance(node, ast.Subscript):
        holder, names = _look_up(node.value, scope)
        if _container(holder) is dict and not _feed_of(holder):
            yield f"{ast.unparse(node.value)} has the keys {_text(list(dict.keys(holder)), names)}"
        elif _feed_of(holder) and type(key := _look_up(node.slice, scope)[0]) is str:
            # Only a column that the script itself names is certain to be no secret.
            alike = (name for name in dict.keys(holder) if name.strip().lower() == key.strip().lower())
            yield from (f"{ast.unparse(node.value)} has the column {name!r}" for name in alike)


def _look_up(node: ast.AST, scope: Mapping[str, Any]) -> tuple[Any, tuple[str, ...]]:
    """Return the stored value of an expression, and the names that lead to it."""
    if isinstance(node, ast.Constant):
        return node.value, ()
    if isinstance(node, ast.Name):
        return scope.get(node.id, _UNKNOWN), (node.id,)
    if isinstance(node, ast.Attribute | ast.Subscript):
        holder, names = _look_up(node.value, scope)
        if isinstance(node, ast.Attribute):
            return getattr_static(holder, node.attr, _UNKNOWN), (*names, node.attr)
        key, kind = _look_up(node.slice, scope)[0], _container(holder)
        if kind is dict and type(key) in _SCALARS and type(key) is not bytearray:
            return dict.get(holder, key, _UNKNOWN), (*names, str(key))
        if type(holder) in (list, tuple) and type(key) is int and -len(holder) <= key < len(holder):
            return holder[key], names
    return _UNKNOWN, ()


def _container(value: Any) -> Any:
    return next((kind for kind in _BRACKETS if issubclass(type(value), kind)), None)


def _feed_of(value: Any) -> str:
    """Return the file of a feed's row. If that file lacks its header, the keys are data and name no secret."""
    return Rehearsal.feed_files.get(tuple(dict.keys(value)), "") if _container(value) is dict else ""


def _text(value: Any, names: tuple[str, ...]) -> str:
    text = ""
    for part in _parts(value, names, _MAX_DEPTH):
        if len(text := text + part) > _MAX_CHARS:
            break
    return text


def _parts(value: Any, names: tuple[str, ...], depth: int) -> Iterator[str]:
    if type(value) in _SCALARS:
        value = value[:_MAX_CHARS] if isinstance(value, str | bytes | bytearray) else value
        plain = value.decode(errors="replace") if isinstance(value, bytes | bytearray) else str(value)
        yield HIDDEN if value and any(is_secret(name, plain) for name in names) else repr(value)
    elif type(value) in (ReadOnlyDict, ReadOnlyList):
        yield f"<a {_container(value).__name__} of length {len(value)} from a setup>"
    elif file := _feed_of(value):
        yield f"<a row of {file}, whose first line names {len(value)} column{'s' * (len(value) != 1)}>"
    elif (kind := _container(value)) and depth:
        yield _BRACKETS[kind][0]
        fields = getattr_static(value, "_fields", ()) if kind is tuple else ()  # those of a named tuple
        for place, item in enumerate(dict.items(value) if kind is dict else kind.__iter__(value)):
            yield ", " if place else ""
            if kind is dict:
                yield from _parts(item[0], names, depth - 1)
                yield ": "
                yield from _parts(item[1], (*names, item[0]) if type(item[0]) is str else names, depth - 1)
            else:
                yield from _parts(item, (*names, *fields[place : place + 1]), depth - 1)
        yield _BRACKETS[kind][1]
    else:
        yield f"<{type(value).__name__}>"
