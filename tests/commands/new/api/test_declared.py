"""Operations, values and fields are those that the description declares."""

import re

import pytest

from swarmproof.commands.new.api.bodies import BodyBuilder, Reference, update_template
from swarmproof.commands.new.api.candidates import find_candidates
from swarmproof.commands.new.api.description import Description
from swarmproof.commands.new.api.fields import Unsent, editable_fields
from swarmproof.commands.new.api.patterns import allows
from swarmproof.workloads.resources import media
from swarmproof.workloads.resources.endpoint import Pages
from swarmproof.workloads.resources.fields import Field
from swarmproof.workloads.resources.templates import TEXT, UUID, Placeholder, fill
from tests.commands.new.api.bodies import builder, requiring

STRING, INTEGER, NUMBER = {"type": "string"}, {"type": "integer"}, {"type": "number"}
NOTE = requiring(title=STRING)


def taking(schema, *kinds):
    return {"requestBody": {"content": {kind: {"schema": schema} for kind in kinds or [media.JSON]}}}


def notes(collection=(), document=(), options=(), **item):
    paths = {"/notes": {"post": taking(NOTE), **dict(collection)}, "/notes/{id}": {"get": {}, "delete": {}, **item}}
    described = Description({"paths": paths, **dict(document)})
    return described, *find_candidates(described, **dict(options))


def bodies(described, one):
    return [BodyBuilder(described, create.schema, lambda _: None).template() for create in one.creates]


@pytest.mark.parametrize(
    ("schema", "value"),
    [
        (NUMBER | {"minimum": 1, "exclusiveMinimum": True}, 2),
        (NUMBER | {"exclusiveMinimum": 0, "exclusiveMaximum": 1}, 0.25),
        (NUMBER | {"minimum": 0.25, "maximum": 0.35, "multipleOf": 0.1}, 0.3),
        (INTEGER | {"minimum": "1000", "multipleOf": 7}, 1001),
        (INTEGER | {"maximum": 0, "exclusiveMaximum": True}, -1),
        ({"allOf": [INTEGER | {"minimum": 2}, {"minimum": 5}]}, 5),
        (STRING | {"format": "int64"}, "1"),
        (STRING | {"format": "decimal", "pattern": r"^-?\d{0,3}(?:\.\d{0,2})?$"}, "1.00"),
        ({"anyOf": [STRING, NUMBER]}, 1),
        ({"enum": ["KIND_UNSPECIFIED", "À faire"]}, "À faire"),
        ({"type": "array", "minItems": 2, "items": {"enum": ["a", "b"]}}, ["a", "b"]),
        ({"type": ["string", "null"], "format": "email"}, None),
        ({"anyOf": [{"$ref": "#/Tree"}, {"type": "null"}]}, None),
        ({"oneOf": [requiring(url=STRING), requiring(size=INTEGER)]}, {"size": 1}),
    ],
)
def test_a_required_member_gets_a_value_that_its_schema_allows(schema: dict, value) -> None:
    tree = requiring(title=STRING, amount=schema)
    assert builder(tree, Tree=tree).template() == {"title": TEXT, "amount": value}


@pytest.mark.parametrize(
    ("pattern", "shortest", "longest", "is_fresh"),
    [("", 40, 50, True), ("", 0, 8, True), (r"^SKU-\d+$", 0, 20, True), (r"^[A-Z]{2}-(x|yy)\d$", 0, 9, False)],
)
def test_a_text_is_new_each_time_if_there_is_room(pattern: str, shortest: int, longest: int, is_fresh: bool) -> None:
    code = STRING | {"pattern": pattern, "minLength": shortest, "maxLength": longest}
    made = builder(requiring(title=STRING, code=code))
    sent = {fill(made.template(), {})["code"] for _ in range(3)}
    assert all(re.search(pattern, one) and shortest <= len(one) <= longest for one in sent)
    assert (len(sent), list(made.fixed)) == ((3, []) if is_fresh else (1, ["code"]))


