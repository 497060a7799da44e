"""Every way of running Locust leaves the same run directory, and its figures are complete."""

import csv
import json
import re
import signal
import time
from pathlib import Path

import pytest

from swarmproof.records.histories.operations import read_operations
from swarmproof.records.measurements.latency import LatencyStore, clock_of_run
from swarmproof.records.measurements.latency.merged_file import MergedLatency
from swarmproof.records.measurements.violations import read_violations
from swarmproof.records.run.progress import ProgressReader
from swarmproof.records.run_directory import LATENCY_HLOG, REQUESTS_CSV, REQUESTS_JSON, RUN_JSON, RunDirectory
from swarmproof.report.numbers import count
from tests.load.process.clockwork_runs import PLAIN, SCENARIO, run_locust
from tests.records.measurements.hlog_reading import read_hlog
from tests.support.real_runs import RealRun

END_DEADLINE_S = 60.0


def run_ticks(folder: Path, ticks: int, users: int = 1, **env: str) -> tuple[int, str]:
    with RealRun(folder, env=env) as live:
        live.start(SCENARIO, users=users, **PLAIN)
        live.after(ticks, live.requests)
        result = live.stop()
    return result.returncode, result.console


def locust_count(output: str) -> int:
    """How many requests Locust itself counted."""
    match = re.search(r"Aggregated\s+(\d+)", output)
    assert match, output
    return int(match[1])


@pytest.mark.extended
def test_a_standalone_run_leaves_everything_in_a_run_directory(tmp_path: Path) -> None:
    code, output = run_ticks(tmp_path, 1000, users=3)
    assert code == 0, output
    run = RunDirectory.open(tmp_path / "runs" / "latest")
    summary = LatencyStore.load(run).summary("clock tick")
    assert summary.count == locust_count(output) > 0
    assert summary.min_us >= 2000
    assert read_hlog(run.file(LATENCY_HLOG))["clock_tick"].total == summary.count
    rows = list(csv.DictReader(run.file(REQUESTS_CSV).open()))
    assert {row["count"] for row in rows} == {str(summary.count)}
    values = json.loads(run.file(REQUESTS_JSON).read_text())
    assert [(value["time"], value["count"]) for value in values] == [
        ("response", summary.count),
        ("service", summary.count),
    ]
    assert values[0]["p9999_us"] == summary.p9999_us
    operations = list(read_operations(run))
    assert sum(operation.status == "ok" for operation in operations) == summary.count
    load = json.loads(run.file(RUN_JSON).read_text())["load"]
    assert (load["locustfile"], load["users"], load["role"]) == ("clockwork", 3, "standalone")
    assert load["end_ns"] - load["start_ns"] >= 2_000_000_000
    assert values[0]["rate"] == pytest.approx(summary.count * 1e9 / (load["end_ns"] - load["start_ns"]))
    lines = ProgressReader(run).read_new()
    assert lines[-1]["count"] == summary.count
    assert re.search(rf"^clock tick +{count(summary.count)} ", output, re.MULTILINE), output
    assert "swarmproof check" in output


@pytest.mark.extended
def test_run_dir_is_used_as_given_and_the_supervisor_is_not_talked_over(tmp_path: Path) -> None:
    code, output = run_locust(tmp_path, "-u", "1", "-t", "1s", "--run-dir", str(tmp_path / "mine"))
    assert code == 0, output
    assert LatencyStore.load(RunDirectory.open(tmp_path / "mine")).operations() == ["clock tick"]
    assert "swarmproof check" not in output


@pytest.mark.extended
def test_a_run_directory_that_cannot_be_made_ends_the_run_with_one_sentence_and_exit_3(tmp_path: Path) -> None:
    (tmp_path / "runs").write_text("a file where the folder should be")
    code, output = run_locust(tmp_path, "-u", "1", "-t", "1s")
    assert code == 3, output
    assert "cannot create a run directory" in output
    assert "Traceback" not in output


