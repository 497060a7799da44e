"""Looks things up in a description. References are followed lazily, and never out of the document.

Any member may have any type, and through YAML aliases a member may contain itself. Nothing here walks a whole value.
"""

import re
from itertools import islice
from typing import Any, Final
from urllib.parse import unquote

from swarmproof.commands.new.protocol import NewFilesError

Node = dict[Any, Any]

#: References that lead to references.
_MAX_HOPS: Final = 32
#: The schemas that `allOf`, `oneOf` and `anyOf` may combine into one.
_MAX_PARTS: Final = 64
#: Of a list or a mapping, such as the properties of a schema. The rest is not looked at.
_MAX_MEMBERS: Final = 500
#: Of a name, a reference or an operation's prose.
_MAX_TEXT_CHARS: Final = 1000
#: The members that all look-ups together may visit: over ten times what the largest public descriptions need.
_MAX_STEPS: Final = 1_000_000
_PREFIX: Final = re.compile(r"(/(?!\.+(/|$))[A-Za-z0-9_.~:@-]{1,100}){0,16}")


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


def is_prefix(path: str) -> bool:
    """Return whether the text can stand between a host and a path without changing the meaning of either."""
    return bool(_PREFIX.fullmatch(path))


class Description:
    """An OpenAPI 3 or Swagger 2 document. Methods raise Unusable for a reference that cannot be followed.

    They raise NewFilesError once the look-ups have taken too many steps.
    """

    def __init__(self, document: Node) -> None:
        self._document = document
        self.paths: dict[str, Any] = {key: one for key, one in document["paths"].items() if isinstance(key, str)}
        # By id(); each entry holds its key's object, which keeps the id from being reused.
        self._schemas: dict[int, tuple[Any, Node]] = {}
        self._steps = 0

    def _spend(self, steps: int) -> None:
        self._steps += steps
        if self._steps > _MAX_STEPS:
            raise NewFilesError("the description's references repeat too much to be read; give a part of it")

    @property
    def prefix(self) -> str:
        """`basePath`, or the path of the first of `servers`. Their hosts are never used."""
        server = mapping(next(iter(sequence(self._document.get("servers"))), None))
        variables = mapping(server.get("variables"))
        url = text(self._document.get("basePath")) or text(server.get("url"))
        url = re.sub(r"\{([^{}]*)\}", lambda name: text(mapping(variables.get(name[1])).get("default")), url)
        path = "/" + re.sub(r"^([^/]*//[^/]*|\.(?=/|$))", "", text(url)).strip("/")
        return path if is_prefix(path) else ""

    def resolve(self, node: Any) -> Node:
        for _ in range(_MAX_HOPS):
            self._spend(1)
            if not (link := text(mapping(node).get("$ref"))):
                return mapping(node)
            if not link.startswith("#/"):
                raise Unusable("it refers to another document, which is not read")
            node = self._document
            for part in link[2:].split("/"):
                self._spend(1 + len(sequence(node)))
                key = unquote(part).replace("~1", "/").replace("~0", "~")
                node = dict(enumerate(sequence(node))) if isinstance(node, list) else mapping(node)
                node = node.get(key, node.get(int(key)) if re.fullmatch(r"[0-9]{1,3}", key) else None)
            if node is None:
                raise Unusable(f"the reference {link} leads nowhere")
        raise Unusable("its references are cyclic")

    def schema(self, node: Any) -> Node:
        """Return one schema with `type`, `properties` and `required`. Of alternatives it takes the first."""
        if id(node) not in self._schemas:
            self._schemas[id(node)] = node, self._combine(node)
        return self._schemas[id(node)][1]

    def _combine(self, node: Any) -> Node:
        result: Node = {}
        properties: Node = {}
        required: set[str] = set()
        parts, seen = [node], set()
        for _ in range(_MAX_PARTS):
            if not parts:
                break
            given = parts.pop(0)
            if id(part := self.resolve(given)) in seen:
                continue
            seen.add(id(part))
            for source in (mapping(given), part):
                result = dict(members(source)) | result
            properties = properties | {
                key: one for key, one in members(part.get("properties")) if key not in properties
            }
            required.update(map(text, sequence(part.get("required"))))
            self._spend(len(result) + len(properties) + len(required))
            parts += sequence(part.get("allOf"))
            for word in ("oneOf", "anyOf"):
                parts += [one for one in sequence(part.get(word)) if mapping(one).get("type") != "null"][:1]
        kinds = [text(one) for one in sequence(result.get("type")) or [result.get("type")] if one != "null"]
        kind = next(filter(None, kinds), "object" if properties else "array" if "items" in result else "")
        return result | {"type": kind, "properties": dict(members(properties)), "required": required}

    def body(self, path: str, method: str) -> Any:
        """Return the unresolved schema of an operation's JSON body; None if it takes none."""
        item = self.resolve(self.paths[path])
        operation = mapping(item.get(method))
        if "requestBody" in operation:
            return self._json_schema(operation["requestBody"])
        for given in [*sequence(operation.get("parameters")), *sequence(item.get("parameters"))]:
            if (parameter := self.resolve(given)).get("in") == "body":
                return mapping(parameter.get("schema"))
        return None

    def has_query(self, path: str, method: str) -> bool:
        """Return whether an operation declares a parameter in the query."""
        item = self.resolve(self.paths[path])
        given = [*sequence(item.get("parameters")), *sequence(mapping(item.get(method)).get("parameters"))]
        return any(self.resolve(one).get("in") == "query" for one in given)

    def result_name(self, operation: Any, statuses: tuple[str, ...]) -> str:
        """Return the reference that names the type of an operation's response, or ""."""
        responses = dict(members(mapping(operation).get("responses")))
        try:
            schemas = [self._json_schema(responses[status]) for status in statuses if status in responses]
        except Unusable:
            return ""
        return next((text(one.get("$ref")) for one in schemas if one), "")

    def _json_schema(self, holder: Any) -> Node | None:
        holder = self.resolve(holder)
        if "schema" in holder:
            return mapping(holder["schema"])
        for media_type, content in members(holder.get("content")):
            if "json" in text(media_type) or media_type == "*/*":
                return mapping(mapping(content).get("schema"))
        return None
