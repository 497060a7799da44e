"""Reports the clauses of the recovery rules that no offline test notices. Exits with 1 if they are a tenth or more."""

import argparse
import itertools
import math
import re
import sys
import time
from collections import Counter
from importlib.machinery import PathFinder
from pathlib import Path
from random import Random

import pytest
from hypothesis import HealthCheck, Phase, settings

from tests.judge.outages.clauses.dropping import Children
from tests.judge.outages.clauses.instrumenting import Clause, Rules
from tests.judge.outages.clauses.trial import Memory, Trial

RULES = re.compile(
    r"judge/outages/|records/service/|judge/.*/backlogs|derived/spikes"
    r"|tracking/(class|user)_service|measurements/(sender|latency/recorded_counts)"
    r"|availability/(liveness|write_recovery|recovery_evidence|outages|unserved|slowdowns)"
)
#: These are tested with the reports, the histories and the tasks.
OTHERS = re.compile(r"/(charts\.py|history\.py|task_)")
#: The tests in these places are used, and all others that import the rules or the simulator.
TESTS = re.compile(r"tests/(judge/(outages|checks)|records/service|report/(topics|test_result|test_wording))")
IMPORTS = re.compile(
    r"judge\.(outages|data\.backlogs)|records\.service|load\.tracking|checks\.availability|outages\.simulator"
)
#: Their cases are many and slow. The search finds the few that matter.
SWEEPS = re.compile(r"shapes/|simulator/test_properties|planted/|tests/documents/")
PYTEST = "-qq --assert=plain --capture=sys -p no:cacheprovider --job main --job further --timeout=60"
MEMORY = Path("build/clauses.pickle")
MAX_UNNOTICED = 0.1


def parse_options() -> argparse.Namespace:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("files", nargs="*", help="parts of the paths whose clauses are dropped")
    parser.add_argument("--sample", type=int, help="drop only so many clauses")
    parser.add_argument("--seed", type=int, default=0, help="of the sample, and the first one of the search")
    parser.add_argument("--tests", type=int, default=1024, help="the most tests to try for one clause")
    parser.add_argument("--search", type=int, default=0, help="then try so many scenarios, and pin those that notice")
    parser.add_argument("--minutes", type=float, default=math.inf, help="stop after this time; a repetition resumes")
    parser.add_argument("--jobs", type=int, default=2)
    parser.add_argument("--fresh", action="store_true", help="remember only which test noticed each clause")
    parser.add_argument("--noticed", action="store_true", help="also list the noticed clauses, each with its test")
    return parser.parse_args()


def offline_tests() -> list[str]:
    paths = (path for path in sorted(Path("tests").rglob("test_*.py")) if not SWEEPS.search(str(path)))
    return [str(path) for path in paths if TESTS.match(str(path)) or IMPORTS.search(path.read_text())]


def describe(clause: Clause) -> str:
    return f"{clause.line} {clause.function}: `{clause.text}` -> {clause.dropped_value}"


def report(clauses: list[Clause], trial: Trial, scenarios: Counter[str]) -> None:
    totals = Counter(clause.path for clause in clauses)
    for path, group in itertools.groupby(trial.unnoticed.values(), lambda clause: clause.path):
        unnoticed = list(group)
        print(f"{path}: {len(unnoticed)} of {totals[path]} unnoticed")
        for clause in unnoticed:
            tests = trial.candidates[clause.id]
            tried = f"{len(trial.missed(clause.id) & set(tests))} of {len(tests)} tests" if tests else "never decisive"
            print(f"  {describe(clause)} [{tried}{f', {scenarios[clause.id]} scenarios' if scenarios else ''}]")
    print(f"{len(trial.unnoticed)} of {len(clauses)} clauses went unnoticed.")


def main() -> int:
    options, root = parse_options(), Path.cwd()
    children = Children(options.jobs, time.monotonic() + 60 * options.minutes)
    paths = sorted(map(str, Path("swarmproof").rglob("*.py")))
    rules = Rules(root, [root / path for path in paths if RULES.search(path) and not OTHERS.search(path)])
    sys.meta_path.insert(sys.meta_path.index(PathFinder), rules)
    clauses = [clause for clause in rules.clauses if any(part in clause.path for part in options.files or [""])]
    if not clauses:
        sys.exit(f"no file of the rules matches {options.files}")
    if options.sample:
        chosen = Random(options.seed).sample(clauses, min(options.sample, len(clauses)))
        clauses = [clause for clause in clauses if clause in chosen]
    memory = Memory.load(MEMORY)
    if options.fresh:
        memory = Memory(noticed={clause: (test, 0) for clause, (test, _) in memory.noticed.items()})
    trial, scenarios = Trial(rules, clauses, memory, options.tests, children), Counter()
    brief = {"max_examples": 15, "phases": [Phase.explicit, Phase.generate], "suppress_health_check": list(HealthCheck)}
    settings.register_profile("clauses", deadline=None, derandomize=True, **brief)
    try:
        arguments = [*PYTEST.split(), "-o", "faulthandler_timeout=0", "--hypothesis-profile=clauses", *offline_tests()]
        if code := pytest.main(arguments, [trial]):
            return code
        if options.search:
            # These import the rules, which must come after the hook.
            from tests.judge.outages.clauses.search import search
            from tests.judge.outages.simulator.generation import TUNING_SEEDS

            scenarios = search(rules, trial.unnoticed, memory, TUNING_SEEDS[options.seed :][: options.search], children)
    finally:
        memory.save(MEMORY)
    for clause in clauses:
        if options.noticed and clause.id not in trial.unnoticed:
            print(f"{clause.path}:{describe(clause)} is noticed by {memory.noticed[clause.id][0]}")
    report(clauses, trial, scenarios)
    if not children.is_complete:
        print("The trial is incomplete. Repeat the command to continue.")
    return int(len(trial.unnoticed) >= MAX_UNNOTICED * len(clauses))


if __name__ == "__main__":
    sys.exit(main())
