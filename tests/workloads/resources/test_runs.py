"""What is said about each resource agrees with the application's own log, however Locust is run."""

import html
import json
import sys
from contextlib import closing
from itertools import groupby
from pathlib import Path

import pytest

from swarmproof.judge.files import judge_file
from swarmproof.records.run_directory import RunDirectory
from swarmproof.report.markdown import run_markdown
from swarmproof.report.reading import read_contents
from swarmproof.report.text.console import render_report
from swarmproof.workloads.ledger.checking.resource_checks import MAX_LEFT_BEHIND
from tests.support.processes import Process
from tests.support.truth.expected import check_named
from tests.support.truth.locust_runs import DEADLINE_S, load, post
from tests.workloads.ledger.values.verdict_counts import counts
from tests.workloads.resources.cases import CASES, CORE, ROUNDS, SECRET, USERS

pytestmark = [pytest.mark.further, pytest.mark.timeout(600)]  # all cases together take 90 s of CPU time

HERE = Path(__file__).parent

#: How Locust is run, and with which cases. pytest groups tests by the index of a parameter, so "one" is first.
WAYS = {"one": tuple(CASES), "workers": CORE, "web": CORE}
MARKS = {way: [] if way == "workers" else [pytest.mark.extended] for way in WAYS}


@pytest.fixture(scope="module", params=[pytest.param(way, marks=MARKS[way]) for way in WAYS])
def outcome(request, tmp_path_factory):
    folder = tmp_path_factory.mktemp("resources")
    with closing(Process([sys.executable, str(HERE / "application.py")])) as server:
        host = f"http://127.0.0.1:{int(server.read_line())}"
        load(HERE / "users.py", folder, request.param, host, users=USERS, env={"CASES": ",".join(WAYS[request.param])})
        truth = json.loads(post(f"{host}/_truth"))
    run = folder / "runs" / "latest"
    return json.loads((run / "verdict.json").read_text()), truth, run


@pytest.mark.parametrize("name", CORE)
def test_the_verdict_and_counts_equal_the_truth(outcome, name):
    assert_truth(outcome, name)


@pytest.mark.extended
@pytest.mark.parametrize("name", [name for name in CASES if name not in CORE])
@pytest.mark.parametrize("outcome", ["one"], indirect=True)
def test_the_other_cases_equal_the_truth_in_one_process(outcome, name):
    assert_truth(outcome, name)


def assert_truth(outcome, name):
    (verdict, truth, _), case = outcome, CASES[name]
    check, damage = check_named(verdict, f"ledger {name}"), dict(truth["damage"].get(name, {}))
    assert check["verdict"] == case.verdict, check["reason"]
    assert case.says in f"{check['reason']} {check.get('not_checked')}"
    assert bool(damage.pop("raced", 0)) == ("racy" in name)
    assert counts(check) == damage
    races = {
        one["evidence"]["race"]: one["verdict"] for one in verdict["checks"] if one["evidence"].get("resource") == name
    }
    assert races == {race: expected for race, expected in case.races.items() if race}


def test_a_stale_read_is_only_noted(outcome):
    stale = [(one["subject"], one["effect"]) for one in outcome[0]["observations"] if one["kind"] == "stale responses"]
    assert stale == [("cached", "noted")]


def test_what_was_left_out_qualifies_the_headline(outcome):
    noted = {one["subject"] for one in outcome[0]["observations"] if one["kind"] == "unchecked part"}
    assert ("actions" in noted, "etag-login" in noted) == (True, False)


def test_only_a_put_that_may_reset_fields_asks_for_a_declaration(outcome):
    steps = {one["subject"]: one.get("next_step") for one in outcome[0]["observations"]}
    assert ("put-merges" in steps, "replaces=False" in steps["put-merges-both"]) == (False, True)


def test_the_declaration_is_the_next_step_if_partial_puts_leave_no_edit_to_check(outcome):
    findings = [one for one in outcome[0]["findings"] if (one["subject"], one["effect"]) == ("put-three", "unknown")]
    assert ["replaces=False" in one["next_step"] for one in findings] == [True]


def test_a_race_shows_its_requests_except_in_the_files_for_ci(outcome):
    verdict, truth, run = outcome
    checks = [check_named(verdict, f"race etag-racy {race}") for race in ("fields", "delete", "etag")]
    assert sum(one["evidence"]["violations"] for one in checks) <= truth["damage"]["etag-racy"]["raced"]
    texts, published = (
        outputs(run),
        run_markdown(read_contents(RunDirectory.open(run))) + (run / "junit.xml").read_text(),
    )
    for evidence in (check["evidence"] for check in checks):
        for line in (*evidence["requests"], evidence["result"], evidence["waiver"]):
            assert all(line in html.unescape(text) for text in texts)
            assert line not in verdict["summary"] + html.unescape(published)
    assert verdict["summary"].count("etag-racy") == 1


def outputs(run):
    """The console and the HTML report."""
    opened = RunDirectory.open(run)
    return render_report(opened), (run / "report.html").read_text()


def evidence_of(outcome, name):
    if not any(one["name"] == name for one in outcome[0]["checks"]):
        assert name.split()[1] not in CORE
        pytest.skip("this case runs in one process only")
    return check_named(outcome[0], name)["evidence"]


