"""Runs one end-to-end case with real processes, as a user would, and collects both accounts of it."""

import json
import signal
import sys
import time
import urllib.parse
from pathlib import Path
from typing import Any, NamedTuple

from swarmproof.targets.runtime.sockets.ports import free_ports
from tests.ground_truth import cases, store
from tests.ground_truth.cases import Case
from tests.ground_truth.entries import COMMAND, SERVER, TARGET_KINDS
from tests.ground_truth.harness import DEADLINE_S, Harness, json_lines, table
from tests.ground_truth.truth import Truth
from tests.support.leftovers import await_nothing_left
from tests.support.processes import ROOT, wait_until

USERS = 4
RECOVERY_WITHIN_S = 3
#: How long the users stay after the heal, and the run time that leaves them as long.
WATCHED_S = RECOVERY_WITHIN_S + 2
RUN_TIME_S = WATCHED_S + 6
NEVER_S = 200
#: As on a busy machine, the workers go on for a while after the master has noted the end of the load.
SLOW_STOP = """
import locust, time

@locust.events.test_stop.add_listener
def delay(environment, **_):
    time.sleep(0.5 * environment.parsed_options.master)
"""


class Outcome(NamedTuple):
    truth: Truth
    verdict: dict[str, Any]
    exit_code: int
    run: Path
    #: Whether the users were still there at the recovery deadline; None if that is too close to call.
    saw_deadline: bool | None


