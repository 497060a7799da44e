"""A workload from another package, and its runs where it is missing or broken."""

import json
import sys
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any

import pytest

from swarmproof.judge import INVALID, UNKNOWN, VALID, Check, judge, judge_file
from swarmproof.judge.exports import write_export
from swarmproof.records import workloads
from swarmproof.records.histories import history
from swarmproof.records.histories.events import EventLog
from swarmproof.records.histories.operations import OK, HistoryError
from swarmproof.records.run_directory import RunDirectory
from tests.plugins.package.notebook_plugin.checker import NotesChecker
from tests.support.programs import swarmproof
from tests.users.store import small_store

Install = Callable[..., None]


@pytest.fixture
def install(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[Install]:
    def forget() -> None:
        vars(workloads.SPECS).pop("_points", None)
        workloads.SPECS._loaded.clear()
        for cached in (workloads.installed, workloads.needed_methods, history.reads):
            cached.cache_clear()

    def install(reference: str = "tests.workloads.journal:WORKLOAD") -> None:
        info = tmp_path / "site" / "journal-1.dist-info"
        info.mkdir(parents=True)
        (info / "METADATA").write_text("Name: journal\nVersion: 1\n")
        (info / "entry_points.txt").write_text(f"[swarmproof.workloads]\njournal = {reference}\n")
        monkeypatch.syspath_prepend(info.parent)
        monkeypatch.setattr("tests.support.programs.ROOT", f"{Path(__file__).parents[2]}:{info.parent}")
        forget()

    yield install
    forget()


def recorded(root: Path, found: list[int] | None, write: str = "post", read: str = "list") -> RunDirectory:
    run = RunDirectory.create(root, "run")
    log = EventLog(run.events_dir / "w.msgpack", "w")
    for entry in (1, 2):
        log.complete(log.invoke(0, "journal", write, "j", entry), OK)
    if found is not None:
        log.complete(log.invoke(1, "journal", read, "j", node=1, final=True), OK, value=found)
    log.close()
    return run


def exported(run: RunDirectory) -> Path:
    with (path := run.path / "export.jsonl").open("w") as file:
        write_export(run, file)
    return path


@pytest.mark.parametrize(("found", "expected"), [([1, 2], VALID), ([2], INVALID), (None, UNKNOWN)])
def test_run_and_export_agree(install: Install, tmp_path: Path, found: Any, expected: str) -> None:
    install()
    run = recorded(tmp_path, found)
    for verdict in (judge(run), judge_file(exported(run))):
        assert [(one.claim, one.verdict) for one in verdict.claimed] == [("complete journal", expected)]


@pytest.mark.parametrize("reference", [None, "no_such_module:WORKLOAD"])
def test_a_missing_workload_is_never_valid(install: Install, tmp_path: Path, reference: str | None) -> None:
    if reference:
        install(reference)
    run = recorded(tmp_path, [1, 2], "add", "read")  # a valid history of a set
    path = exported(run)
    for verdict in (judge(run), judge_file(path)):
        assert verdict.verdict == verdict.check("journal").verdict == UNKNOWN
    with pytest.raises(HistoryError, match="journal"):
        judge_file(path, initial="0")


@pytest.mark.parametrize(
    "check",
    [
        lambda *_: [],
        lambda *_: 1 / 0,
        lambda *_: [Check("journal", "fine", "")],
        lambda *_: [Check("another", VALID, "")],
        lambda *_: [Check("journal", VALID, "without a final read")],
    ],
)
def test_a_faulty_checker_establishes_nothing(
    install: Install, tmp_path: Path, monkeypatch: pytest.MonkeyPatch, check: Any
) -> None:
    install()
    monkeypatch.setattr(NotesChecker, "check", check)
    verdict = judge(recorded(tmp_path, None), claims="no lost writes")
    assert verdict.verdict == verdict.claimed[0].verdict == UNKNOWN


@pytest.mark.extended
def test_a_plan_runs_it_and_counts_its_losses(install: Install, tmp_path: Path) -> None:
    install()
    (tmp_path / "plan.toml").write_text(
        'claims = "complete journal"\n[[target]]\nkind = "command"\n'
        f'command = ["{sys.executable}", "{small_store.__file__}", "{{port}}"]\n'
        f'[load]\nlocustfile = "{Path(__file__).parent}/journal/locustfile.py"\n'
        'users = 1\nrate = 50\nrun_time = "2s"\noptions = { workload = "journal" }\n'
    )
    done = swarmproof("run", "plan.toml", directory=tmp_path)
    assert done.returncode == 1, done.stdout + done.stderr
    run = tmp_path / "runs" / "latest"
    verdict = json.loads((run / "verdict.json").read_text())
    assert (verdict["losses"]["lost"], verdict["claimed"][0]["workload"]) == (2, "journal")
    assert "acknowledged posts" in (run / "report.html").read_text()