def test_a_write_that_a_deletion_may_hide_is_not_counted_as_checked(outcome):
    creates, lost = USERS * ROUNDS, len(outcome[1]["vanished"]["idempotent"])
    blind, read, strict = (
        evidence_of(outcome, f"ledger {one}") for one in ("idempotent", "idempotent-read", "deleted-scope")
    )
    assert [one["deleted_unread"] for one in (blind, read, strict)] == [lost, 0, 0]
    assert blind["acknowledged_writes"] == outcome[1]["rows"]["idempotent"] + blind["deletions"]
    assert read["acknowledged_writes"] == strict["acknowledged_writes"] == 2 * creates
    advised = [(one["kind"], one["subject"]) for one in outcome[0]["observations"] if one.get("next_step")]
    assert ("unchecked part", "idempotent") in advised


def test_a_resource_without_a_checked_update_says_so(outcome):
    counted = [evidence_of(outcome, f"ledger {name}")["checked_updates"] for name in ("turns-a", "etag-login")]
    assert counted == [0, 2 * USERS * ROUNDS]
    for text in outputs(outcome[2]):
        assert ("updates of turns-a:" in text, "updates of etag-login:" in text) == (True, False)


@pytest.mark.parametrize("name", ["undeletable", "undeletable-many", "etag-racy", "hangs"])
def test_the_objects_whose_deletion_failed_are_listed(outcome, name):
    evidence, remaining = evidence_of(outcome, f"ledger {name}"), set(outcome[1]["undeleted"].get(name, ()))
    paths = evidence["left_behind_paths"]
    assert evidence["left_behind"] == len(remaining) >= (USERS * ROUNDS + 2) * ("undeletable" in name)
    assert len(remaining.intersection(paths)) == len(paths) == min(len(remaining), MAX_LEFT_BEHIND)
    assert all(", ".join(paths) in text for text in outputs(outcome[2]))


def test_a_proof_that_finds_no_id_leaves_one_object_and_lists_it(outcome):
    assert evidence_of(outcome, "ledger noid")["left_behind"] == outcome[1]["rows"]["noid"] - USERS * ROUNDS == 1


def test_an_object_that_is_lost_in_a_race_is_named(outcome):
    (path,) = outcome[1]["vanished"]["leaky"]
    lost = evidence_of(outcome, "race leaky delete")["lost_object"]
    assert path in lost.split()
    assert lost in check_named(outcome[0], "race leaky delete")["reason"]


def test_the_server_errors_of_a_race_are_counted(outcome):
    errors = [evidence_of(outcome, f"race contended {race}")["errors"] for race in ("fields", "delete")]
    assert sum(errors) == outcome[1]["errors"]["contended"] > 0
    assert ("race errors", "contended") in [(found["kind"], found["subject"]) for found in outcome[0]["observations"]]
    assert evidence_of(outcome, "race etag-login fields")["errors"] == 0


def test_pairs_with_a_busy_refusal_count_only_if_too_few_others_do(outcome):
    assert "busy_pairs" not in evidence_of(outcome, "race contended fields")
    locked = evidence_of(outcome, "race contended-locked fields")
    assert 0 < locked["busy_pairs"] <= locked["errors"] <= outcome[1]["errors"]["contended-locked"]


def test_the_objects_of_the_proof_and_the_races_are_deleted(outcome):
    assert outcome[1]["rows"]["etag-racy"] == outcome[1]["rows"]["etag-login"] == 2 * USERS
    assert outcome[1]["rows"]["emptied"] == 0


def test_proofs_take_turns(outcome):
    assert sorted(name for name, _ in groupby(outcome[1]["turns"])) == ["turns-a", "turns-b"]


def test_no_login_is_stored(outcome):
    assert [one for one in outcome[2].rglob("*") if one.is_file() and SECRET.encode() in one.read_bytes()] == []


def test_an_export_gives_the_same_verdicts_and_a_waiver_concerns_one_race(outcome, tmp_path):
    verdict, _, run = outcome
    command = [sys.executable, "-m", "swarmproof", "export", str(run), "-o", str(tmp_path / "h.jsonl")]
    with closing(Process(command)) as export:
        assert export.wait(DEADLINE_S) == 0
    again = judge_file(tmp_path / "h.jsonl").to_json()
    for check in (one for one in verdict["checks"] if one["name"].startswith(("ledger", "race"))):
        assert check_named(again, check["name"])["verdict"] == check["verdict"], check["name"]

    header, _, events = (tmp_path / "h.jsonl").read_text().partition("\n")
    ((key, fields), *others) = json.loads(header).items()
    header = {key: fields | {"tolerate": ["field-race{etag-racy}", "etag-race{other}"]}} | dict(others)
    (tmp_path / "h.jsonl").write_text(f"{json.dumps(header)}\n{events}")
    waived = judge_file(tmp_path / "h.jsonl")
    races = [waived.check(f"race etag-racy {race}").verdict for race in ("fields", "delete", "etag")]
    assert races == ["valid", "invalid", "invalid"]


def test_the_example_of_a_lost_edit_has_the_path_of_its_object(outcome):
    (example,) = evidence_of(outcome, "ledger deaf")["examples"]
    assert example["id"].startswith("/deaf/")
    assert example["id"] in example["sentence"]
