"""What `new api` leaves behind, and says that it does, compared with the application's store."""

import re
import signal
import subprocess
from collections import Counter
from contextlib import suppress

import pytest

from swarmproof.commands.new.api import overlap
from swarmproof.commands.new.protocol import NewFilesError
from swarmproof.core.exit_codes import EXIT_HARNESS, EXIT_INTERRUPTED
from tests.commands.new.api.application import TEXT, Application, body
from tests.commands.new.api.conftest import serving
from tests.commands.new.api.generated import NEW_API, declared, new_api
from tests.commands.new.elsewhere import DEADLINE_S
from tests.support.real_runs import real_run

#: By collection, the member by which it refers to another. Notes and marks lie in a team, and nothing needs labels.
REFERENCES = {"windows": "filter_id", "filters": "team_id", "teams": "", "notes": "", "marks": "", "labels": ""}
CHILDREN = ("notes", "marks")
UNRELATED = (*CHILDREN, "labels")
FAILING_DELETES = {"refused": 403, "crashes": 500, "in vain": 204, "new version": 200, "promised": 202}


class Store(Application):
    """It enforces no references, so it can lose what an object refers to. `deletes` has the faulty collections."""

    def __init__(self, deletes=(), *, cascades=False, has_lists=True, created=201):
        super().__init__()
        self.deletes, self.cascades, self.has_lists, self.created = dict(deletes), cascades, has_lists, created
        #: By collection, the most objects that it had before one was deleted.
        self.peak, self.deleted, paths = Counter(), set(), {}
        for name, reference in REFERENCES.items():
            members = {"title": TEXT, "body": TEXT} | ({reference: {"type": "integer"}} if reference else {})
            collection = f"/teams/{{team}}/{name}" if name in CHILDREN else f"/{name}"
            create = {"post": body(["title", *filter(None, [reference])], **members)}
            paths[collection] = create | ({"get": {}} if has_lists else {})
            paths[collection + "/{id}"] = {"get": {}, "patch": body(title=TEXT, body=TEXT), "delete": {}}
            if self.deletes.get(name) == "none":
                del paths[collection + "/{id}"]["delete"]
        self.description = {"openapi": "3.0.3", "paths": paths}

    def answer(self, method, path, sent, headers):
        self.requests.append((method, path, sent, dict(headers)))
        if path == "/openapi.json":
            return 200, self.description
        if answer := self.intercept(method, path, sent):
            return answer
        if path.rpartition("/")[2] in REFERENCES:
            if method == "POST":
                return self.created, self.add(path, sent)
            rows = [row for key, row in self.objects.items() if key.rpartition("/")[0] == path]
            return (200, rows) if self.has_lists else (405, {})
        if path not in self.objects:
            return 404, {}
        if method == "DELETE":
            return self.delete(path)
        self.objects[path] |= sent
        return 200, self.objects[path]

    def add(self, collection, sent):
        name = collection.rpartition("/")[2]
        number = self.counts[name] = self.counts.get(name, 0) + 1
        made = self.objects[f"{collection}/{number}"] = {"id": number, "version": 0, "body": "", **sent}
        if name not in self.deleted:
            self.peak[name] = self.left()[name]
        return made

    def delete(self, path):
        if how := self.deletes.get(collection_of(path)):
            self.objects[path]["version"] += how == "new version"
            return FAILING_DELETES[how], b""
        for key in [key for key in self.objects if key == path or (self.cascades and key.startswith(f"{path}/"))]:
            del self.objects[key]
            self.deleted.add(collection_of(key))
        return 204, b""

    def left(self):
        return Counter(map(collection_of, self.objects))

    def dangling(self):
        """Return the objects whose parent or reference is gone."""
        needs = {path: [re.match(r"/\w+/\d+", path)[0]] for path in self.objects}
        for path, row in self.objects.items():
            needs[path] += [f"/{name[:-3]}s/{value}" for name, value in row.items() if name.endswith("_id")]
        return [path for path, others in needs.items() if not self.objects.keys() >= set(others)]


def collection_of(path):
    return path.split("/")[-2]


def listed_at_end(output):
    lines = re.search(r"(?m)(?:^leftover .*\n)*\Z", output)[0]
    return sorted(re.findall(r" (/\S+)", lines))


def tried(app, folder, capsys, **given):
    with serving(app), suppress(NewFilesError):
        new_api(app, folder, **given)
    return capsys.readouterr().out


def assert_left(app, output, names):
    assert (app.left(), app.dangling()) == (Counter(names.split()), [])
    assert max(app.peak.values()) == 1
    assert listed_at_end(output) == sorted(app.objects)


@pytest.mark.parametrize(("created", "has_lists"), [(201, False), (200, True)])
def test_a_correct_application_keeps_nothing(tmp_path, capsys, created, has_lists) -> None:
    output = tried(app := Store(created=created, has_lists=has_lists), tmp_path, capsys)
    assert_left(app, output, "")
    assert declared(tmp_path).keys() == REFERENCES.keys()


