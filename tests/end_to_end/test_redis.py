"""Redis with its Sentinels as a user runs it: the built-in plans, and what a killed supervisor leaves."""

import json
import signal
from pathlib import Path

import pytest

from swarmproof.records.run.faults import read_faults
from swarmproof.records.run_directory import RunDirectory
from tests.end_to_end.shorter import run_unedited
from tests.support.components import require
from tests.support.console import assert_exit
from tests.support.leftovers import await_nothing_left, processes_with
from tests.support.programs import Command
from tests.support.truth.expected import check_named

VERDICTS = {"redis-sentinel": "invalid", "redis-sentinel-wait": "valid"}


@pytest.mark.extended
@pytest.mark.timeout(500)
def test_a_failover_loses_writes_unless_a_replica_has_to_have_them(tmp_path: Path) -> None:
    require("redis-server")
    for name, verdict in VERDICTS.items():
        done, run = run_unedited(name, tmp_path), RunDirectory.open(tmp_path / name / "runs" / "latest")
        stored = json.loads((run.path / "verdict.json").read_text())
        unknown = [one["name"] for one in stored["checks"] if one["verdict"] == "unknown"]
        if verdict == "valid" and unknown == ["durability"]:
            # The old master answers reads when it resumes. If the key is then overwritten, that looks like a loss.
            assert done.returncode == 2
            assert check_named(stored, "linearizability")["verdict"] != "valid"
        else:
            assert_exit(done, 1 if verdict == "invalid" else 0)
        (fault,) = read_faults(run)
        assert fault.took_effect
        assert fault.after["term"] == fault.before["term"] + 1
        assert ("an acknowledged write was lost" in done.stdout) == (verdict == "invalid")
        assert ("`WAIT 1 500 after each write` is best effort" in done.stdout) == (verdict == "invalid")


@pytest.mark.extended
def test_nothing_is_left_of_it_when_the_supervisor_is_killed(tmp_path: Path) -> None:
    require("redis-server")
    command = Command("up", "redis", directory=tmp_path)
    try:
        assert " leader " in command.read_until("sentinel3 ")
        assert sum("redis-server" in line for line in processes_with(command.mark)) == 6
        command.signal(signal.SIGKILL)
        command.wait()
        await_nothing_left(command.mark)
    finally:
        command.close()
