"""A history gets the same verdict in parts as at once, and its temporary files never have a name."""

import io
import os
import subprocess
import sys
import tempfile
from collections import Counter
from pathlib import Path

import pytest

from swarmproof.judge.case import Case
from swarmproof.judge.data.older_data import older_data
from swarmproof.judge.exports import write_export
from swarmproof.judge.files import judge_file
from swarmproof.judge.history import NONE, History, read_history
from swarmproof.judge.judging import check_history, judge, verdict_of
from swarmproof.judge.parts import divided_history
from swarmproof.judge.parts.divided_history import OPERATION_BYTES, DividedHistory, read_in_parts
from swarmproof.records.histories.operations import HistoryError, Operation
from swarmproof.records.histories.spool import Spool
from tests.judge.parts.random_runs import random_run
from tests.judge.synthetic import fault, simulate, write_run


def limit_parts(monkeypatch: pytest.MonkeyPatch, operations: int) -> None:
    monkeypatch.setattr(divided_history, "PART_BYTES", operations * OPERATION_BYTES)


@pytest.mark.parametrize(
    "seeds", [range(40), pytest.param(range(40, 400), marks=pytest.mark.extended)], ids=["few", "many"]
)
def test_parts_give_the_same_verdict_as_the_whole(seeds: range, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.delattr(DividedHistory, "whole")  # no check may load all parts at once
    seen: Counter[str] = Counter()
    for seed in seeds:
        run = random_run(seed)
        limit_parts(monkeypatch, (3, 12, 25)[seed % 3])
        whole, divided = (
            Case(read(run.operations, **run.reading), **run.circumstances) for read in (read_history, read_in_parts)
        )
        expected = verdict_of(whole)
        assert verdict_of(divided).to_json() == expected.to_json(), seed
        assert older_data(divided.divided, {}, ["mark"]) == older_data(whole.divided, {}, ["mark"]), seed
        if len(divided.divided.parts) > 1:
            seen.update(f"{check.name} {check.verdict}" for check in expected.checks)
    for name in ("durability", "linearizability", "sequential", "values", "duplicates"):
        assert seen[f"{name} valid"], name
        assert seen[f"{name} invalid"], name


def test_the_parts_can_be_joined_again(monkeypatch: pytest.MonkeyPatch) -> None:
    def contents(history: History) -> list[object]:
        values = [NONE if version == NONE else history.values[version] for version in [*history.wrote, *history.before]]
        columns = [column.tolist() for column in (history.id, history.key, history.session, history.refused_matches)]
        return [history.keys, history.refused_cas, values, *columns]

    limit_parts(monkeypatch, 10)
    for seed in range(5):
        operations = random_run(seed).operations
        operations[-1].node = 1 << 40
        case = Case(read_in_parts(operations, sessions=True))
        assert contents(case.history) == contents(read_history(operations, sessions=True))
        assert case.outline.node.tolist() == [op.node for op in operations]


def test_long_values_make_parts_shorter(monkeypatch: pytest.MonkeyPatch) -> None:
    limit_parts(monkeypatch, 100)
    for size, parts in ((1, 1), (100 * OPERATION_BYTES, 8)):
        assert len(read_in_parts(Operation(key, 0, "put", str(key), "v" * size) for key in range(8)).parts) == parts


@pytest.mark.parametrize("is_lossy", [False, True])
def test_a_read_only_run_and_its_export_are_judged_in_parts(
    is_lossy: bool, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    history = simulate(clients=3, seconds=6, kills_s=(1.0,), pause_s=0.02)
    for op in history:
        op.out = None if is_lossy and op.final else op.out
    run = write_run(tmp_path, history, faults=[fault(1, 1.0, 0)], start_ns=0)
    expected = judge(run, write=False)
    assert expected.verdict == ("invalid" if is_lossy else "valid")
    limit_parts(monkeypatch, 200)
    monkeypatch.delattr(DividedHistory, "whole")
    modes = {path: path.stat().st_mode for path in (run.path, *run.path.rglob("*"))}
    try:
        for path, mode in modes.items():
            path.chmod(mode & ~0o222)
        assert judge(run, write=False).to_json()["checks"] == expected.to_json()["checks"]
        write_export(run, export := io.StringIO())
    finally:
        for path, mode in modes.items():
            path.chmod(mode)
    assert {run.path, *run.path.rglob("*")} == set(modes)
    (tmp_path / "export.jsonl").write_text(export.getvalue())
    exported = judge_file(tmp_path / "export.jsonl")
    assert (exported.verdict, exported.invalid_keys) == (expected.verdict, expected.invalid_keys)


def test_only_a_long_history_needs_temporary_space(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(tempfile, "TemporaryFile", lambda: Path("/dev/full").open("w+b"))  # noqa: SIM115
    history = simulate(seconds=0.1, kills_s=())
    assert check_history(history).verdict == "valid"
    limit_parts(monkeypatch, 10)
    with pytest.raises(HistoryError, match="TMPDIR"):
        check_history(history)


def test_a_killed_process_leaves_no_file(tmp_path: Path) -> None:
    code = f"from {Spool.__module__} import Spool; s = Spool(); s.append(1); s.append(2); input('ready\\n')"
    environment = os.environ | {"TMPDIR": str(tmp_path)}
    with subprocess.Popen(
        [sys.executable, "-c", code], stdin=subprocess.PIPE, stdout=subprocess.PIPE, env=environment
    ) as process:
        assert process.stdout.readline() == b"ready\n"
        assert any(link.readlink().parent == tmp_path for link in Path(f"/proc/{process.pid}/fd").iterdir())
        process.kill()
    assert not list(tmp_path.iterdir())
