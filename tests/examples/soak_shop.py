"""Run the shop's plans with several seeds.

The first plan of a pair must fail for its stated reason in 9 of 10 runs, and the fixed one must always pass.
Every run must report the true counts and take less than a minute.
"""

import argparse
import shutil
import sys
import tempfile
import time
import traceback
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from fnmatch import fnmatch
from pathlib import Path
from statistics import median
from typing import NamedTuple

from swarmproof import PlanError, RunError
from tests.examples.shop_runs import PLANS, ShopRun, check_counts, check_outcome, run_shop

LIMIT_S = 60


class Trial(NamedTuple):
    plan: str
    as_expected: bool
    counts_equal: bool
    seconds: float


def failure_of(check: Callable[[ShopRun], None], run: ShopRun) -> str:
    try:
        check(run)
    except (AssertionError, LookupError) as error:
        return f"; {traceback.extract_tb(error.__traceback__)[-1].line}: {error}"
    return ""


def run_trial(plan: str, seed: int, keep: bool) -> Trial:
    folder = Path(tempfile.mkdtemp(prefix=f"shop-{plan}-{seed}-"))
    began = time.monotonic()
    try:
        run = run_shop(plan, folder, seed)
        outcome, counts = failure_of(check_outcome, run), failure_of(check_counts, run)
        text = f"{run}{outcome}{counts}"
    except (PlanError, RunError, OSError) as error:
        text = outcome = counts = repr(error)
    seconds = time.monotonic() - began
    failed = outcome or counts or seconds >= LIMIT_S
    if failed or keep:
        text += f"; kept in {folder}"
    else:
        shutil.rmtree(folder)
    print(f"{'FAIL' if failed else 'ok':4} {plan:21} seed {seed:<2} {seconds:3.0f} s  {text}\n", end="", flush=True)
    return Trial(plan, not outcome, not counts, seconds)


def print_table(trials: list[Trial]) -> bool:
    """Returns whether every plan met the requirements."""
    print(f"\n{'plan':21}  runs  as expected  counts equal  median s  longest s")
    passed = True
    for plan in dict.fromkeys(trial.plan for trial in trials):
        own = [trial for trial in trials if trial.plan == plan]
        expected, equal = sum(trial.as_expected for trial in own), sum(trial.counts_equal for trial in own)
        seconds = [trial.seconds for trial in own]
        print(f"{plan:21}  {len(own):4}  {expected:11}  {equal:12}  {median(seconds):8.0f}  {max(seconds):9.0f}")
        allowed = 0 if plan.endswith("-fixed") else len(own) // 10
        passed &= len(own) - expected <= allowed and equal == len(own) and max(seconds) < LIMIT_S
    return passed


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("plans", nargs="*", default=["*"], help="names or patterns, such as 'lost-orders*'")
    parser.add_argument("--runs", type=int, default=10, help="runs of each plan")
    parser.add_argument("--jobs", type=int, default=1, help="runs at a time")
    parser.add_argument("--first-seed", type=int, default=1)
    parser.add_argument("--keep", action="store_true", help="also keep the folders of successful runs")
    options = parser.parse_args()
    if min(options.runs, options.jobs) < 1:
        parser.error("--runs and --jobs must be at least 1")
    for pattern in options.plans:
        if not any(fnmatch(plan, pattern) for plan in PLANS):
            parser.error(f"{pattern!r} matches none of {', '.join(PLANS)}")
    plans = [plan for plan in PLANS if any(fnmatch(plan, pattern) for pattern in options.plans)]
    cases = [(plan, options.first_seed + number) for number in range(options.runs) for plan in plans]
    with ThreadPoolExecutor(options.jobs) as pool:
        trials = list(pool.map(lambda case: run_trial(*case, options.keep), cases))
    return 0 if print_table(trials) else 1


if __name__ == "__main__":
    sys.exit(main())
