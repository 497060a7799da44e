"""Workers in containers share a host name and a process id, with each other and with their earlier selves."""

import os
import signal
from collections.abc import Iterator
from contextlib import ExitStack, closing
from pathlib import Path

import pytest

from swarmproof.records.measurements.latency import LatencyStore
from swarmproof.records.run.run_info import read_run_info
from swarmproof.records.run_directory import VERDICT_JSON, RunDirectory
from tests.load.process.clockwork_runs import free_port
from tests.support.processes import Process, ServerProcess, wait_until
from tests.support.programs import LOCUST, Program, module

WITHIN_S = 60

SCRIPT = """\
import logging, os, sys
import gevent, locust
from swarmproof.load.process.processes import worker
from swarmproof.locustfiles import raft_kv

if "--worker" in sys.argv:
    os.getpid = lambda: int(os.environ["SHARED_PID"])
    worker.is_same_directory = lambda directory, token: False

class Store(raft_kv.RaftKv):
    host = os.environ["STORE"]
    wait_time = locust.constant(0.05)
    weight = 2

class Visitor(locust.HttpUser):
    host = os.environ["SITE"]
    wait_time = locust.constant(0.1)

    @locust.task
    def visit(self):
        self.client.get("/?" + os.environ["LABEL"], name="page")

@locust.events.test_stopping.add_listener
def linger(**_):
    logging.info("lingering")
    gevent.sleep(float(os.environ.get("LINGER_S", 0)))
"""


class Fleet:
    """A Raft node, a web server that logs its requests, and a master that waits for one worker."""

    def __init__(self, folder: Path, stack: ExitStack) -> None:
        self._stack, self._port, self.run = stack, str(free_port()), RunDirectory(folder / "run")
        (script := folder / "script.py").write_text(SCRIPT)
        raft, port = stack.enter_context(ServerProcess("raft", "--no-fsync")), str(free_port())
        self._env = {"STORE": f"kv://{raft.host}:{raft.port}", "SITE": f"http://127.0.0.1:{port}"}
        self._env |= {"TMPDIR": str(folder), "SHARED_PID": str(os.getpid())}
        self.site = self._start(module("http.server", "-u"), "-b", "127.0.0.1", "-d", str(folder), port)
        self.site.read_line()
        self._locust = LOCUST.with_arguments("-f", script)
        self.master = self._start(
            self._locust,
            *("--master", "--master-bind-host", "127.0.0.1", "--master-bind-port", self._port),
            *("--headless", "--only-summary", "-u", "12", "-r", "12", "--stop-timeout", "5"),
            *("--enable-rebalancing", "--run-dir", str(self.run.path)),
        )

    def _start(self, program: Program, *arguments: str, **env: str) -> Process:
        return self._stack.enter_context(closing(program.start(*arguments, env=self._env | env)))

    def add_worker(self, label: str, **env: str) -> Process:
        worker = self._start(self._locust, "--worker", "--master-port", self._port, LABEL=label, **env)
        wait_until(lambda: self.served(label) > 10, f"requests of the {label} worker", WITHIN_S)
        return worker

    def served(self, label: str = "") -> int:
        return self.site.log().count(f'"GET /?{label}')

    def assert_is_complete(self) -> None:
        self.master.wait(WITHIN_S)
        assert not read_run_info(self.run).load.lost_workers
        assert LatencyStore.load(self.run).summary("GET page").count == self.served()
        assert self.checks()["linearizability"] == "valid"

    def checks(self) -> dict[str, str]:
        return {check["name"]: check["verdict"] for check in self.run.read_json(VERDICT_JSON)["checks"]}


@pytest.fixture
def fleet(tmp_path: Path) -> Iterator[Fleet]:
    with ExitStack() as stack:
        yield Fleet(tmp_path, stack)


@pytest.mark.extended
def test_a_restarted_worker_overwrites_no_records(fleet: Fleet) -> None:
    first = fleet.add_worker("first")
    fleet.add_worker("second")
    first.stop(WITHIN_S)
    fleet.add_worker("restarted")
    fleet.master.signal(signal.SIGINT)
    fleet.assert_is_complete()


@pytest.mark.extended
def test_the_master_waits_for_the_records_of_its_last_worker(fleet: Fleet) -> None:
    fleet.add_worker("only", LINGER_S="2").stop(WITHIN_S)
    fleet.assert_is_complete()


@pytest.mark.extended
@pytest.mark.parametrize("is_stopping", [False, True], ids=["at-work", "after-sigterm"])
def test_a_killed_worker_is_lost_although_it_was_restarted(fleet: Fleet, is_stopping: bool) -> None:
    first = fleet.add_worker("first", LINGER_S="600")
    fleet.add_worker("second")
    if is_stopping:
        first.signal(signal.SIGTERM)
        first.wait_for_log("lingering")
    first.kill()
    fleet.add_worker("restarted")
    fleet.master.signal(signal.SIGINT)
    assert fleet.master.wait(WITHIN_S) == 3
    assert len(read_run_info(fleet.run).load.unsalvaged_workers) == 1
    assert "invalid" not in fleet.checks().values()
