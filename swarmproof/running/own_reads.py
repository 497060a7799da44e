"""The final reads through the users' own classes, in a process that loads their locustfile."""

import json
from collections.abc import Callable, Mapping, Sequence
from typing import Any, Final

from swarmproof.fleet._final_reads.stores import ANSWER_SUFFIX, failed
from swarmproof.launcher.locust_process import LocustFleet
from swarmproof.records.run_directory import RunDirectory
from swarmproof.records.workloads import KEYS
from swarmproof.records.writers import STORE, Written
from swarmproof.running.final_reads import describe
from swarmproof.runtime.errors import TargetError

__all__ = ["STORE", "read_by_users", "read_stores"]

# For each store. Locust's imports, nodes that come back, replicas that catch up and the reads have their own limits.
ENDED_WITHIN_S: Final = 360.0


def read_stores(fleet: LocustFleet, run: RunDirectory, stores: Sequence[Written]) -> list[dict[str, Any]]:
    """For each store its entry of `final_reads` in run.json. Errors: OSError."""
    task = run.nodes_dir.resolve() / "final-reads" / "task.json"
    task.parent.mkdir(parents=True, exist_ok=True)
    task.write_text(json.dumps([store.to_json() for store in stores]), encoding="utf-8")
    reader = fleet.final_reader(run, task)
    problem, within_s = "", ENDED_WITHIN_S * max(len(stores), 1)
    try:
        reader.start()
        if not reader.wait_for_exit(within_s):
            problem = f"it did not finish within {within_s:g} s and was stopped"
    except TargetError as error:
        problem = str(error)
    finally:
        reader.stop()
    try:
        answers: list[dict[str, Any]] = json.loads(task.with_suffix(ANSWER_SUFFIX).read_text("utf-8"))
    except (OSError, ValueError):
        problem = problem or " | ".join(reader.last_lines()) or "nothing was read"
        return [failed(store, problem) for store in stores]
    return answers


def read_by_users(
    fleet: LocustFleet,
    run: RunDirectory,
    keys: Sequence[str],
    say: Callable[[str], None],
    names: Mapping[str, Sequence[str]] | None = None,
) -> dict[str, Any]:
    """`read_stores` for a locustfile with one store. `names`: by model, what the run's events are about."""
    wanted = {**({KEYS: keys} if keys else {}), **(names or {})}
    (found,) = read_stores(fleet, run, [Written(None, {model: list(some) for model, some in wanted.items()})])
    for line in describe(found):
        say(line)
    return found
