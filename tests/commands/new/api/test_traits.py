"""What `new api` proves, its test passes; and it finds exactly the damage of a lossy twin."""

import json
import re
import shlex
import signal
from pathlib import Path

import pytest
from typer.testing import CliRunner

from swarmproof.commands.cli import app as cli
from swarmproof.commands.new.protocol import NewFilesError
from tests.commands.new.api.application import description, resource
from tests.commands.new.api.conftest import serving
from tests.commands.new.api.discovery import found
from tests.commands.new.api.generated import FOLDERS, declared, new_api, run_briefly
from tests.commands.new.api.lost_edits import verdict_in
from tests.commands.new.api.traits import FORMS, PREFIX, Collections, Traits, combinations
from tests.commands.new.elsewhere import run
from tests.support.truth.expected import check_named
from tests.support.truth.locust_runs import load
from tests.workloads.ledger.values.verdict_counts import counts

BY_HAND = {
    "posts": (Traits("rendered", "trash", status=202, has_copies=True), "valid"),
    "drafts": (Traits("html", "trash", status=204, defect="draft"), "valid"),
    "reverted": (Traits("rendered", "trash", has_copies=True, defect="reverted"), "invalid"),
    "restored": (Traits("path", "trash", status=202, defect="restored"), "invalid"),
    "discarded": (Traits("html", "trash", defect="discarded"), "invalid"),
    "third": (Traits("html", "trash", defect="third-state"), "unknown"),
    "half": (Traits("html", "both", defect="half-discarded"), "unknown"),
    "born": (Traits(deletion="trash"), "unknown"),
    "counted": (Traits(deletion="trash", defect="counted"), "valid"),
    "refused": (Traits(status=202), "unknown"),
}


def test_all_traits_are_proved(tmp_path):
    with serving(Collections(collections := combinations(0, 6))) as app:
        new_api(app, tmp_path)
    proved = {name: arguments.get("proved") for name, arguments in declared(tmp_path).items()}
    assert (proved, app.alive()) == (dict.fromkeys(collections, "['note', 'text']"), [])


@pytest.mark.extended
@pytest.mark.parametrize(
    ("seed", "count", "way"),
    [(2, 7, "workers"), (3, 21, "one")],
)
def test_correct_apis_are_valid_and_their_twins_have_exact_counts(tmp_path, seed, count, way):
    collections, users = combinations(seed, count, has_twins=True), 2 if way == "workers" else 1
    collections["early"] = Traits("html", "trash", is_idempotent=True, defect="discarded-early")
    expected = {name: "invalid" if traits.defect else "valid" for name, traits in collections.items()}
    with_trash = [name for name, traits in collections.items() if traits.deletion != "gone"]
    settings = json.dumps({"users": users, "by_hand": list(BY_HAND), "with_trash": with_trash})
    with serving(Collections(collections)) as app:
        new_api(app, tmp_path)
        assert (list(declared(tmp_path)), app.alive()) == (list(collections), [])
        script = tmp_path / "locustfile.py"
        script.write_text(script.read_text().replace("races=True", "races=False"))
        for name, (traits, verdict) in BY_HAND.items():
            collections[name], expected[name] = traits, verdict
        load(
            Path(__file__).with_name("trait_users.py"),
            tmp_path,
            way,
            app.url,
            users=users,
            env={"SETTINGS": settings},
            stop=signal.SIGINT,
        )
    result = verdict_in(tmp_path)
    for name, traits in collections.items():
        check = check_named(result, f"ledger {name}")
        assert (check["verdict"], counts(check)) == (expected[name], app.damage[name]), (traits, check["reason"])
        if expected[name] == "valid":
            assert min(check["evidence"]["checked_updates"], check["evidence"]["deletions"]) > 0, traits
        if name not in BY_HAND:  # the clean-up spares an object that has lost all our texts
            left = {path for path in app.alive() if f"/{name}/" in path}
            assert left == set(check["evidence"]["left_behind_paths"])
            assert not left or traits.defect in ("extended", "cut")


@pytest.mark.extended
def test_the_generated_plan_passes_with_its_races(tmp_path):
    with serving(Collections(combinations(4, 6))) as app:
        new_api(app, tmp_path)
        done = run_briefly(tmp_path, "-t", "5s", races=True)
    assert (done.returncode, app.alive()) == (0, []), done.stdout + done.stderr


