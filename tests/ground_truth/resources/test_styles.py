"""Each style of API is proved and checked, and the counts equal the application's own."""

import json
import signal
import sys
from contextlib import closing, contextmanager
from pathlib import Path

import pytest
import requests

from swarmproof import Field
from swarmproof.records.run_directory import RunDirectory
from swarmproof.report.contents import read_contents
from swarmproof.report.summary import summary_of
from swarmproof.workloads.resources.api import Api, Unproved
from swarmproof.workloads.resources.listing import prove_list
from swarmproof.workloads.resources.own_objects import Objects
from swarmproof.workloads.resources.proof import prove_resource
from swarmproof.workloads.resources.routes import Routes
from tests.ground_truth.expected import check_named
from tests.ground_truth.locust_runs import load, post
from tests.ground_truth.resources.styles import PLACES, RACED, SECRET, USERS, arguments
from tests.ground_truth.values.test_runs import counts
from tests.support.processes import Process

HERE = Path(__file__).parent


@contextmanager
def application():
    with closing(Process([sys.executable, str(HERE / "styled_application.py")])) as server:
        yield f"http://127.0.0.1:{int(server.read_line())}"


@pytest.fixture(scope="module")
def host():
    with application() as url:
        yield url


@contextmanager
def objects_of(host, name):
    """None may remain."""
    given = arguments(name)
    endpoints = {role: given[role] for role in given.keys() & {"create", "id", "read", "update", "delete"}}
    with requests.Session() as session:
        session.trust_env = False
        routes = Routes(given["path"], listing=given["list"], **endpoints)
        yield (objects := Objects(Api(session, host), routes, lambda: given["body"], {}, None))
        objects.clean_up()
    assert json.loads(post(f"{host}/_truth"))["rows"][name] == 0


@pytest.mark.parametrize("style", PLACES)
def test_the_proof_learns_where_a_field_is_read(host, style):
    fields = arguments(style)["fields"]
    with objects_of(host, style) as objects:
        proof = prove_resource(objects, fields)
    assert (proof.failure, proof.dropped, proof.unproved, proof.ignored_by_create) == ("", {}, {}, [])
    assert proof.places[fields[1].name] == PLACES[style]


@pytest.mark.parametrize("style", ["wrapped", "echo", "history", "sparse", "renamed"])
def test_a_dropped_edit_is_noticed_wherever_its_value_comes_back(host, style):
    with objects_of(host, f"{style}-drops") as objects:
        proof = prove_resource(objects, ["title", "body"])
    assert (proof.fields, proof.ignored_by_update, proof.exchanges["body"].status) == (["title"], ["body"], 200)


def test_the_outermost_member_with_the_name_is_the_field(host):
    with objects_of(host, "grouped") as objects:
        assert prove_resource(objects, ["title", "body"]).places == {"title": "title", "body": "more.body"}


def test_a_flag_that_other_updates_reset_is_dropped(host):
    with objects_of(host, "plain-resets") as objects:
        proof = prove_resource(objects, arguments("plain")["fields"])
    assert (proof.fields, list(proof.dropped)) == (["title", "body"], ["done"])


def test_a_declared_place_is_used(host):
    with objects_of(host, "history-drops") as objects:
        assert prove_resource(objects, [Field("body", read="data.latest.body")]).places == {"body": "data.latest.body"}


@pytest.mark.further
def test_values_with_a_meaning_are_not_checked_and_not_suspected(host):
    flags = dict.fromkeys(("done", "ignored", "hidden", "locked", "protected", "default"), (True, False))
    values = flags | {"size": (2, 3), "limit": (2, 3), "seat": (2, 3), "price": (2, 3), "stage": ("draft", "sent")}
    fields = ["title", *(Field(name, values=given) for name, given in values.items())]
    with objects_of(host, "plain") as objects:
        proof = prove_resource(objects, fields, vet_values=True)
    assert (proof.fields, proof.ignored_by_update) == (["title", "done", "size"], ["ignored"])
    assert set(proof.accepted) == {*proof.fields, "ignored"}


def test_a_list_is_proved_only_if_its_pages_lead_to_a_new_object(host):
    with objects_of(host, "jsonapi") as linked, objects_of(host, "paged") as unlinked:
        for objects in (linked, unlinked) * 2:
            objects.create()
        prove_list(linked)
        with pytest.raises(Unproved):
            prove_list(unlinked)


