"""What `new api` learns from applications of many styles, compared with their own tables."""

import ast
import json
import re
import shlex
import time

import pytest

from swarmproof.commands.new.protocol import NewFilesError
from tests.commands.new.api.application import body, description, resource
from tests.commands.new.api.conftest import serving
from tests.commands.new.api.generated import FOLDERS, LOGIN, SECRET, declared, has_served, new_api, run_briefly
from tests.commands.new.api.lost_edits import verdict_in
from tests.commands.new.api.styles import TEXT, Library
from tests.commands.new.elsewhere import run

#: With a part of the declaration that each needs.
STYLES = {
    "wrapped bulk": 'id="data.id"',
    "read-by-label delete-by-label renamed": '"PUT /books/{other_id}"',
    "silent pages": 'id="list:id"',
    "location query": 'id="header:Location"',
    "silent by-label": 'id="sent:label"',
    "delete-by-label": 'delete="DELETE /books/{label}"',
    "json-api": 'Placeholder("id")',
    "json-patch sparse": "json-patch+json",
    "merge-patch path-servers": "merge-patch+json",
    "ld-json header": "Idempotency-Key",
    "form": "urlencoded",
    "second-branch no-patch": 'update="PUT"',
    "put-creates": 'create="PUT /books/{id}"',
    "put-only exclusive fraction accents": "Terminé",
}


def evidence_in(folder):
    return next(check["evidence"] for check in verdict_in(folder)["checks"] if check["name"] == "ledger books")


@pytest.mark.parametrize("styles", list(STYLES)[:4])
def test_the_declaration_follows_the_application(tmp_path, styles) -> None:
    with serving(Library(*styles.split())) as app:
        new_api(app, tmp_path)
    assert STYLES[styles] in (tmp_path / "locustfile.py").read_text()
    assert ({"fields", "list"} <= declared(tmp_path)["books"].keys(), app.books) == (True, app.at_first)


@pytest.mark.extended
@pytest.mark.parametrize("styles", STYLES)
def test_a_correct_application_is_valid_with_its_edits_checked(tmp_path, styles) -> None:
    with serving(Library(*styles.split())) as app:
        new_api(app, tmp_path)
        assert STYLES[styles] in (tmp_path / "locustfile.py").read_text()
        app.applied.clear()
        done = run_briefly(tmp_path, until=has_served(app))
    assert (done.returncode, app.books) == (0, app.at_first), done.stdout + done.stderr
    assert 0 < evidence_in(tmp_path)["changes"] <= app.applied["PATCH"] + app.applied["PUT"]
    assert not [line for line in verdict_in(tmp_path)["not_checked"] if re.search("note|list=|omitted", line)]


@pytest.mark.extended
@pytest.mark.parametrize("styles", ["sparse wrapped", "read-by-label renamed"])
def test_an_application_that_drops_the_edits_of_a_field_is_no_pass(tmp_path, styles) -> None:
    with serving(Library("loses-notes", *styles.split())) as app:
        new_api(app, tmp_path)
        done = run_briefly(tmp_path, until=has_served(app))
    assert done.returncode == 2, done.stdout + done.stderr


@pytest.mark.extended
def test_a_field_race_is_found_whatever_the_fields_are_called(tmp_path) -> None:
    with serving(Library("writes-whole-rows", "wrapped")) as app:
        new_api(app, tmp_path)
        done = run_briefly(tmp_path, until=has_served(app), races=True)
    assert (done.returncode, "field-race" in done.stdout) == (1, True), done.stdout


@pytest.mark.extended
def test_duplicates_are_found_on_later_pages_of_the_list_and_deleted(tmp_path) -> None:
    with serving(Library("pages")) as app:
        new_api(app, tmp_path)
        app.intercept = lambda method, _, sent: method == "POST" and app.add(sent) and None
        of_another_test = app.add({"label": "sp0123456789", "note": "sp0123456789"})
        done = run_briefly(tmp_path, until=has_served(app))
    assert (done.returncode, "duplicate" in done.stdout) == (1, True), done.stdout
    assert list(app.books.values()) == [app.theirs, of_another_test]


