"""Locust's own HTML report has our percentiles, faults and verdict behind its own tables."""

import time
from pathlib import Path

import pytest

from swarmproof.records.measurements.latency import LatencyStore
from swarmproof.records.run.faults import FaultRecord, append_fault
from swarmproof.records.run_directory import RunDirectory
from swarmproof.report.pages.locust_sections import locust_sections
from tests.locustfiles.runs import run_locust
from tests.report import made
from tests.support.processes import ServerProcess


@pytest.mark.extended
def test_locusts_report_of_a_run_has_our_percentiles(tmp_path: Path) -> None:
    report = tmp_path / "report.html"
    with ServerProcess("envelope") as server:
        done = run_locust("envelope", tmp_path, "--host", f"tcp://127.0.0.1:{server.port}", "--html", str(report))
    assert done.exit_code == 0, done.log
    page = report.read_text()
    assert page.count('<div id="root"></div>') == 1
    assert page.index('<div id="root"></div>') < page.index("<h2>Response times</h2>")
    assert "<td>envelope echo</td>" in page
    assert ">p50</button>" in page
    assert "`swarmproof check" in page
    assert "missing from the HTML report" not in done.log


@pytest.mark.further
def test_faults_and_verdict_are_told_when_there_are_any(valid: RunDirectory) -> None:
    text = locust_sections(LatencyStore.load(valid), valid, "dark")
    assert ">4.0\u00a0s</td><td>kill</td><td>n1</td>" in text
    assert ">0.41 s</td>" in text
    assert "VALID: linearizable" in text
    assert "#121212" in text


@pytest.mark.extended
def test_names_of_others_stay_text(tmp_path: Path) -> None:
    run = made.valid_run(tmp_path)
    append_fault(run, FaultRecord(9, "kill", "<script>", chosen="<script>", requested_ns=time.monotonic_ns()))
    text = locust_sections(LatencyStore.load(run), run, "light")
    assert "<td>&lt;script&gt;</td>" in text
    assert text.count("<script>") == 1  # it sorts the tables


@pytest.mark.extended
def test_nothing_recorded_adds_nothing_and_half_a_run_no_error(tmp_path: Path, half_there: list[RunDirectory]) -> None:
    assert locust_sections(LatencyStore(), None, "light") == ""
    for run in half_there:
        store = LatencyStore.load(run, lambda _: None)
        assert isinstance(locust_sections(store, run, "light"), str)


@pytest.fixture(scope="module")
def valid(tmp_path_factory: pytest.TempPathFactory) -> RunDirectory:
    return made.valid_run(tmp_path_factory.mktemp("valid"))


@pytest.fixture
def half_there(tmp_path: Path) -> list[RunDirectory]:
    return made.half_there_runs(tmp_path)
