"""A run on two machines whose clocks differ."""

from pathlib import Path

from swarmproof.records.clocks import ClockOffset, write_clocks
from swarmproof.records.histories.operations import OperationLog
from swarmproof.records.run_directory import RUN_JSON, RunDirectory

MS = 1_000_000
START_NS = 10**12


def two_machines(root: Path, error_ns: int | None) -> RunDirectory:
    """A put of one machine ends 1 ms before a read of the other begins, which does not see it."""
    run = RunDirectory.create(root, "two-machines")
    here = OperationLog(run.operations_dir / "worker-here-1.msgpack", "worker-here-1")
    put = here.invoke(0, "put", "k", "new", call_ns=START_NS)
    here.complete(put, "ok", return_ns=START_NS + 2 * MS, version=1)
    there = OperationLog(run.operations_dir / "worker-there-1.msgpack", "worker-there-1")
    read = there.invoke(1, "get", "k", call_ns=START_NS + 3 * MS)
    there.complete(read, "ok", return_ns=START_NS + 4 * MS, out=None)
    here.close()
    there.close()
    run.write_json(RUN_JSON, {"load": {"start_ns": START_NS}})
    if error_ns is not None:
        write_clocks(run, {"worker-there-1": ClockOffset(0, error_ns)})
    return run
