"""The counts of ledgers with values equal the damage that the application has logged, however Locust is run."""

import json
import sqlite3
import sys
from collections import Counter, defaultdict
from contextlib import closing
from pathlib import Path

import pytest

from swarmproof.judge.files import judge_file
from tests.support.processes import Process
from tests.support.truth.expected import check_named
from tests.support.truth.locust_runs import DEADLINE_S, load
from tests.workloads.ledger.values.cases import CASES, ROUNDS, USERS
from tests.workloads.ledger.values.verdict_counts import counts

pytestmark = pytest.mark.further

HERE = Path(__file__).parent


@pytest.fixture(scope="module", params=["workers", pytest.param("web", marks=pytest.mark.extended)])
def outcome(request, tmp_path_factory):
    folder = tmp_path_factory.mktemp("values")
    with closing(Process([sys.executable, str(HERE / "application.py"), str(folder)])) as server:
        load(HERE / "users.py", folder, request.param, f"http://127.0.0.1:{int(server.read_line())}", users=USERS)
    damage = defaultdict(Counter)
    with closing(sqlite3.connect(folder / "rows.db")) as database:
        for name, kind in database.execute("SELECT name, kind FROM damage"):
            damage[name][kind] += 1
    run = folder / "runs" / "latest"
    return json.loads((run / "verdict.json").read_text()), damage, run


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
