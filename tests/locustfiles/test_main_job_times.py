"""On a busy machine, the main job still reports the servers' times."""

import csv
import sys
from contextlib import ExitStack

import pytest

from swarmproof.records.run_directory import RunDirectory
from tests.locustfiles.main_job_runs import assert_valid
from tests.support.processes import ROOT, Process
from tests.support.real_runs import real_run

#: F00D connects for each request, which has no row of its own. This is several times what that takes on loopback.
CONNECTING_US = 1000
BUSY = "import time\nend = time.monotonic() + 120\nwhile time.monotonic() < end: pass"


@pytest.mark.extended
def test_beside_two_busy_processes_its_medians_are_those_of_connecting_and_service(tmp_path):
    run = RunDirectory(tmp_path / "run")
    with ExitStack() as stack:
        for _ in range(2):
            stack.callback(Process([sys.executable, "-c", BUSY]).close)
        env = {"SWARMPROOF_RUN_DIR": str(run.path)}
        result = real_run(ROOT, None, "-u", "20", "-t", "10s", command="locust", rate=None, env=env)
    assert_valid(run, kills=1, exit_code=result.returncode)
    with (run.path / "requests.csv").open(newline="") as file:
        p50_us = {(row["operation"], row["time"]): float(row["p50_us"] or 0) for row in csv.DictReader(file)}
    for name in ("envelope echo", "f00d toggle", "websocket echo text", "rpc echo", "kv append"):
        connecting_us = CONNECTING_US if name == "f00d toggle" else 0
        assert 0 < p50_us[name, "response"] <= 1.5 * (connecting_us + p50_us[name, "service"]) + 100, name
