"""The supervisor and Locust may update run.json at the same moment."""

import subprocess
import sys
from pathlib import Path

from swarmproof.records.run_directory import RUN_JSON, RunDirectory

WRITER = """
import pathlib, sys, time
from swarmproof.records.run.run_info import RunInfo, update_run_info
from swarmproof.records.run_directory import RunDirectory

print(flush=True), sys.stdin.read()
for number in range(30):
    update_run_info(RunDirectory(pathlib.Path(sys.argv[1])), RunInfo.from_json({f"{sys.argv[2]}{number}": 1}))
"""


def test_no_update_of_two_processes_is_lost(tmp_path: Path) -> None:
    run = RunDirectory.create(tmp_path, "run")
    writers = [
        subprocess.Popen([sys.executable, "-c", WRITER, run.path, name], stdin=subprocess.PIPE, stdout=subprocess.PIPE)
        for name in "ab"
    ]
    assert all(one.stdout and one.stdout.readline() for one in writers)
    for writer in writers:
        assert writer.stdin
        writer.stdin.close()
    for writer in writers:
        with writer:
            assert writer.wait(30) == 0
    assert {f"{name}{number}" for name in "ab" for number in range(30)} <= set(run.read_json(RUN_JSON))