@pytest.mark.further(keep=2)
@pytest.mark.parametrize("how", FAILING_DELETES)
def test_one_object_outlasts_its_delete_and_keeps_what_it_refers_to(tmp_path, capsys, how) -> None:
    output = tried(app := Store({"windows": how}), tmp_path, capsys)
    assert_left(app, output, "windows filters teams")
    assert declared(tmp_path).keys() == REFERENCES.keys() - {"windows"}


@pytest.mark.further(keep=1)
@pytest.mark.parametrize(
    ("deletes", "include", "left", "proved"),
    [
        ({"notes": "refused", "marks": "in vain"}, [], "notes marks teams", "windows filters teams labels"),
        ({"teams": "refused"}, [], "teams", "labels"),
        ({"filters": "in vain"}, [], "filters teams", "teams notes marks labels"),
        ({"filters": "none"}, [], "filters teams", "windows teams notes marks labels"),
        ({"windows": "none"}, [], "", "filters teams notes marks labels"),
        ({"windows": "none"}, ["windows"], "windows filters teams", " ".join(REFERENCES)),
        ({"teams": "none", "notes": "none"}, ["teams", "notes"], "teams notes", " ".join(REFERENCES)),
        ({"notes": "refused", "marks": "none"}, [], "notes teams", "windows filters teams labels"),
    ],
)
def test_parents_and_prerequisites_remain_once(tmp_path, capsys, *, deletes, include, left, proved) -> None:
    output = tried(app := Store(deletes), tmp_path, capsys, include=include)
    assert_left(app, output, left)
    assert {name: found["proved"] for name, found in declared(tmp_path).items()} == dict.fromkeys(
        proved.split(), "['body', 'title']"
    )


@pytest.mark.further(keep=1)
@pytest.mark.parametrize(("marks", "left"), [({}, ""), ({"marks": "refused"}, "marks teams")])
def test_children_without_delete_go_with_their_parent(tmp_path, capsys, marks, left) -> None:
    output = tried(app := Store({"notes": "none", **marks}, cascades=True), tmp_path, capsys)
    assert_left(app, output, left)
    assert declared(tmp_path)["notes"]["delete"] == "False"


@pytest.mark.further
def test_a_child_that_outlasts_its_parent_gets_no_sibling(tmp_path, capsys) -> None:
    output = tried(app := Store({"notes": "none"}), tmp_path, capsys)
    assert (app.left(), listed_at_end(output)) == ({"notes": 1}, list(app.objects))


@pytest.mark.further(keep=1)
@pytest.mark.parametrize("deletes", [{"windows": "refused"}, {}], ids=["refused", "deleted"])
@pytest.mark.parametrize("status", [500, 422])
def test_a_refused_body_that_was_stored_is_deleted_before_the_next(tmp_path, capsys, status, deletes) -> None:
    def store_and_refuse(method, path, sent):
        is_refused = (method, path) == ("POST", "/windows") and "body" not in sent
        return is_refused and app.add(path, sent) and (status, {"body": ["This field is required."]})

    app = Store(deletes)
    app.intercept = store_and_refuse
    output = tried(app, tmp_path, capsys)
    assert_left(app, output, "windows filters teams" if deletes else "")
    assert ("windows" in declared(tmp_path)) == (not deletes)


@pytest.mark.further(keep=1)
@pytest.mark.parametrize("status", [500, 201])
def test_an_object_that_cannot_be_found_gets_no_sibling_and_keeps_its_references(tmp_path, capsys, status) -> None:
    app = Store(has_lists=False)
    app.intercept = lambda method, path, sent: (
        (method, path) == ("POST", "/windows") and app.add(path, sent) and (status, {"body": ["It is required."]})
    )
    output = tried(app, tmp_path, capsys)
    assert (app.left(), app.dangling()) == (Counter(["windows", "filters", "teams"]), [])
    assert app.objects["/windows/1"]["title"] in output.splitlines()[-2]


@pytest.mark.extended(keep=["1"])
@pytest.mark.parametrize("successes", range(1, 7))
def test_creating_ends_when_deletions_stop_working(tmp_path, capsys, successes) -> None:
    def refuse_later(method, path, _):
        if method == "DELETE" and "windows" in path and app.counts["windows"] - app.left()["windows"] >= successes:
            created.append(app.counts["windows"])
            return 409, {}
        return None

    app, created = Store(), []
    app.intercept = refuse_later
    output = tried(app, tmp_path, capsys, skip=UNRELATED)
    assert set(created) == {app.counts["windows"]}
    assert (app.dangling(), listed_at_end(output)) == ([], sorted(app.objects))
    assert app.left()["windows"] <= (1 if successes == 1 else 2)


