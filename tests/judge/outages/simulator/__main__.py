"""Plays generated scenarios, and prints their verdicts by the truth."""

import argparse
import json
from collections import Counter, defaultdict

from tests.judge.outages.simulator import families
from tests.judge.outages.simulator.generation import PUBLISHED_SEEDS, TUNING_SEEDS, generate
from tests.judge.outages.simulator.play import Run, play
from tests.judge.outages.simulator.properties import (
    FALSE_INVALID,
    FALSE_VALID,
    LOWER_BOUND,
    UPPER_BOUND,
    evident_violations,
    limit_violations,
    recovery_limit,
    violations,
)
from tests.judge.outages.simulator.scenario import to_plain
from tests.judge.outages.simulator.truth import Health
from tests.judge.outages.simulator.yardstick.comparison import Comparison

ROWS = {
    Health.HEALTHY: "recovered in time, or was never harmed",
    Health.LATE: "recovered after the deadline",
    Health.BROKEN: "stayed harmed",
    Health.UNCLEAR: "had trouble after the deadline that no request plainly met",
}
HIDDEN_HARM, WRONG_TIME, HIDDEN_TIME = (
    "false VALID in a blind spot",
    "time outside the bounds",
    "of these, in a blind spot",
)
COLUMNS = ("runs", "VALID", "INVALID", "UNKNOWN", HIDDEN_HARM, WRONG_TIME, HIDDEN_TIME)
LIMIT_ROWS = {True: "all trouble was shorter", False: "the harm was longer", None: "that is unclear"}
BOUNDS = {LOWER_BOUND, UPPER_BOUND}


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("seeds", choices=("tuning", "published"), help="only `tuning` lists the evident violations")
    parser.add_argument("count", type=int)
    parser.add_argument("--first", type=int, default=0)
    parser.add_argument("--model", action="store_true", help="add a table with the small model's verdicts")
    parser.add_argument(
        "--families",
        nargs="*",
        choices=families.FAMILIES,
        metavar="NAME",
        help=f"instead, compare both judges on COUNT seeds of these, or of all: {', '.join(families.FAMILIES)}",
    )
    parser.add_argument("--wrong", action="store_true", help="list each false VALID, INVALID and result of a limit")
    options = parser.parse_args()
    comparison = Comparison()
    (_play_general if options.families is None else _play_families)(options, comparison)
    if comparison.counts:
        print("\nVALID / INVALID / UNKNOWN:\n", *comparison.lines(), sep="\n")


def _play_families(options: argparse.Namespace, comparison: Comparison) -> None:
    seeds = families.TUNING_SEEDS if options.seeds == "tuning" else families.PUBLISHED_SEEDS
    for family in options.families or families.FAMILIES:
        limits = Counter()
        for seed in families.seeds_of(family, seeds)[options.first :][: options.count]:
            run = play(families.generate(seed))
            comparison.add(family, run)
            limits[recovery_limit(run)] += 1
            _list_if_wrong(run, options)
        for truth, title in LIMIT_ROWS.items() if limits.keys() - {None} else ():
            counts = " / ".join(str(limits[truth, holds]) for holds in (True, False, None))
            print(f"{family}: where {title}, the recovery limit was met / missed / unknown in {counts} runs")


def _list_if_wrong(run: Run, options: argparse.Namespace) -> None:
    listed = evident_violations(run) if options.seeds == "tuning" else []
    if options.wrong:
        listed += [name for name in violations(run) if name in (FALSE_VALID, FALSE_INVALID) and name not in listed]
        listed += limit_violations(run)
    if listed:
        print(f"{run.scenario.seed}: {listed}", json.dumps(to_plain(run.scenario)), run.truth, run.result, sep="\n  ")


def _play_general(options: argparse.Namespace, comparison: Comparison) -> None:
    seeds = TUNING_SEEDS if options.seeds == "tuning" else PUBLISHED_SEEDS
    counts = defaultdict(Counter)
    for seed in seeds[options.first :][: options.count]:
        run = play(generate(seed))
        violated, evident = violations(run), evident_violations(run)
        row = counts[bool(run.scenario.faults), run.truth.health]
        row.update(["runs", run.result.verdict.upper()])
        row[HIDDEN_HARM] += FALSE_VALID in violated and FALSE_VALID not in evident
        if BOUNDS.intersection(violated):
            row[WRONG_TIME] += 1
            row[HIDDEN_TIME] += BOUNDS.isdisjoint(evident)
        _list_if_wrong(run, options)
        if options.model:
            comparison.add("general", run)
    for has_faults, heading in ((True, "after a fault, the server"), (False, "without a planned fault, the server")):
        print(f"\n| {heading} | {' | '.join(COLUMNS)} |\n|---|{'---|' * len(COLUMNS)}")
        for health, title in ROWS.items():
            print(f"| {title} | {' | '.join(f'{counts[has_faults, health][column]:,}' for column in COLUMNS)} |")


if __name__ == "__main__":
    main()
