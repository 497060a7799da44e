"""Workers with networks, folders and clocks of their own: the master still reaches a full verdict."""

import shlex
import signal
from pathlib import Path

import pytest

from swarmproof.records.clocks import read_clocks
from swarmproof.records.measurements.latency import LatencyStore
from swarmproof.records.run_directory import RUN_JSON, VERDICT_JSON, RunDirectory
from tests.load.fleet.distributed.hosts import CLOCKS_S, NODES, Fleet, start_raft
from tests.load.fleet.network import Network, require_namespaces
from tests.locustfiles.main_job_runs import WITHIN_S, assert_valid, wait_for_load
from tests.support.processes import wait_until
from tests.support.programs import SWARMPROOF, module

pytestmark = [pytest.mark.extended, pytest.mark.root]
RAFT = [f"raft{node}" for node in NODES]


@pytest.fixture(autouse=True)
def _namespaces() -> None:
    require_namespaces()


def run_with_workers(network: Network, folder: Path, *arguments: str) -> tuple[int, RunDirectory]:
    """`swarmproof run`, and on each worker's host the command that it prints."""
    out, host = folder / "runs", network.host("master")
    fleet = ["--expect-workers", "2", "--master-bind-host", host.address, "--out", str(out)]
    out.mkdir()
    master = host.start(SWARMPROOF.under("env", "-C", out).with_arguments("run", *arguments, *fleet))
    while "swarmproof worker " not in (line := master.read_line(WITHIN_S)):
        pass
    program, *printed = shlex.split(line.partition(": ")[2])
    command = module(program).under("env", "-C", out, f"TMPDIR={out}").with_arguments(*printed)
    for name, clock_s in CLOCKS_S.items():
        network.host(name).start(command, clock_s=clock_s, own_disk=out)
    return master.wait(WITHIN_S), RunDirectory.open(out / "latest")


def test_run_waits_for_remote_workers(tmp_path: Path) -> None:
    with Network(*RAFT, "master", *CLOCKS_S) as network:
        store = start_raft(network, tmp_path)
        code, run = run_with_workers(network, tmp_path, "store", "-H", store, "-u", "8", "-t", "5s", "--rate", "200")
    assert_valid(run, kills=0, exit_code=code)
    assert {round(clock.offset_ns / 1e9) for clock in read_clocks(run).values()} == set(CLOCKS_S.values())


def test_workers_that_cannot_reach_loopback_targets_end_the_run(tmp_path: Path) -> None:
    with Network("master", *CLOCKS_S) as network:
        code, run = run_with_workers(network, tmp_path, "envelope", "-u", "4", "-t", "10m")
    assert code == 3
    assert run.read_json(VERDICT_JSON)["harness_problems"] == [run.read_json(RUN_JSON)["load"]["unreachable"]]


def test_a_plain_master_finds_that_the_store_lost_its_data(tmp_path: Path) -> None:
    with Network(*RAFT, "servers", "master", *CLOCKS_S) as network:
        fleet = Fleet(network, tmp_path, "--exit-code-on-error", "0")
        wait_for_load(fleet.run)
        for name in RAFT:
            network.host(name).processes[0].kill()
        (tmp_path / "empty").mkdir()
        start_raft(network, tmp_path / "empty")
        fleet.master.signal(signal.SIGINT)
        assert fleet.master.wait(WITHIN_S) == 1
    verdict = fleet.run.read_json(VERDICT_JSON)
    assert verdict["verdict"] == "invalid"
    assert verdict["losses"]["lost"] > 0


def test_a_plain_master_judges_a_test_of_the_web_ui(tmp_path: Path) -> None:
    with Network(*RAFT, "servers", "master", *CLOCKS_S) as network:
        fleet = Fleet(network, tmp_path, "--headful", "--autostart", "-t", "5s")
        wait_until(fleet.run.file(VERDICT_JSON).exists, "the verdict", WITHIN_S)
        assert fleet.master.running
        assert_valid(fleet.run, kills=0)


METRICS = """
import locust
from swarmproof import Metric

class Counter(locust.User):
    @locust.task
    def count(self):
        for number in range(1, 101):
            Metric("number").add(number)
            self.wait()
        while True:
            self.wait()

    wait_time = locust.constant(0.01)
"""


def test_metrics_of_remote_workers_are_merged_on_the_clock_of_the_run(tmp_path: Path) -> None:
    (script := tmp_path / "counter.py").write_text(METRICS)
    with Network("master", *CLOCKS_S) as network:
        _, run = run_with_workers(network, tmp_path, str(script), "-u", "4", "-r", "4", "-t", "5s")
    store = LatencyStore.load(run)
    span = store.span()
    values = store.metrics.values("number", [(int(span.begin_s) - 1, int(span.end_s) + 2)]).complete
    assert (values.count, values.sum, values.percentile(5)) == (400, 4 * 5050, 5)
