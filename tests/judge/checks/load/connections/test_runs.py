"""Held and dropped connections in whole runs, compared with the server's log."""

import json
import sys
from collections import Counter
from pathlib import Path

import pytest

from swarmproof.judge import kinds as finding_kinds
from swarmproof.records.measurements.connection_account import MAX_CAUSES, ConnectionAccount, DropCause
from tests.support.real_runs import RealRun, count_in

SERVER = str(Path(__file__).with_name("server.py"))
SCRIPT = """
from locust import constant, task
from swarmproof import JsonRpcUser

class Holder(JsonRpcUser):
    wait_time = constant(0.3)

    def on_start(self):
        self.client.connect()

    @task
    def hold(self):
        {task}
"""
LISTEN = "self.client.listen(5)"
USERS = 4
#: Held connections send nothing, so time is the only measure of this load.
HELD_S = 2.5
#: A fault, its length, and how long the users stay after it.
KILL, PAUSE = ("kill app", 0.5, 6), ("pause app", 1, 1)


class Run:
    def __init__(self, folder, task, *options, drops=0, limit=1000, fault=None):
        command = [sys.executable, SERVER, "{port}", str(drops), str(limit)]
        load = {"locustfile": "hold.py", "users": USERS, "spawn_rate": USERS}
        load["host"] = "ws://{app.host}:{app.port}"
        (folder / "hold.py").write_text(SCRIPT.format(task=task))
        plan = {"target": [{"kind": "command", "name": "app", "command": command}], "load": load}
        confirmed, dropped = (count_in(folder / "connections.log", event) for event in ("confirmed", "dropped"))
        reconnects = task != "pass"
        with RealRun(folder) as run:
            run.start(plan, *options, rate=None, until_stopped=True)
            run.wait_for(lambda: dropped() == drops and confirmed() >= min(USERS + drops * reconnects, limit))
            run.hold(HELD_S)
            if fault:
                words, for_s, stay_s = fault
                run.fault(words, for_s=for_s)
                run.wait_for_heals()
                if fault is KILL and reconnects:
                    run.wait_for(lambda: confirmed() >= 2 * USERS, "new connections")
                run.hold(stay_s)
            result = run.stop()
        self.console, self.path, self.code = result.stdout, result.directory.path, result.returncode
        verdict = result.verdict
        self.evidence = {check["name"]: check["evidence"] for check in verdict["checks"]}
        self.kinds = {found["kind"] for found in verdict["findings"] if found["effect"] != "valid"} - {"early end"}
        self.connections = self.evidence["load"]["classes"][0]["connections"]
        self.counts = self.connections["held"], self.connections["dropped"]
        self.truth = Counter((folder / "connections.log").read_text().split())
        assert self.connections["opened"] == self.truth["opened"]


@pytest.mark.slow
def test_held_connections_are_valid(tmp_path):
    run = Run(tmp_path, LISTEN)
    assert (run.code, run.kinds, run.counts) == (0, set(), (4, 0))


@pytest.mark.further
def test_drops_at_workers_are_counted_with_their_code_and_redacted_reason(tmp_path):
    run = Run(tmp_path, LISTEN, "--workers", "2", drops=3)
    assert (run.code, run.kinds, run.counts) == (2, {finding_kinds.NOT_HELD}, (4, run.truth["dropped"]))
    assert [(drop["code"], drop["count"]) for drop in run.connections["drops"]] == [(4403, 3)]
    report = (run.path / "report.html").read_text()
    assert all("expired" in text and "swordfish" not in text for text in (run.console, report, str(run.connections)))
    assert "<b>expired" not in report


@pytest.mark.extended
@pytest.mark.parametrize(
    ("task", "options", "server", "code", "kind", "counts"),
    [
        pytest.param("pass", ("--tolerate", "drops{1001}"), {"drops": 3}, 2, finding_kinds.NOT_HELD, (1, 3), id="idle"),
        pytest.param(LISTEN, ("--tolerate", "drops{4403}"), {"drops": 3}, 0, None, (4, 3), id="tolerated"),
        pytest.param(
            "self.client.call('a')", (), {"drops": 3}, 0, finding_kinds.DROPPED_CONNECTION, (4, 3), id="calling"
        ),
        pytest.param(LISTEN, (), {"limit": 2}, 2, finding_kinds.NOT_HELD, (2, 0), id="full"),
        pytest.param("list(self.client.pushes(timeout=1))", (), {}, 2, "protocol", (4, 0), id="no-pushes"),
        pytest.param(LISTEN, (), {"fault": KILL}, 0, None, (4, 4), id="killed"),
        pytest.param("pass", (), {"fault": KILL}, 2, finding_kinds.UNPROVEN_RECOVERY, (0, 4), id="not-reconnected"),
        pytest.param(LISTEN, (), {"fault": PAUSE}, 2, finding_kinds.UNPROVEN_RECOVERY, (4, 0), id="paused"),
    ],
)
def test_only_explained_drops_are_a_plain_pass(tmp_path, *, task, options, server, code, kind, counts):
    run = Run(tmp_path, task, *options, **server)
    assert (run.code, run.counts) == (code, counts)
    assert kind in run.kinds if kind else not run.kinds


def test_endless_causes_are_bounded_and_all_counted():
    account, total = ConnectionAccount(), ConnectionAccount()
    for number in range(1000):
        account.count_drop(DropCause(4000 + number, f"reason {number}"), 7)
    total.add(json.loads(json.dumps(account.to_plain())), 2)
    assert (len(total.drops), total.dropped) == (2 * MAX_CAUSES + 1, {9: 1000})
