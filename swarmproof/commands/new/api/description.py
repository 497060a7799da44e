"""Looks things up in a description. References are followed lazily.

Any member may have any type, and through YAML aliases a member may contain itself. Nothing here walks a whole value.
"""

import contextlib
import posixpath
import re
from collections.abc import Iterator
from functools import cached_property
from itertools import islice
from typing import Any, Final, NamedTuple
from urllib.parse import unquote

from swarmproof.commands.new.api.documents.neighbours import Neighbours
from swarmproof.commands.new.protocol import NewFilesError

Node = dict[Any, Any]

#: References that lead to references.
_MAX_HOPS: Final = 32
#: The schemas that `allOf`, `oneOf` and `anyOf` may combine into one.
_MAX_PARTS: Final = 64
#: Of one schema.
_MAX_BRANCHES: Final = 16
#: Of a list or a mapping, such as the properties of a schema. The rest is not looked at.
_MAX_MEMBERS: Final = 500
#: Of a name, a reference or an operation's prose.
_MAX_TEXT_CHARS: Final = 1000
#: The members that all look-ups together may visit: several times what the largest public descriptions need.
_MAX_STEPS: Final = 3_000_000
_PREFIX: Final = re.compile(r"(/(?!\.+(/|$))[A-Za-z0-9_.~:@-]{1,100}){0,16}")
#: A scheme and a host, a host that is recognisable without a scheme, or the current folder.
_BEFORE_PREFIX: Final = re.compile(r"^([^/]*//[^/]*|(localhost|[^/]*:\d*|[^/]*\.[A-Za-z]+|\d+(\.\d+){3}|\.)(?=/|$))")
_NUMBER: Final = re.compile(r"-?[0-9]{1,20}(\.[0-9]{1,20})?([eE][-+]?[0-9]{1,2})?")
#: Larger integers lose digits in JavaScript. A bound beyond this is as good as none.
_MAX_NUMBER: Final = 2**53
#: How the bounds of combined schemas add up.
_TIGHTEST: Final = {
    **dict.fromkeys(("minimum", "exclusiveMinimum", "minLength", "minItems", "minProperties"), max),
    **dict.fromkeys(("maximum", "exclusiveMaximum", "maxLength", "maxItems"), min),
}

#: Marks the schema of a constant that names an object's type, and so identifies no object.
TYPE_TAG: Final = "x-swarmproof-type-tag"
METHODS: Final = ("get", "post", "put", "patch", "delete")


class Unusable(Exception):
    """Why one resource is not tried or not proved. `status` is that of the server's reply, if that is the reason."""

    def __init__(self, reason: str, status: int = 0) -> None:
        super().__init__(reason)
        self.status = status


def mapping(value: Any) -> Node:
    return value if isinstance(value, dict) else {}


def sequence(value: Any) -> list[Any]:
    return value[:_MAX_MEMBERS] if isinstance(value, list) else []


def members(value: Any) -> list[tuple[str, Any]]:
    """Return those of a mapping. YAML reads the key `200` as a number."""
    found = islice(mapping(value).items(), _MAX_MEMBERS)
    return [(str(key), one) for key, one in found if isinstance(key, str) or (type(key) is int and 0 <= key < 1000)]


def text(value: Any) -> str:
    return value[:_MAX_TEXT_CHARS] if isinstance(value, str) else ""


def number(value: Any, default: float) -> float:
    """Some generators write a bound as a string."""
    if isinstance(value, str) and _NUMBER.fullmatch(value):
        value = float(value)
    return value if type(value) in (int, float) and abs(value) <= _MAX_NUMBER else default


def is_prefix(path: str) -> bool:
    """Return whether the text can stand between a host and a path without changing the meaning of either."""
    return bool(_PREFIX.fullmatch(path))


class _Choice(NamedTuple):
    """The members of a `oneOf` or an `anyOf`."""

    options: list[Any]