@pytest.mark.parametrize("runs", [False, pytest.param(True, marks=pytest.mark.extended)])
def test_every_declared_field_is_checked_or_named(tmp_path, capsys, runs) -> None:
    with serving(Library("wide")) as app:
        new_api(app, tmp_path)
        if runs:
            done = run_briefly(tmp_path, until=has_served(app))
            assert (done.returncode, "no check covered the request PUT" in done.stdout) == (0, True), done.stdout
    books, said = declared(tmp_path)["books"], capsys.readouterr().out
    assert set(re.findall(r"'(\w+)'", books["fields"])) == app.members.keys() - {"email", "isbn"}
    for name in ("email", "isbn"):
        assert f"{name}: {ast.literal_eval(books['unchecked'])[name]}" in said
        assert not runs or any(name in line for line in verdict_in(tmp_path)["not_checked"])
    assert f"PUT requests: {ast.literal_eval(books['unsent'])['PUT']}" in said
    if runs:
        assert evidence_in(tmp_path)["unsent_requests"] == ["PUT /books/{id}"]
        assert sorted(evidence_in(tmp_path)["unchecked_fields"]) == ["books.email", "books.isbn"]


@pytest.mark.extended
@pytest.mark.parametrize(("ignored_by", "argument"), [(["PATCH"], "fields"), (["POST", "PATCH"], "ignored")])
def test_a_field_that_loses_edits_differs_from_one_that_no_longer_exists(tmp_path, ignored_by, argument) -> None:
    with serving(Library("sparse")) as app:
        app.intercept = lambda method, _, sent: method in ignored_by and sent.pop("note", None) and None
        new_api(app, tmp_path)
    assert "'note'" in declared(tmp_path)["books"][argument]


@pytest.mark.extended
@pytest.mark.parametrize(("kept", "argument"), [("", "fields"), ("open", "ignored")])
def test_a_text_that_loses_edits_differs_from_a_setting(tmp_path, kept, argument) -> None:
    with serving(Library()) as app:
        app.intercept = lambda _, __, sent: sent.update(note=kept)
        new_api(app, tmp_path)
    assert "'note'" in declared(tmp_path)["books"][argument]


@pytest.mark.extended
def test_a_field_that_renames_the_object_in_capitals_is_named_and_leaves_nothing(tmp_path) -> None:
    def rename(method, key, sent):
        if method != "PATCH" or "label" not in sent:
            return None
        app.books[sent["label"]] = app.books.pop(key) | dict.fromkeys(("id", "label"), sent["label"].upper())
        return 204, None

    with serving(Library("put-creates")) as app:
        app.intercept = rename
        new_api(app, tmp_path)
    books = declared(tmp_path)["books"]
    assert (books["fields"], "'label'" in books["unchecked"], app.books) == ("['note']", True, app.at_first)


@pytest.mark.extended
def test_a_slow_application_has_only_some_flags_tried_and_the_others_named(tmp_path) -> None:
    with serving(Library()) as app:
        app.members |= {f"is_{letter}": ({"type": "boolean"}, str) for letter in "abcde"}
        app.intercept = lambda method, *_: method == "POST" and time.sleep(0.2)
        new_api(app, tmp_path)
    books = declared(tmp_path)["books"]
    assert (books["fields"].count("is_"), books["unchecked"].count("is_")) == (3, 2)


@pytest.mark.extended
@pytest.mark.parametrize(("ignored_by", "code", "effect"), [(["PATCH"], 2, "unknown"), (["POST", "PATCH"], 0, "noted")])
def test_a_flag_whose_edits_have_no_effect_is_in_the_verdict(tmp_path, ignored_by, code, effect) -> None:
    with serving(Library("wide")) as app:
        app.intercept = lambda method, _, sent: method in ignored_by and sent.pop("lent", None) and None
        new_api(app, tmp_path)
        done = run_briefly(tmp_path, until=has_served(app))
    effects = {one["effect"] for one in verdict_in(tmp_path)["findings"] if "lent" in one["sentence"]}
    assert (done.returncode, effect in effects) == (code, True), done.stdout + done.stderr


@pytest.mark.extended
def test_a_patch_without_a_response_is_reported_and_the_put_is_used(tmp_path, capsys) -> None:
    with serving(Library()) as app:
        app.intercept = lambda method, *_: method == "PATCH" and 1 / 0
        new_api(app, tmp_path)
    assert (declared(tmp_path)["books"]["update"], app.books) == ("'PUT'", app.at_first)
    assert "unproved  the PATCH of /books/{id}" in capsys.readouterr().out