@pytest.mark.parametrize(
    ("pattern", "good", "bad"),
    [
        (r"^[\p{L} ]+$", "é b", "a1"),
        (r"^\p{Alnum}+\z", "a1", "a-"),
        (r"/^(?<first>\w)\1$/i", "aa", "ab"),
        (r"^(?=.*\d)\w{2}$", "a1", "ab"),
    ],
)
def test_patterns_of_other_languages_are_understood(pattern: str, good: str, bad: str) -> None:
    assert (allows(pattern, good), allows(pattern, bad)) == (True, False)


@pytest.mark.parametrize("pattern", ["^(a|aa)+$", "a{99999999}", "(a{999}|b){99999}", "(" * 40 + "b" + ")+" * 40, "["])
def test_a_pattern_that_is_invalid_or_too_costly_allows_everything(pattern: str) -> None:
    assert allows(pattern, "a" * 60 + "!")


def test_each_object_branch_is_a_create_with_its_discriminator() -> None:
    pet = requiring(name=STRING) | {
        "discriminator": {"propertyName": "kind", "mapping": {"cat": "#/Cat", "dog": "#/Dog"}}
    }
    base = {"$ref": "#/Pet"}
    schemas = {"Pet": pet, "Cat": {"allOf": [base]}, "Dog": {"allOf": [base, requiring(age=INTEGER)]}}
    expected = [{"name": TEXT, "kind": "cat"}, {"name": TEXT, "age": 1, "kind": "dog"}]
    for schema in (base, {"oneOf": [{"type": "array"}, {"$ref": "#/Cat"}, {"$ref": "#/Dog"}]}):
        assert bodies(*notes({"post": taking(schema)}, schemas)) == expected


def test_updates_come_in_the_order_of_preference() -> None:
    patch = taking({}, media.JSON_PATCH, "application/xml", media.MERGE_PATCH)
    described, one = notes(patch=patch, put=taking(NOTE, media.FORM, "application/ld+json"))
    assert [(it.endpoint.media_type, update_template(described, one, it, lambda _: None)) for it in one.updates] == [
        (media.MERGE_PATCH, {}),
        (media.JSON_PATCH, {}),
        ("application/ld+json", {"title": TEXT}),
    ]
    assert {it.path for update in one.updates for it in editable_fields(described, one, update)} == {"title"}


def test_a_json_api_document_has_its_type_and_in_an_update_its_id() -> None:
    data = {"properties": {"type": STRING, "id": STRING, "attributes": {"properties": {"title": STRING}}}}
    operation = taking({"properties": {"data": data}}, "application/vnd.api+json")
    described, one = notes({"post": operation | {"responses": {"201": operation["requestBody"]}}}, patch=operation)
    assert bodies(described, one) == [{"data": {"type": "notes", "attributes": {"title": TEXT}}}]
    assert one.creates[0].endpoint.headers == {"Accept": "application/vnd.api+json"}
    sent = update_template(described, one, one.updates[0], lambda _: None)
    assert sent == {"data": {"type": "notes", "id": Placeholder("id"), "attributes": {}}}


def test_required_parameters_are_filled_or_named() -> None:
    query = {"v": {"enum": ["1"]}, "mode": {"default": "fast"}, "shop_id": {"example": "7"}, "zone": STRING}
    headers = {"Idempotency-Key": STRING, "X-Key": STRING, "Host": {"const": "a"}, "X-Odd": {"const": "a\r\nb: c"}}
    parameters = [{"in": "query", "name": "optional", "default": 1}] + [
        {"in": place, "name": name, "required": True, "schema": schema}
        for place, declared in (("query", query), ("header", headers))
        for name, schema in declared.items()
    ]
    _, one = notes(parameters=parameters, options={"parameters": {"zone": "z"}, "headers": ["x-key"]})
    assert one.delete.endpoint.query == {"v": "1", "mode": "fast", "zone": "z"}
    assert (one.read.endpoint.headers, one.read.missing) == ({"Idempotency-Key": UUID}, ("shop_id", "X-Odd"))


