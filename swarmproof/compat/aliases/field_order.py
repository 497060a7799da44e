"""Positional arguments for dataclasses into which 0.2.0 inserted fields. Their types show which order is meant."""

import dataclasses
import functools
import warnings
from collections.abc import Collection, Mapping
from numbers import Real
from types import UnionType
from typing import Any, get_args, get_origin


def accept_both_orders(cls: type[Any], inserted: Collection[str]) -> None:
    """Let `cls` also take its fields without those in `inserted`. A call that fits both orders gets a warning."""
    init = cls.__init__
    types = {field.name: field.type for field in dataclasses.fields(cls)}
    current = list(types)
    earlier = [name for name in current if name not in inserted]
    shared = min(map(current.index, inserted))

    def fits(order: list[str], arguments: tuple[Any, ...], keywords: Mapping[str, Any]) -> bool:
        if len(arguments) > len(order) or not keywords.keys() <= set(order[len(arguments) :]):
            return False
        return all(map(_has_type, arguments[shared:], (types[name] for name in order[shared:])))

    @functools.wraps(init)
    def initialize(self: Any, *arguments: Any, **keywords: Any) -> None:
        if len(arguments) > shared and fits(earlier, arguments, keywords):
            if fits(current, arguments, keywords):
                warnings.warn(
                    f"argument {shared + 1} of {cls.__name__} is read as {current[shared]}, as in swarmproof 0.2.0, "
                    f"and not as {earlier[shared]}, as in 0.1.0; pass it and the following ones by keyword",
                    stacklevel=2,
                )
            else:
                arguments, keywords = (), dict(zip(earlier, arguments, strict=False)) | keywords
        init(self, *arguments, **keywords)

    cls.__init__ = initialize


def _has_type(value: Any, annotation: Any) -> bool:
    """Dataclasses do not enforce types, so callers pass any number for a number, and a list for a tuple."""
    if isinstance(annotation, UnionType):
        return any(_has_type(value, member) for member in get_args(annotation))
    kind = get_origin(annotation) or annotation
    if kind in (int, float, bool):
        return isinstance(value, Real)
    return isinstance(value, (list, tuple) if kind in (list, tuple) else kind)
