"""A run whose history has a gap because a worker died."""

import time
from dataclasses import replace
from pathlib import Path

from swarmproof.records.histories.operations import Operation
from swarmproof.records.run_directory import RUN_JSON, RunDirectory
from tests.judge.synthetic import simulate, write_run


def run_with_a_gap(folder: Path, load: dict[str, object]) -> RunDirectory:
    """A healthy history, without one write that others have read."""
    start_ns = time.monotonic_ns()
    history: list[Operation] = simulate(3, start_ns=start_ns, seconds=4.0)
    read = {token for one in history if one.op == "get" for token in str(one.out or "").split(",") if token}
    missing = next(one for one in history if one.op == "append" and str(one.value).rstrip(",") in read)
    run = write_run(folder, [replace(one) for one in history if one is not missing], start_ns=start_ns)
    facts = run.read_json(RUN_JSON) or {}
    run.update_json(RUN_JSON, {"load": {**facts.get("load", {}), **load}})
    return run
