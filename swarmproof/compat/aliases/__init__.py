"""Released names that were moved or renamed. `swarmproof.compat.import_hook` does the same for whole modules.

The import hook in `swarmproof.compat.import_hook` adds the aliases of a module when it has been executed. Type checkers
do not see them, so new code cannot come to depend on them.
"""

import functools
import sys
from collections.abc import Callable, Mapping
from importlib import import_module
from importlib.util import find_spec
from typing import Any

from swarmproof.compat.aliases.table import (
    ADAPTED,
    ARGUMENTS,
    ATTRIBUTES,
    FORMER_MODULES,
    INSERTED_FIELDS,
    METHODS,
    NAMES,
    OVERRIDABLE,
    RECORD_ARGUMENTS,
    RETYPED,
)


def has_aliases(name: str) -> bool:
    key = name.removeprefix("swarmproof.")
    tables = (NAMES, ATTRIBUTES, METHODS, ADAPTED, OVERRIDABLE, ARGUMENTS, INSERTED_FIELDS, FORMER_MODULES)
    return any(key in table for table in (*tables, RECORD_ARGUMENTS, RETYPED))


def keep_released_names(name: str) -> None:
    """Add the aliases of one module. What has moved elsewhere is imported on first use."""
    module, key = sys.modules[name], name.removeprefix("swarmproof.")
    if key in FORMER_MODULES:
        vars(module)["__getattr__"] = functools.partial(_from_former_module, key)
    if key in NAMES or key in RETYPED:
        vars(module)["__getattr__"] = functools.partial(_moved, key, vars(module).get("__getattr__"))
    for owner, renamed in ATTRIBUTES.get(key, {}).items():
        for old, new in renamed.items():
            setattr(getattr(module, owner), old, _forwarded(new))
    for owner, renamed in METHODS.get(key, {}).items():
        for old, new in renamed.items():
            setattr(getattr(module, owner), old, getattr(import_module("swarmproof.compat.aliases.adapters"), new))
    for owner, adapter in ADAPTED.get(key, {}).items():
        home, _, function = adapter.partition(":")
        _apply_to_subclasses(getattr(module, owner), getattr(import_module(f"swarmproof.{home}"), function))
    for owner, renamed in OVERRIDABLE.get(key, {}).items():
        _keep_overridable(getattr(module, owner), renamed)
    for path, renamed in ARGUMENTS.get(key, {}).items():
        owner, _, function = path.rpartition(".")
        holder = getattr(module, owner) if owner else module
        setattr(holder, function, with_old_keywords(getattr(holder, function), renamed))
    for function in RECORD_ARGUMENTS.get(key, "").split():
        adapt = import_module("swarmproof.compat.aliases.record_arguments").accepting_dictionaries
        setattr(module, function, adapt(getattr(module, function)))
    for owner, inserted in INSERTED_FIELDS.get(key, {}).items():
        import_module("swarmproof.compat.aliases.field_order").accept_both_orders(getattr(module, owner), inserted)


def _from_former_module(key: str, name: str) -> Any:
    if name.startswith("_") or find_spec(f"swarmproof.{key}.{name}"):  # `from package import module` asks here first
        raise AttributeError(f"module 'swarmproof.{key}' has no attribute {name!r}")
    return getattr(import_module(f"swarmproof.{FORMER_MODULES[key]}"), name)


def _moved(key: str, otherwise: Callable[[str], Any] | None, name: str) -> Any:
    if name in RETYPED.get(key, ()):
        successor = getattr(sys.modules[f"swarmproof.{key}"], RETYPED[key][name])
        return import_module("swarmproof.compat.aliases.judge").with_released_types(successor)
    if name in NAMES.get(key, ()):
        home, _, new = NAMES[key][name].partition(":")
        return getattr(import_module(f"swarmproof.{home or key}"), new or name)
    if otherwise is not None:
        return otherwise(name)
    raise AttributeError(f"module 'swarmproof.{key}' has no attribute {name!r}")


def _forwarded(new: str) -> property:
    return property(lambda self: getattr(self, new), lambda self, value: setattr(self, new, value))


def _keep_overridable(base: type[Any], renamed: Mapping[str, str]) -> None:
    """Every subclass has its nearest definition under both names, so overriding and `super()` work with either."""

    def link(cls: type[Any]) -> None:
        for old, new in renamed.items():
            nearest = next(vars(one) for one in cls.__mro__ if old in vars(one) or new in vars(one))
            if not (old in nearest and new in nearest):
                for name in (old, new):
                    setattr(cls, name, nearest[old if old in nearest else new])

    _apply_to_subclasses(base, link)


def _apply_to_subclasses(base: type[Any], adapt: Callable[[type[Any]], None]) -> None:
    """Call `adapt` with `base`, with its present subclasses, and with each later one when it is defined."""

    def descend(cls: type[Any]) -> None:
        adapt(cls)
        for subclass in cls.__subclasses__():
            descend(subclass)

    own = vars(base).get("__init_subclass__")

    def init_subclass(cls: type[Any], /, **options: Any) -> None:
        (own.__get__(None, cls) if own else super(base, cls).__init_subclass__)(**options)
        adapt(cls)

    descend(base)
    base.__init_subclass__ = classmethod(init_subclass)  # type: ignore[assignment]


def with_old_keywords(function: Callable[..., Any], renamed: Mapping[str, str]) -> Callable[..., Any]:
    @functools.wraps(function)
    def call(*arguments: Any, **keywords: Any) -> Any:
        if not keywords:
            return function(*arguments)
        return function(*arguments, **{renamed.get(name, name): value for name, value in keywords.items()})

    return call
