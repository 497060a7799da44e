"""`swarmproof new api` against an application on a real socket."""

import ast
import json
import os
import pty
import shlex
import signal
import socket
import subprocess
import sys
import tomllib
from pathlib import Path

import pytest

from swarmproof.commands.new.api.session import Login, OwnSession
from swarmproof.commands.new.protocol import NewFilesError
from swarmproof.core.exit_codes import EXIT_HARNESS, EXIT_INTERRUPTED, EXIT_TERMINATED
from swarmproof.records.histories.events import read_events
from swarmproof.records.histories.ledgers import PROOF
from swarmproof.records.histories.operations import OK
from swarmproof.records.run_directory import RunDirectory
from swarmproof.workloads.resources.endpoint import Request
from swarmproof.workloads.resources.routes import Routes
from tests.commands.new.api import application
from tests.commands.new.api.application import PREFIX, description, resource
from tests.commands.new.api.generated import (
    FOLDERS,
    INSTALLED_ONLY,
    LOGIN,
    NEW_API,
    SECRET,
    declared,
    has_served,
    new_api,
    run_briefly,
    skip_warm_up,
    undeleted,
)
from tests.commands.new.elsewhere import DEADLINE_S, run
from tests.support.console import assert_exit
from tests.support.real_runs import real_run

THEIRS = {"id": 1, "number": 1, "title": "theirs", "body": ""}


def test_parents_references_ids_and_refusals(app, other, tmp_path, capsys) -> None:
    app.description["servers"] = [{"url": other.url + PREFIX}]
    new_api(app, tmp_path)
    found = declared(tmp_path)
    assert [one["item"] for one in found.values()] == [
        "/folders/{id}/",
        "/pins/{id}.json",
        "/folders/{folder_id}/notes/{index}",
    ]
    assert (found["notes"]["id"], found["notes"]["update"]) == ("'number'", "'PUT'")
    assert found["folders"]["fields"] == "['body', 'title']"
    assert "'folder_id': folders.ref('id')" in found["pins"]["body"]
    assert "'color'" in found["pins"]["body"]
    assert tomllib.loads((tmp_path / "plan.toml").read_text())["load"]["host"] == app.url
    assert '422 {"message": "the quarter is closed"}' in capsys.readouterr().out
    assert not any("webhooks" in path for _, path, *_ in app.requests)
    assert len(app.requests) <= 60 * 4
    assert (app.objects, other.requests) == ({}, [])


def test_the_objects_of_others_are_untouched_even_if_a_response_names_them(app, tmp_path, capsys) -> None:
    app.objects["/folders/1/"], app.description = dict(THEIRS), description(FOLDERS)
    app.intercept = lambda method, _, sent: method == "POST" and (201, {"id": 1})
    with pytest.raises(NewFilesError, match="no resource could be proved"):
        new_api(app, tmp_path)
    assert [method for method, *_ in app.writes] == ["POST"]
    assert "may have left 1 object" in capsys.readouterr().out


def test_an_object_that_every_create_returns_is_not_deleted(app, tmp_path, capsys) -> None:
    def upsert(method, _, sent):
        if method == "POST":
            app.objects["/folders/1/"] |= sent
            return 200, app.objects["/folders/1/"]
        return None

    app.objects["/folders/1/"], app.description, app.intercept = dict(THEIRS), description(FOLDERS), upsert
    with pytest.raises(NewFilesError):
        new_api(app, tmp_path)
    assert {method for method, *_ in app.writes} == {"POST"}
    assert f"{PREFIX}/folders/1/ already had an object" in capsys.readouterr().out


def test_a_resource_whose_deletions_do_nothing_is_not_proved(app, tmp_path, capsys) -> None:
    app.description, app.intercept = description(FOLDERS), lambda method, *_: method == "DELETE" and (200, {})
    with pytest.raises(NewFilesError):
        new_api(app, tmp_path)
    assert app.objects
    assert "test objects may remain" in capsys.readouterr().out


