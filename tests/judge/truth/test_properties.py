"""Seeded properties: what must not change a verdict."""

import random
from collections.abc import Callable
from functools import cache
from pathlib import Path
from typing import Any

import pytest

from swarmproof.judge import judge, judge_file
from swarmproof.report.outcome import export
from tests.support.truth import store
from tests.support.truth.entries import WORKLOADS
from tests.support.truth.expected import INVALID, allowed_verdicts
from tests.support.truth.simulation import TICK_NS, Simulation, write_run

#: Names that the product uses itself, or could mistake for its own.
TARGETS = ("n1", "n7", "raft", "postgres", "store", "system", "shop.eu-1")
PREFIXES = ("kv ", "queue ", "GET /", "connect ", "n1", "swarmproof-probe", "final", "ü <b>, ", "")
CASES = [
    *(pytest.param(one, 0, marks=() if one == store.LOSES else pytest.mark.further) for one in store.BEHAVIOURS),
    *(pytest.param(one, 1, marks=pytest.mark.extended) for one in (store.HEALTHY, store.LOSES)),
]

pytestmark = [pytest.mark.parametrize(("behaviour", "seed"), CASES), pytest.mark.parametrize("workload", WORKLOADS)]


@pytest.fixture
def chance(seed: int, workload: str, behaviour: str) -> random.Random:
    return random.Random(f"{seed} {workload} {behaviour}")


@pytest.fixture
def claim(chance: random.Random, workload: str) -> str | None:
    return chance.choice([None, *WORKLOADS[workload].decides])


def renaming(chance: random.Random) -> Callable[[str], str]:
    return cache(lambda _: f"{chance.choice(PREFIXES)}{chance.getrandbits(32)}")


def findings(run: Path) -> dict[str, Any]:
    verdict = judge(run, write=False).to_json()
    checks = {check["name"]: check["verdict"] for check in verdict["checks"]}
    return {"verdict": verdict["verdict"], "losses": verdict.get("losses"), **checks}


@pytest.mark.further
def test_renaming_changes_no_verdict(
    tmp_path: Path, chance: random.Random, *, seed: int, workload: str, behaviour: str, claim: str | None
) -> None:
    plain = write_run(tmp_path / "plain", Simulation(workload, behaviour, seed), claim=claim)
    other = Simulation(workload, behaviour, seed, keys=renaming(chance), names=renaming(chance))
    assert findings(write_run(tmp_path / "other", other, claim=claim, target=chance.choice(TARGETS))) == findings(plain)


@pytest.mark.further
def test_unrelated_operations_neither_hide_nor_make_a_violation(
    tmp_path: Path, chance: random.Random, *, seed: int, workload: str, behaviour: str, claim: str | None
) -> None:
    simulation = Simulation(workload, behaviour, seed)
    # A run has one bank. Odd seeds add more operations than any search can afford.
    others = {workload, chance.choice([*WORKLOADS, "requests"])} - ({workload} & {"bank"}) or {"keys"}
    tick_ns = TICK_NS // 12 if seed % 2 else TICK_NS
    unrelated = [
        Simulation(other, store.HEALTHY, seed + 1, f"{other}/{{}}".format, "{} elsewhere".format, tick_ns)
        for other in sorted(others)
    ]
    verdict = judge(write_run(tmp_path, simulation, *unrelated, claim=claim), write=False)
    is_violated = allowed_verdicts(simulation.truth, workload, claim) == {INVALID}
    assert (verdict.verdict == INVALID) == is_violated, (claim, others, verdict.summary)


@pytest.mark.further(keep=1)
def test_export_and_check_give_the_verdict_of_the_run(
    tmp_path: Path, seed: int, workload: str, behaviour: str, claim: str | None
) -> None:
    run = write_run(tmp_path, Simulation(workload, behaviour, seed), claim=claim, kind="raft")
    export(run, tmp_path / "history.jsonl")
    of_run, of_file = judge(run, write=False), judge_file(tmp_path / "history.jsonl", claims=claim)
    assert of_file.verdict == of_run.verdict, (claim, of_file.summary)
    assert of_file.to_json().get("losses") == of_run.to_json().get("losses")
