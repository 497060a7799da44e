"""One run of many ledgers against the application."""

import os
import signal
import sys
import time
import urllib.parse
from pathlib import Path
from typing import Any, NamedTuple

from swarmproof.records.histories.events import read_events
from swarmproof.records.histories.ledgers import PROOF
from swarmproof.records.histories.operations import OK
from swarmproof.records.run_directory import RunDirectory
from swarmproof.targets.runtime.sockets.ports import free_ports
from tests.ground_truth.harness import DEADLINE_S, Harness, json_lines, table
from tests.ground_truth.ledgers.cases import CLIENTS, chosen
from tests.support.leftovers import await_nothing_left
from tests.support.processes import ROOT, wait_until

PLAN, WORKERS, KILLED_WORKER, WEB = "plan", "workers", "killed-worker", "web"
HEADLESS, MASTER, PROCESSES, LOCUST_WEB = "headless", "master", "processes", "locust-web"
#: The load ends during a fault whose heal does the damage; all POSTs fail from the fault on.
ENDS_UNHEALED, ENDS_READ_ONLY = "ends-unhealed", "ends-read-only"
WITH_PLAN = (PLAN, WORKERS, KILLED_WORKER, WEB, ENDS_UNHEALED, ENDS_READ_ONLY)
RECOVERY_WITHIN_S = 3
USERS = len(CLIENTS)
NEVER_S = 300
SCENARIO = """
from tests.ground_truth.ledgers.users import Fast, Http, LocustFast, Requests, Socket, Urllib, declare

declare({!r})
"""


class Outcome(NamedTuple):
    log: list[dict[str, Any]]
    verdict: dict[str, Any]
    exit_code: int
    run: Path


class LedgerRun(Harness):
    def __init__(self, way: str, names: tuple[str, ...], folder: Path) -> None:
        super().__init__(folder)
        self._way = way
        #: Their readers must be proved before the damage. A plan's wait for that is bounded, and Locust has none.
        self._fragile = {name for name, case in chosen(names).items() if case.damage or case.read_status}
        self._port, self._master_port, self._web_port = free_ports(3)
        self._host = f"http://127.0.0.1:{self._port}"
        self._application = ["tests.ground_truth.ledgers.application", str(folder), str(self._port)]
        (folder / "scenario.py").write_text(SCENARIO.format(names))
        if way == ENDS_READ_ONLY:
            (folder / "read-only").touch()
            (folder / "armed").touch()

    def outcome(self, *, must_recover: bool = False) -> Outcome:
        # A shell's background jobs ignore SIGINT, and Locust would inherit that.
        self.callback(signal.signal, signal.SIGINT, signal.signal(signal.SIGINT, signal.default_int_handler))
        if self._way in WITH_PLAN:
            self._with_plan()
        else:
            self._with_locust()
        self._wait(lambda: len(self._reached("before")) == USERS, "the first writes")
        self._wait(lambda: self._fragile <= self._proved(), "the proofs")
        (self._folder / "armed").touch()
        if self._way == KILLED_WORKER:
            self._kill_a_worker()
        elif self._way == ENDS_UNHEALED:
            self._wait(lambda: any(one.get("effect_ns") for one in json_lines(self._run / "faults.jsonl")), "the fault")
        else:
            self._wait(lambda: len(self._reached("idle")) == USERS, "the last write")
        # These are the length of the load, not waits.
        if self._way == ENDS_READ_ONLY:
            time.sleep(RECOVERY_WITHIN_S + 2)
        elif must_recover:
            time.sleep(4)  # a recovery shows only in whole seconds without a planted failure
        (self._folder / "ending").touch()
        if self._way in (WEB, LOCUST_WEB):
            assert self._press("stop")
            self._wait(lambda: self._json("verdict.json"), "the verdict")
        self._main.signal(signal.SIGINT)
        code = self._main.wait(DEADLINE_S)
        await_nothing_left(self._mark)
        return Outcome(self._log(), self._json("verdict.json"), code, self._run)

    def _with_plan(self) -> None:
        command = [sys.executable, "-m", *self._application]
        fault = {"kind": "pause", "target": "app", "for_": 0.5}
        if self._way == ENDS_UNHEALED:
            fault = {"kind": "command", "command": "true", "heal": "sleep 3; kill -CONT $(cat pid)", "for_": 200}
        (self._folder / "plan.toml").write_text(
            table("[[target]]", kind="command", name="app", command=command, port=self._port, cwd=str(ROOT))
            + table("[load]", locustfile="scenario.py", users=USERS, run_time=NEVER_S, host=self._host)
            + table("[evidence]", recovery_within_s=RECOVERY_WITHIN_S if self._way == ENDS_READ_ONLY else NEVER_S)
            + table("[[fault]]", at=1, **fault)
        )
        arguments = {WORKERS: ["--workers=2"], KILLED_WORKER: ["--workers=2"], WEB: ["--web"]}.get(self._way, [])
        self._main = self._start("main", "swarmproof", "run", "plan.toml", *arguments)
        if self._way == WEB:
            self._web = self._wait(lambda: self._output("main").partition("web UI at ")[2].split(";")[0], "the web UI")
            self._press_start()

    def _with_locust(self) -> None:
        self._start("application", *self._application, mark="")
        wait_until((self._folder / "pid").exists, "the application")
        headless = ["--headless", "--only-summary", f"-u{USERS}", f"-r{USERS}", f"-t{NEVER_S}", "--host", self._host]
        arguments = {
            HEADLESS: headless,
            MASTER: [*headless, "--master", *self._as_master()],
            PROCESSES: [*headless, "--processes=2", *self._as_master()[1:], f"--master-port={self._master_port}"],
            LOCUST_WEB: ["--web-host=127.0.0.1", f"--web-port={self._web_port}"],
        }[self._way]
        self._main = self._start("main", "locust", "-f", "scenario.py", "--run-dir", str(self._run), *arguments)
        if self._way == MASTER:
            self._start_worker()
        if self._way == LOCUST_WEB:
            self._web = f"http://127.0.0.1:{self._web_port}"
            self._press_start()
        self._signal_server(signal.SIGCONT)

    def _press_start(self) -> None:
        form = {"user_count": USERS, "spawn_rate": USERS, "host": self._host, "run_time": NEVER_S}
        self._wait(lambda: self._press("swarm", urllib.parse.urlencode(form).encode()), "the Start button")

    def _kill_a_worker(self) -> None:
        """The one with the most ledgers, while it is writing."""
        self._wait(lambda: len(self._reached("halfway")) == USERS, "writes after the fault")
        pids = self._reached("halfway")
        os.kill(pids["http"], signal.SIGKILL)
        survivors = {client for client, pid in pids.items() if pid != pids["http"]}
        self._wait(lambda: survivors <= {*self._reached("idle")}, "the last write")

    def _log(self) -> list[dict[str, Any]]:
        return json_lines(self._folder / "log.jsonl")

    def _reached(self, stage: str) -> dict[str, int]:
        lines = json_lines(self._folder / "progress.jsonl")
        return {line["client"]: line["pid"] for line in lines if line["stage"] == stage}

    def _proved(self) -> set[str]:
        events = read_events(RunDirectory(self._run))
        return {event.key for event in events if event.what == PROOF and event.status == OK}
