"""A power failure as a user sees it: the built-in plans, shortened, and what a killed supervisor leaves."""

import signal
import sys
from pathlib import Path

import pytest

from swarmproof.core.exit_codes import EXIT_UNKNOWN
from tests.end_to_end.shorter import run_shorter
from tests.support.components import require, require_disks
from tests.support.console import assert_exit
from tests.support.leftovers import await_nothing_left
from tests.support.processes import process_with, wait_until
from tests.support.programs import Command, swarmproof
from tests.support.real_runs import RealRun, count_in

#: Without a run time, the load outlasts the restart, however long that takes.
SHORTER = {
    'run_time = "20s"': "",
    "[load]": "[evidence]\nrecovery_within_s = 5\n[load]",
    'at = "10s"': 'at = "4s"',
}
VERDICTS = {"redis-power": "invalid", "redis-power-safe": "valid"}


@pytest.mark.further
@pytest.mark.timeout(300)
def test_the_last_second_is_gone_unless_each_write_was_synced(tmp_path: Path) -> None:
    require("redis-server")
    require_disks()
    runs = run_shorter(VERDICTS, SHORTER, tmp_path)
    for name, verdict in VERDICTS.items():
        assert_exit(runs[name], 1 if verdict == "invalid" else 0)
        faults = (tmp_path / name / "runs" / "latest" / "faults.jsonl").read_text()
        assert "reported no commit" not in faults, "a lone Redis does not count them"
        lost = "had not synced them to its disk when the power failed. `appendonly yes, appendfsync always` prevents it"
        assert (lost in runs[name].stdout) == (verdict == "invalid")


PLAN = f"""
[[target]]
kind = "command"
name = "mine"
command = "{sys.executable} -m swarmproof.servers.envelope --port {{port}}"
data = "data"
disk = true
[load]
locustfile = "envelope"
users = 1
"""


@pytest.mark.extended
@pytest.mark.parametrize("how", [signal.SIGKILL, signal.SIGSTOP])
def test_a_run_whose_disk_went_away_proves_nothing(tmp_path: Path, how: signal.Signals) -> None:
    require_disks()
    (tmp_path / "data").mkdir()
    (tmp_path / "plan.toml").write_text(PLAN)
    with RealRun(tmp_path) as run:
        run.start("plan.toml", "--run-time=4s")
        run.after(1, count_in(tmp_path / "runs/latest/progress.jsonl"))
        process_with(str(tmp_path / "data")).send_signal(how)
        result = run.finish()
    assert result.returncode in (2, 3)  # 3 if the failure was noticed during the load
    (death,) = result.directory.read_json("run.json")["unexpected_deaths"]
    assert death.startswith(f"the simulated disk at {tmp_path / 'data'} is gone: swarmproof's own file system")


@pytest.mark.extended
def test_power_is_cut_by_hand_and_a_killed_supervisor_leaves_no_disk(tmp_path: Path) -> None:
    require_disks()
    command = Command("up", "--disks", "raft:1", directory=tmp_path)
    try:
        command.read_until("n1 ")
        assert str(tmp_path) in mounts()
        done = swarmproof("fault", "power", "all", "--restart", "1s", directory=tmp_path)
        assert done.returncode == EXIT_UNKNOWN, "nobody has written anything"
        assert "there was nothing to lose" in done.stderr
        command.signal(signal.SIGKILL)
        command.wait()
        await_nothing_left(command.mark)
        wait_until(lambda: str(tmp_path) not in mounts(), "the end of the mount")
    finally:
        command.close()


def mounts() -> str:
    return Path("/proc/self/mounts").read_text()
