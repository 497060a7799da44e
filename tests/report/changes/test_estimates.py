"""A figure is exact, or marked as an estimate."""

import re
from collections import Counter
from dataclasses import asdict

import numpy as np
import pytest

from swarmproof.records.measurements.histogram import NO_TIMES, Histogram
from swarmproof.records.measurements.latency import FAILED, LatencyRecorder, LatencyStore
from swarmproof.records.measurements.request_names import OTHER_NAMES
from swarmproof.report.changes.cells import grid_of
from swarmproof.report.changes.sentences import changes_text
from swarmproof.report.changes.subjects import Kind
from swarmproof.report.changes.table import change_table
from swarmproof.report.markdown import run_markdown
from swarmproof.report.numbers import ABOUT, AT_LEAST
from swarmproof.report.topics.table import console_table, folding_text
from swarmproof.report.topics.whole_run import whole_run_grid
from tests.report.changes.simulated import FAULT, ZERO, S, run_of, steady
from tests.report.made import render_html


def tasks(seconds, time_us, *, is_sampled=False):
    """Return a delta with 200 runs of a task in each second."""
    times = Histogram.of(np.array([time_us]), np.array([200])).pack()
    rows = [["buy", second, [200, 0, 0, 0], times, "User", "function", NO_TIMES, is_sampled] for second in seconds]
    return LatencyRecorder().take() | {"tasks": rows}


@pytest.mark.parametrize("is_sampled", [True, False])
@pytest.mark.parametrize("faults", [[FAULT], []], ids=["fault", "no fault"])
def test_the_times_of_a_task_are_marked_if_they_are_a_sample(faults, is_sampled):
    contents = run_of(steady("GET /", 0.1), faults=faults)
    contents.latency.add(tasks(range(1000, 1044), 125_000, is_sampled=is_sampled))
    table = contents.changes
    assert {row["name"]: row["is_sampled"] for row in asdict(table)["rows"]} == {"GET /": False, "buy": is_sampled}
    grid = grid_of(table) if faults else whole_run_grid(contents.latency, table)
    marks = {
        (line.name, title, cell.text[0])
        for line in grid.lines
        for title, cells in zip(grid.titles, line.groups, strict=True)
        for cell in cells
        if cell.text.startswith((ABOUT, AT_LEAST))
    }
    expected = {("buy", title, ABOUT) for title in grid.titles if re.match(r"p\d", title)} | {("buy", "max", AT_LEAST)}
    assert marks == (expected if is_sampled else set())
    for text in render_html(contents), *[run_markdown(contents)] * bool(faults):
        assert (f"{AT_LEAST}125 ms" in text, f"{ABOUT} and {AT_LEAST}" in text) == (is_sampled, is_sampled)


def test_tasks_of_the_warm_up_are_in_no_phase_although_they_share_its_last_second():
    store, recorder = LatencyStore(None, ZERO, ZERO + 5 * S), LatencyRecorder()
    store.end_warm_up(ZERO + S // 2)
    store.add(tasks([1000], 629_000, is_sampled=True) | {"warm_up": True})
    recorder.record("GET /", ZERO + S // 2, ZERO + S // 2, ZERO + S // 2 + 125_000_000)
    store.add(recorder.take())
    store.add(tasks([1000], 125_000))
    (task,) = (row for row in change_table(store.measured(), []).rows if row.kind is Kind.TASK)
    assert (task.phases["whole"].count, task.phases["whole"].max_us, task.is_sampled) == (200, 125_000, False)
    assert store.tasks.ends("buy").completed == 400


def test_the_error_ratio_is_that_of_the_counts_and_the_share_during_a_fault_is_an_estimate():
    table = run_of(steady("GET /", 0.01, 0.001, FAILED)).changes
    during = table.rows[0].phases["during"]
    assert (during.count, during.failed, during.error_ratio, during.undiluted_error_ratio) == (52, 48, 48 / 52, 1)
    assert grid_of(table).lines[0].change.startswith(f"{ABOUT}100%")
    assert "about 100%" in changes_text(table, 1)


def test_a_share_is_exact_if_every_request_of_those_seconds_failed():
    table = run_of(steady("GET /", 0.01, 0.001, FAILED, fault=(15, 28))).changes
    assert grid_of(table).lines[0].change.startswith("100%")


@pytest.mark.parametrize(
    ("name", "workers", "is_noted"), [(OTHER_NAMES, 2, True), (OTHER_NAMES, 1, False), ("/", 2, False)]
)
def test_workers_that_fold_names_make_the_rows_lower_bounds(name, workers, is_noted):
    contents = run_of(steady("GET /a", 0.1), steady(f"GET {name}", 0.1))
    contents.latency.by_process = Counter({"master": 0} | {f"worker-{number}": 9 for number in range(workers)})
    note = folding_text(contents.latency)
    assert bool(note) == is_noted
    for text in "\n".join(console_table(contents.latency)), render_html(contents), run_markdown(contents):
        assert note in text
