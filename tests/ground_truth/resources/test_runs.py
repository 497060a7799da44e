"""What is said about each resource agrees with the application's own log, however Locust is run."""

import json
import signal
import sys
from contextlib import closing
from itertools import groupby
from pathlib import Path

import pytest

from swarmproof.judge.files import judge_file
from swarmproof.runtime.ports import free_ports
from tests.ground_truth.expected import check_named
from tests.ground_truth.resources.cases import CASES, CORE, SECRET, USERS
from tests.ground_truth.values.test_runs import counts, post
from tests.processes import Process, wait_until

HERE = Path(__file__).parent
DEADLINE_S = 200

#: How Locust is run, and with which cases. The first is in the main suite.
WAYS = {"workers": CORE, "one": tuple(CASES), "web": CORE}
MARKS = {way: [] if way == "workers" else [pytest.mark.extended] for way in WAYS}


def load(folder, way, host):
    port, web_port = map(str, free_ports(2))
    options = {
        "one": ["--headless", f"-u{USERS}", f"-r{USERS}"],
        "workers": ["--headless", f"-u{USERS}", f"-r{USERS}", "--processes=2", "--master-bind-host=127.0.0.1"],
        "web": ["--web-host=127.0.0.1", f"--web-port={web_port}"],
    }[way] + [f"--master-bind-port={port}", f"--master-port={port}"] * (way == "workers")
    command = [sys.executable, "-m", "locust", "-f", str(HERE / "users.py"), "-H", host, "--only-summary", *options]
    command = ["sh", "-c", 'exec "$@" >&2', "sh", *command]  # its output would fill a pipe
    env = {"no_proxy": "127.0.0.1", "CASES": ",".join(WAYS[way])}
    with closing(Process(["env", "-C", str(folder), *command], env=env)) as locust:
        if way == "web":
            form = f"user_count={USERS}&spawn_rate={USERS}".encode()
            wait_until(lambda: post(f"http://127.0.0.1:{web_port}/swarm", form), "the web UI", DEADLINE_S)
        wait_until(lambda: len(list(folder.glob("done-*"))) == USERS, "the last round", DEADLINE_S)
        if way == "web":
            post(f"http://127.0.0.1:{web_port}/stop")
            wait_until((folder / "runs/latest/report.html").exists, "the report", DEADLINE_S)
        locust.signal(signal.SIGTERM)
        assert locust.wait(DEADLINE_S) == 1, locust.log_tail()


@pytest.fixture(scope="module", params=[pytest.param(way, marks=MARKS[way]) for way in WAYS])
def outcome(request, tmp_path_factory):
    folder = tmp_path_factory.mktemp("resources")
    with closing(Process([sys.executable, str(HERE / "application.py")])) as server:
        host = f"http://127.0.0.1:{int(server.read_line())}"
        load(folder, request.param, host)
        truth = json.loads(post(f"{host}/_truth"))
    run = folder / "runs" / "latest"
    return json.loads((run / "verdict.json").read_text()), truth, run


@pytest.mark.parametrize(
    "name", [pytest.param(one, marks=[] if one in CORE else [pytest.mark.extended]) for one in CASES]
)
def test_the_verdict_and_counts_equal_the_truth(outcome, name, request):
    if name not in WAYS[request.node.callspec.params["outcome"]]:
        pytest.skip("this case runs in one process only")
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


def test_a_race_shows_its_requests_everywhere(outcome):
    verdict, truth, run = outcome
    checks = [check_named(verdict, f"race etag-racy {race}") for race in ("fields", "delete", "etag")]
    assert sum(one["evidence"]["violations"] for one in checks) <= truth["damage"]["etag-racy"]["raced"]
    for check in checks:
        path = check["evidence"]["requests"][0].split()[1]
        assert all(line in check["reason"] for line in check["evidence"]["requests"])
        assert all(f"GET {path} returned" in (run / file).read_text() for file in ("report.html", "junit.xml"))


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
