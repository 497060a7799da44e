"""hops.jsonl stays small, keeps its figures, and never stops a report."""

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from swarmproof.records import hops as record
from swarmproof.records.hops import HOPS_JSONL, HopLog, HopRecord, HopRow, ServiceLayout, read_hops
from swarmproof.records.run.traffic import UNIDENTIFIED
from swarmproof.records.run_directory import RunDirectory
from swarmproof.report.hops.figures import HopComparison, HopMeans
from tests.report.hops.sketches import BEGIN_S, PERIOD, S, calls, hop, record_of

APP = hop("load>app")


def test_a_long_run_has_few_rows_with_the_same_means_and_keeps_its_storm(tmp_path, monkeypatch):
    monkeypatch.setattr(record, "MAX_ROWS", 900)
    run, storm = RunDirectory.create(tmp_path, "long"), range(1500, 1510)
    log = HopLog(run, ServiceLayout({"app": "command"}))
    rows = [HopRow(at * S, (at + 1) * S, {APP: calls(20, 30 if at in storm else 0.1)}) for at in range(4000)]
    for row in rows:
        log.append(row)
    stored = read_hops(run).rows
    assert len(stored) < 900
    assert [row.begin_ns for row in stored[1:]] == [row.end_ns for row in stored[:-1]]
    assert HopMeans(stored)[APP].unanswered == pytest.approx(HopMeans(rows)[APP].unanswered, rel=0.001)
    assert max(row.hops[APP].unanswered for row in stored) == 600
    assert {row.length_s for row in stored[-300:]} == {1}


@settings(max_examples=40, deadline=None, derandomize=True)
@given(st.integers(0, 400), st.binary(max_size=6))
def test_a_damaged_file_raises_nothing(tmp_path_factory, place, garbage):
    run = RunDirectory.create(tmp_path_factory.mktemp("hops"), "damaged")
    HopLog(run, ServiceLayout({"app": "command"})).append(HopRow(0, S, {APP: calls(20, 0.1)}))
    data = run.file(HOPS_JSONL).read_bytes()
    run.file(HOPS_JSONL).write_bytes(data[:place] + garbage + data[place + 1 :])
    found = read_hops(run)
    assert bool(found.layout.unavailable) <= (not found.rows)


def test_rows_that_a_full_disk_has_ended_are_not_taken_for_the_whole_load(tmp_path):
    run = RunDirectory(tmp_path)
    log, row = HopLog(run, ServiceLayout({"app": "command"})), HopRow(0, S, {APP: calls(20, 0.1)})
    log.append(row)
    run.file(HOPS_JSONL).unlink()
    run.file(HOPS_JSONL).symlink_to("/dev/full")
    log.append(row)
    log.append(row)
    record = read_hops(run)
    assert (bool(record.layout.unavailable), record.rows) == (True, [])


@pytest.mark.parametrize(
    ("seen", "planned", "callers"),
    [
        ({}, ["nginx"], {"nginx"}),
        ({}, [], {UNIDENTIFIED}),
        ({}, ["nginx", "worker"], {UNIDENTIFIED}),
        ({"worker>app": calls(1, 0.01, opened_per_s=0.1)}, ["nginx", "worker"], {"nginx", "worker"}),
        ({"nginx>app": calls(5, 0.1, opened_per_s=5)}, [], {"nginx"}),
    ],
)
def test_short_connections_get_a_caller_only_if_one_fits(seen, planned, callers):
    hops = {hop(name): figures for name, figures in seen.items()}
    hops[hop(f"{UNIDENTIFIED}>app")] = calls(20, 0.001, opened_per_s=20)
    found = HopRecord.of(ServiceLayout({"app": "command"}, {"app": planned}), [HopRow(0, 10 * S, hops)])
    assert {one.caller for one in found.rows[0].hops} == callers
    assert found.inferred == {hop("nginx>app")} if "nginx" in callers else not found.inferred


def test_the_connection_of_a_program_outside_the_plan_does_not_enlarge_a_pool():
    pool, console = record.HopFigures(connections=3), record.HopFigures(connections=1, opened_per_s=0.1)
    row = HopRow(0, 10 * S, {hop("app>db"): pool, hop(f"{UNIDENTIFIED}>db"): console})
    found = HopRecord.of(ServiceLayout({"app": "command", "db": "postgres"}, {"db": ["app"]}), [row])
    assert found.rows[0].hops[hop("app>db")].connections == 3


def test_the_hop_that_changed_most_is_marked_and_none_in_a_steady_run():
    steady = {"load>app": calls(20, 0.1), "app>stock": calls(20, 0.05)}
    faults = [((BEGIN_S + 15) * S, (BEGIN_S + 20) * S)]
    stormy = record_of(steady, {"load>app": calls(20, 2), "app>stock": calls(60, 5)})
    assert HopComparison.of(stormy, PERIOD, faults).largest_change.hop == hop("app>stock")
    assert HopComparison.of(record_of(steady), PERIOD, faults).largest_change is None
