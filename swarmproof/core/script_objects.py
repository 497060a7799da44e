"""Reads attributes of the script's objects, whose `__getattr__` may raise anything, as that of a SOAP client does."""

from collections.abc import Callable
from typing import Any


def attribute_of(owner: object, name: str, default: object = None) -> Any:
    """Return an attribute, or `default` if it cannot be read."""
    try:
        return getattr(owner, name, default)
    except Exception:
        return default


def arguments_of(error: BaseException) -> tuple[object, ...]:
    """Return an exception's `args`, unless its class uses that name for something else."""
    arguments = attribute_of(error, "args")
    return arguments if type(arguments) is tuple else ()


def text_of(value: object, convert: Callable[[Any], str] = repr) -> str:
    """Return the `repr` or `str` of an object, or the name of its type if that raises."""
    try:
        return convert(value)
    except Exception:
        return f"<{type(value).__name__}>"


def is_protobuf(value: object) -> bool:
    """The class is asked, because a proxy object has every attribute."""
    return hasattr(type(value), "ListFields")


def fields_of(value: Any) -> dict[str, Any]:
    """Return the fields of a protobuf message, a named tuple or another instance; none if they cannot be read."""
    try:
        if is_protobuf(value):
            return {field.name: item for field, item in value.ListFields()}
        if isinstance(value, tuple):
            return dict(zip(attribute_of(type(value), "_fields", ()), value, strict=False))
        state: Any = None if callable(value) else object.__getstate__(value)
        parts = state if isinstance(state, tuple) else (state,)  # the second has the slots
        return {str(name): item for part in parts if part for name, item in part.items()}
    except Exception:
        return {}


def without_locals(qualified_name: str) -> str:
    """Return the name of a function or class without the functions in which it was defined."""
    return qualified_name.rpartition("<locals>.")[2]
