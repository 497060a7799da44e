"""A create whose fixed values could replace an existing object is never sent."""

import copy

import pytest

from swarmproof.commands.new.protocol import NewFilesError
from tests.commands.new.api.application import PREFIX, description, resource
from tests.commands.new.api.generated import declared, new_api

ENUM = {"type": "string", "enum": ["en", "de"]}
EN, DE = {"id": 7, "language": "en", "title": "theirs"}, {"id": 8, "language": "de", "title": "theirs"}


def describe(app, schema, *, name="language", placeholder="id", is_required=True):
    required = ("title", name) if is_required else ("title",)
    app.description = description(resource("/folders/", f"/folders/{{{placeholder}}}/", required, **{name: schema}))


def listing(*answer):
    return lambda method, path, _: (method, path) == ("GET", f"{PREFIX}/folders/") and answer


@pytest.mark.parametrize(
    ("name", "schema", "is_required", "value"),
    [
        ("language", ENUM, True, "en"),
        ("language", {"const": "en"}, True, "en"),
        ("language", {"type": "string", "maxLength": 2, "default": "en"}, True, "en"),
        ("language", ENUM | {"default": "en"}, False, "en"),
        ("year", {"type": "integer", "minimum": 2020}, True, 2020),
        ("day", {"type": "string", "format": "date"}, True, "2031-01-02"),
    ],
)
def test_an_object_with_the_fixed_value_is_not_replaced(app, tmp_path, *, name, schema, is_required, value) -> None:
    def answer(method, path, sent):
        theirs = app.objects["/folders/7/"]
        if method == "POST" and sent.get(name, value) == value:
            theirs.update(sent)
            return 200, theirs
        return listing(200, [theirs])(method, path, sent)

    describe(app, schema, name=name, is_required=is_required)
    app.objects["/folders/7/"], app.intercept = {"id": 7, name: value, "title": "theirs"}, answer
    before = copy.deepcopy(app.objects)
    with pytest.raises(NewFilesError, match="no resource could be proved"):
        new_api(app, tmp_path)
    assert (app.writes, app.objects) == ([], before)


@pytest.mark.parametrize(
    "answer",
    [
        (405, {}),
        (200, [DE], {"Link": '</folders/?page=2>; rel="next"'}),
        (200, {"results": [DE], "next": "/folders/?page=2"}),
        (200, {"results": [DE], "count": 2}),
        (200, [{"id": 7}]),
    ],
)
def test_nothing_is_sent_if_the_collection_may_hide_such_an_object(app, tmp_path, answer) -> None:
    describe(app, ENUM)
    app.intercept = listing(*answer)
    with pytest.raises(NewFilesError, match="no resource could be proved"):
        new_api(app, tmp_path)
    assert app.writes == []


@pytest.mark.further(keep=1)
@pytest.mark.parametrize("document", [[], [DE], {"results": [DE], "count": 1, "next": None}, [EN, EN | {"id": 9}]])
def test_a_value_that_no_object_has_or_that_several_have_is_sent(app, tmp_path, document) -> None:
    describe(app, ENUM)
    app.intercept = listing(200, document)
    new_api(app, tmp_path)
    assert "'language': 'en'" in declared(tmp_path)["folders"]["body"]


def test_a_fixed_id_is_never_sent(app, tmp_path) -> None:
    describe(app, ENUM, placeholder="language")
    app.intercept = listing(200, [])
    with pytest.raises(NewFilesError, match="no resource could be proved"):
        new_api(app, tmp_path)
    assert app.writes == []


def test_a_key_with_a_default_gets_a_new_text(app, tmp_path) -> None:
    describe(app, {"type": "string", "default": "main"}, name="slug", is_required=False)
    new_api(app, tmp_path)
    assert all(sent["slug"] != "main" for method, _, sent, _ in app.writes if method == "POST")
