"""Removes parts of the load from real runs, and compares the account with the server's log."""

import json
import random
from collections import Counter
from pathlib import Path

import pytest

from swarmproof.judge import kinds
from swarmproof.records.measurements.latency import LatencyStore
from tests.judge.checks.load.account.server import serving
from tests.support.real_runs import RealRun

SCRIPT = str(Path(__file__).with_name("users.py"))
CLIENTS = [("locust", "HttpUser"), ("swarmproof", "FastHttpUser"), ("locust", "FastHttpUser")]
#: The pages of each steady user before the load ends.
ROUNDS = 8
WAYS = ["run", "locust", "workers"]
GIVING_UP = [
    "RefusedLogin",
    "RefusedInBody",
    "LogsAnError",
    "StopsInNextTask",
    "StopsItself",
    "DiesAtLogin",
    "LogsOutAndStops",
]
FINISHING = ["Finishes", "FinishesAfterRetry", "WorksInOnStart", "RareTask"]
#: By class, the kind and the subject of its observation.
REMOVALS = {
    "BrokenCheckout": (kinds.FAILED_NAME, "GET /checkout"),
    "BrokenRoute": (kinds.FAILED_NAME, "GET /BrokenRoute/broken/#"),
    "NeverServed": (kinds.FAILED_CLASS, "NeverServed"),
    "OnlyRaises": (kinds.FAILED_CLASS, "OnlyRaises"),
    "OnlyLogsIn": (kinds.FAILED_CLASS, "OnlyLogsIn"),
    **{name: (kinds.STOPPED_USERS, name) for name in GIVING_UP},
    "Coroutine": (kinds.UNRUNNABLE_TASK, "Coroutine.order"),
    "DecoratedCoroutine": (kinds.UNRUNNABLE_TASK, "DecoratedCoroutine.order"),
}
#: Each way and each client.
MATRIX = [
    ("run", 0),
    pytest.param("locust", 1, marks=pytest.mark.extended),
    pytest.param("workers", 2, marks=pytest.mark.further),
]


class Run:
    def __init__(self, folder, way, seed, classes, *options, plain_workers=0, **sizes):
        chance = random.Random(f"{way} {seed}")
        self.users = sizes.get("users", chance.randint(3, 5))
        self.admitted = sizes.get("admitted", chance.randint(1, self.users - 1))
        case = {"client": CLIENTS[seed % len(CLIENTS)], "users": self.users, "admitted": self.admitted}
        case["cleans_up"] = "WithoutUsers" in classes
        env = {"ACCOUNT_CASE": json.dumps(case)}
        total, workers = self.users * len(set(classes) - {"WithoutUsers"}), 2 * (way == "workers")
        with serving() as server, RealRun(folder, env=env) as run:
            load = [*classes, "-r", str(total), "--stop-timeout", "20", "-H", f"http://127.0.0.1:{server.server_port}"]
            load += ["--threshold", "max < 60s", "--tolerate", "exceptions", "--exit-code-on-error=0", *options]
            if way == "run":  # with Locust's command line, it needs no run time
                run.start(None, "--headless", "-f", SCRIPT, *load, users=total, rate=None)
            else:
                run.start(SCRIPT, *load, command="locust", users=total, rate=None, expect_workers=workers)
            for number in range(workers):
                run.add_worker(SCRIPT, *classes, env={"ACCOUNT_UNRECORDED": "1" * (number < plain_workers)})
            run.after(sizes.get("pages", ROUNDS * self.users), lambda: server.seen["Steady", "page"])
            result = run.stop()
        self.directory, self.log = result.directory, server.log
        self.verdict, self.code, self.check = result.verdict, result.returncode, result.check("load")
        self.classes = {row["name"]: row for row in self.check["evidence"]["classes"]}
        self.workers = self.check["evidence"]["workers"]

    def observed(self, effect):
        found = [row for row in self.verdict["observations"] if row["effect"] == effect and row["check"] == "load"]
        return {(row["kind"], row["subject"]) for row in found}

    def assert_account_matches_log(self):
        logged = Counter((name, is_ok) for name, _, is_ok in self.log)
        recorded = LatencyStore.load(self.directory).evidence.load.classes
        for name, row in self.classes.items():
            users = 0 if name == "WithoutUsers" else self.users
            gave_up, finished = (users - self.admitted) * (name in GIVING_UP), users * (name in FINISHING)
            expected = {"asked": users, "started": users, "gave_up": gave_up, "finished": finished}
            if name == "OnlyRaises":  # no call reaches the server
                logged[name, False] = row["tasks"][0]["runs"]
            assert row == row | expected | {"succeeded": logged[name, True], "failed": logged[name, False]}
            last = max(second for second, asked in recorded[name].asked.items() if asked == users)
            assert recorded[name].running[last] == users - gave_up - finished
        ends = {"completed": logged["Steady", True], "failed": 0, "sent_nothing": 0, "cut_off": 0}
        assert self.classes["Steady"]["tasks"] == [{"task": "browse", "runs": logged["Steady", True], **ends}]
        if self.workers:
            counted = sum(worker["counted"] for worker in self.workers)
            assert len(self.log) - logged["listener", False] <= counted <= len(self.log)
            assert sum(worker["held"] for worker in self.workers) == len(self.log)