@pytest.mark.extended
def test_a_reference_without_a_type_and_a_period_are_filled_in(app, tmp_path) -> None:
    def refuse(method, path, sent):
        is_pin = method == "POST" and "pins" in path
        if is_pin and (f"/folders/{sent['folder']}/" not in app.objects or sent["startsAt"] >= sent["endsAt"]):
            return 500, {}
        return is_pin and sent.update(folder_id=sent["folder"], color="")

    members = {"folder": {}} | dict.fromkeys(("endsAt", "startsAt"), TEXT | {"format": "date-time"})
    app.description = description(FOLDERS | resource("/pins.json", "/pins/{id}.json", members, **members))
    app.intercept = lambda method, path, sent: (
        (200, []) if method == "GET" and "pins." in path else refuse(method, path, sent)
    )
    new_api(app, tmp_path)
    pins = declared(tmp_path)["pins"]
    assert ("'folder': folders.ref('id')" in pins["body"], "'folder'" in pins["unchecked"]) == (True, True)


def test_an_unproved_declaration_has_the_described_id(app, tmp_path) -> None:
    app.description = description(resource("/reports", "/reports/{reportID}"))
    app.description["paths"]["/reports"]["post"]["responses"] = {"200": body(reportID=TEXT)["requestBody"]}
    with pytest.raises(NewFilesError):
        new_api(app, tmp_path)
    assert 'id="reportID"' in (tmp_path / "locustfile.py").read_text()


def test_no_write_goes_to_a_guessed_number(tmp_path) -> None:
    with serving(Library("read-by-label", "delete-by-label", "numbered")) as app:
        written = []
        app.intercept = lambda method, key, _: written.append(key) if method != "GET" else None
        new_api(app, tmp_path)
    assert (any(map(str.isdecimal, written)), app.books) == (False, app.at_first)
    assert "note" in declared(tmp_path)["books"]["unchecked"]


def test_a_list_that_shows_our_text_is_not_ours(tmp_path) -> None:
    with serving(Library("list-is-a-map", "silent")) as app, pytest.raises(NewFilesError):
        new_api(app, tmp_path)
    assert (app.applied["DELETE"], app.books["1"]) == (0, app.at_first["1"])


def test_a_location_that_names_the_object_of_another_is_not_believed(tmp_path) -> None:
    with serving(Library()) as app:
        app.intercept = lambda method, _, sent: (
            method == "POST" and app.add(sent) and (201, {}, {"Location": "/books/1"})
        )
        new_api(app, tmp_path)
    assert (declared(tmp_path)["books"]["id"], app.books) == ("'list:id'", app.at_first)


@pytest.mark.extended
def test_a_put_that_works_does_not_conceal_a_patch_that_fails(tmp_path) -> None:
    with serving(Library()) as app:
        app.intercept = lambda method, *_: method == "PATCH" and (500, {})
        new_api(app, tmp_path)
    assert declared(tmp_path)["books"]["update"] == "'PATCH'"


@pytest.mark.extended
def test_a_schema_may_be_in_the_file_beside_the_description(tmp_path) -> None:
    with serving(Library()) as app:
        document = app.description()
        content = document["paths"]["/books"]["post"]["requestBody"]["content"]["application/json"]
        (tmp_path / "book.yaml").write_text(json.dumps(content["schema"]))
        content["schema"] = {"$ref": "./book.yaml"}
        (tmp_path / "api.yaml").write_text(json.dumps(document))
        new_api(tmp_path / "api.yaml", tmp_path, host=app.url)
    assert declared(tmp_path)["books"]["body"] == "{'label': TEXT}"


@pytest.mark.extended
def test_the_printed_command_includes_a_skipped_resource(tmp_path, capsys) -> None:
    with serving(Library("jobs")) as app:
        with pytest.raises(NewFilesError):
            new_api(app, tmp_path, headers=[LOGIN])
        command = capsys.readouterr().out.splitlines()[-1]
        assert (app.applied["POST"], SECRET in command) == (0, False)
        assert run(*shlex.split(command), directory=tmp_path).returncode == 0
    assert list(declared(tmp_path)) == ["jobs"]