@pytest.mark.parametrize(
    ("method", "path"), [("DELETE", "/folders/1/"), ("PATCH", "/folders/1/"), ("PUT", "/folders/1/"), ("POST", "/a/..")]
)
def test_the_session_sends_no_write_to_what_is_not_ours(app, method, path) -> None:
    session = OwnSession(app.url, Login([]))
    session.may_write = True
    routes = Routes("/folders/{id}/", "PUT /folders/{id}/", update="PATCH" if method == "DELETE" else method)
    assert (session.exchange(routes, Request(method, path, {})).status, app.requests) == (0, [])


def test_without_a_terminal_nothing_is_written_unless_yes_is_given(app, tmp_path, capsys) -> None:
    with pytest.raises(NewFilesError, match="--yes"):
        new_api(app, tmp_path, is_allowed=False)
    assert "POST /folders/" in capsys.readouterr().out
    assert (app.writes, list(tmp_path.iterdir())) == ([], [])


@pytest.mark.extended
@pytest.mark.parametrize(("answer", "code"), [(b"y\n", 0), (b"\n", EXIT_HARNESS)], ids=["yes", "no"])
def test_a_terminal_is_asked(app, tmp_path, answer, code) -> None:
    ours, theirs = pty.openpty()
    with os.fdopen(ours, "wb", 0) as keyboard, os.fdopen(theirs) as stdin:
        keyboard.write(answer)
        done = subprocess.run(
            [*NEW_API, f"{app.url}/openapi.json"],
            cwd=tmp_path,
            stdin=stdin,
            capture_output=True,
            timeout=DEADLINE_S,
            check=False,
        )
    assert (done.returncode, bool(app.writes)) == (code, code == 0)


def test_skip_leaves_out_a_resource_and_what_needs_it(app, tmp_path) -> None:
    with pytest.raises(NewFilesError):
        new_api(app, tmp_path, skip=["/folders"])
    assert {path for _, path, *_ in app.writes} == {f"{PREFIX}/reports"}


@pytest.mark.further
@pytest.mark.parametrize(
    ("number", "code"),
    [(signal.SIGINT, EXIT_INTERRUPTED), pytest.param(signal.SIGTERM, EXIT_TERMINATED, marks=pytest.mark.extended)],
)
def test_an_interrupt_during_a_create_leaves_nothing(app, tmp_path, number, code) -> None:
    def interrupt(method, path, _):
        if method == "POST" and path.endswith("/notes"):
            process.send_signal(number)

    app.intercept = interrupt
    with subprocess.Popen(
        [*NEW_API, f"{app.url}/openapi.json", "-y"], cwd=tmp_path, stdout=subprocess.DEVNULL
    ) as process:
        assert process.wait(DEADLINE_S) == code
    assert sum(path.endswith("/notes") for _, path, *_ in app.writes) == 1
    assert (app.objects, list(tmp_path.iterdir())) == ({}, [])


def test_an_error_leaves_nothing(app, tmp_path, monkeypatch) -> None:
    monkeypatch.setattr("swarmproof.commands.new.api.discovery.prove_resource", lambda *_, **__: 1 / 0)
    with pytest.raises(ZeroDivisionError):
        new_api(app, tmp_path)
    assert app.writes
    assert app.objects == {}


@pytest.mark.parametrize("status", [202, 303, 500])
def test_the_object_of_an_unusable_create_is_deleted(app, tmp_path, status) -> None:
    def create(method, path, sent):
        if method != "POST":
            return None
        return status, b"", {"Location": f"{app.url}{path}{app.create('/folders/', sent)[1]['id']}/"}

    app.description, app.intercept = description(FOLDERS), create
    with pytest.raises(NewFilesError, match="no resource could be proved"):
        new_api(app, tmp_path)
    assert ([method for method, *_ in app.writes], app.objects) == (["POST", "DELETE"], {})


