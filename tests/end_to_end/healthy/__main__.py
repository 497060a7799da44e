"""Run healthy tests with this checkout and with the previous release, and print a table.

The exit code is 1 if a case passed there and does not pass here, if its result is not one that it allows, or if it is
broken with either: it has no verdict, or the server's log shows that it did not run or was not healthy.
"""

import argparse
import os
import subprocess
import sys
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack
from fnmatch import fnmatch
from pathlib import Path

from tests.end_to_end.healthy import releases
from tests.end_to_end.healthy.case import Case, Result, ShippedPlan
from tests.end_to_end.healthy.cases import CASES
from tests.end_to_end.healthy.deciding import objection
from tests.end_to_end.healthy.running import run
from tests.end_to_end.healthy.shipped import SHIPPED
from tests.support.processes import ROOT

#: The cases mostly wait. Six at once use less than one core on average.
JOBS = 6
#: It ends with its parent, even if that is killed.
BUSY_LOOP = "import os, sys\nwhile os.getppid() == int(sys.argv[1]): pass"


def compare(cases: dict[str, Case | ShippedPlan], previous: Path | None, out: Path, jobs: int) -> int:
    """Run the cases, print a row as each ends, and return the exit code."""
    began, passed, objections = time.monotonic(), 0, 0
    print(f"{'case':32}{'previous':10}{'now':9}", flush=True)
    pool = ThreadPoolExecutor(jobs)
    try:
        # The two runs of a case start together, so that they meet the same machine.
        runs = {
            name: (
                previous and pool.submit(run, case, previous, out / "previous" / name),
                pool.submit(run, case, ROOT, out / "now" / name),
            )
            for name, case in cases.items()
        }
        for name, (earlier_run, this_run) in runs.items():
            before, now = earlier_run and earlier_run.result(), this_run.result()
            problem = objection(cases[name], now, before)
            passed += now.result is Result.PASSED
            objections += problem is not None
            remark = "" if now.result is Result.PASSED else now.reason
            row = f"{name:32}{before.result if before else '-':10}{now.result:9}"
            print(f"{row}{f'FAILED: {problem}' if problem else remark}".rstrip(), flush=True)
    finally:
        pool.shutdown(cancel_futures=True)
    print(f"{passed} of {len(cases)} cases passed, and {objections} failed the suite", end=" ")
    print(f"({time.monotonic() - began:.0f} s); the runs are in {out}")
    return int(objections > 0)


def main() -> int:
    parser = argparse.ArgumentParser(prog="python -m tests.end_to_end.healthy", description=__doc__)
    parser.add_argument("names", nargs="*", metavar="NAME", help="the beginning of a case's name, or a pattern")
    against = parser.add_mutually_exclusive_group()
    against.add_argument("--previous", default=releases.PREVIOUS, help="a commit, or a checkout that has its .venv")
    against.add_argument("--alone", action="store_true", help="run only this checkout")
    parser.add_argument("--shipped", action="store_true", help="run the shipped plans instead, one at a time")
    parser.add_argument("--busy", action="store_true", help="run beside two busy loops")
    parser.add_argument("--jobs", type=int, help=f"the runs at once (default: {JOBS})")
    parser.add_argument("--out", type=Path, default=ROOT / "build/healthy")
    given = parser.parse_args()
    known, jobs, setup = (SHIPPED, 1, "setup") if given.shipped else (CASES, JOBS, "setup-demo")
    cases = {}
    for pattern in given.names or [""]:
        if not (chosen := {name: case for name, case in known.items() if fnmatch(name, f"{pattern}*")}):
            parser.error(f"there is no case {pattern!r}; choose from: {', '.join(known)}")
        cases |= chosen
    previous = None if given.alone else releases.installed(given.previous, setup)
    with ExitStack() as stack:
        for _ in range(2 if given.busy else 0):
            loop = stack.enter_context(subprocess.Popen([sys.executable, "-c", BUSY_LOOP, str(os.getpid())]))
            stack.callback(loop.kill)
        return compare(cases, previous, given.out.resolve(), given.jobs or jobs)


if __name__ == "__main__":
    sys.exit(main())