@pytest.mark.further(keep=2)
@pytest.mark.parametrize("form", list(FORMS)[::-1])
def test_a_text_that_only_a_slug_and_a_history_show_is_not_proved(tmp_path, form):
    with serving(Collections({"posts": Traits(form, has_copies=True, defect="frozen")})) as app:
        new_api(app, tmp_path)
    assert declared(tmp_path)["posts"].keys() & {"fields", "proved"} == {"fields"}


@pytest.mark.parametrize("status", [200, 202])
def test_a_new_version_is_no_deletion_and_the_objects_are_listed(tmp_path, capsys, status):
    traits = Traits("html", "trash", status=status, defect="undeletable")
    with serving(Collections({"posts": traits})) as app, pytest.raises(NewFilesError, match="swarmproof try"):
        new_api(app, tmp_path)
    listed = re.search("could not be deleted: (.*)", capsys.readouterr().out)[1]
    assert sorted(listed.split()) == sorted(app.alive())


def test_an_object_that_only_mentions_our_text_is_not_changed(app, tmp_path, capsys):
    def create(method, _, sent):
        if method == "POST":
            app.objects["/folders/1/"] = {"id": 1, "title": "theirs", "activity": f"added {sent['title']}"}
        return method == "POST" and (201, {"id": 1})

    app.description, app.intercept = description(FOLDERS), create
    with pytest.raises(NewFilesError):
        new_api(app, tmp_path)
    ((_, _, sent, _),) = app.writes
    assert f"search for {sent['title']}" in capsys.readouterr().out


@pytest.mark.parametrize(
    ("collections", "tried"),
    [
        ("/api/admin/tags", "tags"),
        ("/api/admin/tags /api/admin/api-tokens /api/admin/users /api/admin/auth/providers", "tags"),
        ("/billing/v1/tags /billing/v1/notes /billing/v1/refunds", "tags notes"),
        ("/api/admin/tags /api/notes", "notes"),
        ("/api/tokens", ""),
        ("/api/tokens/personal /api/tokens/shared", ""),
        ("/webhooks /webhooks/{hook}/tags", ""),
    ],
)
def test_only_what_follows_the_shared_prefix_causes_a_skip(collections, tried):
    paths = {"/health": {"get": {}}}
    for path in collections.split():
        paths |= resource(path, path + "/{id}")
    assert [name for name, candidate in found(paths).items() if not candidate.skipped] == tried.split()


@pytest.mark.parametrize("described", ["/api/admin/jobs", "/api/{area}/jobs"])
def test_the_suggested_command_adds_the_resource_in_one_step(tmp_path, capsys, described):
    with serving(Collections({"jobs": Traits()})) as app:
        app.description = json.loads(json.dumps(app.description).replace(f"{PREFIX}/jobs", described))
        with pytest.raises(NewFilesError):
            new_api(app, tmp_path)
        command = capsys.readouterr().out.splitlines()[-1].replace("=VALUE", "=admin")
        done = CliRunner().invoke(cli, shlex.split(command)[1:])
    assert (done.exit_code, list(declared(tmp_path))) == (0, ["jobs"]), done.output


@pytest.mark.extended
def test_the_suggested_try_shows_what_a_draft_lacks(app, tmp_path):
    app.description = description(FOLDERS)
    app.intercept = lambda method, _, sent: method == "POST" and "body" not in sent and (400, "too short")
    with pytest.raises(NewFilesError) as error:
        new_api(app, tmp_path)
    command, script = shlex.split(str(error.value).rpartition("then: ")[2]), tmp_path / "locustfile.py"
    script.write_text(re.sub(r"(?m)^# (?=folders =|  )", "", script.read_text()))
    done = run(*command, directory=tmp_path)
    assert (done.returncode, "too short" in done.stdout) == (1, True), done.stdout + done.stderr
    script.write_text(script.read_text().replace("body={", 'body={"body": TEXT, '))
    done = run(*command, directory=tmp_path)
    assert (done.returncode, app.objects) == (0, {}), done.stdout + done.stderr
