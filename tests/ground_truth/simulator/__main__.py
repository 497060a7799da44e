"""Plays generated scenarios, and prints their verdicts by the truth."""

import argparse
import json
from collections import Counter, defaultdict

from tests.ground_truth.simulator.generation import PUBLISHED_SEEDS, TUNING_SEEDS, generate
from tests.ground_truth.simulator.play import play
from tests.ground_truth.simulator.properties import (
    FALSE_VALID,
    LOWER_BOUND,
    UPPER_BOUND,
    evident_violations,
    violations,
)
from tests.ground_truth.simulator.scenario import to_plain
from tests.ground_truth.simulator.truth import Health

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
BOUNDS = {LOWER_BOUND, UPPER_BOUND}


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("seeds", choices=("tuning", "published"), help="only `tuning` lists the evident violations")
    parser.add_argument("count", type=int)
    parser.add_argument("--first", type=int, default=0)
    options = parser.parse_args()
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
        if evident and seeds is TUNING_SEEDS:
            print(f"{seed}: {evident}", json.dumps(to_plain(run.scenario)), run.truth, run.result, sep="\n  ")
    for has_faults, heading in ((True, "after a fault, the server"), (False, "without a planned fault, the server")):
        print(f"\n| {heading} | {' | '.join(COLUMNS)} |\n|---|{'---|' * len(COLUMNS)}")
        for health, title in ROWS.items():
            print(f"| {title} | {' | '.join(f'{counts[has_faults, health][column]:,}' for column in COLUMNS)} |")


if __name__ == "__main__":
    main()
