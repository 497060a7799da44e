"""`--host` replaces the server of a built-in plan, and a F00D run prints its performance report."""

import json

import pytest

from swarmproof.records.measurements.latency import LatencyStore
from swarmproof.records.measurements.performance_report import read_report
from swarmproof.records.run_directory import RunDirectory
from swarmproof.supervisor.api.execution import for_host, open_plan
from swarmproof.supervisor.plan.built_in import plan_files
from swarmproof.supervisor.plan.errors import PlanError
from swarmproof.supervisor.plan.overrides import Overrides
from swarmproof.supervisor.search.variants import BasePlan
from tests.support.processes import ServerProcess
from tests.support.programs import swarmproof

HOST = "tcp://127.0.0.1:7000"


def test_no_built_in_plan_keeps_its_server_or_faults(capsys):
    for name in plan_files().keys() - {"demo", "main"}:
        opened = open_plan(name)
        before, after = opened[1], for_host(name, opened, HOST)[1]
        assert (after.target, after.fault) == ([], [])
        assert (after.thresholds, after.stated_claims) == (before.thresholds, before.stated_claims)
        assert bool(capsys.readouterr().err) == bool(before.fault)


def test_a_search_leaves_out_the_server_and_a_fault_cannot_select_it():
    assert "target" not in BasePlan.open("envelope", Overrides(host=HOST)).values
    with pytest.raises(PlanError, match="--fault"):
        BasePlan.open("raft-failover", Overrides(host=HOST, faults=["kill leader @1s"]))


def test_a_plan_file_and_a_reference_keep_the_server():
    assert BasePlan.open(str(plan_files()["envelope"]), Overrides(host=HOST)).plan.target
    assert BasePlan.open("envelope", Overrides(host="{envelope.url}")).plan.target


@pytest.mark.extended
@pytest.mark.parametrize("options", [("--workers", "2"), ("--performance-report", "copy.json")])
def test_f00d_loads_the_given_server_and_prints_its_report(tmp_path, options):
    with ServerProcess("f00d") as device:
        host = f"tcp://127.0.0.1:{device.port}"
        done = swarmproof("run", "f00d", "--host", host, "-u", "2", "-t", "2s", *options, directory=tmp_path)
    assert done.returncode == 0, done.stdout + done.stderr
    run = tmp_path / "runs/latest"
    assert not json.loads((run / "run.json").read_text())["targets"]
    report = read_report(run / "performance-report.json")
    latency = LatencyStore.load(RunDirectory.open(run))
    (name,) = (name for name in latency.operations() if "connect" not in name)
    assert report["metrics"]["sample_count"] == latency.outcomes(name)[0] > 0
    assert done.stdout.count(f"Samples collected: {report['metrics']['sample_count']}\n") == 1
    assert "copy.json" not in options or read_report(tmp_path / "copy.json") == report
