"""Ends a run when its load has recovered from its faults, which takes no fixed time on a busy machine."""

import signal
import subprocess
from itertools import pairwise
from pathlib import Path
from typing import Any, Final

from swarmproof.records.run.faults import read_faults
from swarmproof.records.run.progress import ProgressReader
from swarmproof.records.run_directory import RunDirectory
from tests.support.leftovers import Command
from tests.support.processes import wait_until

#: A run time that `end_after_recovery` always cuts short.
LONG: Final = "280s"
WITHIN_S: Final = 200.0
#: Seconds in a row with successes and without failures.
CLEAN_S: Final = 3
#: Past the default `recovery_within_s`, so that the verdict on a system that does not recover is decided.
GIVE_UP_S: Final = 14


def end_after_recovery(command: Command, directory: Path, faults: int) -> "subprocess.CompletedProcess[str]":
    """Press Ctrl-C when so many faults have healed and requests succeed again. Returns the unread output."""
    latest = directory / "runs" / "latest"
    wait_until((latest / "progress.jsonl").exists, "the load", WITHIN_S)
    run = RunDirectory.open(latest)
    reader, lines = ProgressReader(run), list[dict[str, Any]]()

    def has_recovered() -> bool:
        lines.extend(reader.read_new())
        heals = [fault.healed_ns for fault in read_faults(run) if fault.healed_ns]
        after = [line for line in lines if len(heals) >= faults and line["at_ns"] > max(heals)]
        clean = [
            new["count"] > old["count"] and (new["failed"], new["unknown"]) == (old["failed"], old["unknown"])
            for old, new in pairwise(after)
        ]
        return clean[-CLEAN_S:] == [True] * CLEAN_S or len(clean) >= GIVE_UP_S

    wait_until(has_recovered, "the recovery", WITHIN_S)
    command.signal(signal.SIGINT)
    output = command.read_until("report ", WITHIN_S)
    return subprocess.CompletedProcess([], command.wait(WITHIN_S), output, command.log())