class Description:
    """An OpenAPI 3 or Swagger 2 document. Methods raise Unusable for a reference that cannot be followed.

    They raise NewFilesError once the look-ups have taken too many steps.
    """

    def __init__(self, document: Node, neighbours: Neighbours | None = None) -> None:
        self._document, self._neighbours = document, neighbours
        self.paths: dict[str, Any] = {key: one for key, one in document["paths"].items() if isinstance(key, str)}
        self.version = text(mapping(document.get("info")).get("version"))
        # By id(); each entry holds its key's object, which keeps the id from being reused.
        self._branches: dict[int, tuple[Any, list[Node]]] = {}
        self._steps = 0

    def spend(self, steps: int) -> None:
        """Count work whose amount the description decides."""
        self._steps += steps
        if self._steps > _MAX_STEPS:
            raise NewFilesError("the description's references repeat too much to be read; give a part of it")

    @cached_property
    def prefix(self) -> str:
        """What the paths of the resources' servers have in common. Their hosts are never used."""
        collections = {path.rpartition("/{")[0] for path in self.paths}
        found: set[str] = set()
        for path in self.paths:
            if "{" in path.rstrip("/").rpartition("/")[2] or path.rstrip("/") in collections:
                with contextlib.suppress(Unusable):
                    item = self.resolve(self.paths[path])
                    found.update(self.server_path(item, item[method]) for method in METHODS if method in item)
        return posixpath.commonpath([path or "/" for path in found or [self._base_path]]).rstrip("/")

    @cached_property
    def _base_path(self) -> str:
        base_path = text(self._document.get("basePath"))
        return _server_path([{"url": base_path}] if base_path else self._document.get("servers"))

    def server_path(self, item: Node, operation: Any) -> str:
        servers = mapping(operation).get("servers") or item.get("servers")
        return _server_path(servers) if servers else self._base_path

    def media_types(self, operation: Node, key: str) -> list[str]:
        """Return Swagger's `consumes` or `produces`."""
        return [text(one) for one in sequence(operation.get(key) or self._document.get(key))]

    def resolve(self, node: Any) -> Node:
        for _ in range(_MAX_HOPS):
            self.spend(1)
            if not (link := text(mapping(node).get("$ref"))):
                return mapping(node)
            location, _, pointer = link.partition("#")
            node = self._other_document(location) if location else self._document
            if pointer and not pointer.startswith("/"):
                raise Unusable(f"the reference #{pointer} is no JSON pointer")
            for part in pointer.split("/")[1:]:
                self.spend(1 + len(sequence(node)))
                key = unquote(part).replace("~1", "/").replace("~0", "~")
                node = dict(enumerate(sequence(node))) if isinstance(node, list) else mapping(node)
                node = node.get(key, node.get(int(key)) if re.fullmatch(r"[0-9]{1,3}", key) else None)
            if node is None:
                shown = self._neighbours.name(link) if self._neighbours else link
                raise Unusable(f"the reference {shown} leads nowhere")
        raise Unusable("its references are cyclic")

    def _other_document(self, location: str) -> Any:
        if self._neighbours is None:
            raise Unusable("it refers to another document, which is not read")
        try:
            return self._neighbours.document(location, self._document)
        except NewFilesError as error:
            raise Unusable(f"cannot read {self._neighbours.name(location)}: {error}") from None

    def schema(self, node: Any) -> Node:
        """Return the first of `branches`."""
        return self.branches(node)[0]

    def branches(self, node: Any) -> list[Node]:
        """Return a schema's alternatives, each with one `type`, `properties`, the set `required`, and `nullable`.

        There is at least one. A discriminator has become a required constant. A branch is its own only branch.
        """
        if id(node) not in self._branches:
            found = [one for parts in islice(self._parts([node], []), _MAX_BRANCHES) for one in self._combine(parts)]
            is_nullable = any(one["type"] == "null" or one["nullable"] for one in found)
            found = [one for one in found if one["type"] != "null"][:_MAX_BRANCHES] or found[:1]
            self._branches[id(node)] = node, found
            for one in found:
                one["nullable"] = is_nullable
                self._branches[id(one)] = one, [one]
        return self._branches[id(node)][1]

    def _parts(self, pending: list[Any], parts: list[tuple[Node, Node]], depth: int = 0) -> Iterator[list[Any]]:
        """Yield, for each alternative, the schemas that apply together: each as it is given, and resolved."""
        while pending and depth < _MAX_PARTS:
            given, depth = pending.pop(0), depth + 1
            if isinstance(given, _Choice):
                # A subtype may lead back to the parent that lists all subtypes.
                if _names(parts).keys().isdisjoint(map(_name, given.options)):
                    for option in given.options:
                        yield from self._parts([option, *pending], list(parts), depth)
                    return
                continue
            part = self.resolve(given)
            if all(part is not other for _, other in parts):
                parts.append((mapping(given), part))
                choices = [sequence(part.get("oneOf")), sequence(part.get("anyOf"))]
                if "discriminator" in part and not any(choices) and len(_names(parts)) <= 1:  # not through a subtype
                    links = [text(link) for _, link in members(mapping(part.get("discriminator")).get("mapping"))]
                    document = text(mapping(given).get("$ref")).partition("#")[0]
                    choices = [[{"$ref": document + link} for link in links if link.startswith("#/")]]
                pending += [*sequence(part.get("allOf")), *map(_Choice, filter(None, choices))]
                self.spend(len(pending))
        yield parts

    def _combine(self, parts: list[tuple[Node, Node]]) -> list[Node]:
        """Return one schema for each type that the parts allow."""
        result: Node = {}
        properties: Node = {}
        required: set[str] = set()
        for source in {id(source): source for pair in parts for source in pair}.values():
            for key, value in members(source):
                result[key] = _tighter(key, result[key], value) if key in result else value
            declared = mapping(source.get("properties"))
            for key, value in declared.items():
                if type(key) in (str, int):
                    properties[str(key)] = {"allOf": [properties[str(key)], value]} if str(key) in properties else value
            required.update(filter(None, map(text, sequence(source.get("required")))))
            self.spend(len(result) + len(declared) + len(required))
        discriminator = result.get("discriminator")
        if tag := text(discriminator) or text(mapping(discriminator).get("propertyName")):
            required.add(tag)
            if value := _tag_value(mapping(discriminator), parts, self.resolve(properties.get(tag))):
                properties[tag] = {"type": "string", "const": value}
        if result.get("enum") == [None]:
            result["type"] = "null"
        is_object = properties or required or "additionalProperties" in result
        kinds = [text(one) for one in sequence(result.get("type")) or [result.get("type")] if text(one)]
        kinds = kinds or ["object" if is_object else "array" if "items" in result else ""]
        is_nullable = True in (result.get("nullable"), result.get("x-nullable"))
        result |= {"properties": properties, "required": required, "nullable": is_nullable}
        return [result | {"type": kind} for kind in kinds[:_MAX_BRANCHES]]


