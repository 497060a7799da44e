"""Every write has a resource or a reason, and the option that a reason names does help."""

import pytest

from swarmproof.commands.new.api.candidates import other_writes
from swarmproof.commands.new.api.description import Description
from swarmproof.commands.new.api.skips import SkipKind
from swarmproof.commands.new.protocol import NewFilesError
from tests.commands.new.api.application import TEXT, body, resource
from tests.commands.new.api.discovery import PATHS, found


def tried(**options):
    return {name for name, one in found(**options).items() if not one.skipped}


def test_an_option_is_advised_exactly_where_it_helps() -> None:
    assert tried() == {"orders"}
    for name, one in found().items():
        if why := one.skipped:
            assert bool(why.include) == (name in tried(include=[why.include or one.item])), name
            given = dict.fromkeys(why.parameters or one.scope, "main")
            assert bool(why.parameters) == (name in tried(parameters=given)), name


def test_include_adds_what_a_resource_needs_and_nothing_else() -> None:
    assert tried(include=["sets"]) == {"orders", "tenants", "databases", "sets"}
    assert tried(include=["/accounts/{id}"]) == tried(include=["orders"]) == {"orders", "accounts"}
    tenants = found(include=["sets"])["tenants"]
    assert (tenants.only_parent, [why.kind for why in tenants.overruled]) == (True, [SkipKind.NO_DELETE])
    assert tried(include=["sets"], skip=["/tenants/{name}"]) == {"orders"}


@pytest.mark.parametrize(
    ("parent", "skip", "is_used"), [("shelf", [], True), ("webhook", [], False), ("shelf", ["books"], False)]
)
def test_a_harmless_parent_without_delete_is_used_if_another_resource_needs_it(parent, skip, is_used) -> None:
    paths = {f"/{parent}": {"post": body(name=TEXT)}, f"/{parent}/{{id}}": {"get": {}}}
    paths |= resource("/books", "/books/{id}", [f"{parent}_id"], **{f"{parent}_id": TEXT})
    candidate = found(paths, skip=skip)[parent]
    assert (candidate.only_parent, not candidate.skipped) == (is_used, is_used)


def test_a_parameter_replaces_a_parent_but_never_an_objects_own_id() -> None:
    resources = found(parameters={"tenant": "t", "database": "d"})
    assert (resources["sets"].create, resources["sets"].parent) == ("/tenants/t/databases/d/sets", None)
    assert resources["databases"].item == "/tenants/t/databases/{database}"


@pytest.mark.parametrize(
    "options",
    [{"include": [one]} for one in ("nothing", "events", "")]
    + [{"parameters": one} for one in ({"hook": "1"}, {"zone": ".."}, {"zone": "a/b"}, {"zone": ""})],
    ids=str,
)
def test_an_option_that_cannot_apply_is_refused(options: dict) -> None:
    with pytest.raises(NewFilesError, match=r"^--(include|parameter)"):
        found(**options)


def test_writes_without_a_resource_have_a_reason() -> None:
    others = other_writes(Description({"paths": PATHS}), list(found().values()))
    assert {route: why.kind for route, why in others} == {
        "POST /events": SkipKind.NO_READ,
        "PUT /settings": SkipKind.NO_CREATE,
        "POST /a b": SkipKind.UNSUPPORTED,
    }


def test_an_update_with_side_effects_needs_include() -> None:
    paths = resource("/notes", "/notes/{id}")
    paths["/notes/{id}"]["patch"]["summary"] = "Notifies the author"
    notes = found(paths)["notes"]
    assert (notes.update, found(paths, include=[notes.update_skipped.include])["notes"].update) == (None, "PATCH")


def test_the_paths_of_a_grpc_gateway_are_one_resource() -> None:
    name = {"in": "path", "name": "book.name", "pattern": "books/[^/]+"}
    paths = {
        "/v1/books": {"post": body(title=TEXT)},
        "/v1/{name=books/*}": {"get": {}, "delete": {}},
        "/v1/{book.name}": {"patch": body(title=TEXT) | {"parameters": [name]}},
    }
    assert found(paths)["books"].updates[0].endpoint.route == "PATCH /v1/books/{book}"
