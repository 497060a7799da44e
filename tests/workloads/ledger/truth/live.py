"""One run of many ledgers against the application."""

import os
import signal
import sys
from pathlib import Path
from typing import Any, NamedTuple

from swarmproof.records.histories.events import read_events
from swarmproof.records.histories.ledgers import PROOF
from swarmproof.records.histories.operations import OK
from swarmproof.targets.runtime.sockets.ports import free_ports
from tests.support.processes import ROOT, wait_until
from tests.support.real_runs import RealRun
from tests.support.truth.harness import json_lines, signal_server, table
from tests.workloads.ledger.truth.cases import CLIENTS, chosen

PLAN, WORKERS, KILLED_WORKER, WEB = "plan", "workers", "killed-worker", "web"
HEADLESS, MASTER, PROCESSES, LOCUST_WEB = "headless", "master", "processes", "locust-web"
#: The load ends during a fault whose heal does the damage; all POSTs fail from the fault on.
ENDS_UNHEALED, ENDS_READ_ONLY = "ends-unhealed", "ends-read-only"
WITH_PLAN = (PLAN, WORKERS, KILLED_WORKER, WEB, ENDS_UNHEALED, ENDS_READ_ONLY)
RECOVERY_WITHIN_S = 3
USERS = len(CLIENTS)
NEVER_S = 300
SCENARIO = """
from tests.workloads.ledger.truth.users import Fast, Http, LocustFast, Requests, Socket, Urllib, declare

declare({!r})
"""


class Outcome(NamedTuple):
    log: list[dict[str, Any]]
    verdict: dict[str, Any]
    exit_code: int
    run: Path


class LedgerRun(RealRun):
    def __init__(self, way: str, names: tuple[str, ...], folder: Path) -> None:
        super().__init__(folder)
        self._way = way
        #: Their readers must be proved before the damage. A plan's wait for that is bounded, and Locust has none.
        self._fragile = {name for name, case in chosen(names).items() if case.damage or case.read_status}
        (self._port,) = free_ports(1)
        self._host = f"http://127.0.0.1:{self._port}"
        self._application = ["tests.workloads.ledger.truth.application", str(folder), str(self._port)]
        (folder / "scenario.py").write_text(SCENARIO.format(names))
        if way == ENDS_READ_ONLY:
            (folder / "read-only").touch()
            (folder / "armed").touch()

    def outcome(self, *, must_recover: bool = False) -> Outcome:
        if self._way in WITH_PLAN:
            self._with_plan()
        else:
            self._with_locust()
        self.wait_for(lambda: len(self._reached("before")) == USERS, "the first writes")
        self.wait_for(lambda: self._fragile <= self._proved(), "the proofs")
        (self.folder / "armed").touch()
        if self._way == KILLED_WORKER:
            self._kill_a_worker()
        elif self._way == ENDS_UNHEALED:
            self.wait_for(
                lambda: any(one.get("effect_ns") for one in json_lines(self.directory.path / "faults.jsonl")),
                "the fault",
            )
        else:
            self.wait_for(lambda: len(self._reached("idle")) == USERS, "the last write")
        if self._way == ENDS_READ_ONLY:
            self.hold(RECOVERY_WITHIN_S + 2)
        elif must_recover:
            self.hold(4)  # a recovery shows only in whole seconds without a planted failure
        (self.folder / "ending").touch()
        result = self.stop()
        return Outcome(self._log(), result.verdict, result.returncode, result.directory.path)

    def _with_plan(self) -> None:
        command = [sys.executable, "-m", *self._application]
        fault = {"kind": "pause", "target": "app", "for_": 0.5}
        if self._way == ENDS_UNHEALED:
            fault = {"kind": "command", "command": "true", "heal": "sleep 3; kill -CONT $(cat pid)", "for_": 200}
        (self.folder / "plan.toml").write_text(
            table("[[target]]", kind="command", name="app", command=command, port=self._port, cwd=str(ROOT))
            + table("[load]", locustfile="scenario.py", users=USERS, run_time=NEVER_S, host=self._host)
            + table("[evidence]", recovery_within_s=RECOVERY_WITHIN_S if self._way == ENDS_READ_ONLY else NEVER_S)
            + table("[[fault]]", after_operations=USERS, **fault)
        )
        self.start("plan.toml", rate=None, workers=2 * (self._way in (WORKERS, KILLED_WORKER)), web=self._way == WEB)
        if self._way == WEB:
            self.swarm(USERS, host=self._host, run_time=NEVER_S)

    def _with_locust(self) -> None:
        self.python("-m", *self._application)
        wait_until((self.folder / "pid").exists, "the application")
        way = {HEADLESS: {}, MASTER: {"expect_workers": 1}, PROCESSES: {"workers": 2}, LOCUST_WEB: {"web": True}}
        arguments = "--host", self._host, "--run-dir", str(self.directory.path)
        self.start("scenario.py", *arguments, command="locust", users=USERS, rate=None, **way[self._way])
        if self._way == MASTER:
            self.add_worker("scenario.py")
        if self._way == LOCUST_WEB:
            self.swarm(USERS, host=self._host)
        signal_server(self.folder, signal.SIGCONT)

    def _kill_a_worker(self) -> None:
        """The one with the most ledgers, while it is writing."""
        self.wait_for(lambda: len(self._reached("halfway")) == USERS, "writes after the fault")
        pids = self._reached("halfway")
        os.kill(pids["http"], signal.SIGKILL)
        survivors = {client for client, pid in pids.items() if pid != pids["http"]}
        self.wait_for(lambda: survivors <= {*self._reached("idle")}, "the last write")

    def _log(self) -> list[dict[str, Any]]:
        return json_lines(self.folder / "log.jsonl")

    def _reached(self, stage: str) -> dict[str, int]:
        lines = json_lines(self.folder / "progress.jsonl")
        return {line["client"]: line["pid"] for line in lines if line["stage"] == stage}

    def _proved(self) -> set[str]:
        events = read_events(self.directory)
        return {event.key for event in events if event.what == PROOF and event.status == OK}