def _server_path(servers: Any) -> str:
    server = mapping(next(iter(sequence(servers)), None))

    def default(name: re.Match[str]) -> str:
        value = mapping(mapping(server.get("variables")).get(name[1])).get("default")
        return str(value) if number(value, -1) >= 0 else text(value)

    url = re.sub(r"\{([^{}]*)\}", default, text(server.get("url")))
    path = "/" + _BEFORE_PREFIX.sub("", text(url)).strip("/")
    return path if is_prefix(path) else ""


def _tighter(key: str, first: Any, second: Any) -> Any:
    if key in _TIGHTEST and type(first) in (int, float) and type(second) in (int, float):
        return _TIGHTEST[key](first, second)
    if key == "enum":
        allowed = {one for one in sequence(second) if isinstance(one, str | int | float)}
        return [one for one in sequence(first) if isinstance(one, str | int | float) and one in allowed] or first
    return second if key == "type" and isinstance(first, list) else first


def _name(node: Any) -> str:
    """Return the name of the schema that a reference leads to, or ""."""
    return text(mapping(node).get("$ref")).rpartition("/")[2]


def _names(parts: list[tuple[Node, Node]]) -> dict[str, Node]:
    return {_name(given): part for given, part in parts if _name(given)}


def _tag_value(discriminator: Node, parts: list[tuple[Node, Node]], declared: Node) -> str:
    """Return the discriminator's value for a branch; "" if the property's own schema must decide."""
    names = _names(parts)
    subtypes_first = sorted(names, key=lambda name: bool({"discriminator", "oneOf", "anyOf"} & names[name].keys()))
    mapped = members(discriminator.get("mapping"))
    for name in subtypes_first:
        ending = f"/{name}"
        for value, link in mapped:
            if isinstance(link, str) and (link == name or link.endswith(ending)):
                return value
    return "" if {"enum", "const", "allOf", "default"} & declared.keys() else next(iter(subtypes_first), "")
