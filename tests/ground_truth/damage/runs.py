"""Healthy runs: simulated ones of every workload and kind of target, and short real ones of every way of running."""

import json
import signal
import sys
import urllib.parse
from functools import cache
from pathlib import Path
from typing import NamedTuple

from swarmproof.records.run_directory import RunDirectory
from swarmproof.records.storage.file_list import write_file_list
from swarmproof.targets.runtime.sockets.loopback import accepts
from swarmproof.targets.runtime.sockets.ports import free_ports
from tests.ground_truth import cases, entries, store
from tests.ground_truth.harness import DEADLINE_S, Harness, table
from tests.ground_truth.simulation import START_NS, S, Simulation, write_run
from tests.support.processes import ROOT, wait_until

#: Users that record no history, and users with a ledger, a ledger with values, or a resource.
REQUESTS, LEDGER, VALUES, RESOURCE = "requests", "ledger", "values", "resource"
KINDS = (*entries.TARGET_KINDS, entries.COMPOSE, entries.KUBERNETES, "external")
SIMULATED = (*entries.WORKLOADS, REQUESTS)

_SCENARIO = """
import locust
from tests.ground_truth import users

class Client(users.{user}):
    pass
"""
_WITH_LEDGER = """
import locust
from swarmproof import Ledger

def ask(client, name, *step):
    return client.post("/", json={"name": name, "steps": [step]}, name=name)

orders = Ledger("orders", read=lambda client: ask(client, "", "r", "orders", None).json()["results"][0])

class Client(locust.HttpUser):
    wait_time = locust.constant(0.1)

    @locust.task
    def order(self):
        with orders.write() as ref:
            ask(self.client, "order", "append", "orders", ref)
"""
_WITH_EDITS = """
import locust
from swarmproof import Ledger, Resource

{declaration}

class Client(locust.HttpUser):
    wait_time = locust.constant(0.1)

    @locust.task
    def edit(self):{task}
"""
_WITH_VALUES = _WITH_EDITS.format(
    declaration='notes = Ledger("notes", entries=lambda http: [(row["id"], row) for row in http.get("/notes").json()])',
    task="""
        with notes.write(value={"title": "new"}) as ref:
            ref.assign(id := self.client.post("/notes", json={"title": "new"}).json()["id"])
        with notes.change(ref, {"title": "edited"}):
            self.client.patch(f"/notes/{id}", json={"title": "edited"}, name="edit")""",
)
_WITH_RESOURCE = _WITH_EDITS.format(
    declaration='notes = Resource("/notes/{id}", create="POST /notes", fields=["title", "body"])',
    task="""
        id = self.client.post("/notes", json={"title": notes.text(), "body": notes.text()}).json()["id"]
        self.client.patch(f"/notes/{id}", json={"title": notes.text()}, name="edit")""",
)
#: The worker does not find the run directory, as on another machine.
_REMOTE = """
import swarmproof.load.fleet.processes.worker as worker
worker.is_same_directory = lambda *_: False
"""


