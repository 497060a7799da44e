"""The benchmark of a long run, and the progress that is shown while one is read."""

import io
import subprocess
import sys
from pathlib import Path

import pytest
from rich.console import Console

from benchmarks.long_run import generate
from swarmproof.judge import judge
from swarmproof.report.text import progress_bar
from swarmproof.report.text.printer import Printer
from tests.support.processes import ROOT


@pytest.mark.further
@pytest.mark.parametrize("is_terminal", [False, True])
@pytest.mark.parametrize("is_long", [False, True])
def test_only_a_long_run_shows_progress(
    is_terminal: bool, is_long: bool, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    failed = generate(tmp_path, 70, 200, workers=2)
    monkeypatch.setenv("TERM", "xterm")
    if is_long:
        monkeypatch.setattr(progress_bar, "LONG_BYTES", 1_000)
    printer, shown = Printer(), io.StringIO()
    printer.err = Console(file=shown, force_terminal=is_terminal)
    with progress_bar.progress_bar([tmp_path], printer):
        liveness = judge(tmp_path).check("liveness")
    assert sum(row["failed"] for row in liveness.evidence["requests"]) == failed == 1_000
    assert bool(shown.getvalue()) is is_long
    assert ("50%" in shown.getvalue()) is (is_long and is_terminal)


@pytest.mark.extended
@pytest.mark.timeout(1800)  # the budget is in CPU time, and other jobs may share the cores
def test_the_report_of_ten_hours_is_within_its_budget() -> None:
    command = [sys.executable, "-m", "benchmarks.long_run", "--steps", "outages", "check", "report"]
    assert subprocess.run(command, cwd=ROOT, check=False).returncode == 0
