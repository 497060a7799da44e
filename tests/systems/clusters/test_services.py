"""Real runs with a worker that no user calls and no fault hits: the verdict against the worker's own log."""

import json
import sys
from pathlib import Path
from typing import NamedTuple

import pytest

from tests.support.real_runs import RealRun, count_in
from tests.support.truth.harness import table
from tests.systems.clusters import worker
from tests.systems.clusters.scenario import CODES, SCENARIO
from tests.systems.clusters.worker import DEGRADES, EXITS, LOOPS, PERIODIC, RETRIES, STUCK
from tests.systems.compose import images

#: The clean-up can remove the database first, and the worker would log that as well.
COPY_LOG_AT_STOP = """
import shutil
from pathlib import Path

from locust import events

@events.test_stop.add_listener
def copy_log(**_):
    folder = Path(__file__).parent
    shutil.copy(folder / "runs/latest/nodes/worker/log", folder / "at-stop.log")
"""


class Case(NamedTuple):
    behaviour: str
    verdict: str
    #: The worker's last event, if it does not depend on the moment.
    ends: str = ""
    has_fault: bool = True
    #: The load ends 7 s after the heal of a command, and 14 s after that of a container.
    recovery_s: int = 5
    tolerate: str = ""
    #: Of a container's health check; 0 for a command.
    interval_s: int = 0


COMMANDS = [
    Case(RETRIES, "valid", "healthy"),
    Case(STUCK, "invalid", "unhealthy"),
    Case(STUCK, "unknown", "unhealthy", recovery_s=12),
    Case(STUCK, "valid", "unhealthy", tolerate="unhealthy{worker}"),
    Case(EXITS, "invalid", "exit"),
    Case(EXITS, "valid", "exit", tolerate="exits{worker}"),
    Case(DEGRADES, "unknown", "unhealthy", has_fault=False),
]
CONTAINERS = [
    Case(RETRIES, "valid", "healthy", interval_s=1),
    Case(STUCK, "invalid", "unhealthy", interval_s=1),
    Case(STUCK, "invalid", "unhealthy", interval_s=15),
    Case(EXITS, "valid", "healthy", interval_s=1, recovery_s=10),
    Case(LOOPS, "invalid", "exit", interval_s=1),
    Case(PERIODIC, "unknown", has_fault=False, interval_s=1),
    Case(PERIODIC, "valid", has_fault=False, interval_s=1, tolerate="restarts{worker}"),
]


class WorkerRun(RealRun):
    def outcome(self, case):
        (self.folder / "scenario.py").write_text(SCENARIO + COPY_LOG_AT_STOP)
        targets, host = self._containers(case) if case.interval_s else self._commands(case)
        (self.folder / "plan.toml").write_text(
            f"tolerate = {json.dumps([case.tolerate] if case.tolerate else [])}\n"
            + table("[evidence]", recovery_within_s=case.recovery_s)
            + targets
            + table("[load]", locustfile="scenario.py", users=2, host=host)
            + (table("[[fault]]", kind="kill", target="db", after_operations=30, for_=2) if case.has_fault else "")
        )
        self.start("plan.toml", rate=None, until_stopped=True)
        if case.has_fault:
            self.wait_for_heals()
        else:
            self.wait_for(count_in(self.folder / "runs/latest/progress.jsonl"), "the load")
        events = count_in(self.folder / "runs/latest/nodes/worker/log", '{"event"')
        self.wait_for(lambda: events() > 1, "the worker's failure")
        self.hold(14 if case.interval_s else 7)
        code = self.stop().returncode
        log = self.folder / "at-stop.log" if case.ends == "healthy" else self.directory.path / "nodes/worker/log"
        lines = log.read_text().splitlines()
        return (
            code,
            self.read_json("verdict.json"),
            [json.loads(one)["event"] for one in lines if one.startswith('{"e')],
        )

    def _commands(self, case):
        def target(name, behaviour, *database):
            command = [sys.executable, worker.__file__, behaviour, "127.0.0.1", "{port}", *database]
            return table("[[target]]", kind="command", name=name, command=command, ready="http://127.0.0.1:{port}/")

        return target("db", RETRIES) + target("worker", case.behaviour, "127.0.0.1", "{db.port}"), "{db.url}"

    def _containers(self, case):
        def service(words, interval_s):
            check = {"test": "wget -qO- 127.0.0.1:8000", "interval": f"{interval_s}s", "retries": 2}
            return {
                "image": images.python(),
                "volumes": [f"{Path(worker.__file__)}:/worker.py:ro"],
                "command": f"python /worker.py {words}",
                "healthcheck": check | {"start_period": "30s"},
                "restart": "always",
            }

        services = {
            "db": service(f"{RETRIES} 0.0.0.0 8000", 1),
            "worker": service(f"{case.behaviour} 0.0.0.0 8000 db 8000", case.interval_s)
            | {"depends_on": {"db": {"condition": "service_healthy"}}},
        }
        (self.folder / "compose.yaml").write_text(json.dumps({"services": services}))
        return table("[[target]]", kind="compose"), "http://{db:8000}"


def param(case):
    name = f"{case.behaviour}-{case.verdict}-{case.interval_s}"
    return pytest.param(case, id=name, marks=pytest.mark.containers if case.interval_s else pytest.mark.extended)


@pytest.mark.parametrize("case", [param(case) for case in COMMANDS + CONTAINERS])
def test_the_verdict_agrees_with_the_workers_log(tmp_path, case):
    with WorkerRun(tmp_path) as run:
        code, verdict, events = run.outcome(case)
    assert {"unhealthy", "exit"} & set(events)
    assert case.ends in ("", events[-1])
    assert code == CODES[case.verdict], verdict["summary"]
    found = [one for one in verdict["observations"] if one["check"] == "services"]
    assert {one["subject"] for one in found} <= {"worker"}
    deciding = {one["effect"] for one in found} - {"explained"}
    assert case.verdict in deciding if case.verdict != "valid" else not deciding
    restarts = sum(one["count"] for one in found if one["kind"] == "restarted service")
    if case.interval_s and case.behaviour == EXITS:
        assert restarts == events.count("exit")
    elif case.behaviour == PERIODIC:  # the first and the last may lie outside the test
        assert 0 < restarts <= events.count("exit") <= restarts + 2
