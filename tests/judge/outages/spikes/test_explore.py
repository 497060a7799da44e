"""`explore` takes a fixed rate from its baseline, and finds the shortest trigger."""

import sys
from pathlib import Path

import pytest

from swarmproof.records.measurements.latency import LatencyStore
from swarmproof.records.run.run_info import RunInfo, TargetInfo
from swarmproof.supervisor.plan.overrides import Overrides
from swarmproof.supervisor.plan.toml import dump_toml
from swarmproof.supervisor.search.explore.fixed_rate import why_not_own
from swarmproof.supervisor.search.variants import BasePlan
from tests.judge.outages.spikes.script import SCRIPT
from tests.supervisor.search.orders import command
from tests.support.real_runs import real_run


def write_plan(folder, limit="inf"):
    (folder / "users.py").write_text(SCRIPT)
    words = [sys.executable, str(Path(__file__).with_name("server.py")), "{port}", limit]
    plan = {
        "target": [{"kind": "command", "name": "app", "command": words}],
        "load": {"locustfile": "users.py", "host": "{app.url}", "users": 4},
        "evidence": {"recovery_within_s": 2},
    }
    (folder / "plan.toml").write_text(dump_toml(plan))
    return str(folder / "plan.toml")


@pytest.mark.parametrize(
    ("address", "is_own"), [("127.0.0.1:8000", True), ("127.0.0.1:9000", False), ("shop.test:8000", False)]
)
def test_only_what_the_plan_starts_gets_a_higher_load(tmp_path, address, is_own):
    latency, info = LatencyStore(), RunInfo(targets=[TargetInfo(name="app", address="http://127.0.0.1:8000")])
    latency.evidence.destinations[address] += 1
    assert (not why_not_own(BasePlan.open(write_plan(tmp_path), Overrides()), info, latency)) == is_own


@pytest.mark.extended
def test_the_shortest_spike_is_reported_with_a_plan_that_repeats_it(tmp_path):
    result = command(tmp_path, "explore", write_plan(tmp_path, "45"), "--kind", "spike", "--max-runs", "5")
    assert [run["exit_code"] for run in result["runs"]] == [0, 0, 1, 1, 1]
    assert result["shortest_trigger"]["duration_s"] == 1
    assert real_run(tmp_path, result["shortest_trigger"]["plan_file"], "-t", "15s", rate=None).returncode == 1
