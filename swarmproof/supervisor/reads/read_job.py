"""Reads the stores in a new Locust process, for when the one that ran the load cannot."""

from collections.abc import Sequence
from typing import Any, Final

from swarmproof.records.histories.writers import Written
from swarmproof.records.run.read_protocol import read_answers, write_task
from swarmproof.records.run_directory import RunDirectory
from swarmproof.records.step_progress import ProgressWatch, Say
from swarmproof.supervisor.launcher.locust_process import LocustFleet
from swarmproof.targets.runtime.errors import TargetError

# Without progress, for each store. Imports, the waits for nodes and a class's own way of reading report none.
ENDED_WITHIN_S: Final = 360.0


def time_limit_s(stores: Sequence[Written]) -> float:
    """Return for how long the final reads of these stores may go without progress."""
    return ENDED_WITHIN_S * max(len(stores), 1)


def overdue(within_s: float) -> str:
    """Return the message for final reads that have exceeded that limit."""
    return f"it made no progress for {within_s:g} s and was stopped"


def read_stores(
    fleet: LocustFleet, run: RunDirectory, stores: Sequence[Written], say: Say | None = None
) -> list[dict[str, Any]]:
    """Run a `read` job, and return each store's entry of `final_reads` in run.json. Raises OSError."""
    task = run.nodes_dir.resolve() / "final-reads" / "task.json"
    if task.exists():  # Ctrl-C has stopped an earlier job, and reading a queue again would not show what that removed
        return read_answers(task, stores, "it was interrupted")
    task.parent.mkdir(parents=True, exist_ok=True)
    write_task(task, stores)
    reader = fleet.final_reader(run, task)
    problem = ""
    try:
        reader.start()
        watch = ProgressWatch(run, say, limit_s=time_limit_s(stores))
        if not watch.wait(reader.wait_for_exit):
            problem = overdue(watch.timer.limit_s)
    except TargetError as error:
        problem = str(error)
    finally:
        reader.stop()
    return read_answers(task, stores, problem or " | ".join(reader.last_lines()))
