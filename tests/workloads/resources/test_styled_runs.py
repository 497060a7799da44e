"""Each style of API is checked under load, and the counts equal the application's own."""

import json
from functools import cache
from pathlib import Path

import pytest

from swarmproof.records.run_directory import RunDirectory
from swarmproof.report.reading import read_contents
from swarmproof.report.summary import summary_of
from tests.support.real_runs import RealRun
from tests.support.truth.expected import check_named
from tests.support.truth.locust_runs import post
from tests.workloads.ledger.values.verdict_counts import counts
from tests.workloads.resources.styled_runs import application
from tests.workloads.resources.styles import PLACES, RACED, SECRET, USERS, way_of

pytestmark = pytest.mark.extended

HERE = Path(__file__).parent


@pytest.fixture(scope="module")
def run(tmp_path_factory):
    @cache
    def once(way):
        folder = tmp_path_factory.mktemp("styles")
        with application() as url, RealRun(folder, env={"WAY": way}) as live:
            workers = 2 * (way == "workers")
            live.start(HERE / "styled_users.py", "-H", url, command="locust", users=USERS, rate=None, workers=workers)
            live.wait_for(lambda: len(list(folder.glob("done-*"))) == USERS, "the last round")
            assert live.stop().returncode == 1
            truth = json.loads(post(f"{url}/_truth"))
        return json.loads((folder / "runs/latest/verdict.json").read_text()), truth, folder / "runs/latest"

    return once


@pytest.fixture
def outcome(run, request):
    has_style = "style" in request.fixturenames
    return run(way_of(f"{request.getfixturevalue('style')}-healthy") if has_style else "workers")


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
    assert check["evidence"]["left_behind"] == (0 if "written" in name else outcome[1]["rows"][name])


@pytest.mark.parametrize("style", RACED)
def test_the_field_race_is_found(outcome, style):
    races = [check_named(outcome[0], f"race {style}-{defect} fields") for defect in ("healthy", "racy")]
    assert [race["verdict"] for race in races] == ["valid", "invalid"]


@pytest.mark.parametrize("style", [*RACED, "named", "alias"])
def test_the_delete_race_is_tried(outcome, style):
    assert check_named(outcome[0], f"race {style}-healthy delete")["verdict"] == "valid"


@pytest.mark.parametrize(
    "name", ["sparse-drops", "sparse-flaky", "echo-flaky", "listed-forgets", "unedited-drops", "plain-once"]
)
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


def test_a_repeated_id_shows_a_loss_even_without_a_201(outcome):
    assert counts(ledger(outcome, "plain-reuses")) == outcome[1]["damage"]["plain-reuses"] == {"lost": 1}


def test_a_wrong_id_stops_the_creates(outcome):
    assert ledger(outcome, "wrapped-noid")["verdict"] == "unknown"
    assert outcome[1]["rows"]["wrapped-noid"] <= USERS + 4  # one for each attempt of the proof


def test_what_was_not_checked_is_named(outcome):
    check = ledger(outcome, "paged-healthy")
    assert (check["verdict"], check["evidence"]["unlisted"] > 0) == ("valid", True)
    assert all(any(part in line for line in check["not_checked"]) for part in ("pages=", "due of paged-healthy"))
    assert "child.pinned" in summary_of(read_contents(RunDirectory.open(outcome[2]))).rows[-1].text


def test_a_failed_proof_has_its_exchange_and_the_line_to_edit(outcome):
    check = ledger(outcome, "wrapped-wrong")
    failure = check["evidence"]["failed_proof"]
    file, line = failure["source"].split(":")
    assert (HERE / file).read_text().splitlines()[int(line) - 1].startswith("wrong = ")
    assert (check["verdict"], failure["status"], failure["request"].split()[0]) == ("unknown", 201, "POST")
    assert f'id="data.id" ({failure["source"]})' in check["reason"]
    assert SECRET not in json.dumps(outcome[0])
