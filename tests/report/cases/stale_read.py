"""A stored run with a violation."""

from pathlib import Path

from swarmproof.records.run_directory import RunDirectory
from tests.judge.synthetic import S, simulate, write_run


def run_with_stale_read(folder: Path, claim: str) -> RunDirectory:
    history = simulate(3, seconds=2.0, kills_s=())
    late = next(op for op in history if op.op == "get" and op.call_ns > S and op.key.startswith("list") and op.out)
    late.out = late.version = None
    return write_run(folder, history, facts={"claims": claim})
