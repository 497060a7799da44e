"""Which cells of outages.csv have a figure, and which requests it counts."""

import csv

import pytest

from swarmproof.judge.outages import figures
from swarmproof.judge.outages.costs import CostRows, write_outages
from swarmproof.judge.outages.request_timeline import Timeline
from swarmproof.records.histories.operations import OperationLog
from swarmproof.records.measurements.latency import LatencyLog
from swarmproof.records.run.faults import append_fault, read_faults
from swarmproof.records.run_directory import OUTAGES_CSV, RUN_JSON, RunDirectory
from tests.judge.build import history_of, put
from tests.judge.outages.cases.targets import target
from tests.judge.outages.results.cases import (
    BRIEF,
    NEVER,
    Sent,
    delta_of,
    fault,
    ns,
    recorded,
    with_impact,
)
from tests.judge.outages.simulator.scenario import READ, WRITE
from tests.judge.outages.simulator.user import TICK

PUT = "kv put"
BEFORE = Sent(end_s=10)


def stored(folder, *requests, cause=None, writes=None, **facts):
    """Return the record of the fault and its row, after outages.csv has been written."""
    run = RunDirectory.create(folder, "test")
    run.write_json(RUN_JSON, {"load": {"start_ns": ns(0), "end_ns": ns(30), "host": "tcp://127.0.0.1:1"}, **facts})
    append_fault(run, cause or fault())
    latencies = LatencyLog(run.latency_dir / "worker.msgpack", "worker")
    latencies.append(delta_of(requests))
    latencies.close()
    if writes:
        log = OperationLog(run.operations_dir / "worker.msgpack", "worker")
        for at_s, fails in writes.attempts(30):
            log.complete(
                log.invoke(1, "put", "k", "v", call_ns=ns(at_s)), "fail" if fails else "ok", return_ns=ns(at_s)
            )
        log.close()
    write_outages(run)
    with run.file(OUTAGES_CSV).open(encoding="utf-8") as file:
        (row,) = csv.DictReader(file)
    return read_faults(run)[0], row


@pytest.mark.parametrize(
    ("requests", "upper_bounds", "not_recovered"),
    [
        pytest.param([Sent(fails=(10, 14))], {"outage_s", "recovery_s"}, "0", id="recovers"),
        pytest.param([Sent(fails=(10, NEVER))], set(), "1", id="stays down"),
        pytest.param([BEFORE, Sent(begin_s=10, takes_s=0.2)], {"outage_s"}, "1", id="stays slow"),
    ],
)
def test_what_did_not_end_has_only_a_lower_bound(tmp_path, requests, upper_bounds, not_recovered):
    record, row = stored(tmp_path, *requests, cause=fault(figures={"recovery_s": 99}))
    assert record.figures.keys() == {"outage_at_least_s", "recovery_at_least_s", *upper_bounds}
    assert (row["not_recovered"], row["source"]) == (not_recovered, "seconds")


@pytest.mark.parametrize("victim", ["main", "spare"])
def test_the_users_measure_nothing_about_an_unused_cluster(tmp_path, victim):
    targets = [target("raft", port, name=name) | {"cluster": True} for port, name in ((1, "main"), (2, "spare"))]
    cause = fault(target=victim, figures={"probe_ack_s": 1})
    _, row = stored(tmp_path, Sent(PUT), cause=cause, writes=Sent(), targets=targets)
    assert [bool(row[column]) for column in ("outage_s", "first_ack_s", "recovery_s")] == [victim == "main"] * 3


@pytest.mark.parametrize(
    ("sent", "first_ack_s"), [(Sent(PUT, fails=(10, 14)), "4.0"), (Sent(PUT), ""), (Sent(fails=(10, 14)), "")]
)
def test_without_a_probe_only_an_outage_of_the_recorded_users_has_a_first_write(tmp_path, sent, first_ack_s):
    assert stored(tmp_path, sent, writes=sent)[1]["first_ack_s"] == first_ack_s


def row_of(case, history=(), direct=None):
    first, *later = case.faults
    return CostRows(case.facts, history_of(history), case.latency).of(first, later, direct)


def test_requests_are_counted_until_the_clients_of_the_victim_recovered():
    case = recorded(Sent(end_s=15, fails=(10, 12)), Sent(begin_s=15, fails=(20, 21)))
    case.faults[0].figures, case.faults[0].not_recovered = {"recovery_s": 15}, ["a request to another server"]
    assert row_of(case, direct=with_impact(case, {READ: BRIEF}, harmed_until_s={}).impacts[0])["failed"] == 10
    assert row_of(case)["failed"] == 15


@pytest.mark.parametrize(
    ("faults", "failed"), [([fault()], 3), ([fault(figures={"first_ack_s": 1.5})], 2), ([fault(), fault(10.5)], 1)]
)
def test_operations_are_counted_until_the_first_write_or_the_next_fault(faults, failed):
    history = [put("v", ns(at_s), ns(at_s), status="fail") for at_s in (10.2, 11, 11.8)]
    assert row_of(recorded(Sent(end_s=0), faults=faults), history)["failed"] == failed


