"""A generated test sends only what was announced, and names what has changed in the application since."""

import itertools

import pytest

from swarmproof.core.exit_codes import EXIT_UNKNOWN
from tests.commands.new.api.application import PREFIX, description
from tests.commands.new.api.generated import FOLDERS, LOGIN, declared, new_api, run_briefly
from tests.commands.new.api.lost_edits import lose_edits, verdict_in

pytestmark = pytest.mark.extended


def without_folder_deletion(app) -> None:
    paths = {path: item for path, item in app.description["paths"].items() if "notes" not in path}
    del paths["/folders/{id}/"]["delete"]
    app.description = description(paths)


def ledger(folder, name):
    return next(check for check in verdict_in(folder)["checks"] if check["name"] == f"ledger {name}")


@pytest.mark.parametrize("include", [[], ["/folders/{id}/"]], ids=["parent", "included"])
def test_no_delete_is_sent_where_none_is_described(app, tmp_path, include) -> None:
    without_folder_deletion(app)
    new_api(app, tmp_path, include=include)
    before = len(app.objects)
    done = run_briefly(tmp_path, "-t", "2s")
    assert (done.returncode, "dropped" in done.stdout, "warning" in done.stdout) == (0, False, False), done.stdout
    assert {path.split("/")[3] for method, path, *_ in app.writes if method == "DELETE"} == {"pins"}
    assert ledger(tmp_path, "folders" if include else "pins")["evidence"]["left_behind"] == len(app.objects) - before
    assert include or len(app.objects) == 2


def test_a_proved_field_that_is_no_longer_stored_has_lost_edits(app, tmp_path) -> None:
    app.description = description(FOLDERS)
    new_api(app, tmp_path)
    assert declared(tmp_path)["folders"]["proved"] == "['body', 'title']"
    lose_edits(app, "ignored")
    done = run_briefly(tmp_path, "-t", "2s")
    assert (done.returncode, ledger(tmp_path, "folders")["evidence"]["lost_edits"] > 0) == (1, True), done.stdout


def test_a_refused_login_is_named_although_only_a_parent_was_tried(app, tmp_path, monkeypatch) -> None:
    without_folder_deletion(app)
    new_api(app, tmp_path, headers=[LOGIN])
    app.login = "another"
    monkeypatch.setenv("API_AUTHORIZATION", "Bearer outdated-value")
    done = run_briefly(tmp_path, "-t", "1s")
    assert (done.returncode, "API_AUTHORIZATION" in done.stdout) == (EXIT_UNKNOWN, True), done.stdout
    assert "401" in ledger(tmp_path, "pins")["reason"]


@pytest.mark.parametrize("is_lost", [False, True])
def test_objects_that_are_absent_after_a_failure_are_hidden_or_lost(app, tmp_path, is_lost) -> None:
    without_folder_deletion(app)
    new_api(app, tmp_path)
    creates, hidden = itertools.count(), set()

    def intercept(method, path, _):
        number = next(creates) if method == "POST" else 0
        if number == 24:
            hidden.update(app.objects)
            app.objects = {} if is_lost else app.objects
            return 503, {}
        if number == 36:
            hidden.clear()
        return method == "GET" and not is_lost and "pins" in path and path.removeprefix(PREFIX) in hidden and (403, {})

    app.intercept = intercept
    done = run_briefly(tmp_path, "-t", "10s")
    kinds = {finding["kind"] for finding in verdict_in(tmp_path)["findings"]}
    expected = (1, {"lost writes"}) if is_lost else (EXIT_UNKNOWN, {"hidden objects"})
    assert (done.returncode, kinds & {"lost writes", "hidden objects"}) == expected, done.stdout
