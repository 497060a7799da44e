"""Looks for generated scenarios whose result changes without a clause, and pins them."""

import time
from collections import Counter
from collections.abc import Iterable
from pathlib import Path
from random import Random

from tests.ground_truth.clauses.dropping import needed
from tests.ground_truth.clauses.instrumenting import Clause, Rules
from tests.ground_truth.clauses.trial import Memory
from tests.ground_truth.simulator import corpus
from tests.ground_truth.simulator.generation import generate, generate_unusual
from tests.ground_truth.simulator.play import play
from tests.ground_truth.simulator.properties import violations
from tests.ground_truth.simulator.scenario import to_plain

#: Longer runs would make the corpus expensive.
MAX_REQUESTS = 900
#: A clause that so many scenarios did not need is tried ever more rarely.
PATIENCE = 40
TEST = "tests/ground_truth/simulator/test_corpus.py::test_a_pinned_scenario_keeps_its_result"


def search(
    rules: Rules, unnoticed: dict[str, Clause], memory: Memory, seeds: Iterable[int], until_s: float
) -> Counter[str]:
    """Remove the pinned clauses from `unnoticed`. Return in how many scenarios each other one changed nothing."""
    misses: Counter[str] = Counter()
    for seed in seeds:
        if not unnoticed or time.monotonic() > until_s:
            print(f"The search stopped before seed {seed}.")
            break
        rules.drop([])
        rng, run = Random(seed), play((generate_unusual if seed % 2 else generate)(seed))
        if len(run.log) > MAX_REQUESTS or violations(run):
            continue
        decisive = [clause for clause in unnoticed if clause in rules.switches]
        # All of them have passed tests, so they start in groups.
        chosen = {clause: misses[clause] + 6 for clause in decisive if rng.random() * misses[clause] < PATIENCE}
        misses.update(list(chosen))
        if found := needed(rules, lambda run=run: play(run.scenario).result == run.result, chosen, rng):
            clauses = [unnoticed.pop(clause) for clause in found]
            functions = sorted({f"{Path(clause.path).stem}.{clause.function}" for clause in clauses})
            case = corpus.Pinned(functions, to_plain(run.scenario), to_plain(run.result))
            if all(case.id != known.id for path in corpus.files() for known in corpus.read(path)):
                path = corpus.FOLDER / f"{Path(clauses[0].path).stem}.jsonl"
                corpus.write(path, [*corpus.read(path), case])
            memory.noticed |= dict.fromkeys(found, (f"{TEST}[{case.id}]", 0))
    return misses