@pytest.mark.parametrize(
    ("load", "written_s", "delayed"), [({}, 11, 0), ({"rate": "5"}, 11, 5), ({"rate": "5"}, 1, None)]
)
def test_under_a_rate_the_wait_to_be_sent_is_a_delay(load, written_s, delayed):
    case = recorded(Sent(PUT), Sent(PUT, 10, 11, takes_s=0.5), load=load)
    assert row_of(case, [put("v", ns(written_s), ns(written_s))]).get("delayed") == delayed


@pytest.mark.parametrize(
    ("more", "recovery_s", "has_returned"),
    [
        pytest.param([], 0, False, id="unharmed"),
        pytest.param([], 1, True, id="an outage"),
        pytest.param([Sent(READ, 10, 11, takes_s=0.05)], 0, False, id="a few are slower"),
        pytest.param([Sent(READ, 10, 11, takes_s=0.5)], 0, True, id="a few are delayed"),
    ],
)
def test_only_what_left_the_baseline_returns_to_it(more, recovery_s, has_returned):
    case = recorded(Sent(per_s=60), *more, end_s=15, faults=[fault(figures={"recovery_s": recovery_s})])
    assert ("back_to_baseline_s" in row_of(case)) == has_returned


def test_times_right_after_another_fault_are_not_known_to_have_risen():
    case, second = recorded(), fault(figures={"recovery_s": 0})
    rows = CostRows(case.facts, history_of(()), case.latency)
    rows.of(fault(7, 9.5), [second])
    assert "back_to_baseline_s" not in rows.of(second)


@pytest.mark.parametrize("sent", [Sent(), Sent(end_s=1)])
def test_a_name_that_did_not_recover_is_counted_and_has_no_return(sent):
    row = row_of(recorded(sent, faults=[fault(not_recovered=[READ])]))
    assert (row["not_recovered"], "back_to_baseline_s" in row) == (1, False)


def test_during_ends_with_the_heal_and_after_begins_when_times_are_normal():
    requests = BEFORE, Sent(READ, 10, 12, takes_s=0.03), Sent(READ, 12, 20, takes_s=0.06), Sent(begin_s=20)
    row = row_of(recorded(*requests))
    assert (row["p50_during_us"], row["p50_after_us"]) == pytest.approx((30_000, 10_000), rel=0.01)


def figures_of(*requests, next_s=None):
    latency = recorded(*requests).latency
    latency.evidence.intervals.add(TICK)
    return figures.figures(Timeline(latency, latency.operations()), ns(10), ns(11.9), next_s and ns(next_s))


def test_failures_are_counted_until_the_requests_are_normal():
    found = figures_of(Sent(fails=(10, 20)))
    assert (found["failed"], found["lost_operations"], found["delayed"]) == (50, 50, 0)


@pytest.mark.parametrize(
    ("name", "usual_s", "took_s", "gap_s"),
    [
        (WRITE, 0.01, 0.5, 0.5),
        (WRITE, 0.01, 0.05, None),
        (WRITE, 0.4, 0.5, None),
        (WRITE, None, 0.5, None),
        (TICK, 0.01, 0.5, None),
    ],
)
def test_the_longest_wait_is_that_of_an_unusually_slow_request(name, usual_s, took_s, gap_s):
    found = figures_of(Sent(), Sent(name, 0, 9, takes_s=usual_s), Sent(name, 10, 11, takes_s=took_s))
    assert found["worst_client_gap_s"] == gap_s


@pytest.mark.parametrize(
    ("requests", "next_s", "detection_s"),
    [
        pytest.param([Sent()], 20, None, id="no trouble"),
        pytest.param([Sent(fails=(11, 12))], 20, 2, id="errors"),
        pytest.param([Sent(fails=(11, 12))], 11.5, None, id="errors that may be the next fault's"),
        pytest.param([Sent(begin_s=9, fails=(10, 10.5))], None, None, id="errors that may precede the fault"),
        pytest.param([Sent(fails=(10, 10.5))], None, 1, id="some errors"),
        pytest.param([Sent(end_s=11)], None, 2, id="a silence"),
        pytest.param([Sent(end_s=12)], None, None, id="a silence after the fault"),
        pytest.param([Sent(end_s=7), Sent(READ, 8, 11)], None, None, id="a silence like an earlier one"),
        pytest.param([Sent(begin_s=10, takes_s=3)], None, None, id="a wait without a baseline"),
    ],
)
def test_detection_needs_something_unusual_during_the_fault(requests, next_s, detection_s):
    assert figures_of(*requests, next_s=next_s)["detection_s"] == detection_s


@pytest.mark.parametrize(("call_s", "return_s", "delayed"), [(1, 11, 1), (8, 9, 0), (1, 2, None)])
def test_a_count_needs_an_operation_in_flight_or_near_the_fault(call_s, return_s, delayed):
    assert row_of(recorded(), [put("v", ns(call_s), ns(return_s))]).get("delayed") == delayed