@pytest.fixture(scope="module", params=[pytest.param(way, marks=pytest.mark.extended) for way in ("workers", "one")])
def outcome(request, tmp_path_factory):
    folder = tmp_path_factory.mktemp("styles")
    with application() as url:
        load(HERE / "styled_users.py", folder, request.param, url, users=USERS, stop=signal.SIGINT)
        truth = json.loads(post(f"{url}/_truth"))
    return json.loads((folder / "runs/latest/verdict.json").read_text()), truth, folder / "runs/latest"


def ledger(outcome, name):
    return check_named(outcome[0], f"ledger {name}")


@pytest.mark.parametrize("style", [*PLACES, "history-written"])
def test_a_healthy_application_passes_with_nothing_left_out(outcome, style):
    (verdict, truth, _), check = outcome, ledger(outcome, name := f"{style}-healthy")
    evidence = check["evidence"]
    assert (check["verdict"], counts(check), evidence["unlisted"]) == ("valid", {}, 0), check["reason"]
    assert evidence["checked_updates"] == evidence["changes"] > 0
    assert [found for found in verdict["observations"] if found["subject"] == name] == []
    assert (truth["refused"].get(name), truth["rows"][name]) == (None, 2 * USERS * ("written" in name))


@pytest.mark.parametrize("style", [*PLACES, "history-written"])
def test_the_counts_equal_the_damage(outcome, style):
    check = ledger(outcome, name := f"{style}-lossy")
    assert (check["verdict"], counts(check)) == ("invalid", outcome[1]["damage"][name]), check["reason"]
    assert check["evidence"]["left_behind"] == 0


@pytest.mark.parametrize("style", RACED)
def test_the_field_race_is_found(outcome, style):
    races = [check_named(outcome[0], f"race {style}-{defect} fields") for defect in ("healthy", "racy")]
    assert [race["verdict"] for race in races] == ["valid", "invalid"]


@pytest.mark.parametrize("style", [*RACED, "named", "alias"])
def test_the_delete_race_is_tried(outcome, style):
    assert check_named(outcome[0], f"race {style}-healthy delete")["verdict"] == "valid"


@pytest.mark.parametrize("name", ["sparse-drops", "sparse-flaky", "echo-flaky", "listed-forgets", "unedited-drops"])
def test_a_dropped_write_never_passes(outcome, name):
    is_visible = outcome[1]["damage"].get(name)
    assert ledger(outcome, name)["verdict"] == ("invalid" if is_visible else "unknown")


def test_objects_that_the_list_did_not_show_at_once_are_found_and_removed_later(outcome):
    assert outcome[1]["refused"]["listed-unsteady"] > 0
    assert (ledger(outcome, "listed-unsteady")["verdict"], outcome[1]["rows"]["listed-unsteady"]) == ("valid", 0)


def test_a_parent_without_a_delete_is_created_once_in_each_process(outcome):
    assert ledger(outcome, "child")["verdict"] == "valid"
    assert 1 <= outcome[1]["rows"]["tenants"] <= 1 + USERS


def test_an_ignored_field_qualifies_the_verdict(outcome):
    noted = [(found["kind"], found["effect"]) for found in outcome[0]["observations"] if found["subject"] == "child"]
    assert noted == [("unchecked part", "noted")]
    assert ledger(outcome, "child")["evidence"]["unchecked_fields"] == ["child.pinned"]


def test_what_was_not_checked_is_named(outcome):
    check = ledger(outcome, "paged-healthy")
    assert (check["verdict"], check["evidence"]["unlisted"] > 0) == ("valid", True)
    assert all(any(part in line for line in check["not_checked"]) for part in ("pages=", "due of paged-healthy"))
    assert "alias-healthy.due" in summary_of(read_contents(RunDirectory.open(outcome[2]))).rows[-1].text


def test_a_failed_proof_has_its_exchange_and_the_line_to_edit(outcome):
    check = ledger(outcome, "wrapped-wrong")
    failure = check["evidence"]["failed_proof"]
    file, line = failure["source"].split(":")
    assert (HERE / file).read_text().splitlines()[int(line) - 1].startswith("wrong = ")
    assert (check["verdict"], failure["status"], failure["request"].split()[0]) == ("unknown", 201, "POST")
    assert f'id="data.id" ({failure["source"]})' in check["reason"]
    assert SECRET not in json.dumps(outcome[0])