@pytest.mark.parametrize("runs", [False, pytest.param(True, marks=pytest.mark.extended)])
def test_an_unproved_resource_is_ready_to_be_corrected_at_the_printed_line(tmp_path, capsys, runs) -> None:
    with serving(Library()) as app:
        app.intercept = lambda method, _, sent: method == "POST" and "note" not in sent and (400, "too\nshort")
        with pytest.raises(NewFilesError):
            new_api(app, tmp_path)
        shown = re.search(r'POST /books {"label".*\n.*400 "too.*\n.*locustfile.py:(\d+)', capsys.readouterr().out)
        script, at = tmp_path / "locustfile.py", int(shown[1]) - 1
        lines = script.read_text().splitlines(keepends=True)
        assert (lines[at].startswith("# books = "), declared(tmp_path)) == (True, {})
        assert not runs or run_briefly(tmp_path).returncode == 3
        lines[at:] = [line.removeprefix("# ").replace("body={", 'body={"note": TEXT, ') for line in lines[at:]]
        script.write_text("".join(lines))
        assert "fields" in declared(tmp_path)["books"]
        assert not runs or run_briefly(tmp_path, until=has_served(app)).returncode == 0


@pytest.mark.extended
@pytest.mark.parametrize(("given", "added"), [({}, 2), ({"parameters": ["folder_id=0"]}, 0)])
def test_a_parent_without_delete_is_created_once_for_each_command_or_named(app, tmp_path, given, added) -> None:
    paths = {"/folders/": {"post": body(["title"], title=TEXT)}, "/folders/{id}/": {"get": {}}}
    app.description = description(paths | resource("/folders/{folder_id}/notes", "/folders/{folder_id}/notes/{number}"))
    app.counts["/folders//notes ids"] = 100
    new_api(app, tmp_path, **given)
    done = run_briefly(tmp_path, until=has_served(app))
    assert (done.returncode, app.counts.get("/folders/", 0)) == (0, added), done.stdout + done.stderr


@pytest.mark.extended
def test_the_output_for_many_resources_is_short_and_the_locustfile_has_the_rest(app, tmp_path, capsys) -> None:
    for number in range(25):
        for name in (f"/v{number}/shelves", f"/v{number}/webhooks"):
            app.description["paths"] |= resource(name, name + "/{id}")
    new_api(app, tmp_path)
    assert len(capsys.readouterr().out.splitlines()) < 55
    text = (tmp_path / "locustfile.py").read_text()
    assert (text.count("--include"), text.count("reply  ")) == (26, 26)


@pytest.mark.extended
@pytest.mark.parametrize("is_regression", [False, True])
def test_a_patch_that_resets_an_omitted_flag_is_no_pass(tmp_path, is_regression) -> None:
    def reset(method, _key, sent):
        if method == "PATCH":
            sent.setdefault("lent", False)

    with serving(Library("wide")) as app:
        if not is_regression:
            app.intercept = reset
        new_api(app, tmp_path)
        app.intercept = reset
        done = run_briefly(tmp_path, until=has_served(app))
    kinds = [finding["kind"] for finding in verdict_in(tmp_path)["findings"]]
    assert (done.returncode, "unproved edits" in kinds) == (2, True), done.stdout


@pytest.mark.extended
@pytest.mark.parametrize("field", ["note", "lent"])
def test_an_object_that_lost_an_edit_is_kept_for_the_final_read(tmp_path, field) -> None:
    def lose(method, key, sent):
        nonlocal is_proved
        is_proved |= method == "DELETE" and key not in app.books  # the last request of the proof
        if method != "PATCH" or not is_proved or len(lost) == 3:
            return
        if field in sent and sent[field] != app.books[key].get(field, sent[field]):
            del sent[field]
            lost.append(len(app.requests))

    lost, is_proved = [], False
    with serving(Library("wide")) as app:
        new_api(app, tmp_path)
        app.intercept = lose
        # The users go on for long enough to delete or overwrite those objects, which they must not.
        done = run_briefly(tmp_path, until=lambda: len(lost) == 3 and len(app.requests) > lost[-1] + 1000)
    counted = sum(check["evidence"].get("lost_edits") or 0 for check in verdict_in(tmp_path)["checks"])
    assert (done.returncode, counted, app.books) == (1, len(lost), app.at_first), done.stdout