@cache
def _simulation(workload: str, seed: int) -> Simulation:
    """The load goes on long after the recovery deadline."""
    return Simulation(workload, store.HEALTHY, seed, end_ns=START_NS + 20 * S, tick_ns=S // 25)


def simulated_run(path: Path, workload: str, kind: str, seed: int, claim: str | None = None) -> Path:
    like = kind if kind in entries.TARGET_KINDS else entries.COMMAND
    write_run(path, _simulation(workload, seed), kind=like, claim=claim)
    info = json.loads((path / "run.json").read_text())
    info["targets"][0]["kind"] = kind
    if workload == REQUESTS:  # or nothing would be claimed
        info["thresholds"] = {"fail_ratio": "< 50%"}
    (path / "run.json").write_text(json.dumps(info | {"lists_records": True}))
    (path / "progress.jsonl").write_text(json.dumps({"at_ns": START_NS, "elapsed_s": 0.0}) + "\n")
    list_files(path)
    return path


def list_files(run: Path) -> None:
    """Finish a run as it is now, as if swarmproof had written all of it."""
    directory = RunDirectory(run)
    directory.update_json("run.json", {})
    write_file_list(directory)


class Real(NamedTuple):
    """`way` is one of `cases.WAYS`. The worker of a master, with or without a plan, has a disk of its own."""

    workload: str
    way: str
    run_time_s: int = 2

    def __str__(self) -> str:
        return f"{self.workload}-{self.way}"


#: These run in `.ci/run`.
SAMPLE = [Real(LEDGER, cases.WORKERS)]
REAL = [
    *SAMPLE,
    Real("keys", cases.MASTER),
    *(Real(LEDGER, way) for way in (cases.WEB, cases.REMOTE, cases.LOCUST)),
    Real(LEDGER, cases.RUN, 14),
    Real(VALUES, cases.WORKERS, 4),
    Real(RESOURCE, cases.MASTER, 4),
]
OF_STORES = [Real(workload, cases.RUN, 14) for workload in entries.WORKLOADS]


class RealRun(Harness):
    """`more` is added to the locustfile, and `options` to the command line."""

    def __init__(self, real: Real, folder: Path, more: str = "", options: tuple[str, ...] = ()) -> None:
        super().__init__(folder)
        self._real, self._options = real, options
        self._port, replica_port, self._master_port = free_ports(3)
        self._server = ["tests.ground_truth.server", store.HEALTHY, str(folder), str(self._port), str(replica_port)]
        self._host = f"http://127.0.0.1:{self._port}"
        scenario = _WITH_LEDGER if real.workload == LEDGER else _SCENARIO.format(user="FastHttp")
        if real.workload in (VALUES, RESOURCE):
            self._server = ["tests.ground_truth.resources.application", str(self._port)]
            scenario = _WITH_VALUES if real.workload == VALUES else _WITH_RESOURCE
        if real.workload in entries.WORKLOADS:
            self._host = f"tcp://127.0.0.1:{self._port},127.0.0.1:{replica_port}"
            scenario = _SCENARIO.format(user="Store")
        (folder / "scenario.py").write_text(scenario + _REMOTE * (real.way in (cases.MASTER, cases.REMOTE)) + more)

    def finish(self) -> tuple[int, Path]:
        """Return the exit code and the run directory."""
        way, seconds = self._real.way, self._real.run_time_s
        options = {"workload": self._real.workload, "keys": 4} if self._real.workload in entries.WORKLOADS else {}
        if way in cases.WITHOUT_PLAN:
            self._start("server", *self._server, mark="")
            wait_until(lambda: accepts("127.0.0.1", self._port), "the server")
            command = ["locust", "-f", "scenario.py", "--headless", "-u4", "-r4", f"-t{seconds}", "-H", self._host]
            command += [f"--run-dir={self._run}", *(f"--{name}={value}" for name, value in options.items())]
            command += ["--master", *self._as_master()] if way == cases.MASTER else []
        else:
            plan = table("[load]", locustfile="scenario.py", users=4, run_time=seconds, host=self._host)
            plan += table("[load.options]", **options)
            server = [sys.executable, "-m", *self._server]
            plan += table("[[target]]", kind="command", name="app", command=server, port=self._port, cwd=str(ROOT))
            (self._folder / "plan.toml").write_text(plan)
            by_way = {cases.WORKERS: ["--workers", "2"], cases.WEB: ["--web"], cases.REMOTE: self._as_master()}
            command = ["swarmproof", "run", "plan.toml", *by_way.get(way, [])]
        self._main = self._start("main", *command, *self._options)
        if way in (cases.MASTER, cases.REMOTE):
            self._start_worker()
        if way == cases.WEB:
            self._test_in_web_ui()
        return self._main.wait(DEADLINE_S), self._run.resolve()

    def _test_in_web_ui(self) -> None:
        self.callback(signal.signal, signal.SIGINT, signal.signal(signal.SIGINT, signal.default_int_handler))
        self._web = self._wait(lambda: self._output("main").partition("web UI at ")[2].split(";")[0], "the web UI")
        form = {"user_count": 4, "spawn_rate": 4, "host": self._host, "run_time": self._real.run_time_s}
        self._wait(lambda: self._press("swarm", urllib.parse.urlencode(form).encode()), "the Start button")
        self._wait(lambda: "exit" in self._json("run.json"), "the verdict")
        self._main.signal(signal.SIGINT)
