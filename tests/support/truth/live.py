"""Runs one end-to-end case with real processes, as a user would, and collects both accounts of it."""

import json
import signal
import sys
import time
from pathlib import Path
from typing import Any, NamedTuple

from swarmproof.targets.runtime.sockets.ports import free_ports
from tests.support.processes import ROOT, wait_until
from tests.support.programs import swarmproof
from tests.support.real_runs import RealRun, count_in
from tests.support.truth import cases, store
from tests.support.truth.cases import Case
from tests.support.truth.entries import COMMAND, SERVER, TARGET_KINDS
from tests.support.truth.harness import json_lines, signal_server, table
from tests.support.truth.truth import Truth

USERS = 4
RECOVERY_WITHIN_S = 3
#: How long the users stay after the heal, and the run time that leaves them as long.
WATCHED_S = RECOVERY_WITHIN_S + 2
RUN_TIME_S = WATCHED_S + 6
NEVER_S = 200
#: More than the users send in a second, so that a whole second of successes precedes the fault.
BASELINE = 100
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


class LiveRun(RealRun):
    def __init__(self, case: Case, folder: Path) -> None:
        super().__init__(folder)
        self._case, self._served = case, count_in(folder / "log.jsonl")
        self._port, replica_port, self._backend_port = free_ports(3)
        self._server = ["tests.support.truth.server", case.behaviour, str(folder), str(self._port), str(replica_port)]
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
            f"from tests.support.truth import users\n\nclass Client(users.{case.user}):\n    pass\n"
            + (SLOW_STOP if case.way == cases.MASTER else "")
        )

    def outcome(self) -> Outcome:
        case = self._case
        if case.target == cases.EXTERNAL:
            self.python("-m", *self._server)
            wait_until((self.folder / "pid").exists, "the server")
        healed_ns = self._with_locust() if case.way in cases.WITHOUT_PLAN else self._with_plan()
        if case.ending != cases.TIME:
            if case.way in cases.WITHOUT_PLAN:
                self.after(120, self._served)
            else:
                self.hold(WATCHED_S if case.ending != cases.EARLY else 2)
            self._end()
        end_ns = self.wait_for(lambda: self.read_json("run.json").get("load", {}).get("end_ns"), "the end of the load")
        if case.user == cases.STORE_USER:
            signal_server(self.folder, signal.SIGUSR2)  # too late for the users, but the final reads need not time out
        code = (self.finish() if case.ending in (cases.TIME, cases.STOP) else self.wait()).returncode
        verdict = self.read_json("verdict.json")
        if case.way in cases.WITHOUT_PLAN:  # Locust has neither claims nor our exit codes
            claims = ["--claims", case.claim] if case.claim else []
            checked = swarmproof("check", "runs/latest", "--json", *claims, directory=self.folder)
            code, printed = checked.returncode, checked.stdout  # the verdict for another claim is not stored
            verdict, _ = json.JSONDecoder().raw_decode(printed, printed.index("{"))
        spare_s = (end_ns - healed_ns) / 1e9 - self._within_s
        truth = Truth(json_lines(self.folder / "log.jsonl"), end_ns)
        return Outcome(truth, verdict, code, self.directory.path, None if 0 < spare_s < 1 else spare_s > 0)

    def _with_plan(self) -> int:
        """Start the load; returns at the heal, with its time."""
        (self.folder / "plan.toml").write_text(self._plan())
        way = self._case.way
        fleet = {"workers": 2 * (way == cases.WORKERS), "expect_workers": int(way == cases.REMOTE)}
        self.start("plan.toml", rate=None, web=way == cases.WEB, **fleet)
        if way == cases.REMOTE:
            self.add_worker("scenario.py")
        if way == cases.WEB:
            self.swarm(USERS, host=self._host, run_time=self._run_time_s)
        self.wait_for_heals()
        return json_lines(self.directory.file("faults.jsonl"))[-1]["healed_ns"]

    def _with_locust(self) -> int:
        arguments = [f"-t{self._run_time_s}", "--host", self._host, "--run-dir", str(self.directory.path)]
        arguments += [f"--{name}={value}" for name, value in self._options.items()]
        is_master = self._case.way == cases.MASTER
        self.start("scenario.py", *arguments, command="locust", users=USERS, rate=None, expect_workers=int(is_master))
        if is_master:
            self.add_worker("scenario.py")
        self.after(60, self._served)
        signal_server(self.folder, signal.SIGCONT)
        return time.monotonic_ns()

    def _plan(self) -> str:
        case = self._case
        text = table("", claims=case.claim) + table("[evidence]", recovery_within_s=self._within_s)
        text += "writes_before_kill = 0\n"  # at this rate there may be none in the last 100 ms
        text += table("[load]", locustfile="scenario.py", users=USERS, run_time=self._run_time_s, host=self._host)
        text += table("[load.options]", **self._options)
        command = [sys.executable, "-m", *self._server]
        if case.target == cases.EXTERNAL:
            fault = {"kind": "command", "command": "kill -USR1 $(cat pid)", "heal": "kill -CONT $(cat pid)"}
            return text + table("[[fault]]", **fault, after_operations=BASELINE, for_=1)
        if case.target == COMMAND:
            text += table("[[fault]]", kind="pause", target="app", after_operations=BASELINE, for_=1)
        else:
            port, is_server = self._backend_port, TARGET_KINDS[case.target] == SERVER
            command.append(str(port))
            text += table(
                "[[target]]", kind=case.target, **{"port": port} if is_server else {"nodes": 1, "ports": [port]}
            )
            text += table(
                "[[fault]]",
                kind="kill",
                target=case.target if is_server else "node 1",
                after_operations=BASELINE,
                for_=1,
            )
        return text + table("[[target]]", kind=COMMAND, name="app", command=command, port=self._port, cwd=str(ROOT))

    def _end(self) -> None:
        if self._case.ending != cases.STOP:
            self.main.signal(signal.SIGINT)
        elif self._case.way == cases.WEB:
            self.press("stop")
        else:
            self.python("-m", "swarmproof", "down")
