"""The files through which the supervisor leads Locust through the final reads.

Locust writes its status. After the load it takes its steps in turn, each when the supervisor has written the step's
task file. It gives up the remaining steps when the supervisor creates the release file.
"""

import json
from collections.abc import Sequence
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any, Final

from swarmproof.core.portable import system
from swarmproof.records.histories.writers import Written
from swarmproof.records.run.run_info import FinalRead
from swarmproof.records.run_directory import RunDirectory, write_atomically

#: The stages: the load runs; the load has ended, and steps remain; no step remains.
LOADING: Final = "loading"
READY: Final = "ready"
DONE: Final = "done"

#: The steps. The first reads ledgers and invariants, and its task is empty. The task of the second lists the stores.
APPLICATION: Final = "application"
STORES: Final = "stores"

ANSWER_SUFFIX: Final = ".answer"


@dataclass
class ReadStatus:
    """How far Locust has come with the final reads of one test."""

    stage: str = LOADING
    #: Why scheduled faults must wait, and until when at most (monotonic clock).
    hold: str = ""
    hold_until_s: float = 0.0
    #: All console lines so far.
    lines: list[str] = field(default_factory=list)
    #: Increases while Locust's event loop runs.
    heartbeat: int = 0
    #: Locust removes the test's data when it is released, and must be given time for that.
    cleans_up: bool = field(default=False, kw_only=True)
    #: The steps that this Locust has not finished, and those that it has begun.
    pending: list[str] = field(default_factory=list)
    begun: list[str] = field(default_factory=list)
    #: For each ledger that follows another: the seconds that it is allowed, and the fields of each `Delay` so far.
    delays: dict[str, tuple[float | None, Sequence[Sequence[int]]]] = field(default_factory=dict, kw_only=True)

    def write(self, run: RunDirectory) -> None:
        """Replace the status file. Raises OSError."""
        write_atomically(_status_file(run), json.dumps(vars(self)))

    @classmethod
    def read(cls, run: RunDirectory) -> ReadStatus | None:
        """Return the status, or None if the test has not begun or has nothing to read."""
        try:
            return cls(**json.loads(system.when_unused(_status_file(run).read_bytes)))
        except OSError, ValueError, TypeError:
            return None


def _status_file(run: RunDirectory) -> Path:
    return run.nodes_dir / ".read-status.json"


def task_file(run: RunDirectory, step: str = APPLICATION) -> Path:
    """Return the path of the file that lets Locust begin `step`."""
    return run.nodes_dir / f".read-{step}.json"


def end_load_file(run: RunDirectory) -> Path:
    """Return the path of the file that tells Locust to end a load that is paired, or has no run time."""
    return run.nodes_dir / ".end-load"


def load_ended_file(run: RunDirectory) -> Path:
    """Return the path of the file that Locust creates when the load has ended, before `on_stop` and `test_stop`."""
    return run.nodes_dir / ".load-ended"


def release_file(run: RunDirectory) -> Path:
    """Return the path of the file that tells Locust to wait for no further task."""
    return run.nodes_dir / ".read-released"


def skip_clean_up_file(run: RunDirectory) -> Path:
    """Return the path of the file that tells Locust to list the test's remaining data instead of removing it."""
    return run.nodes_dir / ".skip-clean-up"


def write_task(task: Path, stores: Sequence[Written] = ()) -> None:
    """Write a task file. Raises OSError."""
    write_atomically(task, json.dumps([store.to_json() for store in stores]))


def read_task(task: Path) -> list[Written]:
    """Return the stores that a task file lists. Raises OSError."""
    return [Written.from_json(one) for one in json.loads(system.when_unused(task.read_bytes))]


def write_answers(task: Path, answers: Sequence[dict[str, Any]]) -> None:
    """Store, for each store of a task, its entry of `final_reads` in run.json. Raises OSError."""
    write_atomically(task.with_suffix(ANSWER_SUFFIX), json.dumps(answers))


def read_answers(task: Path, stores: Sequence[Written], problem: str) -> list[dict[str, Any]]:
    """Return what `write_answers` has stored. If that is missing, every store gets an entry that names `problem`."""
    try:
        answers: list[dict[str, Any]] = json.loads(system.when_unused(task.with_suffix(ANSWER_SUFFIX).read_bytes))
    except OSError, ValueError:
        return [failed(store, problem or "nothing was read") for store in stores]
    return answers


def failed(store: Written, problem: str) -> dict[str, Any]:
    """Return the entry of `final_reads` in run.json for a store that could not be read."""
    return FinalRead(keys=store.count, nodes={}, problem=problem).to_json()