@pytest.mark.parametrize(("way", "seed"), MATRIX)
def test_all_missing_load_is_named(tmp_path, way, seed):
    run = Run(tmp_path, way, seed, ["Steady", *REMOVALS, *FINISHING])
    assert (run.code, run.observed("unknown")) == (2, set(REMOVALS.values()))
    assert run.verdict["answers"]["test"]["value"] == "no"
    assert run.verdict["answers"]["limits"]["value"] == "unknown"
    run.assert_account_matches_log()


@pytest.mark.parametrize(("way", "seed"), MATRIX)
def test_the_healthy_twins_pass(tmp_path, way, seed):
    run = Run(tmp_path, way, seed, ["Steady", *GIVING_UP, *FINISHING, "WithoutUsers"], users=4, admitted=4)
    assert (run.code, run.observed("unknown"), run.observed("noted")) == (0, set(), set())
    assert len(run.workers) == 2 * (way == "workers")
    for name in ("WithoutUsers", "Long.rare"):
        assert any(name in line for line in run.verdict["not_checked"])
    run.assert_account_matches_log()


@pytest.mark.extended
@pytest.mark.parametrize(("seed", "name"), list(enumerate(REMOVALS)))
def test_each_removal_alone_is_no_pass(tmp_path, seed, name):
    run = Run(tmp_path, random.Random(seed).choice(WAYS), seed, ["Steady", name])
    assert (run.code, run.observed("unknown")) == (2, {REMOVALS[name]})
    run.assert_account_matches_log()


@pytest.mark.extended
def test_declarations_cover_expected_failures(tmp_path):
    options = "--tolerate", "failures{GET /checkout}", "--tolerate", "early-end{RefusedLogin}"
    assert Run(tmp_path, "run", 0, ["Steady", "BrokenCheckout", "RefusedLogin"], *options).code == 0


@pytest.mark.extended
def test_an_unfinished_ramp_is_noted(tmp_path):
    run = Run(tmp_path, "run", 0, ["Steady"], "-r", "1", users=50, pages=25)
    assert (run.code, run.observed("noted")) == (0, {(kinds.FEWER_USERS, "")})


@pytest.mark.extended
@pytest.mark.parametrize("plain_workers", [1, pytest.param(2, marks=pytest.mark.extended)])
def test_a_worker_without_records_is_named(tmp_path, plain_workers):
    run = Run(tmp_path, "workers", 0, ["Steady"], plain_workers=plain_workers)
    unrecorded = {(kinds.UNRECORDED_WORKER, worker["name"]) for worker in run.workers if worker["held"] is None}
    assert (run.code, len(unrecorded), run.observed("unknown")) == (2, plain_workers, unrecorded)
    assert run.verdict["findings"][0]["kind"] == kinds.UNRECORDED_WORKER
    assert sum(worker["counted"] for worker in run.workers) == len(run.log)
