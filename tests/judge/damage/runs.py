"""Healthy runs: simulated ones of every workload and kind of target, and short real ones of every way of running."""

import json
import sys
from functools import cache
from pathlib import Path
from typing import NamedTuple

from swarmproof.records.integrity.file_list import write_file_list
from swarmproof.records.run_directory import RunDirectory
from swarmproof.targets.runtime.sockets.loopback import accepts
from swarmproof.targets.runtime.sockets.ports import free_ports
from tests.support.processes import ROOT, wait_until
from tests.support.real_runs import RealRun
from tests.support.truth import cases, entries, store
from tests.support.truth.harness import table
from tests.support.truth.simulation import START_NS, S, Simulation, write_run

#: Users that record no history, and users with a ledger, a ledger with values, or a resource.
REQUESTS, LEDGER, VALUES, RESOURCE = "requests", "ledger", "values", "resource"
KINDS = (*entries.TARGET_KINDS, entries.COMPOSE, entries.KUBERNETES, "external")
SIMULATED = (*entries.WORKLOADS, REQUESTS)

_SCENARIO = """
import locust
from tests.support.truth import users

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
import swarmproof.load.process.processes.worker as worker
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


def run_real(real: Real, folder: Path, more: str = "") -> tuple[int, Path]:
    """Return the exit code and the run directory. `more` is added to the locustfile."""
    port, replica_port = free_ports(2)
    server = ["-m", "tests.support.truth.server", store.HEALTHY, str(folder), str(port), str(replica_port)]
    host, options = f"http://127.0.0.1:{port}", {}
    scenario = _WITH_LEDGER if real.workload == LEDGER else _SCENARIO.format(user="FastHttp")
    if real.workload in (VALUES, RESOURCE):
        server = ["-m", "tests.workloads.resources.application", str(port)]
        scenario = _WITH_VALUES if real.workload == VALUES else _WITH_RESOURCE
    if real.workload in entries.WORKLOADS:
        host, options = f"tcp://127.0.0.1:{port},127.0.0.1:{replica_port}", {"workload": real.workload, "keys": 4}
        scenario = _SCENARIO.format(user="Store")
    is_remote = real.way in (cases.MASTER, cases.REMOTE)
    (folder / "scenario.py").write_text(scenario + _REMOTE * is_remote + more)
    # The scripts pace themselves. Which damages apply depends on the length of the load.
    way = {"users": 4, "rate": None, "expect_workers": int(is_remote)}
    with RealRun(folder) as run:
        if real.way in cases.WITHOUT_PLAN:
            run.python(*server)
            wait_until(lambda: accepts("127.0.0.1", port), "the server")
            words = [f"--{name}={value}" for name, value in (options | {"run-dir": run.directory.path}).items()]
            run.start("scenario.py", f"-t{real.run_time_s}", "-H", host, *words, command="locust", **way)
        else:
            plan = table("[load]", locustfile="scenario.py", run_time=real.run_time_s, host=host)
            plan += table("[load.options]", **options)
            command = [sys.executable, *server]
            plan += table("[[target]]", kind="command", name="app", command=command, port=port, cwd=str(ROOT))
            (folder / "plan.toml").write_text(plan)
            run.start("plan.toml", workers=2 * (real.way == cases.WORKERS), web=real.way == cases.WEB, **way)
        if is_remote:
            run.add_worker("scenario.py")
        if run.web_url:
            run.swarm(4, host=host, run_time=real.run_time_s)
        result = run.finish()
    return result.returncode, result.directory.path