def test_objects_that_cannot_be_deleted_are_listed(app, tmp_path, capsys) -> None:
    app.description, app.intercept = description(FOLDERS), lambda method, *_: method == "DELETE" and (409, {})
    with pytest.raises(NewFilesError):
        new_api(app, tmp_path)
    said = capsys.readouterr().out
    assert app.objects
    assert sorted(undeleted(said)) == sorted(app.objects)


@pytest.mark.parametrize(("headers", "said"), [([], "a login is needed"), ([LOGIN], "the login was not accepted")])
@pytest.mark.parametrize("refused", ["everything", "the description", "writes"])
def test_a_missing_or_wrong_login_gets_one_message(app, tmp_path, headers, said, refused) -> None:
    if refused == "everything":
        app.login = "another"
    else:
        app.intercept = lambda method, *_: (method == "POST" or refused != "writes") and (403, {})
    with pytest.raises(NewFilesError, match=said) as error:
        new_api(app, tmp_path, headers=headers)
    assert SECRET not in str(error.value)


@pytest.mark.further
@pytest.mark.parametrize("secret", [SECRET, "banana"])
def test_the_login_and_control_characters_reach_no_file_or_output(app, tmp_path, capsys, secret) -> None:
    app.login = f"Bearer {secret}"
    app.intercept = lambda _, path, __: path.endswith("/reports") and (500, f"\x1b[2J\x9b{secret}".encode())
    new_api(app, tmp_path, headers=[f"Authorization: {app.login}"])
    said = "".join([*capsys.readouterr(), *(path.read_text() for path in tmp_path.iterdir())])
    assert "reply    500" in said
    assert "API_AUTHORIZATION" in said
    assert secret not in said
    assert said.replace("\n", "").isprintable()


def test_a_secret_that_a_later_reply_names_is_hidden_in_the_files(app, tmp_path) -> None:
    app.description = description(FOLDERS | resource("/notes/", "/notes/{id}/"))
    paths = []

    def refuse(method, path, _):
        if method == "POST":
            paths.append(path)
            return 500, {"link": f"/join/{SECRET}"} if path == paths[0] else {"secret": SECRET}
        return None

    app.intercept = refuse
    with pytest.raises(NewFilesError):
        new_api(app, tmp_path)
    text = (tmp_path / "locustfile.py").read_text()
    assert ("/join/***" in text, SECRET in text) == (True, False)


@pytest.mark.further
def test_the_login_is_not_sent_to_the_host_of_a_description(app, other, tmp_path) -> None:
    other.description = description(FOLDERS)
    new_api(other, tmp_path, host=app.url, headers=[LOGIN])
    assert [(path, headers.get("Authorization")) for _, path, _, headers in other.requests] == [("/openapi.json", None)]


@pytest.mark.parametrize("redirected", ["GET", "POST"])
def test_no_redirect_leads_to_another_host(app, other, tmp_path, redirected) -> None:
    app.intercept = lambda method, path, _: method == redirected and (307, {}, {"Location": other.url + path})
    with pytest.raises(NewFilesError):
        new_api(app, tmp_path)
    assert other.requests == []


@pytest.mark.further
def test_a_description_may_redirect_within_its_host_but_not_forever(app, tmp_path) -> None:
    app.description = description(FOLDERS)
    app.intercept = lambda _, path, __: path == "/old" and (302, {}, {"Location": "/openapi.json"})
    new_api(f"{app.url}/old", tmp_path / "a")
    app.intercept = lambda *_: (302, {}, {"Location": "/old"})
    with pytest.raises(NewFilesError, match="redirects more than"):
        new_api(f"{app.url}/old", tmp_path / "b")


@pytest.mark.further
def test_remote_references_are_not_read(app, other, tmp_path) -> None:
    app.description["paths"]["/reports"]["post"]["requestBody"] = {"$ref": f"{other.url}/openapi.json#/paths"}
    new_api(app, tmp_path)
    assert other.requests == []


