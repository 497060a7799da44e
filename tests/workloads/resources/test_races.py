"""How long races may take, and which commands try them."""

import json
import sys
from contextlib import closing
from pathlib import Path

import pytest

from swarmproof.records.histories.resource_notes import MIN_PAIRS
from swarmproof.workloads.resources.fields import Field
from swarmproof.workloads.resources.own_objects import Objects
from swarmproof.workloads.resources.proof import ResourceProof
from swarmproof.workloads.resources.races import ALL_RACES_S, PAIRS, SLOW_RACE_S, Allowance, Budget, Race
from swarmproof.workloads.resources.routes import Routes
from tests.support.programs import SWARMPROOF


def play(races, pair_s, *, do_pairs_count=True):
    """Return the pairs of each race, and the time for all."""
    now_s, counts = 0.0, []
    budget = Budget(races, lambda: now_s)
    for _ in range(races):
        allowance, began_s, pairs = budget.next_race(), now_s, 0
        while pairs < PAIRS and not allowance.is_spent(now_s - began_s, pairs, has_finding=False):
            now_s, pairs = now_s + pair_s, pairs + do_pairs_count
        counts.append(pairs)
    return counts, now_s


@pytest.mark.parametrize("pair_s", [0.8, 1.7, 4.0])
def test_a_slow_race_gets_its_pairs(pair_s):
    assert play(3, pair_s)[0] == [MIN_PAIRS] * 3


@pytest.mark.parametrize(("pair_s", "do_pairs_count"), [(0.5, False), (7.5, True)])
def test_a_race_that_cannot_get_its_pairs_ends_early(pair_s, do_pairs_count):
    assert play(1, pair_s, do_pairs_count=do_pairs_count)[1] == SLOW_RACE_S


def test_many_quick_races_all_get_their_pairs():
    counts, total_s = play(300, 0.09)
    assert min(counts) >= MIN_PAIRS
    assert total_s <= ALL_RACES_S


def test_many_slow_races_end_with_the_budget():
    counts, total_s = play(300, 1.0)
    assert (counts[0], counts[-1], total_s) == (MIN_PAIRS, 0, ALL_RACES_S)


def test_a_race_without_time_sends_nothing_and_is_not_waived():
    proof = ResourceProof(operations=["delete"], update="PATCH", fields=["title"])
    objects = Objects(None, Routes("/notes/{id}", "POST /notes"), dict, {}, None)
    result = Race("delete", objects, None, proof, None, fields=[Field("title")]).run(Allowance(0, 0))
    assert (result.tried, result.why_not, bool(result.problem)) == (0, "", True)


SCRIPT = """
from locust import HttpUser, constant, task
from swarmproof import Resource

notes = Resource("/racy/{id}", create="POST /racy", fields=["title", "body"])

class Author(HttpUser):
    wait_time = constant(0.02)

    @task
    def create(self):
        self.client.post("/racy", json={"title": notes.text()})
"""
PLAN = f"""
[[target]]
kind = "command"
command = "{sys.executable} {Path(__file__).with_name("application.py")} {{port}}"
host = "http://127.0.0.1:{{port}}"
ready = "tcp"

[load]
locustfile = "locustfile.py"
users = 1
run_time = "2s"
"""


@pytest.mark.extended
@pytest.mark.parametrize("search", [["explore", "--max-runs=1"], ["capacity", "--threshold=p99 < 5s", "--max-rate=20"]])
def test_a_search_tries_no_races_and_says_so(tmp_path, search):
    (tmp_path / "locustfile.py").write_text(SCRIPT)
    (tmp_path / "plan.toml").write_text(PLAN)
    program = SWARMPROOF.under("env", "-C", tmp_path)
    with closing(program.start(*search, "plan.toml", "--quiet")) as process:
        assert process.wait(200) != 1, process.log_tail()
    first = min(tmp_path.glob("runs/*/001-*/verdict.json"))
    checks = {one["name"]: one for one in json.loads(first.read_text())["checks"]}
    assert [name for name in checks if name.startswith("race")] == []
    assert checks["ledger racy"]["verdict"] == "valid"
    assert sum(search[0] in one for one in checks["ledger racy"]["not_checked"]) == 3
