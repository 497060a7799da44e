"""Linux and Windows in one run. Only `.ci/windows` collects this file, on Linux, and sets WINDOWS_PYTHON for it."""

import os
import secrets
import sys
from pathlib import Path

import pytest

from tests.platforms.project import RUN, Project, free_port

LINUX = [sys.executable]
#: Python under Wine cannot use a file of Linux as a standard stream.
WINDOWS = ["bash", "-o", "pipefail", "-c", 'wine "$0" "$@" 2>&1 | cat', os.environ["WINDOWS_PYTHON"]]


@pytest.mark.parametrize(
    ("master", "worker", "is_lossy"),
    [(LINUX, WINDOWS, False), (LINUX, WINDOWS, True), (WINDOWS, LINUX, False)],
    ids=["Windows worker, healthy", "Windows worker, lossy", "Windows master"],
)
def test_a_worker_joins_the_other_system_and_checks_its_run(
    project: Project, tmp_path: Path, master: list[str], worker: list[str], is_lossy: bool
) -> None:
    project.servers.is_lossy, project.env["SWARMPROOF_FLEET_KEY"] = is_lossy, secrets.token_hex(16)
    port = free_port()
    run = project.start(*RUN, "--expect-workers", "1", "--master-bind-port", str(port), python=master)
    joined = project.start("worker", f"127.0.0.1:{port}", python=worker, cwd=tmp_path)  # it lacks the files
    assert (joined.wait(), run.wait()) == (0, is_lossy)
    sent = (project.runs[0] / "worker-files.txt").read_text("utf-8").splitlines()
    assert {line.split()[1] for line in sent} == {"locustfile.py", "data/greeting.txt"}
    project.assert_counts_equal_the_log()
    ledger = project.ledger()
    for name in ("verdict.json", "report.html"):
        (project.runs[0] / name).unlink()
    assert project.start("check", "runs/latest", python=worker).wait() == is_lossy
    assert project.ledger() == ledger
    assert project.start("report", "runs/latest", python=worker).wait() == 0
    assert "注文" in (project.runs[0] / "report.html").read_text("utf-8")
