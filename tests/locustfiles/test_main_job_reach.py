"""In the main job, the kill of the Raft leader does not get the blame for another server's trouble."""

import os
import signal
from pathlib import Path

import pytest

from swarmproof.records.run.run_info import read_run_info
from swarmproof.report.reading import read_contents
from swarmproof.report.summary import summary_of
from swarmproof.report.topics.recovery import recovery_time
from tests.support.processes import ROOT
from tests.support.real_runs import RealRun

PAUSE_S = 4


@pytest.mark.extended
@pytest.mark.parametrize("workers", [0, 2])
def test_a_pause_of_the_rpc_server_is_an_outage_without_a_fault(tmp_path: Path, workers: int) -> None:
    with RealRun(ROOT, env={"SWARMPROOF_RUN_DIR": str(tmp_path / "run")}) as run:
        run.start(None, "--threshold=recovery < 3s", command="locust", users=20, rate=100, workers=workers)
        run.wait_for_heals()
        (server,) = (target for target in read_run_info(run.directory).targets if target.kind == "websocket_rpc")
        pid = server.members[0].pid
        assert pid
        os.kill(pid, signal.SIGSTOP)
        run.hold(PAUSE_S)
        os.kill(pid, signal.SIGCONT)
        run.after(300, run.requests)
        result = run.stop()
    contents = read_contents(result.directory)
    recovery, summary = recovery_time(contents), summary_of(contents)
    assert recovery.is_unplanned
    assert (recovery.faults[0].after_s or 0) < PAUSE_S - 1 < (recovery.at_least_s or 0)
    assert summary.waited_at == server.name
    assert any(f"nodes/{server.name}/log" in step for step in summary.next_steps)
    assert not any(row.changes for row in contents.changes.rows if row.name.startswith("rpc "))
