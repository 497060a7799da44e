"""The counts of ledgers with values equal the damage that the application has logged, however Locust is run."""

import json
import signal
import sqlite3
import sys
import urllib.request
from collections import Counter, defaultdict
from contextlib import closing
from pathlib import Path

import pytest

from swarmproof.judge.files import judge_file
from swarmproof.runtime.ports import free_ports
from tests.ground_truth.expected import check_named
from tests.ground_truth.values.cases import CASES, ROUNDS, USERS
from tests.ground_truth.values.test_model import KINDS
from tests.processes import Process, wait_until

HERE = Path(__file__).parent
DEADLINE_S = 120


def post(url, body=b""):
    try:
        return urllib.request.build_opener(urllib.request.ProxyHandler({})).open(url, body, 30).read()
    except OSError:
        return None


def load(folder, way, host):
    port, web_port = map(str, free_ports(2))
    options = {
        "one": ["--headless", f"-u{USERS}", f"-r{USERS}"],
        "workers": ["--headless", f"-u{USERS}", f"-r{USERS}", "--processes=2", "--master-bind-host=127.0.0.1"],
        "web": ["--web-host=127.0.0.1", f"--web-port={web_port}"],
    }[way] + [f"--master-bind-port={port}", f"--master-port={port}"] * (way == "workers")
    command = [sys.executable, "-m", "locust", "-f", str(HERE / "users.py"), "-H", host, "--only-summary", *options]
    with closing(Process(["env", "-C", str(folder), *command], env={"no_proxy": "127.0.0.1"})) as locust:
        if way == "web":
            form = f"user_count={USERS}&spawn_rate={USERS}".encode()
            wait_until(lambda: post(f"http://127.0.0.1:{web_port}/swarm", form), "the web UI", DEADLINE_S)
        wait_until(lambda: len(list(folder.glob("done-*"))) == USERS, "the last round", DEADLINE_S)
        if way == "web":
            post(f"http://127.0.0.1:{web_port}/stop")
            wait_until((folder / "runs/latest/verdict.json").exists, "the verdict", DEADLINE_S)
        locust.signal(signal.SIGTERM)
        assert locust.wait(DEADLINE_S) == 1


@pytest.fixture(
    scope="module", params=["workers", *(pytest.param(one, marks=pytest.mark.extended) for one in ("one", "web"))]
)
def outcome(request, tmp_path_factory):
    folder = tmp_path_factory.mktemp("values")
    with closing(Process([sys.executable, str(HERE / "application.py"), str(folder)])) as server:
        load(folder, request.param, f"http://127.0.0.1:{int(server.read_line())}")
    damage = defaultdict(Counter)
    with closing(sqlite3.connect(folder / "rows.db")) as database:
        for name, kind in database.execute("SELECT name, kind FROM damage"):
            damage[name][kind] += 1
    run = folder / "runs" / "latest"
    return json.loads((run / "verdict.json").read_text()), damage, run


def counts(check):
    return {kind: check["evidence"][kind] for kind in (*KINDS, "duplicated") if check["evidence"].get(kind)}


@pytest.mark.parametrize("name", CASES)
def test_the_counts_equal_the_damage(outcome, name):
    (verdict, damage, _), case = outcome, CASES[name]
    check = check_named(verdict, f"ledger {name}")
    assert check["verdict"] == case.verdict, check["reason"]
    assert check["evidence"]["acknowledged"] == USERS * ROUNDS
    if name == "stale-instance":
        assert [one["kind"] for one in verdict["observations"] if one["subject"] == name] == ["vanished writes"]
    assert counts(check) == damage[name]
    if case.has_listener:
        assert counts(check_named(verdict, f"ledger {name}-events")) == damage[f"{name}-events"]
        assert bool(damage[f"{name}-events"]) == (case.behaviour != "plain")


def test_a_plain_ledger_says_that_it_checked_only_existence(outcome):
    def is_said(name):
        return "only their existence" in str(check_named(outcome[0], f"ledger {name}").get("not_checked"))

    assert (is_said("plain-read"), is_said("plain-entries")) == (True, False)


def test_an_export_gives_the_same_counts(outcome, tmp_path):
    verdict, _, run = outcome
    with closing(
        Process([sys.executable, "-m", "swarmproof", "export", str(run), "-o", str(tmp_path / "h.jsonl")])
    ) as one:
        assert one.wait(DEADLINE_S) == 0
    again = judge_file(tmp_path / "h.jsonl").to_json()
    for name in CASES:
        assert counts(check_named(again, f"ledger {name}")) == counts(check_named(verdict, f"ledger {name}"))
