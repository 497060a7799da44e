"""A verdict is told whatever cannot be written: on a full disk, in an archive that is read-only."""

import errno
import os
import resource
import sys
from collections.abc import Callable
from pathlib import Path

import pytest

from swarmproof.records import run_directory
from swarmproof.records.histories.operations import OperationLog
from swarmproof.records.run_directory import JUNIT_XML, REPORT_HTML, VERDICT_JSON, RunDirectory
from swarmproof.report.conclusion import judge_and_publish
from swarmproof.report.outcome import check_path
from swarmproof.report.text.printer import Printer
from tests.support.processes import ROOT
from tests.support.programs import SWARMPROOF_CLI

FULL = OSError(errno.ENOSPC, os.strerror(errno.ENOSPC))


def a_run(tmp_path: Path, *, read: str) -> RunDirectory:
    """One key was written with "a"; `read` is what a later read gave."""
    run = RunDirectory.create(tmp_path, "run")
    log = OperationLog(run.operations_dir / "users.msgpack", "users")
    log.complete(log.invoke(1, "put", "k", "a"), "ok", version=1)
    log.complete(log.invoke(1, "get", "k"), "ok", out=read, version=1)
    log.close()
    return run


@pytest.fixture
def full_disk(monkeypatch: pytest.MonkeyPatch) -> Callable[[str], None]:
    """From now on files whose names end like this cannot be written."""

    def fill(ending: str) -> None:
        write = run_directory.write_atomically

        def refuse(path: Path, text: str) -> None:
            if path.name.endswith(ending):
                raise FULL
            write(path, text)

        for module in list(sys.modules.values()):
            if getattr(module, "write_atomically", None) is write:
                monkeypatch.setattr(module, "write_atomically", refuse)

    return fill


@pytest.mark.further(keep=1)
@pytest.mark.parametrize(("ending", "unwritten"), [("", VERDICT_JSON), (".html", REPORT_HTML), (".xml", JUNIT_XML)])
def test_what_is_proven_outranks_what_cannot_be_written(
    ending: str, unwritten: str, tmp_path: Path, full_disk: Callable[[str], None], capsys: pytest.CaptureFixture[str]
) -> None:
    full_disk(ending)
    for read, code in (("b", 1), ("a", 3)):
        run = a_run(tmp_path, read=read)
        assert judge_and_publish(run, Printer(), ()).exit_code == code
        said = capsys.readouterr()
        assert ("verdict INVALID" in said.out) == (read == "b")
        assert f"error: cannot write {unwritten} into {run.path}: No space left on device" in said.err


@pytest.mark.parametrize(("read", "code"), [("b", 1), ("a", 0)])
def test_check_judges_what_it_may_only_read(
    read: str, code: int, tmp_path: Path, full_disk: Callable[[str], None], capsys: pytest.CaptureFixture[str]
) -> None:
    run = a_run(tmp_path, read=read)
    writable = check_path(run.path, Printer())
    assert "warning" not in capsys.readouterr().err
    full_disk("")
    assert check_path(run.path, Printer()) == writable
    assert (writable == 1) == (code == 1)
    assert f"warning: cannot write {VERDICT_JSON} into {run.path}: No space left" in capsys.readouterr().err


@pytest.mark.extended
def test_a_lie_is_told_though_the_report_has_no_room(tmp_path: Path) -> None:
    plan = tmp_path / "plan.toml"
    plan.write_text(
        '[[target]]\nkind = "envelope"\narguments = ["--bug", "wrong-version"]\n'
        '[load]\nlocustfile = "envelope"\nusers = 2\nrun_time = "2s"\noptions = { timeout = 1 }\n'
    )
    most_bytes = 1_000_000  # of one file: report.html holds a library of charts
    done = SWARMPROOF_CLI.run(
        "run",
        str(plan),
        cwd=tmp_path,
        env={**os.environ, "PYTHONPATH": str(ROOT), "SWARMPROOF_ZOO": "1"},
        preexec_fn=lambda: resource.setrlimit(resource.RLIMIT_FSIZE, (most_bytes, most_bytes)),
        timeout=90,
    )
    assert done.returncode == 1, done.stdout + done.stderr
    assert "verdict INVALID" in done.stdout
    assert "error: cannot write report.html into runs/" in done.stderr
    assert "Traceback" not in done.stderr
