"""An operation as its description declares it: media types, bodies, required parameters, and the pages of a list."""

import re
from collections.abc import Collection, Iterator, Mapping
from dataclasses import dataclass, field, replace
from typing import Any, Final, NamedTuple

from swarmproof.commands.new.api import values
from swarmproof.commands.new.api.description import (
    TYPE_TAG,
    Description,
    Node,
    Unusable,
    mapping,
    members,
    number,
    sequence,
    text,
)
from swarmproof.commands.new.api.refusals import names_id, why_field_is_refused, words
from swarmproof.workloads.resources import media
from swarmproof.workloads.resources.endpoint import Endpoint, Pages
from swarmproof.workloads.resources.templates import UUID

#: Of one operation. Each that is refused costs a few requests.
_MAX_MEDIA_TYPES: Final = 3
_MAX_BRANCHES: Final = 8
_MAX_PAGE_ROWS: Final = 1000
_JSON_API: Final = "application/vnd.api+json"

_HEADER_NAME: Final = re.compile(r"[A-Za-z0-9_-]{1,64}")
_HEADER_VALUE: Final = re.compile(r"[!-~]([ -~]*[!-~])?")
#: The client sets these, or they would send the request elsewhere or turn it into another.
_RESERVED: Final = re.compile(
    r"accept(-encoding)?|authorization|cookie|content-(type|length|encoding)|transfer-encoding|connection|upgrade|host"
    r"|expect|proxy-.*|.*forwarded.*|_method|x-(http-)?method.*|x-(original|rewrite)-url"
)
#: Parameters that are new for each request, by their letters.
_FRESH: Final = re.compile(r"idempoten|nonce|(request|correlation|trace|interaction)(id|key|token)$")
_KEYS: Final = frozenset({"name", "title", "slug", "code"})
_PAGE: Final = re.compile(r"(pagination|current)?page(number|num|no|index)?")
_OFFSET: Final = re.compile(r"(page|pagination)?(offset|skip|start|startat)")
_CURSOR: Final = re.compile(r"(page|next|nextpage|continuation)token|(page|next)?cursor|continue|marker")
_NEXT_CURSOR: Final = re.compile(r"next(page)?(token|cursor|marker)|continuationtoken|continue|endcursor")
_SIZE: Final = re.compile(r"(page|pagination)?(limit|size|pagesize)|(items)?perpage|maxresults|top|take")


class Operation(NamedTuple):
    """`path` is as the description spells it, and `item` is what it has under that path."""

    method: str
    path: str
    item: Node

    @property
    def node(self) -> Node:
        return mapping(self.item.get(self.method.lower()))


@dataclass(frozen=True, eq=False)
class Declared:
    """One way to send an operation. `schema` is one object among the alternatives for its body."""

    endpoint: Endpoint
    described_path: str
    schema: Node = field(default_factory=dict, repr=False)
    #: Required parameters that are left out, because only the user knows their values.
    missing: tuple[str, ...] = ()
    #: Whether it declares any parameter in the query.
    has_query: bool = False
    #: The unresolved schema of its response.
    result: Any = field(default=None, repr=False)
    #: The statuses of its described responses.
    statuses: tuple[str, ...] = ()


def parameters_of(description: Description, operation: Operation, *places: str) -> list[Node]:
    """Those of the operation replace those of its path. Raises Unusable."""
    given = [*sequence(operation.item.get("parameters")), *sequence(operation.node.get("parameters"))]
    found = {(text(one.get("in")), text(one.get("name"))): one for one in map(description.resolve, given)}
    return [one for (place, _), one in found.items() if place in places]


def results(description: Description, operation: Operation, status: str = "2") -> dict[str, Any]:
    """Return the schemas of the first response whose status begins so, by media type."""
    responses = (one for code, one in members(operation.node.get("responses")) if code.startswith(status))
    try:
        return _contents(description.resolve(next(responses, {})), description.media_types(operation.node, "produces"))
    except Unusable:  # the application itself will show its responses
        return {}


def _contents(holder: Node, swagger_types: list[str]) -> dict[str, Any]:
    if "schema" in holder:
        return dict.fromkeys(swagger_types or [media.JSON], holder["schema"])
    return {text(kind): mapping(content).get("schema") for kind, content in members(holder.get("content"))}


