"""The process that reads the stores in place of Locust: it may hang, crash, or say that it cannot."""

import json
import sys
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any

import pytest

from swarmproof.records.histories.writers import Written
from swarmproof.records.run_directory import RunDirectory
from swarmproof.supervisor.reads import read_job
from swarmproof.supervisor.reads.read_back import describe
from swarmproof.targets.runtime.guard import Guard
from swarmproof.targets.runtime.process import ChildProcess


class Fleet:
    """Starts `program` in the place of a reader; it finds its task as the first argument."""

    def __init__(self, guard: Guard, program: str) -> None:
        self._guard = guard
        self._program = program

    def final_reader(self, _: RunDirectory, task: Path) -> ChildProcess:
        command = [sys.executable, "-c", self._program, str(task)]
        return ChildProcess("final-reads", command, directory=task.parent, guard=self._guard)


Read = Callable[[str], tuple[dict[str, Any], list[str]]]


@pytest.fixture
def read(tmp_path: Path) -> Iterator[Read]:
    run = RunDirectory.create(tmp_path, "run")
    with Guard() as guard:

        def read(program: str) -> tuple[dict[str, Any], list[str]]:
            fleet: Any = Fleet(guard, program)
            (found,) = read_job.read_stores(fleet, run, [Written(None, {"keys": ["a", "b"]})])
            return found, describe(found)

        yield read


def test_what_it_found_is_printed(read: Read) -> None:
    answer = '[{"keys": 2, "nodes": {"n1": 2, "n3": 0}, "unread": {"n2": "refuses reads", "n3": "did not answer"}}]'
    facts, said = read(f"import sys; open(sys.argv[1].replace('.json', '.answer'), 'w').write('{answer}')")
    assert facts == json.loads(answer)[0]
    assert said == [
        "final read: n2 refuses reads",
        "final read: n3 did not answer",
        "final read of 2 keys at 1 node",
    ]


def test_one_that_hangs_is_stopped(read: Read, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(read_job, "ENDED_WITHIN_S", 0.3)
    facts, said = read("import time; time.sleep(1000)")
    assert facts == {"keys": 2, "nodes": {}, "problem": "it made no progress for 0.3 s and was stopped"}
    assert said[0] == f"no final read: {facts['problem']}"


@pytest.mark.extended
def test_one_that_makes_progress_outlasts_the_limit(read: Read, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(read_job, "ENDED_WITHIN_S", 4)
    facts, _ = read("""
import pathlib, sys, time
from swarmproof.records import run_directory, step_progress, steps
task = pathlib.Path(sys.argv[1])
with step_progress.publishing(run_directory.RunDirectory(task.parents[2])):
    for _ in steps.tracked("reading", range(50)):
        time.sleep(0.1)
task.with_suffix(".answer").write_text('[{"keys": 2}]')
""")
    assert facts == {"keys": 2}


def test_one_that_crashes_says_why(read: Read) -> None:
    facts, said = read("import sys; sys.exit('no library')")
    assert facts == {"keys": 2, "nodes": {}, "problem": "no library"}
    assert said == ["no final read: no library"]
