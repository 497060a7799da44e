"""Plants an error in each function of the observing code that a real run calls, one at a time.

python -m tests.ground_truth.planted.sweep [--jobs 2] [--seed 1] [PART OF A NAME...]
"""

import argparse
import random
import sys
import tempfile
from collections import Counter
from concurrent.futures import ProcessPoolExecutor
from enum import StrEnum
from pathlib import Path

from swarmproof.core.exit_codes import EXIT_HARNESS, EXIT_INVALID
from swarmproof.records.run.load_kinds import INTERNAL_ERROR
from swarmproof.records.run.observations import read_observations
from swarmproof.records.run.run_info import read_run_info
from tests.support.processes import ROOT, wait_until
from tests.support.real_runs import RealRun

HERE = Path(__file__).parent
SERVER = ROOT / "tests/load/timing/arrival_server.py"
CHECKS = {"Stock.browse", "check_in_greenlet", "Custom.on_stop"}
#: These make the examples of failures and their texts in Locust's table, which no check reads. The asserts must still
#: be found.
EXAMPLES = (".failure_examples:", ".exchanges:", ":_fold_newest:")
#: The command and the number of workers.
WAYS = {"locust": ("locust", 0), "run": ("run", 0), "worker": ("locust", 1)}


class Outcome(StrEnum):
    INTERNAL_ERROR = "internal error in the result"
    NO_START = "the command failed before any load"
    HARNESS_ERROR = "harness error"
    #: The function only makes an example of a failure, or was not called this time.
    UNAFFECTED = "all asserts found"
    LOST = "AN ASSERT OR THE ERROR WAS LOST"
    PASSED = "PASSED"
    HUNG = "DID NOT END"


WRONG = {Outcome.LOST, Outcome.PASSED, Outcome.HUNG}


def run_with(planted: str, way: str, folder: Path, cap_s: float = 120) -> tuple[Outcome, set[str]]:
    """Return the outcome, and the functions that were called: the planted one, or without one all."""
    folder.mkdir(parents=True)
    (calls := folder / "calls").touch()
    env = {"PLANTED": planted, "PLANTED_CALLS": str(calls), "PYTHONPATH": f"{ROOT}:{HERE / 'hook'}"}
    command, workers = WAYS[way]
    with RealRun(folder, env=env, cap_s=cap_s) as run:
        server = run.python(str(SERVER), "log")
        host = f"http://127.0.0.1:{wait_until(lambda: run.stdout(server).strip(), 'the server', 60)}"
        run.start(HERE / "failing_script.py", "-H", host, command=command, workers=workers, rate=None)
        try:
            wait_until(lambda: not run.main.running, "the end", cap_s)
        except AssertionError:
            return Outcome.HUNG, set()
        called = set(calls.read_text().split())
        return _outcome(run, is_excused=planted not in called or any(part in planted for part in EXAMPLES)), called


def _outcome(run: RealRun, *, is_excused: bool) -> Outcome:
    if not (code := run.main.popen.returncode):
        return Outcome.PASSED
    if run.directory.path.is_dir() and INTERNAL_ERROR in {one.kind for one in read_observations(run.directory)}:
        return Outcome.INTERNAL_ERROR
    if not (run.folder / "log").stat().st_size and not run.read_json("verdict.json"):
        return Outcome.NO_START
    if code == EXIT_HARNESS:
        return Outcome.HARNESS_ERROR
    found = {error.task for error in read_run_info(run.directory).load.user_errors if error.is_check}
    return Outcome.UNAFFECTED if code == EXIT_INVALID and found == CHECKS and is_excused else Outcome.LOST


def cases(folder: Path, seed: int, ways=tuple(WAYS)) -> list[tuple[str, str]]:
    """Return each function that is called, with one of the ways of running that call it."""
    found, chance = {}, random.Random(seed)
    for way in ways:
        outcome, called = run_with("", way, folder / way)
        assert outcome is Outcome.UNAFFECTED
        for name in called:
            found.setdefault(name, []).append(way)
    return [(name, chance.choice(found[name])) for name in sorted(found)]


def _sweep_one(case: tuple[str, str], folder: Path) -> Outcome:
    place = folder / f"{case[0].rpartition('.')[2].replace(':', '-')}-{case[1]}"
    with (folder / f"{place.name}.txt").open("w") as sys.stdout:
        return run_with(*case, place)[0]


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("names", nargs="*")
    parser.add_argument("--jobs", type=int, default=2)
    parser.add_argument("--seed", type=int, default=1)
    parser.add_argument("--keep", type=Path, help="a new folder that keeps the runs and their output")
    options, outcomes = parser.parse_args(), Counter()
    with tempfile.TemporaryDirectory() as temporary, ProcessPoolExecutor(options.jobs) as pool:
        folder = options.keep or Path(temporary)
        chosen = [
            case for case in cases(folder, options.seed) if any(part in case[0] for part in options.names or [""])
        ]
        for case, outcome in zip(chosen, pool.map(_sweep_one, chosen, [folder] * len(chosen)), strict=True):
            outcomes[outcome] += 1
            print(*case, outcome, flush=True)
    print(f"{len(chosen)} planted errors:", *(f"{count} {outcome};" for outcome, count in outcomes.most_common()))
    return int(not WRONG.isdisjoint(outcomes))


if __name__ == "__main__":
    sys.exit(main())
