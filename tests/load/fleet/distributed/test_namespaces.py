"""A fleet on seven hosts with their own addresses, disks and clocks; one worker's cable is pulled and put back.

Network namespaces need root: skipped with the reason elsewhere, and required in CI.
"""

import json
import re
from pathlib import Path

import pytest

from swarmproof.judge import judge
from swarmproof.records.clocks import read_clocks
from swarmproof.records.histories.operations import OURS, read_operations
from swarmproof.records.measurements.latency import LatencyStore
from swarmproof.records.run_directory import RUN_JSON, VERDICT_JSON
from tests.load.fleet.distributed.hosts import CLOCKS_S, METRICS_PORT, NODES, PYTHON, Fleet
from tests.load.fleet.network import Network, ip, require_namespaces
from tests.support.processes import wait_until

RUN_TIME_S = 26


@pytest.fixture
def folder(tmp_path: Path) -> Path:
    require_namespaces()
    return tmp_path


@pytest.mark.extended
@pytest.mark.root
def test_a_worker_host_that_is_cut_off_and_healed_loses_nothing(folder: Path) -> None:
    names = [*(f"raft{node}" for node in NODES), "servers", "master", *CLOCKS_S]
    with Network(*names) as network:
        fleet = Fleet(network, folder, "-t", f"{RUN_TIME_S}s")
        fleet.wait("all users", users=8, workers=2, lost_workers=0)
        wait_until(lambda: len(read_clocks(fleet.run)) == 2, "both clocks to be measured", 30)
        network.host("worker2").cut()
        fleet.wait("the worker to be missed", workers=2, lost_workers=1, users=8)
        network.host("worker2").heal()
        back = fleet.wait("the worker to be back", workers=2, lost_workers=0, users=8)
        scrape = [
            "import sys, urllib.request as u; sys.stdout.write(u.urlopen(sys.argv[1], timeout=9).read().decode())"
        ]
        url = f"http://{network.host('master').address}:{METRICS_PORT}/metrics"
        scraper = network.host("servers").start([PYTHON, "-c", *scrape, url])
        metrics = scraper.popen.communicate(timeout=30)[0].decode()
        states = dict(re.findall(r'^swarmproof_workers\{state="(\w+)"\} (\S+)$', metrics, re.MULTILINE))
        assert float(states.pop("missing")) == 0
        assert sum(map(float, states.values())) == len(CLOCKS_S)
        assert fleet.master.wait(90) in (0, 1), fleet.master.log_tail()
        for name, worker in fleet.workers.items():
            worker.wait(30)
            assert "Traceback" not in worker.log(), f"{name}: {worker.log_tail()}"
        assert "Traceback" not in fleet.master.log(), fleet.master.log_tail()
    assert network.leftovers() == []

    run = fleet.run
    load = json.loads(run.file(RUN_JSON).read_text())["load"]
    assert load["lost_workers"] == load["unsalvaged_workers"] == []
    assert len(load["returned_workers"]) == 1
    clocks = sorted(read_clocks(run).values(), key=lambda clock: clock.offset_ns)
    for clock, ahead_s in zip(clocks, CLOCKS_S.values(), strict=True):
        assert abs(clock.offset_ns - ahead_s * 1e9) <= clock.error_ns
        assert clock.error_ns < 100_000_000
        assert not clock.shared
    assert {round(clock["offset_s"]) for clock in load["clocks"].values()} == set(CLOCKS_S.values())

    # Both workers' files are whole, and on the master's clock.
    operations = [operation for operation in read_operations(run) if operation.process not in OURS]
    start_ns, end_ns = load["start_ns"], load["end_ns"]
    assert len({operation.process for operation in operations}) == 2
    calls_ns = [operation.call_ns for operation in operations]
    assert start_ns - 1e9 <= min(calls_ns)  # the load starts when a remote worker's message reaches the master
    assert max(calls_ns) <= end_ns + 2e9  # the workers are told to quit when the run has ended
    store = LatencyStore.load(run)
    assert store.summary("envelope echo").count > back["operations"]["envelope echo"]["count"]
    ended = sum(operation.status == "ok" for operation in operations)
    counted = sum(store.outcomes(name)[0] for name in store.operations() if name.startswith("kv "))
    assert ended <= counted <= ended + store.outcomes("kv connect")[0]

    verdict = judge(run)
    assert run.read_json(VERDICT_JSON)["verdict"] == verdict.verdict
    assert verdict.check("durability").verdict == "valid", verdict.to_json()
    assert verdict.check("linearizability").verdict == "valid", verdict.to_json()
    assert verdict.check("protocol").verdict == "valid", verdict.to_json()
    assert "workers were lost" not in verdict.check("generator").reason


@pytest.mark.root
def test_whatever_fails_no_namespace_and_no_process_is_left(folder: Path) -> None:
    network = Network("a", "b")

    def fail_within() -> None:
        with network:
            network.host("a").start(["sh", "-c", "sleep 300 & sleep 300"])
            wait_until(lambda: len(network.host("a").pids()) >= 2, "both sleepers")
            raise RuntimeError("on purpose")

    with pytest.raises(RuntimeError, match="on purpose"):
        fail_within()
    assert not network.host("a").processes[0].running
    assert network.leftovers() == []
    assert network.switch not in ip("netns", "list")