@pytest.mark.further
def test_texts_of_the_description_stay_data(app, tmp_path) -> None:
    odd = '"""\'\n$x\\;raise SystemExit#\x1b'
    paths = resource("/folders/", f"/folders/{{{odd}}}/", **{odd: {"type": "string"}})
    app.description = description(paths) | {"info": {"title": odd}}
    new_api(app, tmp_path)
    assert list(declared(tmp_path)) == ["folders"]
    assert not any(
        isinstance(node, ast.Raise) for node in ast.walk(ast.parse((tmp_path / "locustfile.py").read_text()))
    )
    assert all(path.read_text().replace("\n", "").isprintable() for path in tmp_path.iterdir())


@pytest.mark.further
@pytest.mark.parametrize(
    ("servers", "path"), [([], PREFIX), ([{"url": "/gateway"}], PREFIX), ([{"url": "/v1"}], "/api")]
)
def test_a_file_with_the_prefix_in_the_host(app, tmp_path, servers, path) -> None:
    (tmp_path / "api.json").write_text(json.dumps(description(FOLDERS) | {"servers": servers}))
    new_api(tmp_path / "api.json", tmp_path, host=app.url + path)
    assert f'MixedLoad("{PREFIX}"' in (tmp_path / "locustfile.py").read_text()


@pytest.mark.further(keep=4)
@pytest.mark.parametrize(
    ("source", "given", "said"),
    [
        ("api.json", {}, "--host or --command"),
        ("none.json", {"host": "{url}"}, "cannot read"),
        ("api.json", {"host": "{closed}"}, "cannot reach"),
        ("api.json", {"host": "127.0.0.1:80"}, "not a URL"),
        ("empty.json", {"host": "{url}"}, "has no resource"),
        ("{closed}/openapi.json", {}, "cannot reach"),
        ("{url}/none", {}, "returned 404"),
        ("ftp://127.0.0.1/a", {}, "not a URL"),
        (f"http://me:{SECRET}@127.0.0.1/a", {}, "--header"),
        ("{url}/openapi.json", {"headers": [SECRET]}, "a name and a value"),
        ("{url}/openapi.json", {"headers": [f"A: {SECRET}\r\nB: c"]}, "a name and a value"),
        ("{url}/openapi.json", {"parameters": ["folder"]}, "a name and a value"),
        ("{url}/openapi.json", {"parameters": ["folder=1", "folder=2"]}, "twice"),
        ("{url}/openapi.json", {"include": ["/none"]}, "matches no path"),
        ("/openapi.json", {"command": "serve"}, "put {port}"),
        ("/openapi.json", {"command": f"serve {{port}} {SECRET}", "headers": [LOGIN]}, "env.NAME"),
    ],
)
def test_bad_arguments_get_one_message(app, tmp_path, monkeypatch, *, source, given, said) -> None:
    monkeypatch.chdir(tmp_path)
    Path("api.json").write_text(json.dumps(description()))
    Path("empty.json").write_text(json.dumps(description({"/health": {"get": {}}})))
    with socket.socket() as unused:
        unused.bind(("127.0.0.1", 0))
        urls = {"url": app.url, "closed": f"http://127.0.0.1:{unused.getsockname()[1]}"}
        given = given | ({"host": given["host"].format(**urls)} if "host" in given else {})
        with pytest.raises(NewFilesError) as error:
            new_api(source.format(**urls), tmp_path, **given)
    assert said in str(error.value)
    assert SECRET not in str(error.value)
    assert app.writes == []


def test_existing_files_are_found_before_the_first_request(app, tmp_path) -> None:
    (tmp_path / "plan.toml").write_text("mine")
    with pytest.raises(NewFilesError, match="already exists"):
        new_api(app, tmp_path)
    assert app.requests == []


@pytest.mark.slow
@pytest.mark.parametrize("workers", ["0", pytest.param("2", marks=pytest.mark.extended)])
def test_the_plan_is_valid_and_removes_only_its_own_objects(app, tmp_path, monkeypatch, workers) -> None:
    app.login, app.objects["/folders/0/"] = f"Bearer {SECRET}", dict(THEIRS)
    new_api(app, tmp_path, headers=[LOGIN])
    monkeypatch.setenv("API_AUTHORIZATION", app.login)
    done = run_briefly(tmp_path, "--workers", workers, until=has_served(app))
    assert_exit(done, 0)
    assert app.objects == {"/folders/0/": THEIRS}
    assert not any(SECRET.encode() in path.read_bytes() for path in tmp_path.rglob("*") if path.is_file())


