"""`swarmproof new api` leaves existing objects as they were, or fails and names the file that has them."""

import json
import os
import signal

import pytest

from swarmproof.commands.new.api import originals
from swarmproof.commands.new.protocol import NewFilesError
from tests.commands.new.api.application import PREFIX, description, resource
from tests.commands.new.api.generated import declared, new_api

MINE = {"id": "me", "title": "real draft", "body": "real text"}


class Drafts:
    """One draft for each account, which a POST replaces. The list shows no bodies. The folders are ordinary."""

    def __init__(self, app, *, status=200, has_update=True, has_list=True, others=0, after_create=lambda: None):
        self.rows = {f"u{n}": {"id": f"u{n}", "title": "other", "body": ""} for n in range(others)} | {"me": dict(MINE)}
        self.status, self.has_list, self.after_create = status, has_list, after_create
        paths = resource("/folders/", "/folders/{id}/") | resource("/drafts", "/drafts/{id}")
        paths["/drafts"] |= {"get": {}} if has_list else {}
        if not has_update:
            del paths["/drafts/{id}"]["patch"]
        app.description, app.intercept = description(paths), self.answer

    def answer(self, method, path, sent):
        collection, _, name = path.removeprefix(f"{PREFIX}/").partition("/")
        if collection != "drafts":
            return None
        if method == "POST":
            self.rows["me"] = {"body": "", **sent, "id": "me"}
            self.after_create()
            return self.status, self.rows.get("me", {"id": "next"}) if self.status < 300 else {}
        if not name:
            rows = [{"id": row["id"], "title": row["title"]} for row in self.rows.values()]
            return (200, rows) if self.has_list else (405, {})
        if name not in self.rows:
            return 404, {}
        if method == "DELETE":
            return 200, self.rows.pop(name)
        self.rows[name] |= sent
        return 200, self.rows[name]


def kept(folder):
    return list(folder.glob("swarmproof-originals-*/*.json"))


@pytest.mark.parametrize("given", [{}, {"status": 201}, {"status": 500}, {"has_update": False}, {"others": 3}], ids=str)
def test_a_replaced_object_is_restored_and_gets_no_load(app, tmp_path, given) -> None:
    drafts = Drafts(app, **given)
    before = json.dumps(drafts.rows, sort_keys=True)
    new_api(app, tmp_path)
    assert json.dumps(drafts.rows, sort_keys=True) == before
    assert list(declared(tmp_path)) == ["folders"]
    assert sorted(path.name for path in tmp_path.iterdir()) == ["locustfile.py", "plan.toml"]
    assert not [path for method, path, *_ in app.writes if "/drafts/u" in path or (method == "DELETE" and "dr" in path)]


def test_it_is_saved_before_the_create_and_restored_after_an_interrupt(app, tmp_path) -> None:
    seen = []

    def interrupt():
        seen.extend(json.loads(file.read_text())["objects"] for file in kept(tmp_path / "new"))
        os.kill(os.getpid(), signal.SIGINT)

    drafts = Drafts(app, after_create=interrupt)
    with pytest.raises(KeyboardInterrupt):
        new_api(app, tmp_path / "new")
    assert (seen, drafts.rows, list(tmp_path.iterdir())) == ([{"/drafts/me": MINE}], {"me": MINE}, [])


@pytest.mark.parametrize("how", ["stamped", "moved"])
def test_what_cannot_be_restored_stays_in_a_private_file(app, tmp_path, capsys, how) -> None:
    def after_create():
        if how == "moved":
            drafts.rows["next"] = drafts.rows.pop("me") | {"id": "next"}
        else:
            drafts.rows["me"]["created"] = len(app.requests)

    drafts = Drafts(app, has_update=False, after_create=after_create)
    with pytest.raises(NewFilesError, match="could not be restored"):
        new_api(app, tmp_path)
    (file,) = kept(tmp_path)
    assert json.loads(file.read_text())["objects"] == {"/drafts/me": MINE}
    assert (file.stat().st_mode | file.parent.stat().st_mode) & 0o077 == 0
    output = capsys.readouterr().out
    assert str(file) in output
    assert MINE["body"] not in output + (tmp_path / "locustfile.py").read_text()
    assert list(declared(tmp_path)) == ["folders"]


def test_an_object_that_only_its_row_showed_fails_the_command(app, tmp_path, monkeypatch) -> None:
    monkeypatch.setattr(originals, "_MAX_READ_OBJECTS", 2)
    drafts = Drafts(app, others=3)
    with pytest.raises(NewFilesError, match="could not be restored"):
        new_api(app, tmp_path)
    assert drafts.rows["me"]["title"] == MINE["title"]
    assert MINE["title"] in kept(tmp_path)[0].read_text()


def test_nothing_is_written_if_the_objects_cannot_be_saved(app, tmp_path, monkeypatch) -> None:
    def full(*_, **__):
        raise OSError(28, "No space left on device")

    monkeypatch.setattr(originals.tempfile, "mkstemp", full)
    drafts = Drafts(app)
    new_api(app, tmp_path)
    assert drafts.rows == {"me": MINE}
    assert not [path for _, path, *_ in app.writes if "drafts" in path]


@pytest.mark.parametrize(("status", "include"), [("201", []), ("200", ["/folders/{id}/"])])
def test_without_a_list_a_create_must_be_described_as_one_or_be_included(app, tmp_path, status, include) -> None:
    drafts = Drafts(app, has_list=False)
    app.description["paths"]["/drafts"]["post"]["responses"] = {"200": {}}
    app.description["paths"]["/folders/"]["post"]["responses"] = {status: {}}
    new_api(app, tmp_path, include=include)
    assert (drafts.rows, list(declared(tmp_path))) == ({"me": MINE}, ["folders"])
    assert not [path for _, path, *_ in app.writes if "drafts" in path]


def test_no_put_goes_to_a_new_id_that_already_has_an_object(app, tmp_path) -> None:
    paths = resource("/settings", "/settings/{name}", update="put")
    app.description = description({"/settings/{name}": paths["/settings/{name}"]})
    app.intercept = lambda _, path, __: "/settings/" in path and (200, MINE)
    with pytest.raises(NewFilesError):
        new_api(app, tmp_path)
    assert app.writes == []


def test_a_collection_with_objects_and_an_ordinary_create_is_proved(app, tmp_path) -> None:
    theirs = {"/folders/70/": {"id": 70, "title": "real", "body": ""}}
    app.objects, app.description = json.loads(json.dumps(theirs)), description(resource("/folders/", "/folders/{id}/"))
    app.description["paths"]["/folders/"]["get"] = {}
    app.intercept = lambda *call: call[:2] == ("GET", f"{PREFIX}/folders/") and (200, list(app.objects.values()))
    new_api(app, tmp_path)
    assert (app.objects, list(declared(tmp_path)), kept(tmp_path)) == (theirs, ["folders"], [])
