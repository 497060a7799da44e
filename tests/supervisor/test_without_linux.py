"""A cluster under load, its leader killed, with everything taken away that macOS lacks."""

import os
import subprocess
import sys
from pathlib import Path

import pytest

from swarmproof.supervisor.plan.built_in import plan_files
from tests.support.console import assert_exit
from tests.support.processes import ROOT
from tests.support.programs import swarmproof

pytestmark = pytest.mark.extended

LESS = Path(__file__).with_name("without_linux")
FAULTS = (
    "kill leader @1s restart 500ms",
    "pause follower @3s for 500ms",
    "link follower clients latency=5ms @1s for 2s",
)


def test_a_leader_is_killed_and_judged_without_epoll_waitid_proc_and_fdatasync(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("PYTHONPATH", os.pathsep.join((str(LESS), str(ROOT))))
    probe = "import os, select; print(hasattr(os, 'fdatasync'), hasattr(select, 'epoll'))"
    assert subprocess.check_output([sys.executable, "-c", probe], text=True).split() == ["False", "False"]
    plan = plan_files()["raft-failover"].read_text().partition("[[fault]]")[0].replace('run_time = "60s"', "")
    (tmp_path / "mine.toml").write_text(f"{plan}[evidence]\nrecovery_within_s = 4\n")
    faults = [word for fault in FAULTS for word in ("--fault", fault)]
    done = swarmproof("run", "mine.toml", "-u", "4", *faults, directory=tmp_path, timeout_s=250)
    assert_exit(done, 0)
    assert "3 of 3 faults took effect" in done.stdout
