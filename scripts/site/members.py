"""Reads the signatures and descriptions of functions, methods and attributes from the source.

An attribute is described by the `#:` comment above it. A member without a description inherits one.
"""

import ast
import inspect
import sys
from collections.abc import Iterator
from dataclasses import dataclass, replace
from functools import cache
from itertools import takewhile
from operator import attrgetter
from types import ModuleType
from typing import Any


@dataclass(frozen=True)
class Member:
    name: str
    module: ModuleType
    description: str
    #: The type of an attribute or property, or the return type of a function.
    annotation: str
    default: str = ""
    #: Each parameter as it is shown, without `self`. None for an attribute or property.
    parameters: tuple[str, ...] | None = None


@cache
def members_of(owner: Any) -> dict[str, Member]:
    """Return the members of a module or a class, including those inherited from swarmproof's classes."""
    if inspect.ismodule(owner):
        return {member.name: member for member in _declared(_source(owner)[1].body, owner)}
    found: dict[str, Member] = {}
    for base in owner.__mro__:
        if not base.__module__.startswith("swarmproof."):
            continue
        module = sys.modules[base.__module__]
        classes = {node.name: node for node in _source(module)[1].body if isinstance(node, ast.ClassDef)}
        for member in _declared(classes[base.__name__].body, module):
            first = found.get(member.name, member)
            found[member.name] = replace(
                first,
                description=first.description or member.description,
                annotation=first.annotation or member.annotation,
            )
    return found


@cache
def _source(module: ModuleType) -> tuple[list[str], ast.Module]:
    text = inspect.getsource(module)
    return text.split("\n"), ast.parse(text)


def _declared(body: list[ast.stmt], module: ModuleType, prefix: str = "") -> Iterator[Member]:
    for node in body:
        match node:
            case ast.FunctionDef() if not prefix:
                decorators = {ast.unparse(decorator) for decorator in node.decorator_list}
                parameters = None if decorators & {"property", "cached_property"} else _parameters(node.args, module)
                yield Member(node.name, module, ast.get_docstring(node) or "", _type(node.returns), "", parameters)
                yield from _declared(node.body, module, "self.")
            case ast.AnnAssign(target=target, value=value) | ast.Assign(targets=[target], value=value):
                if (name := ast.unparse(target)).startswith(prefix):
                    above = map(str.strip, reversed(_source(module)[0][: node.lineno - 1]))
                    comment = [line[3:] for line in takewhile(lambda line: line.startswith("#:"), above)]
                    annotation = _type(getattr(node, "annotation", None))
                    default = "" if prefix else _value(value, module)
                    yield Member(name.removeprefix(prefix), module, " ".join(reversed(comment)), annotation, default)


def _parameters(arguments: ast.arguments, module: ModuleType) -> tuple[str, ...]:
    def show(argument: ast.arg, default: ast.expr | None = None) -> str:
        return f"{argument.arg}: {_type(argument.annotation)}" + (f" = {_value(default, module)}" if default else "")

    positional = [argument for argument in arguments.args if argument.arg not in ("self", "cls")]
    required = len(positional) - len(arguments.defaults)
    shown = [*map(show, positional[:required]), *map(show, positional[required:], arguments.defaults)]
    if arguments.vararg or arguments.kwonlyargs:
        shown.append(f"*{show(arguments.vararg) if arguments.vararg else ''}")
    shown += map(show, arguments.kwonlyargs, arguments.kw_defaults)
    if arguments.kwarg:
        shown.append(f"**{show(arguments.kwarg)}")
    return tuple(shown)


def _type(annotation: ast.expr | None) -> str:
    match annotation:
        case ast.Constant(value=str(text)):
            return text
        case ast.Subscript(value=ast.Name(id="ClassVar" | "Annotated"), slice=inner):
            return _type(inner.elts[0] if isinstance(inner, ast.Tuple) else inner)
        case ast.BinOp(left=left, right=right):
            return f"{_type(left)} | {_type(right)}"
    return ast.unparse(annotation) if annotation else ""


def _value(node: ast.expr | None, module: ModuleType) -> str:
    """Return a default as a reader needs it: the value of a named constant, and `...` for a private marker."""
    text = ast.unparse(node) if node else ""
    match node:
        case ast.Call(func=ast.Name(id="field"), keywords=keywords):
            given = {keyword.arg: keyword.value for keyword in keywords}
            factory = given.get("default_factory")
            return f"{ast.unparse(factory)}()" if factory else _value(given.get("default"), module)
        case ast.Name() | ast.Attribute() if hasattr(module, text.partition(".")[0]):
            value = attrgetter(text)(module)
            if type(value) in (str, int, float):
                return repr(value)
    return "..." if text.startswith("_") else text