@pytest.mark.further(keep=1)
@pytest.mark.parametrize("members", [("closed", "final"), ("body", "remark")], ids=["flags", "texts"])
@pytest.mark.parametrize(
    ("methods", "status"),
    [("PATCH DELETE", 409), ("PATCH DELETE", 200), ("GET PATCH DELETE", 404)],
    ids=["locked", "ignored", "hidden"],
)
def test_edits_that_protect_an_object_reach_only_one(tmp_path, capsys, methods, status, members) -> None:
    app, flag = Store(), {"type": "boolean"}
    app.description["paths"]["/windows/{id}"]["patch"] = body(
        title=TEXT, body=TEXT, remark=TEXT, closed=flag, final=flag
    )
    app.intercept = lambda method, path, _: (
        method in methods and "windows" in path and any(map(app.objects.get(path, {}).get, members)) and (status, {})
    )
    assert_left(app, tried(app, tmp_path, capsys, skip=UNRELATED), "windows filters teams")


@pytest.mark.extended
@pytest.mark.parametrize(
    ("undeletable", "workers", "kept"),
    [
        ("windows", 0, {"filters", "teams"}),
        ("windows", 2, {"filters", "teams"}),
        ("marks", 0, {"teams"}),
        ("", 0, set()),
    ],
)
def test_the_load_keeps_what_its_leftovers_need(tmp_path, undeletable, workers, kept) -> None:
    with serving(Store({"notes": "none"}, cascades=True)) as app:
        # A note has no DELETE, so its label is free only once its team is gone.
        note = body(["title", "label_id"], title=TEXT, body=TEXT, label_id={"type": "integer"})
        app.description["paths"]["/teams/{team}/notes"]["post"] = note
        new_api(app, tmp_path)
        script, before = tmp_path / "locustfile.py", dict(app.counts)
        script.write_text(script.read_text().replace("races=True", "races=False"))
        app.deletes[undeletable] = "refused"
        result = real_run(
            tmp_path,
            script,
            *("-H", app.url),
            users=4,
            workers=workers,
            until=lambda: all(app.counts[name] > count + 6 for name, count in before.items()),
        )
    assert app.dangling() == []
    assert app.left().keys() == ({undeletable, *kept, "notes", "labels"} if undeletable else set())
    assert all(app.left()[name] <= workers + 1 for name in kept)
    if undeletable:
        listed = result.directory.file("left-behind.txt").read_text().splitlines()
        assert sorted(line.partition(":")[0] for line in listed) == sorted(app.objects)


@pytest.mark.further
def test_creates_that_fail_under_concurrency_keep_no_parent(tmp_path, capsys, monkeypatch) -> None:
    def with_failing_creates(*arguments):
        app.intercept = lambda method, *_: method == "POST" and (500, {})
        return overlap.overlap_failure(*arguments)

    monkeypatch.setattr("swarmproof.commands.new.api.command.overlap_failure", with_failing_creates)
    output = tried(app := Store(), tmp_path, capsys)
    assert_left(app, output, "")
    assert ("clients wrote at once" in output, "may have left" in output) == (True, False)


@pytest.mark.parametrize("status", [200, 201])
def test_an_object_that_the_list_had_before_is_restored_and_not_deleted(tmp_path, capsys, status) -> None:
    app = Store()
    theirs = app.add("/teams", {"title": "theirs"})
    app.intercept = lambda *request: (
        request[:2] == ("POST", "/teams") and (theirs.update(request[2]) or (status, theirs))
    )
    output = tried(app, tmp_path, capsys)
    assert ([method for method, path, *_ in app.writes if "teams" in path], list(app.objects)) == (
        ["POST", "PATCH"],
        ["/teams/1"],
    )
    assert theirs["title"] == "theirs"
    assert "/teams/1" in output.splitlines()[-1]


@pytest.mark.further
@pytest.mark.parametrize(
    ("deletes", "code", "left"),
    [
        ({"windows": "refused"}, EXIT_INTERRUPTED, "windows filters teams"),
        ({"teams": "refused"}, EXIT_HARNESS, "teams"),
    ],
    ids=["ctrl-c", "error"],
)
def test_the_leftovers_end_the_output_of_the_program(tmp_path, deletes, code, left) -> None:
    with serving(Store(deletes)) as app:
        app.intercept = lambda *request: request[:2] == ("POST", "/windows") and process.send_signal(signal.SIGINT)
        command = [*NEW_API, f"{app.url}/openapi.json", "-y", "--skip", "labels"]
        with subprocess.Popen(
            command, cwd=tmp_path, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True
        ) as process:
            output = process.communicate(timeout=DEADLINE_S)[0]
    assert (process.returncode, "error: " in output) == (code, code == EXIT_HARNESS), output
    assert_left(app, output, left)