@pytest.mark.further
def test_an_application_that_ignores_deletions_later_is_invalid(app, tmp_path) -> None:
    app.description = description(FOLDERS)
    new_api(app, tmp_path)
    ignored = []

    def is_proved():
        """If the proof's own deletion were ignored, the run would rightly check no deletions."""
        events = read_events(RunDirectory(tmp_path / "runs" / "latest"))
        return any((event.what, event.status) == (PROOF, OK) for event in events)

    def ignore_deletions(method, *_):
        if method != "DELETE" or not (ignored or is_proved()):
            return None
        ignored.append(method)
        return 200, {}

    app.intercept = ignore_deletions
    assert_exit(run_briefly(tmp_path, until=lambda: len(ignored) >= 10), 1)


@pytest.mark.extended
@pytest.mark.slow
def test_with_a_command_the_plan_starts_and_kills_the_application(tmp_path) -> None:
    command = f"{shlex.join([sys.executable, application.__file__])} {{port}} {{data}}"
    done = run("swarmproof", "new", "api", "/openapi.json", "-c", command, "-y", "-d", "load", directory=tmp_path)
    assert (done.returncode, done.stderr) == (0, "")
    plan = tomllib.loads((tmp_path / "load/plan.toml").read_text())
    assert (plan["target"][0]["command"], plan["target"][0]["cwd"]) == (command, "..")
    assert plan["target"][0]["ready"] == "http:{port}"
    assert (plan["fault"][0]["kind"], "host" in plan["load"]) == ("kill", False)
    assert run("swarmproof", "run", "load/plan.toml", "--dry-run", directory=tmp_path).returncode == 0


@pytest.mark.extended
def test_the_plan_of_a_command_is_valid_under_its_kill(tmp_path, monkeypatch) -> None:
    monkeypatch.chdir(tmp_path)
    command = f"{shlex.join([sys.executable, application.__file__])} {{port}} {{data}}"
    new_api("/openapi.json", tmp_path, command=command)
    skip_warm_up(tmp_path)
    plan = tmp_path / "plan.toml"
    plan.write_text(
        plan.read_text().replace('at = "15s"', "after_operations = 40").replace('after = "2s"', 'after = "200ms"')
    )
    done = real_run(tmp_path, "plan.toml", users=4, rate=None, env=INSTALLED_ONLY)
    assert done.returncode == 0, done.stdout + done.stderr


def test_a_command_that_fails_gets_a_message_and_leaves_nothing(tmp_path, monkeypatch) -> None:
    monkeypatch.setattr("tempfile.tempdir", str(tmp_path))
    with pytest.raises(NewFilesError, match="exited with code 1") as error:
        new_api("/openapi.json", tmp_path, command="false {port}")
    assert str(tmp_path) not in str(error.value)
    assert list(tmp_path.iterdir()) == []


def test_a_required_mailbox_and_a_list_that_must_have_an_item_are_filled_in(app, tmp_path) -> None:
    line = {"required": ["unit"], "properties": {"unit": {"enum": ["kg", "m"]}}}
    members = {"email": {"type": "string", "format": "email"}, "lines": {"type": "array", "items": line}}
    app.description = description(resource("/folders/", "/folders/{id}/", ("title", *members), "put", **members))
    app.intercept = lambda method, _, sent: method in ("POST", "PUT") and not sent["lines"] and (400, "it is empty")
    new_api(app, tmp_path)
    mailboxes = [sent["email"] for method, _, sent, _ in app.writes if method == "POST"]
    assert all(mailbox.endswith("@example.com") and mailboxes.count(mailbox) == 1 for mailbox in mailboxes)
    assert (declared(tmp_path)["folders"]["fields"], app.objects) == ("['body', 'title']", {})