class OperationReader:
    """`given` has the user's values of parameters, and `headers` the names of those that every request has anyway.

    A `path` is the one to send to. Methods raise Unusable.
    """

    def __init__(self, description: Description, given: Mapping[str, str], headers: Collection[str]) -> None:
        self._description, self._given, self._headers = description, given, {name.lower() for name in headers}

    def without_body(self, operation: Operation, path: str) -> Declared:
        sent: dict[str, dict[str, Any]] = {"query": {}, "header": {}}
        missing = []
        parameters = parameters_of(self._description, operation, *sent)
        for parameter in parameters:
            name, is_header = text(parameter.get("name")), parameter["in"] == "header"
            if not name or not (name in self._given or parameter.get("required") is True):
                continue
            if is_header and (name.lower() in self._headers or not _HEADER_NAME.fullmatch(name)):
                continue
            if (is_header or name == "_method") and _RESERVED.fullmatch(name.lower()):
                continue
            value = self._given[name] if name in self._given else self._value(operation, parameter)
            if value is None or (is_header and isinstance(value, str) and not _HEADER_VALUE.fullmatch(value)):
                missing.append(name)
            else:
                sent[parameter["in"]][name] = value
        offered = results(self._description, operation)
        readable = sorted((kind for kind in offered if media.is_supported(kind) and "json" in kind), key=_preference)
        if readable and set(map(media.essence, offered)) != {media.JSON} and "accept" not in self._headers:
            sent["header"]["Accept"] = readable[0]
        endpoint = Endpoint(f"{operation.method} {path}", query=sent["query"], headers=sent["header"])
        has_query = any(one["in"] == "query" for one in parameters)
        return Declared(
            endpoint,
            operation.path,
            missing=tuple(missing),
            has_query=has_query,
            result=next(map(offered.get, readable), None),
            statuses=tuple(code for code, _ in members(operation.node.get("responses"))),
        )

    def with_body(self, operation: Operation, path: str, like: Node | None = None) -> list[Declared]:
        """Return at least one alternative, the likeliest first. `like` has the members of an update that names none."""
        plain, contents = self.without_body(operation, path), self._bodies(operation)
        if not contents and like is not None and operation.method != "POST":  # such a POST may be any action
            contents = {media.JSON: None}
        usable = {kind: one for kind, one in contents.items() if media.is_supported(kind)}
        for kind in contents:
            if kind.startswith(("*/*", "application/*")):
                usable.setdefault(media.JSON, contents[kind])
        found: list[Declared] = []
        seen: list[tuple[bool, bool, Any]] = []
        for endpoint, given in self._encodings(plain.endpoint, usable):
            # Frameworks list each of their parsers with the same schema.
            if (
                key := (endpoint.is_json_patch, endpoint.json_patch, text(mapping(given).get("$ref")) or id(given))
            ) in seen:
                continue
            seen.append(key)
            for schema in self._objects(like if endpoint.is_json_patch else given):
                variants = self._variants(schema, endpoint, like)
                found += [
                    replace(plain, endpoint=endpoint, schema=self._as_document(one, endpoint)) for one in variants
                ]
        if not found:
            takes = "takes no object" if usable else f"takes only {next(iter(contents), '')}"
            raise Unusable(f"its {operation.method} {takes if contents else 'declares no body'}")
        return found

    def _encodings(self, plain: Endpoint, schemas: Mapping[str, Any]) -> Iterator[tuple[Endpoint, Any]]:
        """A JSON Patch is tried as declared, and then with its proper type, in case the description is wrong."""
        for kind in sorted(schemas, key=_preference)[:_MAX_MEDIA_TYPES]:
            endpoint, given = replace(plain, media_type=kind), schemas[kind]
            if plain.method == "PATCH" and self._is_list_of_steps(given):
                if not endpoint.is_form and media.JSON_PATCH not in map(media.essence, schemas):
                    yield replace(endpoint, json_patch=True), given
                endpoint = replace(endpoint, media_type=media.JSON_PATCH)
            yield endpoint, given

    def listing(self, operation: Operation, path: str) -> Declared:
        plain, parameters = self.without_body(operation, path), dict(self._query_members(operation))

        def named(pattern: re.Pattern[str]) -> str:
            return next((name for name in parameters if pattern.fullmatch("".join(words(name)))), "")

        query, pages = dict(plain.endpoint.query), None
        if (name := named(_CURSOR)) and (cursor := self._next_cursor(operation)):
            pages = Pages(name, cursor=cursor)
        elif (name := named(_OFFSET)) and (values.is_numeric(parameters[name]) or "start" not in name):
            pages = Pages(name, offset=True)
        elif name := named(_PAGE):
            first = number(parameters[name].get("default"), number(parameters[name].get("minimum"), 1))
            pages = Pages(name, first=int(first > 0))
        if (size := named(_SIZE)) and size not in self._given and not values.is_listed(parameters[size]):
            most = number(parameters[size].get("maximum"), 0) - (parameters[size].get("exclusiveMaximum") is True)
            if most >= 1:
                query[size] = int(min(most, _MAX_PAGE_ROWS))
        if pages and pages.parameter in query and not pages.cursor:
            query[pages.parameter] = 0 if pages.offset else pages.first
        return replace(plain, endpoint=replace(plain.endpoint, query=query, pages=pages))

    def _schema(self, parameter: Node) -> Node:
        """Swagger has a schema's keywords in the parameter, and OpenAPI 3 may have its examples there."""
        return self._description.schema({"allOf": [parameter, parameter.get("schema")]})

    def _value(self, operation: Operation, parameter: Node) -> Any:
        """Return None if there is no value that is safe."""
        name, schema = text(parameter.get("name")), self._schema(parameter)
        if schema["type"] == "array":
            schema = self._description.schema(schema.get("items"))
        if values.is_listed(schema):
            return next(iter(values.listed(schema)), None)
        if _FRESH.search("".join(words(name))):
            is_free = not {"pattern", "maxLength", "minLength"} & schema.keys()
            return UUID if is_free else next(filter(callable, values.texts(schema, name)), None)
        if name.lower() == "if-match":
            return "*"
        if schema["type"] == "boolean":
            return schema.get("default") is True
        if schema["type"] == "object":  # its members are the parameters, and none is sent
            return None if schema["required"] else []
        # The example of an id would name somebody else's object.
        if why_field_is_refused(name, schema) or (names_id(name) and "default" not in schema):
            return None
        found = [*values.examples(schema), *(values.numbers(schema) if values.is_numeric(schema) else ())]
        if words(name)[-2:] == ["api", "version"]:
            found += values.examples(schema | {"default": self._description.version})
        if operation.method == "POST" and values.takes_text(schema, name) and _KEYS & set(words(name)[-1:]):
            found = values.texts(schema, name)  # a fixed one could replace an object
        return next(iter(found), None)

    def _bodies(self, operation: Operation) -> dict[str, Any]:
        consumed = self._description.media_types(operation.node, "consumes")
        if "requestBody" in operation.node:
            return _contents(self._description.resolve(operation.node["requestBody"]), consumed)
        if bodies := parameters_of(self._description, operation, "body"):
            return _contents({"schema": bodies[-1].get("schema")}, consumed)
        form = {text(one.get("name")): one for one in parameters_of(self._description, operation, "formData")}
        schema = {"properties": form, "required": [name for name, one in form.items() if one.get("required") is True]}
        return dict.fromkeys([kind for kind in consumed if "form" in kind] or [media.FORM], schema) if form else {}

    def _objects(self, given: Any) -> list[Node]:
        found = [one for one in self._description.branches(given) if one["type"] in ("object", "")]
        return sorted(found, key=lambda one: not one["properties"])[:_MAX_BRANCHES]

    def _variants(self, schema: Node, endpoint: Endpoint, like: Node | None) -> list[Node]:
        """A PATCH is often declared with the schema of the create, although it needs none of its members."""
        if like is None or endpoint.method != "PATCH":
            return [schema if schema["properties"] or like is None else like]
        partial = self._description.schema({"type": "object", "properties": schema["properties"] or like["properties"]})
        if endpoint.is_json_patch or (like["properties"] and not schema["properties"]):
            return [partial]
        return [schema, partial] if schema["required"] and schema["required"] == like["required"] else [schema]

    def _is_list_of_steps(self, given: Any) -> bool:
        schema = self._description.schema(given)
        return {"op", "path"}.issubset(self._description.schema(schema.get("items"))["properties"])

    def _as_document(self, schema: Node, endpoint: Endpoint) -> Node:
        """Add what JSON:API requires, which its descriptions often leave unsaid."""
        data = self._description.schema(schema["properties"].get("data"))["properties"]
        if "attributes" not in data or ("type" not in data and media.essence(endpoint.media_type) != _JSON_API):
            return schema
        declared = self._description.schema(data.get("type"))
        collection = [part for part in endpoint.path.split("/") if part and "{" not in part][-1:]
        kinds = values.listed(declared) or values.examples(declared) or collection
        required = ["type", "attributes", *(["id"] if endpoint.path.rstrip("/").endswith("}") else [])]
        inner = {"required": required, "properties": {"type": {"enum": kinds[:1], "readOnly": False, TYPE_TAG: True}}}
        properties = schema["properties"] | {"data": {"allOf": [inner, schema["properties"]["data"]]}}
        return self._description.schema({"properties": properties, "required": ["data", *schema["required"]]})

    def _query_members(self, operation: Operation) -> Iterator[tuple[str, Node]]:
        for parameter in parameters_of(self._description, operation, "query"):
            name, schema = text(parameter.get("name")), self._schema(parameter)
            if schema["type"] != "object":
                yield name, schema
            for inner, given in members(schema["properties"]):
                is_deep = parameter.get("style") == "deepObject"
                yield f"{name}[{inner}]" if is_deep else inner, self._description.schema(given)

    def _next_cursor(self, operation: Operation) -> str:
        page = self._description.schema(next(iter(results(self._description, operation).values()), None))
        for name, given in members(page["properties"]):
            for path in (
                name,
                *(f"{name}.{inner}" for inner, _ in members(self._description.schema(given)["properties"])),
            ):
                if _NEXT_CURSOR.fullmatch("".join(words(path.rpartition(".")[2]))):
                    return path
        return ""


def _preference(media_type: str) -> tuple[bool, ...]:
    kind = media.essence(media_type)
    return (
        kind == media.FORM,
        kind == media.JSON_PATCH,
        kind != media.MERGE_PATCH,
        kind != media.JSON,
        kind == _JSON_API,
    )
