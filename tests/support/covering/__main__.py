"""Run the cheapest long tests that cover the changes since BASE, including uncommitted ones.

The exit code is 1 if a test failed, and 2 if a change was not covered or a chosen test did not run.
"""

import argparse
import shlex
import shutil
import subprocess
import sys
import time
from collections.abc import Collection
from pathlib import Path

from scripts.release_check import FUNCTION_RECORD
from tests.support import jobs
from tests.support.covering import running
from tests.support.covering.changes import Kind, Product, find_changes, git
from tests.support.covering.record import Record, read_results
from tests.support.covering.selection import Candidates, Selection, candidates_for
from tests.support.dependencies import Sources

PASSED, FAILED, INCOMPLETE = 0, 1, 2
FOLDER = "build/test-changed"
#: These jobs need root and install programs, so their tests are only named.
OTHER_JOBS = {
    "containers": ".ci/containers",
    "kubernetes": ".ci/kubernetes",
    "stores": ".ci/with-stores .venv/bin/python -m pytest",
}


def is_covered(candidates: Candidates, passed: Record) -> bool:
    """The stored record may be outdated, so only what the tests have executed just now counts."""
    match candidates.change.kind:
        case Kind.TEST:
            return candidates.covering <= passed.seconds.keys()
        case Kind.SUPPORT | Kind.DELETED:
            return not candidates.covering.isdisjoint(passed.seconds)
        case _:
            return bool(passed.tests_of(candidates.change.functions))


def _print_list(heading: str, lines: Collection[str]) -> None:
    if lines:
        print(f"\n{heading}:", *lines, sep="\n  ", flush=True)


def _commands_of_other_jobs(
    changes: list[Candidates], record: Record, job_of: dict[str, str], budget_s: float
) -> list[str]:
    commands = []
    for job, command in OTHER_JOBS.items():
        tests = {test for test in job_of if job_of[test] == job}
        if chosen := Selection(record, tests, budget_s).choose(changes):
            commands.append(" \\\n      ".join([command, *map(shlex.quote, chosen)]))
    return commands


def conclude(changes: list[Candidates], chosen: Collection[str], folder: Path, pytest_code: int) -> int:
    """Print what the results in `folder` show, and return the exit code."""
    results, passed = list(read_results(folder)), Record()
    passed.add(results)
    failed = [result["test"] for result in results if result["outcome"] == "failed"]
    not_run = [test for test in chosen if test not in passed.seconds and test not in failed]
    uncovered = [candidates.change for candidates in changes if not is_covered(candidates, passed)]
    _print_list("Chosen, but skipped or not finished", not_run)
    _print_list("Not covered by a test that passed", [f"{change.name} ({change.kind.value})" for change in uncovered])
    _print_list("Failed", failed)
    code = FAILED if failed or pytest_code else INCOMPLETE if uncovered or not_run or not chosen else PASSED
    print(
        f"\n{('PASSED', 'FAILED', 'INCOMPLETE')[code]}: {len(passed.seconds)} of {len(chosen)} chosen tests passed, "
        f"and covered {len(changes) - len(uncovered)} of {len(changes)} changes"
    )
    return code


def check(root: Path, base: str, minutes: float, workers: int, only_list: bool) -> int:
    deadline_s = time.monotonic() + minutes * 60
    commit = git(root, "merge-base", base, "HEAD").strip()
    product = Product(root)
    if not (found := find_changes(root, commit, product)):
        print(f"no test was run: no code has changed since {base}; BASE names another commit")
        return INCOMPLETE
    shutil.rmtree(folder := root / FOLDER, ignore_errors=True)
    folder.mkdir(parents=True)
    print(f"collecting the long tests for the changes since {commit[:8]} ...", flush=True)
    job_of, sources = running.collect(root, folder), Sources(root, with_untracked=True)
    record = Record.read(root / FUNCTION_RECORD)
    record.follow_moves(product.functions)
    for job in jobs.LONG:
        if tests := {test for test in job_of if job_of[test] == job}:
            print(f"{job}: {len(tests & record.seconds.keys())} of {len(tests)} tests have a record")

    changes, of_short_tests = [], set()
    for change in found:
        candidates = candidates_for(change, record, set(job_of), sources.modules_using)
        if change.kind in (Kind.TEST, Kind.SUPPORT) and not candidates.covering:
            of_short_tests.add(change.path)
        else:
            changes.append(candidates)
    local = {test for test, job in job_of.items() if job not in OTHER_JOBS}
    chosen = Selection(record, local, minutes * 60 * workers).choose(changes)
    _print_list("Chosen", [f"{seconds:4} s  {test}" for test, seconds in chosen.items()])
    pytest_code = running.run(root, folder, chosen, workers, deadline_s) if chosen and not only_list else 0

    _print_list("Not run: changes of tests that are not long", sorted(of_short_tests))
    commands = _commands_of_other_jobs(changes, record, job_of, minutes * 60)
    _print_list("Not run: covering or nearby tests that need another job, as root", commands)
    if only_list:
        _print_list("No test is known to cover", [entry.change.name for entry in changes if not entry.covering])
        return INCOMPLETE
    return conclude(changes, chosen, folder, pytest_code)


def main() -> int:
    parser = argparse.ArgumentParser(prog="python -m tests.support.covering", description=__doc__)
    parser.add_argument("--base", default="main", help="compare with the last commit that HEAD shares with this one")
    parser.add_argument("--minutes", type=float, default=15, help="start no test after this time")
    parser.add_argument("--workers", type=int, default=2)
    parser.add_argument("--list", action="store_true", help="show the choice, and run nothing")
    options = parser.parse_args()
    if not (options.minutes > 0 and options.workers > 0):
        parser.error("the minutes and the workers must be above 0")
    try:
        return check(Path.cwd(), options.base, options.minutes, options.workers, options.list)
    except subprocess.CalledProcessError as error:
        print(f"{error.stdout}{error.stderr}no test was run: `{shlex.join(error.cmd)}` failed", file=sys.stderr)
    except SyntaxError as error:
        print(f"no test was run: {error.filename}:{error.lineno}: {error.msg}", file=sys.stderr)
    except KeyboardInterrupt:
        print("interrupted", file=sys.stderr)
    return FAILED


if __name__ == "__main__":
    sys.exit(main())