class LiveRun(Harness):
    def __init__(self, case: Case, folder: Path) -> None:
        super().__init__(folder)
        self._case = case
        self._port, replica_port, self._backend_port, self._master_port = free_ports(4)
        self._server = ["tests.ground_truth.server", case.behaviour, str(folder), str(self._port), str(replica_port)]
        scheme = {"Framed": "tcp", "WebSocket": "ws", cases.STORE_USER: "tcp"}.get(case.user, "http")
        self._host = f"{scheme}://127.0.0.1:{self._port}"
        self._options: dict[str, Any] = {}
        if case.user == cases.STORE_USER:
            self._host += f",127.0.0.1:{replica_port}"
            # The wait ends when the replica has caught up, but lost writes use all of it.
            catch_up_s = 60 if case.behaviour == store.LAGS else 4
            self._options = {"workload": case.workload, "keys": 4, "catch-up": catch_up_s}
        self._run_time_s = RUN_TIME_S if case.ending == cases.TIME else NEVER_S
        self._within_s = NEVER_S if case.ending == cases.EARLY else RECOVERY_WITHIN_S
        (folder / "scenario.py").write_text(
            f"from tests.ground_truth import users\n\nclass Client(users.{case.user}):\n    pass\n"
            + (SLOW_STOP if case.way == cases.MASTER else "")
        )

    def outcome(self) -> Outcome:
        case = self._case
        # A shell's background jobs ignore SIGINT, and Locust would inherit that.
        self.callback(signal.signal, signal.SIGINT, signal.signal(signal.SIGINT, signal.default_int_handler))
        if case.target == cases.EXTERNAL:
            self._start("server", *self._server, mark="")
            wait_until((self._folder / "pid").exists, "the server")
        healed_ns = self._with_locust() if case.way in cases.WITHOUT_PLAN else self._with_plan()
        if case.ending != cases.TIME:
            if case.way in cases.WITHOUT_PLAN:
                self._wait_for_requests(120)
            else:
                time.sleep(WATCHED_S if case.ending != cases.EARLY else 2)  # the length of the load, not a wait
            self._end()
        end_ns = self._wait(lambda: self._json("run.json").get("load", {}).get("end_ns"), "the end of the load")
        if case.user == cases.STORE_USER:
            self._signal_server(signal.SIGUSR2)  # too late for the users, but the final reads need not time out
        if case.way == cases.WEB and case.ending in (cases.TIME, cases.STOP):
            self._wait(lambda: "exit" in self._json("run.json"), "the verdict")
            self._main.signal(signal.SIGINT)
        code = self._main.wait(DEADLINE_S)
        await_nothing_left(self._mark)
        verdict = self._json("verdict.json")
        if case.way in cases.WITHOUT_PLAN:  # Locust has neither claims nor our exit codes
            claims = ["--claims", case.claim] if case.claim else []
            code = self._start("check", "swarmproof", "check", str(self._run), "--json", *claims).wait(DEADLINE_S)
            printed = self._output("check")  # the verdict for another claim than the run's is not stored
            verdict, _ = json.JSONDecoder().raw_decode(printed, printed.index("{"))
        spare_s = (end_ns - healed_ns) / 1e9 - self._within_s
        truth = Truth(json_lines(self._folder / "log.jsonl"), end_ns)
        return Outcome(truth, verdict, code, self._run, None if 0 < spare_s < 1 else spare_s > 0)

    def _with_plan(self) -> int:
        """Start the load; returns at the heal, with its time."""
        (self._folder / "plan.toml").write_text(self._plan())
        way = self._case.way
        arguments = {cases.WORKERS: ["--workers", "2"], cases.WEB: ["--web"], cases.REMOTE: self._as_master()}
        self._main = self._start("main", "swarmproof", "run", "plan.toml", *arguments.get(way, []))
        if way == cases.REMOTE:
            self._start_worker()
        if way == cases.WEB:
            self._web = self._wait(lambda: self._output("main").partition("web UI at ")[2].split(";")[0], "the web UI")
            form = {"user_count": USERS, "spawn_rate": USERS, "host": self._host, "run_time": self._run_time_s}
            self._wait(lambda: self._press("swarm", urllib.parse.urlencode(form).encode()), "the Start button")
        return self._wait(lambda: [{}, *json_lines(self._run / "faults.jsonl")][-1].get("healed_ns"), "the heal")

    def _with_locust(self) -> int:
        arguments = ["--headless", f"-u{USERS}", f"-r{USERS}", f"-t{self._run_time_s}", "--host", self._host]
        arguments += [f"--{name}={value}" for name, value in self._options.items()]
        if self._case.way == cases.MASTER:
            arguments += ["--master", *self._as_master()]
            self._start_worker()
        self._main = self._start("main", "locust", "-f", "scenario.py", "--run-dir", str(self._run), *arguments)
        self._wait_for_requests(60)
        self._signal_server(signal.SIGCONT)
        return time.monotonic_ns()

    def _wait_for_requests(self, count: int) -> None:
        log = self._folder / "log.jsonl"
        wanted = len(json_lines(log)) + count
        self._wait(lambda: len(json_lines(log)) > wanted, "some load")

    def _plan(self) -> str:
        case = self._case
        text = table("", claims=case.claim) + table("[evidence]", recovery_within_s=self._within_s)
        text += "writes_before_kill = 0\n"  # at this rate there may be none in the last 100 ms
        text += table("[load]", locustfile="scenario.py", users=USERS, run_time=self._run_time_s, host=self._host)
        text += table("[load.options]", **self._options)
        command = [sys.executable, "-m", *self._server]
        if case.target == cases.EXTERNAL:
            fault = {"kind": "command", "command": "kill -USR1 $(cat pid)", "heal": "kill -CONT $(cat pid)"}
            return text + table("[[fault]]", **fault, at=2, for_=1)
        if case.target == COMMAND:
            text += table("[[fault]]", kind="pause", target="app", at=2, for_=1)
        else:
            port, is_server = self._backend_port, TARGET_KINDS[case.target] == SERVER
            command.append(str(port))
            text += table(
                "[[target]]", kind=case.target, **{"port": port} if is_server else {"nodes": 1, "ports": [port]}
            )
            text += table("[[fault]]", kind="kill", target=case.target if is_server else "node 1", at=2, for_=1)
        return text + table("[[target]]", kind=COMMAND, name="app", command=command, port=self._port, cwd=str(ROOT))

    def _end(self) -> None:
        if self._case.ending != cases.STOP:
            self._main.signal(signal.SIGINT)
        elif self._case.way == cases.WEB:
            assert self._press("stop")
        else:
            self._start("down", "swarmproof", "down")
