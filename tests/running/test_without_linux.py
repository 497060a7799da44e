"""A cluster under load, its leader killed, with everything taken away that macOS lacks."""

import os
import subprocess
import sys
from pathlib import Path

import pytest

from tests.processes import ROOT

pytestmark = pytest.mark.extended

LESS = Path(__file__).with_name("without_linux")
FAULTS = (
    "kill leader @1s restart 500ms",
    "pause follower @3s for 500ms",
    "link follower clients latency=5ms @1s for 2s",
)


def test_a_leader_is_killed_and_judged_without_epoll_waitid_proc_and_fdatasync(tmp_path: Path) -> None:
    environment = {**os.environ, "PYTHONPATH": os.pathsep.join((str(LESS), str(ROOT)))}
    probe = "import os, select; print(hasattr(os, 'fdatasync'), hasattr(select, 'epoll'))"
    shown = subprocess.run([sys.executable, "-c", probe], env=environment, capture_output=True, text=True, check=True)
    assert shown.stdout.split() == ["False", "False"]
    command = [sys.executable, "-m", "swarmproof.cli", "run", "raft-failover", "-t", "6s", "-u", "4"]
    command += [word for fault in FAULTS for word in ("--fault", fault)]
    done = subprocess.run(
        command, cwd=tmp_path, env=environment, capture_output=True, text=True, timeout=120, check=False
    )
    assert done.returncode == 0, done.stdout + done.stderr
    assert "3 of 3 faults took effect" in done.stdout
