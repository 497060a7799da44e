"""A worker that died on another machine leaves a history with a gap: no store is convicted by what is missing."""

from collections.abc import Iterator
from pathlib import Path

import pytest

from swarmproof.judge import INVALID, UNKNOWN, case, judge
from swarmproof.judge.exports import write_export
from swarmproof.judge.files import judge_file
from swarmproof.records.histories.operations import Operation
from swarmproof.records.run_directory import RunDirectory
from tests.judge.damage.dead_worker import run_with_a_gap
from tests.judge.synthetic import simulate, write_run


@pytest.mark.further(keep=1)
@pytest.mark.parametrize("load", [{}, {"unsalvaged_workers": []}, {"lost_workers": ["b"], "unsalvaged_workers": []}])
def test_a_value_that_nobody_wrote_convicts_the_store(tmp_path: Path, load: dict[str, object]) -> None:
    assert judge(run_with_a_gap(tmp_path, load)).check("linearizability").verdict == INVALID


def test_it_does_not_when_a_lost_worker_may_have_written_it(tmp_path: Path) -> None:
    load = {"lost_workers": ["b"], "unsalvaged_workers": ["b"]}
    verdict = judge(run_with_a_gap(tmp_path, load))
    check = verdict.check("linearizability")
    assert (verdict.verdict, check.verdict) == (UNKNOWN, UNKNOWN)
    assert check.evidence["unsalvaged_workers"] == 1
    assert check.counterexample is not None


@pytest.mark.parametrize("unsalvaged", [[], ["b"]], ids=["local", "remote"])
def test_a_tolerated_worker_hides_no_lost_write(tmp_path: Path, unsalvaged: list[str]) -> None:
    facts = {"tolerate": ["lost-workers"], "load": {"lost_workers": ["b"], "unsalvaged_workers": unsalvaged}}
    run = write_run(tmp_path, simulate(3, seconds=1.0), facts=facts)
    with (export := tmp_path / "history.jsonl").open("w") as file:
        write_export(run, file)
    for verdict in judge(run), judge_file(export):
        assert not verdict.harness_problems
        assert {verdict.check(name).verdict for name in ("durability", "linearizability")} == {UNKNOWN}


def test_a_history_that_grows_while_it_is_read_convicts_nobody(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    run, read = run_with_a_gap(tmp_path, {"role": "master", "end_ns": None}), case.user_operations

    def read_and_grow(source: RunDirectory) -> Iterator[Operation]:
        yield from read(source)
        (run.operations_dir / "worker-2.msgpack").touch()

    assert judge(run, write=False).verdict == INVALID
    monkeypatch.setattr(case, "user_operations", read_and_grow)
    assert judge(run, write=False).verdict == UNKNOWN
