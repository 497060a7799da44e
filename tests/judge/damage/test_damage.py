"""A healthy run is a plain VALID, and no damaged copy of it is."""

from itertools import cycle, product
from pathlib import Path
from random import Random
from typing import Any

import pytest

from swarmproof.judge import judge, judge_file
from swarmproof.records.run_directory import RunDirectory
from swarmproof.records.workloads import installed
from swarmproof.report.outcome import export
from swarmproof.report.reading import read_contents
from swarmproof.report.result import result_of
from swarmproof.report.stored_verdict import StoredVerdict
from swarmproof.supervisor.plan.schema import TARGET_KINDS
from tests.judge.damage import damages, runs
from tests.judge.damage.damaged_copies import copies
from tests.judge.damage.runs import Real, run_real
from tests.support.truth.entries import WORKLOADS

#: Each kind of target with one workload, and each workload with several kinds.
PAIRS = list(zip(cycle(runs.SIMULATED), runs.KINDS))
SIMULATED = [
    *(pytest.param(*pair, 0) for pair in PAIRS),
    *(pytest.param(*pair, 1, marks=pytest.mark.extended) for pair in PAIRS),
]
REAL = [
    *(pytest.param(one, marks=pytest.mark.slow if one in runs.SAMPLE else pytest.mark.extended) for one in runs.REAL),
    *(pytest.param(one, marks=pytest.mark.stores) for one in runs.OF_STORES),
]
#: Other runs have the same kinds of file, and get a sample of the damages.
WITH_EVERY_DAMAGE = ("ledger-run", "list-append-run", "resource-master")
#: These workloads end without a read.
WITHOUT_FINAL_READS = ("lock", runs.REQUESTS)
OF_FINAL_READS = {damages.drop_entry, damages.alter_entry, damages.fail_final_read}


def is_plain_valid(verdict: dict[str, Any]) -> bool:
    result = result_of(StoredVerdict.from_json(verdict))
    return (result.exit_code, result.colour) == (0, "valid")


def damage_contents(run: Path, random: Random) -> set[damages.Damage]:
    """Try each damage with a renewed list of files, so that only its own rule can notice it. Returns those tried."""
    tried, passed = set(), []
    for damage, copy in zip(damages.OF_CONTENTS, copies(run), strict=False):
        if done := damage(copy, random):
            tried.add(damage)
            runs.list_files(copy)
            verdict = judge(copy, write=False).to_json()
            assert "records" not in [check["name"] for check in verdict["checks"]]
            passed += [f"{damage.__name__}: {done}"] if is_plain_valid(verdict) else []
    assert not passed
    return tried


def damage_files(run: Path, random: Random, *, most: int | None = None) -> None:
    """Cut or delete each file, edit run.json, and try `most` further damages. Each must give UNKNOWN."""
    names = [path.relative_to(run) for path in damages.record_files(run)]
    trials = [(name, random.choice((damages.cut, damages.delete))) for name in names]
    trials.append((Path("run.json"), damages.edit_value))
    others = [one for one in product(names, damages.OF_FILES) if one not in trials]
    trials += random.sample(others, len(others) if most is None else most)
    for (name, damage), copy in zip(trials, copies(run), strict=False):
        if done := damage(copy / name, random):
            verdict = judge(copy, write=False).to_json()
            assert verdict["exit_code"] == 2, (name, done, verdict["summary"])
            assert "damaged records" in {one["kind"] for one in verdict["observations"]}, (name, done)
            assert not verdict.get("losses", {}).get("lost"), (name, done)
            if most is None or random.random() < 0.1:
                assert read_contents(RunDirectory(copy)).result.exit_code == 2, (name, done)
                exported = export(copy, run.with_name("export.jsonl"))[1]
                assert exported
                assert judge_file(exported).exit_code == 2, (name, done)


def test_every_workload_and_kind_of_target_has_a_healthy_run() -> None:
    on_each_push = {*(workload for workload, _ in PAIRS), *(one.workload for one in runs.SAMPLE)}
    assert on_each_push == {*installed(), runs.REQUESTS}
    assert {kind for _, kind in PAIRS} == set(TARGET_KINDS)


@pytest.mark.extended
@pytest.mark.parametrize(("workload", "kind", "seed"), SIMULATED)
def test_simulated_run(tmp_path: Path, workload: str, kind: str, seed: int) -> None:
    random = Random(f"{workload} {kind} {seed}")
    claim = random.choice([None, *(WORKLOADS[workload].decides if workload in WORKLOADS else ())])
    run = runs.simulated_run(tmp_path / "run", workload, kind, seed, claim)
    verdict = judge(run).to_json()
    assert is_plain_valid(verdict), verdict["summary"]
    damage_files(run, random, most=4 if seed else 1)
    untried = set(damages.OF_CONTENTS) - damage_contents(run, random)
    assert untried - {damages.alter_value} == (OF_FINAL_READS if workload in WITHOUT_FINAL_READS else set())


@pytest.mark.extended
@pytest.mark.parametrize("real", REAL, ids=str)
def test_real_run(tmp_path: Path, real: Real) -> None:
    code, run = run_real(real, tmp_path)
    assert code == 0
    verdict = judge(next(copies(run)), write=False).to_json()  # after everything has exited, and elsewhere
    assert is_plain_valid(verdict), verdict["summary"]
    random = Random(str(real))
    damage_files(run, random, most=None if str(real) in WITH_EVERY_DAMAGE else 4)
    tried = damage_contents(run, random)
    assert (damages.remove_successes in tried) == (real.run_time_s > 10)
    assert (damages.alter_value in tried) == (real.workload in (runs.VALUES, runs.RESOURCE))
    assert damages.drop_entry in tried or real.workload in (*WITHOUT_FINAL_READS, "queue")
