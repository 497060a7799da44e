"""References in the texts of a plan: `{NAME.FIELD}` of a target, and a command's own `{port}` and `{data}`."""

import re
from collections.abc import Callable, Collection, Mapping
from typing import Final, NamedTuple, Protocol

from swarmproof.runtime.errors import TargetError

#: `{NAME.FIELD}` with one of these fields is a reference even if NAME is no target, so that a typing error is found.
_COMMON_FIELDS: Final = ("url", "host", "port", "user", "database", "nodes")
#: Except with these names, as in the f-string of an inline script. `{env.NAME}` is replaced when the plan is parsed.
_VARIABLES: Final = ("self", "args", "env")
_BRACES: Final = re.compile(r"\$\{+[\w.-]*\}|\{\{(?!port\})(?P<escaped>[\w.-]+)\}\}|\{(?P<key>[\w.-]+)\}", re.ASCII)


class Referable(Protocol):
    def references(self) -> Mapping[str, str]: ...


class Reference(NamedTuple):
    target: str
    field: str

    def __str__(self) -> str:
        return f"{{{self.target}.{self.field}}}"


def keys_in(*texts: str) -> list[str]:
    """The words in single braces, except for the shell's `${...}`."""
    return [found["key"] for text in texts for found in _BRACES.finditer(text) if found["key"]]


def references_in(text: str, names: Collection[str]) -> list[Reference]:
    """`names`: those of the plan's targets. References to unknown targets and fields are included."""
    return [reference for key in keys_in(text) if (reference := _reference(key, names))]


def expand(
    text: str, targets: Mapping[str, Referable], own: Mapping[str, str] | None = None, quote: Callable[[str], str] = str
) -> str:
    """Replace references and the keys of `own`, in one pass. Doubled braces escape them. Errors: TargetError."""
    values = own or {}

    def replace(found: re.Match[str]) -> str:
        if key := found["escaped"]:
            return f"{{{key}}}" if key in values or _reference(key, targets) else found[0]
        key = found["key"] or ""
        if key in values:
            return quote(values[key])
        name, _, field = key.rpartition(".")
        if name not in targets:
            return found[0]
        if (value := targets[name].references().get(field)) is None:
            raise TargetError(f"cannot resolve {found[0]}: {name} has no {field}")
        return quote(value)

    return _BRACES.sub(replace, text)


def _reference(key: str, names: Collection[str]) -> Reference | None:
    name, _, field = key.rpartition(".")
    looks_like_one = name and field in _COMMON_FIELDS and "." not in name and name not in _VARIABLES
    return Reference(name, field) if name in names or looks_like_one else None
