"""No command replaces or deletes a stored result without keeping it and saying where."""

import errno
import json
import os
from pathlib import Path

import pytest

from swarmproof.commands.zoo import run as zoo
from swarmproof.judge import judge
from swarmproof.records.run_directory import RunDirectoryError
from swarmproof.report import outcome
from swarmproof.report.conclusion import conclude
from swarmproof.report.text.printer import Printer
from swarmproof.supervisor.api.errors import RunError
from tests.report.cases.stale_read import run_with_stale_read
from tests.stored.figures import execute

RESULT = ("verdict.json", "counterexample.json", "junit.xml", "report.html")


@pytest.fixture
def run(tmp_path):
    """An INVALID run with all its files."""
    run = run_with_stale_read(tmp_path, "linearizable")
    assert judge(run).exit_code == 1
    outcome.write_junit(run)
    outcome.write_html(run)
    outcome.export(run.path, None)
    return run


def files_in(folder):
    return {path.relative_to(folder).as_posix(): path.read_bytes() for path in folder.rglob("*") if path.is_file()}


def says(printed, folder):
    return str(folder) in printed.replace("\n", "")


def full_disk(*_):
    raise OSError(errno.ENOSPC, os.strerror(errno.ENOSPC))


@pytest.mark.parametrize(
    "command",
    [
        "check",
        "check --claims 'no lost writes' --no-store",
        "check --tolerate lag --threshold 'fail_ratio < 1%'",
        "report",
        "export",
    ],
)
def test_an_unchanged_result_makes_no_copy(run, command):
    before = files_in(run.path)
    execute(f"{command} {run.path}")
    assert files_in(run.path) == before
    assert not run.file("earlier").exists()


def test_another_claim_keeps_the_verdict_and_its_counterexample(run):
    before = files_in(run.path)
    code, printed = execute(f"check {run.path} --claims 'no lost writes'")
    assert code == run.read_json("verdict.json")["exit_code"] == 0
    assert files_in(run.file("earlier/1")) == {name: before[name] for name in RESULT[:2]}
    assert says(printed, run.file("earlier/1"))

    code, printed = execute(f"check {run.path} --json")
    assert (code, json.loads(printed)["earlier_result"]) == (1, str(run.file("earlier/2")))
    assert json.loads(run.file("earlier/2/verdict.json").read_bytes())["exit_code"] == 0


def test_the_function_keeps_them_too(run, caplog):
    before = files_in(run.path)
    judge(run, claims="no lost writes")
    assert files_in(run.file("earlier/1")) == {name: before[name] for name in RESULT[:2]}
    assert says(caplog.text, run.file("earlier/1"))


def test_another_result_keeps_the_pages_too(run, monkeypatch):
    run.update_json("run.json", {"claims": "no lost writes"})
    before = files_in(run.path)
    with monkeypatch.context() as patch:
        patch.setattr(outcome, "write_html", full_disk)
        assert execute(f"check {run.path}")[0] == 0
    assert files_in(run.path) == before

    assert execute(f"check {run.path}")[0] == 0
    assert files_in(run.file("earlier/1")) == {name: before[name] for name in RESULT}
    assert b"<failure" not in run.file("junit.xml").read_bytes()
    execute(f"report {run.path}")
    assert not run.file("earlier/2").exists()


@pytest.mark.parametrize(
    ("command", "name"),
    [
        ("report RUN", "report.html"),
        ("report RUN --exports", "requests.csv"),
        ("report RUN --html RUN/report.html", "report.html"),
        ("export RUN", "history.jsonl"),
        ("export RUN -o RUN/counterexample.json", "counterexample.json"),
    ],
)
def test_a_file_that_differs_is_kept(run, command, name):
    run.file(name).write_text("earlier")
    code, printed = execute(command.replace("RUN", str(run.path)))
    (kept,) = run.path.glob(f"earlier/*/{name}")
    assert (code, kept.read_text()) == (0, "earlier")
    assert run.file(name).read_text("utf-8") != "earlier"
    assert says(printed, kept.parent)


@pytest.mark.parametrize("output", [None, "elsewhere.jsonl"])
def test_a_failed_export_leaves_the_earlier_one(run, tmp_path, monkeypatch, output):
    outcome.export(run.path, output and tmp_path / output)
    before = files_in(tmp_path)
    monkeypatch.setattr(outcome, "write_export", lambda _, file: full_disk(file.write("half")))
    with pytest.raises(RunDirectoryError):
        outcome.export(run.path, output and tmp_path / output)
    assert files_in(tmp_path) == before


def test_a_run_keeps_a_result_that_its_directory_had(run, capsys):
    before = files_in(run.path)
    conclude(run, Printer())
    assert files_in(run.file("earlier/1")) == {name: before[name] for name in RESULT}
    assert says(capsys.readouterr().err, run.file("earlier/1"))


def test_the_zoo_keeps_the_run_of_the_same_seed(tmp_path, monkeypatch):
    def refuse(*_, **__):
        raise RunError("no run")

    monkeypatch.setattr(zoo.runner, "run_plan", refuse)
    said = []
    for plan in ("first", "second"):
        zoo.run_scenario(plan, tmp_path / "7", said.append)
    assert files_in(tmp_path) == {"7/plan.toml": b"second", "earlier/1/7/plan.toml": b"first"}
    assert [says(line, Path(tmp_path, "earlier/1")) for line in said] == [True]
