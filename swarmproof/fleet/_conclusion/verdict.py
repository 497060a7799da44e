"""The verdict of a Locust test that has a history and no supervisor: final reads, then the judge.

    python -P -m swarmproof.fleet._conclusion.verdict RUN

The judge has a process of its own: it must not be patched by gevent, nor block the heartbeats of a master.
"""

import logging
import os
import subprocess
import sys
from pathlib import Path
from typing import Any, NamedTuple

from swarmproof.records.operations import HistoryError
from swarmproof.records.run_directory import RUN_JSON, VERDICT_JSON, RunDirectory
from swarmproof.runtime.own_python import own_environment, own_program

logger = logging.getLogger("swarmproof.fleet")


class Judged(NamedTuple):
    """The exit code of the verdict, and the report for the console."""

    exit_code: int
    text: str


def read_and_judge(environment: Any, run: RunDirectory, *, is_audited: bool = False) -> Judged | None:
    """Call it when all records are in `run`. None: the users wrote no history, or it could not be judged."""
    from swarmproof.fleet._final_reads.stores import read_back

    try:
        reads = read_back(environment, run)
        if not reads and not is_audited:
            return None
        run.update_json(RUN_JSON, {"final_reads": reads})
        command = own_program(__name__, str(run.path))
        done = subprocess.run(command, env=os.environ | own_environment(), stdout=subprocess.PIPE, check=False)
    except (HistoryError, OSError) as error:
        logger.error("no verdict: %s", error)
        return None
    return Judged(done.returncode, done.stdout.decode(errors="replace")) if run.file(VERDICT_JSON).exists() else None


def _judge() -> None:
    from swarmproof.report.outcome import judge_and_report
    from swarmproof.report.printer import Printer

    sys.exit(judge_and_report(RunDirectory(Path(sys.argv[1])), Printer(quiet=False)))


if __name__ == "__main__":
    from swarmproof.runtime.program import run_as_program

    run_as_program(_judge)
