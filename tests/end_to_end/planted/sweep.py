"""Plants an error in each function of the observing code that a real run calls, one at a time.

python -m tests.end_to_end.planted.sweep [--jobs 3] [--seed 1] [--sample N] [PART OF A NAME...]
"""

import argparse
import random
import subprocess
import sys
import tempfile
from collections import Counter
from collections.abc import Iterator
from concurrent.futures import ProcessPoolExecutor
from contextlib import contextmanager
from enum import StrEnum
from pathlib import Path

from swarmproof.core.exit_codes import EXIT_HARNESS, EXIT_INVALID
from swarmproof.records.run.load_kinds import INTERNAL_ERROR
from swarmproof.records.run.observations import read_observations
from swarmproof.records.run.run_info import read_run_info
from tests.support.processes import ROOT, wait_until
from tests.support.real_runs import RealRun

HERE = Path(__file__).parent
SERVER = ROOT / "tests/load/scheduling/timing/arrival_server.py"
CHECKS = {"Stock.browse", "check_in_greenlet", "Custom.on_stop"}
#: The command and the number of workers.
WAYS = {"locust": ("locust", 0), "run": ("run", 0), "worker": ("locust", 1)}
#: Plain `locust` starts the fewest processes.
WEIGHTS = {"locust": 4, "run": 1, "worker": 1}


class Outcome(StrEnum):
    INTERNAL_ERROR = "internal error in the result"
    NO_START = "the command failed before any load"
    #: The judge and the report use some of these functions too.
    NO_CONCLUSION = "the conclusion failed, and a bug is reported"
    UNAFFECTED = "not called this time, and all asserts found"
    LOST = "AN ASSERT OR THE ERROR WAS LOST"
    PASSED = "PASSED"
    HUNG = "DID NOT END"


WRONG = {Outcome.LOST, Outcome.PASSED, Outcome.HUNG}


@contextmanager
def serving(folder: Path) -> Iterator[str]:
    with subprocess.Popen(
        [sys.executable, "-IS", SERVER, folder / "log"], stdout=subprocess.PIPE, stderr=subprocess.DEVNULL
    ) as server:
        try:
            yield f"127.0.0.1:{int(server.stdout.readline())}"
        finally:
            server.kill()


def run_with(planted: str, way: str, folder: Path, cap_s: float = 120) -> tuple[Outcome, set[str]]:
    """Return the outcome, and the functions that were called: the planted one, or without one all."""
    folder.mkdir(parents=True)
    (calls := folder / "calls").touch()
    env = {"PLANTED": planted, "PLANTED_CALLS": str(calls), "PYTHONPATH": f"{ROOT}:{HERE / 'hook'}"}
    command, workers = WAYS[way]
    with serving(folder) as address, RealRun(folder, env=env | {"PLANTED_SERVER": address}, cap_s=cap_s) as run:
        run.start(HERE / "failing_script.py", command=command, workers=workers, rate=None)
        try:
            wait_until(lambda: not run.main.running, "the end", cap_s)
        except AssertionError:
            return Outcome.HUNG, set()
        called = set(calls.read_text().split())
        return _outcome(run, has_raised=planted in called), called


def _outcome(run: RealRun, *, has_raised: bool) -> Outcome:
    """The script fails anyway, so no exit code shows that the planted error was noticed."""
    if not (code := run.main.popen.returncode):
        return Outcome.PASSED
    if run.directory.path.is_dir() and INTERNAL_ERROR in {one.kind for one in read_observations(run.directory)}:
        return Outcome.INTERNAL_ERROR
    if not (run.folder / "log").stat().st_size and (code == EXIT_HARNESS or not run.read_json("verdict.json")):
        return Outcome.NO_START
    if has_raised:
        is_reported = "this is a bug in swarmproof" in run.main.log()
        return Outcome.NO_CONCLUSION if is_reported else Outcome.LOST
    found = {error.task for error in read_run_info(run.directory).load.user_errors if error.is_check}
    return Outcome.UNAFFECTED if code == EXIT_INVALID and found == CHECKS else Outcome.LOST


def cases(folder: Path, seed: int, ways=tuple(WAYS)) -> list[tuple[str, str]]:
    """Return each function that is called, with one of the ways of running that call it."""
    found, chance = {}, random.Random(seed)
    for way in ways:
        outcome, called = run_with("", way, folder / way)
        assert outcome is Outcome.UNAFFECTED
        for name in called:
            found.setdefault(name, []).append(way)
    return [(name, chance.choices(found[name], [WEIGHTS[way] for way in found[name]])[0]) for name in sorted(found)]


def _sweep_one(case: tuple[str, str], folder: Path) -> Outcome:
    place = folder / f"{case[0].rpartition('.')[2].replace(':', '-')}-{case[1]}"
    with (folder / f"{place.name}.txt").open("w") as sys.stdout:
        return run_with(*case, place)[0]


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("names", nargs="*")
    parser.add_argument("--jobs", type=int, default=3)
    parser.add_argument("--seed", type=int, default=1)
    parser.add_argument("--sample", type=int, help="plant only so many, chosen by the seed")
    parser.add_argument("--keep", type=Path, help="a new folder that keeps the runs and their output")
    options, outcomes = parser.parse_args(), Counter()
    with tempfile.TemporaryDirectory() as temporary, ProcessPoolExecutor(options.jobs) as pool:
        folder = options.keep or Path(temporary)
        chosen = [
            case for case in cases(folder, options.seed) if any(part in case[0] for part in options.names or [""])
        ]
        if options.sample:
            chosen = random.Random(options.seed).sample(chosen, min(options.sample, len(chosen)))
        for case, outcome in zip(chosen, pool.map(_sweep_one, chosen, [folder] * len(chosen)), strict=True):
            outcomes[outcome] += 1
            print(*case, outcome, flush=True)
    print(f"{len(chosen)} planted errors:", *(f"{count} {outcome};" for outcome, count in outcomes.most_common()))
    return int(not WRONG.isdisjoint(outcomes))


if __name__ == "__main__":
    sys.exit(main())
