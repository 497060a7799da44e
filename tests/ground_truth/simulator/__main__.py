"""Plays generated scenarios, and prints their verdicts by the truth."""

import argparse
import json
from collections import Counter, defaultdict

from tests.ground_truth.simulator.generation import PUBLISHED_SEEDS, TUNING_SEEDS, generate
from tests.ground_truth.simulator.play import play
from tests.ground_truth.simulator.properties import LOWER_BOUND, UPPER_BOUND, violations
from tests.ground_truth.simulator.scenario import to_plain
from tests.ground_truth.simulator.truth import Health

ROWS = {
    Health.HEALTHY: "recovered in time, or was never harmed",
    Health.LATE: "recovered after the deadline",
    Health.BROKEN: "stayed harmed",
    Health.UNCLEAR: "had trouble after the deadline that no request plainly met",
}
COLUMNS = ("runs", "VALID", "INVALID", "UNKNOWN", "time outside the bounds")


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("seeds", choices=("tuning", "published"), help="only `tuning` lists the violations")
    parser.add_argument("count", type=int)
    parser.add_argument("--first", type=int, default=0)
    options = parser.parse_args()
    seeds = TUNING_SEEDS if options.seeds == "tuning" else PUBLISHED_SEEDS
    counts = defaultdict(Counter)
    for seed in seeds[options.first :][: options.count]:
        run = play(generate(seed))
        violated = violations(run)
        row = counts[bool(run.scenario.faults), run.truth.health]
        row.update(["runs", run.result.verdict.upper()])
        row[COLUMNS[-1]] += LOWER_BOUND in violated or UPPER_BOUND in violated
        if violated and seeds is TUNING_SEEDS:
            print(f"{seed}: {violated}", json.dumps(to_plain(run.scenario)), run.truth, run.result, sep="\n  ")
    for has_faults, heading in ((True, "after a fault, the server"), (False, "without a planned fault, the server")):
        print(f"\n| {heading} | {' | '.join(COLUMNS)} |\n|---|{'---|' * len(COLUMNS)}")
        for health, title in ROWS.items():
            print(f"| {title} | {' | '.join(f'{counts[has_faults, health][column]:,}' for column in COLUMNS)} |")


if __name__ == "__main__":
    main()
