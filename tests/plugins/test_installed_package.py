"""An installed plugin adds its system, workload and plan, and a fault with the full interface of `faults.fault`."""

import shutil
import subprocess
import sys
from functools import partial
from pathlib import Path

import pytest

import swarmproof


@pytest.fixture(scope="module")
def run(tmp_path_factory):
    folder = tmp_path_factory.mktemp("plugin")
    source = shutil.copytree(Path(__file__).with_name("package"), folder / "source")
    pip = [sys.executable, "-m", "pip", "install", "--quiet", "--no-index", "--no-build-isolation"]
    subprocess.run([*pip, "--target", folder / "site", source], check=True)
    return partial(swarmproof.run_plan, rate=100, out=folder / "runs", env={"PYTHONPATH": str(folder / "site")})


@pytest.mark.extended
def test_the_system_survives_a_built_in_fault(run):
    # The plan's only user must catch up with the rate before the load ends, also on a busy machine.
    result = run("notebook", faults=["pause notebook @2s for 500ms"], rate=25)
    assert result.exit_code == 0, result
    assert result.checks["notes"].evidence["lost_writes"] == 0
    assert [outage.kind for outage in result.outages] == ["pause"]


@pytest.mark.extended
def test_the_workload_counts_what_the_fault_deletes(run):
    result = run("notebook", faults=["erase notebook notes=3 @2s"])
    assert result.exit_code == 1
    assert result.checks["notes"].evidence["lost_writes"] == 3


@pytest.mark.further
def test_the_fault_is_refused_without_its_capability(run):
    with pytest.raises(swarmproof.PlanError, match="notebook"):
        run("raft-failover", faults=["erase leader @2s"])