@pytest.mark.extended
def test_a_failed_check_makes_locusts_exit_code_non_zero(tmp_path: Path) -> None:
    code, output = run_ticks(tmp_path, 1, CLOCKWORK_VIOLATES="1")
    assert code == 1, output
    counts, _ = read_violations(RunDirectory.open(tmp_path / "runs" / "latest"))
    assert sum(counts.values()) > 0
    assert "reply   payload mismatch: " in output


@pytest.mark.extended
@pytest.mark.parametrize("shared_disk", [True, False], ids=["one-machine", "no-shared-disk"])
def test_master_and_workers_leave_one_complete_run_directory(tmp_path: Path, shared_disk: bool) -> None:
    master_folder, worker_folder = tmp_path / "master", tmp_path / "workers"
    master_folder.mkdir()
    worker_folder.mkdir()
    environment = {} if shared_disk else {"CLOCKWORK_NO_SHARED_DISK": "1"}
    with RealRun(master_folder) as live:
        live.start(SCENARIO, users=4, expect_workers=2, **PLAIN)
        for _ in range(2):
            live.add_worker(
                SCENARIO, env={"TMPDIR": str(worker_folder), **environment}, prefix=["env", "-C", str(worker_folder)]
            )
        live.after(1500, live.requests)
        result = live.stop()
    assert result.returncode == 0
    output = result.console
    run = RunDirectory.open(master_folder / "runs" / "latest")
    summary = LatencyStore.load(run).summary("clock tick")
    assert summary.count == locust_count(output) > 0
    assert sum(operation.status == "ok" for operation in read_operations(run)) == summary.count
    assert len(list(run.operations_dir.iterdir())) == 2
    assert read_hlog(run.file(LATENCY_HLOG))["clock_tick"].total == summary.count
    assert list(worker_folder.iterdir()) == []  # nothing is left in a worker's temporary folder
    merged = MergedLatency(run, clock_of_run(run) or [], list(run.latency_dir.iterdir()))
    assert sum(covered.requests for covered in merged.coverage.values()) >= summary.count


@pytest.mark.extended
def test_a_killed_worker_is_named_lost_and_what_it_sent_is_in_the_history(tmp_path: Path) -> None:
    latest = tmp_path / "runs" / "latest"
    with RealRun(tmp_path) as live:
        live.start(SCENARIO, "--enable-rebalancing", users=4, expect_workers=2, **PLAIN)
        first, _ = (live.add_worker(SCENARIO) for _ in range(2))
        live.wait_for(lambda: sum(bool(path.stat().st_size) for path in latest.glob("latency/*")) == 2, "both records")
        first.kill()
        progress = ProgressReader(live.directory)
        live.wait_for(lambda: any(line["lost_workers"] for line in progress.read_new()), "the loss")
        output = live.stop().console
    run = RunDirectory.open(latest)
    load = json.loads(run.file(RUN_JSON).read_text())["load"]
    assert len(load["lost_workers"]) == 1, output
    assert load["unreported_requests"] == 0
    assert locust_count(output) == LatencyStore.load(run).summary("clock tick").count
    assert load["unsalvaged_requests_about"] == 0
    assert "one worker was lost: " in output
    processes = {operation.process for operation in read_operations(run)}
    assert len(processes) == 2
    assert load["lost_workers"][0] in output


@pytest.mark.extended
@pytest.mark.parametrize("number", [signal.SIGTERM, signal.SIGINT])
def test_a_run_that_is_interrupted_is_complete_up_to_there(tmp_path: Path, number: signal.Signals) -> None:
    with RealRun(tmp_path) as live:
        live.start(SCENARIO, "-t", "1h", users=2, **PLAIN)
        live.after(500, live.requests)
        begin = time.monotonic()
        output = live.stop(number).console
        assert time.monotonic() - begin < END_DEADLINE_S
    run = RunDirectory.open(tmp_path / "runs" / "latest")
    assert LatencyStore.load(run).summary("clock tick").count == locust_count(output)
    assert run.file(LATENCY_HLOG).exists()
