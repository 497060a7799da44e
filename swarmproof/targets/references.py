"""References in a plan: `{NAME.FIELD}`, a container's `{NAME:PORT}`, and a command's own `{port}` and `{data}`."""

import re
from collections.abc import Callable, Collection, Iterator, Mapping
from typing import Final, NamedTuple, Protocol

from swarmproof.targets.runtime.errors import TargetError

#: `{NAME.FIELD}` with one of these fields is a reference even if NAME is no target, so that a typing error is found.
_COMMON_FIELDS: Final = ("url", "host", "port", "user", "database", "nodes")
#: Except with these names, as in the f-string of an inline script. `{env.NAME}` is replaced when the plan is parsed.
_VARIABLES: Final = ("self", "args", "env")
#: If a target lacks one of these, the plan asks for an address that does not exist. Other unknown fields stay text.
ADDRESS_FIELDS: Final = ("url", "host", "port", "nodes")
#: In the pattern of `{NAME.nodes:PATTERN}`, these are each node's.
_NODE_KEYS: Final = ("n", "name", "host", "port")
_BRACES: Final = re.compile(
    r"""\$\{+[\w.-]*\} | \{\{(?!port\})(?P<escaped>[\w.-]+)\}\} | \{(?P<key>[\w.-]+)\}
    | (?<![${])\{(?P<inner>[\w.-]+:[1-9]\d{0,8})\}
    | (?<!\$)\{(?!(?:self|args|env)\.)(?P<list>[\w.-]+\.nodes):
      (?=[^}]{0,1000}\{[\w.-]+\})  # without a placeholder it is a format specification
      (?P<pattern>(?> [^{}] | \{(?> [^{}] | \{[^{}]*+\} )*+\} )*+)\}""",
    re.ASCII | re.VERBOSE,
)
_PATTERN_START: Final = re.compile(r"(?<!\$)\{([\w.-]+)\.nodes:", re.ASCII)


class Referable(Protocol):
    def references(self) -> Mapping[str, str]: ...


class Fields(NamedTuple):
    """Fixed values for the references to a target."""

    values: Mapping[str, str]

    def references(self) -> Mapping[str, str]:
        return self.values


class Reference(NamedTuple):
    target: str
    field: str

    def __str__(self) -> str:
        return f"{{{self.target}.{self.field}}}"


def keys_in(*texts: str) -> list[str]:
    """The words in single braces, except for the shell's `${...}`."""
    return [key for text in texts for _, key in _keys(text)]


def _keys(text: str) -> Iterator[tuple[int, str]]:
    for found in _BRACES.finditer(text):
        if key := found["key"] or found["list"]:
            yield found.start(), key
        if found["pattern"]:
            yield from (
                (found.start("pattern") + at, key) for at, key in _keys(found["pattern"]) if key not in _NODE_KEYS
            )


def line_of_key(text: str, key: str) -> int:
    """The line of its first use."""
    return text.count("\n", 0, next(at for at, one in _keys(text) if one == key)) + 1


def broken_pattern(text: str, names: Collection[str]) -> re.Match[str] | None:
    """The start of a `{NAME.nodes:PATTERN}` that is not closed or has no placeholder."""
    starts = _PATTERN_START.finditer(text)
    return next((one for one in starts if one[1] in names and not _BRACES.match(text, one.start())), None)


def references_in(text: str, names: Collection[str]) -> list[Reference]:
    """`names`: those of the plan's targets. References to unknown targets and fields are included."""
    return [reference for key in keys_in(text) if (reference := parse_reference(key, names))]


def inner_ports_in(text: str) -> list[Reference]:
    """Each `{NAME:PORT}`. Unless NAME is a container, it is ordinary text, such as a format specification."""
    return [Reference(*found["inner"].split(":")) for found in _BRACES.finditer(text) if found["inner"]]


def expand(
    text: str, targets: Mapping[str, Referable], own: Mapping[str, str] | None = None, quote: Callable[[str], str] = str
) -> str:
    """Replace references and the keys of `own`, in one pass. Doubled braces escape them. Errors: TargetError."""
    values = own or {}

    def replace(found: re.Match[str]) -> str:
        if key := found["inner"]:
            known = (target.references() for target in targets.values())
            return next((quote(fields[key]) for fields in known if key in fields), found[0])
        if key := found["escaped"]:
            return f"{{{key}}}" if key in values or parse_reference(key, targets) else found[0]
        key = found["key"] or found["list"] or ""
        if key in values:
            return quote(values[key])
        name, _, field = key.rpartition(".")
        if name not in targets:  # the fields of an instance, such as `app1.port`, are among those of `app`
            groups = (targets[group].references() for group in targets if name.removeprefix(group).isdecimal())
            return next((quote(fields[key]) for fields in groups if key in fields), found[0])
        if (value := targets[name].references().get(field)) is None:
            if field not in ADDRESS_FIELDS:
                return found[0]
            raise TargetError(f"cannot resolve {found[0]}: {name} has no {field}")
        if pattern := found["pattern"]:
            separator = "" if pattern[-1] == ";" or pattern[-1].isspace() else ","
            nodes = _nodes(name, targets[name], value)
            return separator.join(expand(pattern, targets, {**values, **node}, quote) for node in nodes)
        return quote(value)

    return _BRACES.sub(replace, text)


def _nodes(name: str, target: Referable, addresses: str) -> Iterator[dict[str, str]]:
    names = dict(enumerate((member.name for member in getattr(target, "members", ())), 1))
    further: Mapping[str, list[int]] = getattr(target, "further_ports", {})
    for number, address in enumerate(addresses.split(","), 1):
        host, _, port = address.rpartition(":")
        values = {"n": str(number), "name": names.get(number, f"{name}{number}"), "host": host, "port": port}
        yield values | {key: str(ports[number - 1]) for key, ports in further.items()}


def parse_reference(key: str, names: Collection[str]) -> Reference | None:
    name, _, field = key.rpartition(".")
    looks_like_one = name and field in _COMMON_FIELDS and "." not in name and name not in _VARIABLES
    return Reference(name, field) if name in names or looks_like_one else None
