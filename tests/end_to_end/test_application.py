"""An application on PostgreSQL and Redis, run through the Python API."""

import sys
from pathlib import Path

import psutil
import pytest

import swarmproof
from swarmproof.records.run.faults import read_faults
from swarmproof.records.run_directory import RUN_JSON, RunDirectory
from tests.support.components import require, require_postgres

SHOP = Path(__file__).with_name("shop")
PLAN = {
    "target": [
        {
            "kind": "command",
            "name": "shop",
            "command": [sys.executable, str(SHOP / "app.py"), "{port}", "{data}"],
            "env": {"DATABASE_URL": "{postgres.url}", "REDIS_URL": "{redis.url}"},
            "ready": "http://127.0.0.1:{port}/health",
        },
        {"kind": "postgres", "nodes": 1},
        {"kind": "redis", "nodes": 1},
    ],
    "load": {"locustfile": str(SHOP / "customers.py"), "host": "{shop.url}", "run_time": "8s"},
    "fault": [{"kind": "link", "target": "redis", "toxics": ["latency=500ms"], "at": "2s", "for": "2s"}],
}


@pytest.mark.extended
@pytest.mark.timeout(180)
def test_an_application_feels_a_link_fault_on_its_cache(tmp_path: Path) -> None:
    require_postgres()
    require("redis-server")
    result = swarmproof.run_plan(PLAN, users=3, out=tmp_path)
    assert result.exit_code == 0, result
    run = RunDirectory.open(result.directory)
    (fault,) = read_faults(run)
    assert (fault.chosen, fault.took_effect) == ("redis-n1", True)
    waits_s = [float(line) for line in (run.nodes_dir / "shop/data/visits").read_text().split()]
    assert min(waits_s) < 0.5 <= max(waits_s)
    targets = run.read_json(RUN_JSON)["targets"]
    assert [target["depends_on"] for target in targets] == [["postgres", "redis"], [], []]
    assert not any(psutil.pid_exists(member["pid"]) for target in targets for member in target["members"])