def test_the_nearest_servers_apply() -> None:
    top, path, operation = ({"servers": [{"url": f"/api/v{number}"}]} for number in (1, 2, 3))
    described, one = notes(document=top, delete=operation, **path)
    found = described.prefix, one.create, one.item, one.delete.endpoint.path
    assert found == ("/api", "/v1/notes", "/v2/notes/{id}", "/v3/notes/{id}")


@pytest.mark.parametrize(
    ("declared", "pages", "query"),
    [
        ({"skip": INTEGER, "limit": INTEGER | {"maximum": 200}}, Pages("skip", offset=True), {"limit": 200}),
        ({"pageable": {"properties": {"page": INTEGER | {"minimum": 0}}}}, Pages("page", first=0), {}),
        ({"pageToken": STRING}, Pages("pageToken", cursor="nextPageToken"), {}),
        ({"start": STRING}, None, {}),
    ],
)
def test_a_list_has_its_pages(declared: dict, pages, query: dict) -> None:
    parameters = [{"in": "query", "name": name, "schema": schema} for name, schema in declared.items()]
    _, one = notes({"get": {"parameters": parameters, "responses": {200: {"schema": requiring(nextPageToken=STRING)}}}})
    assert (one.listing.endpoint.pages, one.listing.endpoint.query) == (pages, query)


def test_references_are_found_in_each_spelling() -> None:
    described, target = notes()
    for schema, expected in (
        (INTEGER, Reference("owner", target)),
        (STRING | {"format": "iri-reference"}, Reference("owner", target, "@id")),
    ):
        made = BodyBuilder(described, requiring(title=STRING, owner=schema), {"owner": target}.get)
        assert made.template()["owner"] == expected


def test_every_editable_member_has_values_or_a_reason() -> None:
    sent = {"label": STRING, "new_title": STRING, "größe": STRING, "done": {"type": "boolean"}, "max_tokens": INTEGER}
    sent |= {"state": {"enum": ["é", "b"]}, "metadata": {"type": "object"}, "box": {"properties": {"x": STRING}}}
    unsent = {
        "password": (STRING, Unsent.SIDE_EFFECT),
        "author": (INTEGER, Unsent.IDENTIFIER),
        "pin": (STRING | {"writeOnly": True}, Unsent.WRITE_ONLY),
        "tags": ({"items": STRING}, Unsent.LIST),
        "isDefault": ({"type": "boolean"}, Unsent.AFFECTS_OTHERS),
        "position": (INTEGER, Unsent.AFFECTS_OTHERS),
        "a.b": (STRING, Unsent.NAME),
        "lost": ({"$ref": "#/none"}, Unsent.UNREADABLE),
        "size": (INTEGER | {"minimum": 1, "maximum": 1}, Unsent.NO_VALUES),
        "next": ({"$ref": "#/Edit"}, Unsent.NESTED),
    }
    properties = sent | {name: schema for name, (schema, _) in unsent.items()}
    properties |= {"created": STRING | {"readOnly": True}, "point": requiring(x=NUMBER, y=NUMBER)}
    patch = taking({"oneOf": [{"$ref": "#/Edit"}, requiring(other=STRING)]})
    described, one = notes(document={"Edit": {"properties": properties}}, patch=patch)
    assert {it.path: it.field or it.unsent for it in editable_fields(described, one, one.updates[0])} == {
        **{path: Field(path) for path in ("label", "größe", "box.x", "metadata.note", "metadata.remark")},
        "new_title": Field("title", update="new_title"),
        "done": Field("done", values=[True, False]),
        "max_tokens": Field("max_tokens", values=[1, 2]),
        "state": Field("state", values=["é", "b"]),
        **{name: why for name, (_, why) in unsent.items()},
        **dict.fromkeys(("point.x", "point.y"), Unsent.INCOMPLETE),
        "other": Unsent.OTHER_BRANCH,
    }
