"""Looks for generated scenarios whose result changes without a clause, and pins them."""

from collections import Counter
from collections.abc import Sequence
from pathlib import Path
from random import Random

from tests.judge.outages.clauses.dropping import Children, needed
from tests.judge.outages.clauses.instrumenting import Clause, Rules
from tests.judge.outages.clauses.trial import Memory
from tests.judge.outages.simulator import corpus
from tests.judge.outages.simulator.generation import generate, generate_unusual
from tests.judge.outages.simulator.play import play
from tests.judge.outages.simulator.properties import violations
from tests.judge.outages.simulator.scenario import to_plain

#: Longer runs would make the corpus expensive.
MAX_REQUESTS = 900
#: A clause that so many scenarios did not need is tried ever more rarely.
PATIENCE = 40
SEEDS_IN_A_CHILD = 3
TEST = "tests/judge/outages/simulator/test_corpus.py::test_a_pinned_scenario_keeps_its_result"


def search(
    rules: Rules, unnoticed: dict[str, Clause], memory: Memory, seeds: Sequence[int], children: Children
) -> Counter[str]:
    """Remove the pinned clauses from `unnoticed`. Return in how many scenarios each other one changed nothing."""
    misses: Counter[str] = Counter()

    def attempt(seed: int) -> tuple[list[str], list[str], corpus.Pinned]:
        """Return the clauses that were dropped, those that changed the result, and the case."""
        rules.drop([])
        rng, run = Random(seed), play((generate_unusual if seed % 2 else generate)(seed))
        case = corpus.Pinned([], to_plain(run.scenario), to_plain(run.result))
        if len(run.log) > MAX_REQUESTS or violations(run):
            return [], [], case
        decisive = [clause for clause in unnoticed if clause in rules.switches]
        # All of them have passed tests, so they start in groups.
        chosen = {clause: misses[clause] + 8 for clause in decisive if rng.random() * misses[clause] < PATIENCE}
        return list(chosen), needed(rules, lambda: play(run.scenario).result == run.result, chosen, rng), case

    parts = (seeds[first : first + SEEDS_IN_A_CHILD] for first in range(0, len(seeds), SEEDS_IN_A_CHILD) if unnoticed)
    for attempts in children.map(lambda part: list(map(attempt, part)), parts):
        for dropped, found, case in attempts:
            misses.update(dropped)
            if clauses := [unnoticed.pop(clause) for clause in found if clause in unnoticed]:
                _pin(case, clauses)
                memory.noticed |= {clause.id: (f"{TEST}[{case.id}]", 0) for clause in clauses}
    return misses


def _pin(case: corpus.Pinned, clauses: list[Clause]) -> None:
    if all(case.id != known.id for path in corpus.files() for known in corpus.read(path)):
        functions = sorted({f"{Path(clause.path).stem}.{clause.function}" for clause in clauses})
        path = corpus.FOLDER / f"{Path(clauses[0].path).stem}.jsonl"
        corpus.write(path, [*corpus.read(path), case._replace(exists_for=functions)])
