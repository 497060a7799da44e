"""A load generator that the machine gives too little is no evidence, whatever the server did."""

import subprocess
import sys
from pathlib import Path

import pytest

from swarmproof.judge import judge
from swarmproof.records.run_directory import RUN_JSON, RunDirectory
from tests.support.processes import ROOT, ServerProcess

FILES_AT_MOST = 48


@pytest.mark.extended
def test_users_without_a_descriptor_leave_the_run_unknown_and_the_reason_is_told(tmp_path: Path) -> None:
    run = RunDirectory(tmp_path / "run")
    with ServerProcess("envelope") as server:
        command = [sys.executable, "-m", "locust", "-f", str(ROOT / "locustfiles" / "envelope.py"), "--headless"]
        command += ["-u", "60", "-r", "60", "-t", "2s", "--run-dir", str(run.path)]
        command += ["--host", f"tcp://127.0.0.1:{server.address[1]}"]
        limited = ["bash", "-c", f'ulimit -n {FILES_AT_MOST}; exec "$@"', "bash", *command]
        subprocess.run(limited, cwd=ROOT, capture_output=True, timeout=60, check=False)
    verdict = judge(run)
    assert verdict.exit_code == 2, verdict.to_json()
    assert verdict.check("protocol").verdict == "valid", "those that could run had their replies"
    assert "ran out of open files (ulimit -n)" in verdict.check("generator").reason
    assert run.read_json(RUN_JSON)["load"]["refused_by_this_machine"]
