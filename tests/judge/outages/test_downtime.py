"""Outage figures of simulated services whose outages are known."""

from pathlib import Path

import pytest
from pydantic import TypeAdapter

from swarmproof import Outage
from swarmproof.judge import INVALID
from swarmproof.judge.checks.availability import liveness
from swarmproof.records.histories import operations
from swarmproof.records.measurements import latency
from swarmproof.records.run.leadership import Leader
from swarmproof.records.run_directory import RunDirectory
from swarmproof.report.contents import Contents
from swarmproof.report.pages.series import fault_bands
from swarmproof.report.wording import fault_summary, further_elections
from tests.judge.outages.cases.curves import SEEDS, Curve, Load, between
from tests.judge.outages.cases.downtime import analysed, blocked


@pytest.fixture
def run(tmp_path: Path) -> RunDirectory:
    return RunDirectory.create(tmp_path, "test")


@pytest.mark.further(keep=6)
@pytest.mark.parametrize("seed", SEEDS)
@pytest.mark.parametrize(("fails", "second_s"), [(False, 7.5), (True, 7.5), (True, 9.5)])
def test_a_history_gives_each_outage_exactly(run: RunDirectory, seed: int, fails: bool, second_s: float) -> None:
    truth = [(5, 7), (second_s, second_s + 3)]
    load, takes = Load(seed, times=[(5, 10)]), blocked(*truth)
    log = operations.OperationLog(run.operations_dir / "w.msgpack", "w")
    for at_s in (number / 50 for number in range(1200)):
        failed = fails and takes(at_s) > 0.005
        call_ns, return_ns = load.ns(at_s), load.ns(at_s + (0.005 if fails else takes(at_s)))
        status = operations.FAIL if failed else operations.OK
        log.complete(log.invoke(1, "put", "k", "v", call_ns=call_ns), status, return_ns=return_ns)
        load.recorder.record("kv put", call_ns, call_ns, return_ns, latency.FAILED if failed else latency.OK)
    log.close()
    contents = analysed(load, run)
    outage = TypeAdapter(Outage).validate_python({key: cell for key, cell in contents.outages[0].items() if cell})
    assert (outage.outage_s, outage.recovery_s) == pytest.approx((3, second_s - 2), abs=0.05)
    assert fault_bands(contents)[0]["outages"] == [pytest.approx(period, abs=0.05) for period in truth]


@pytest.mark.parametrize("seed", SEEDS)
@pytest.mark.parametrize(
    "behaviour",
    [
        {"takes": blocked((5, 8), (8.5, 12.5))},
        {"fails": lambda at_s: 5 < at_s < 8 or 10 < at_s < 14},
        {"fails": lambda at_s: 8 < at_s < 10 or 13 < at_s < 17},
        {"fails": between(5, 9.5, 0.5)},
    ],
    ids=["two stalls", "fails twice", "fails twice later", "fails partly"],
)
def test_whole_seconds_bound_the_longest_outage(seed: int, behaviour: dict[str, Curve]) -> None:
    (impact,) = Load(seed, times=[(5, 12)]).send("GET /", 40, **behaviour).case().impacts
    assert 3.9 <= impact.outage_s <= 6


@pytest.mark.further(keep=16)
@pytest.mark.parametrize("seed", SEEDS)
@pytest.mark.parametrize(
    ("behaviour", "outage_s"),
    [
        ({"takes": between(5, 12, 0.4, 0.005)}, 0),
        ({"takes": between(5, 12, 2.5, 0.005)}, 0),
        ({"takes": blocked((5, 12))}, 7),
        ({"takes": blocked((5, 8))}, 3),
        ({"fails": between(5, 12)}, 7),
        ({"takes": between(5, 99, 99, 0.005)}, None),
    ],
)
def test_latency_is_an_outage_only_if_requests_fail_or_stop(
    seed: int, behaviour: dict[str, Curve], outage_s: float | None
) -> None:
    load = Load(seed, times=[(5, 12)]).send("GET /", 20, **behaviour)
    load.faults[0].kind, load.faults[0].how = "link", "up:latency=100ms from=web"
    case = load.case()
    (impact,) = case.impacts
    assert impact.outage_s == (outage_s and pytest.approx(outage_s + 0.5, abs=0.6))
    assert (liveness.assess(case).verdict == INVALID) == (outage_s is None)


@pytest.mark.parametrize("seed", SEEDS)
def test_percentiles_exclude_neighbouring_faults(run: RunDirectory, seed: int) -> None:
    load = Load(seed, times=[(5, 9), (12.3, 17)])
    load.send("GET /", 120, takes=lambda at_s: 0.1 if 5 < at_s < 9 or 12.3 < at_s < 17 else 0.005)
    first, second = analysed(load, run).outages
    calm = [first["p50_after_us"], first["p99_after_us"], second["p50_before_us"], second["p99_before_us"]]
    assert list(map(int, calm)) == pytest.approx([5000] * 4, rel=0.01)


def test_each_election_is_reported_once(run: RunDirectory) -> None:
    load = Load(0, times=[(5, 8), (15, 18)])
    changes = [(0, "n1", 1), (6, "n2", 2), (7, None, 2), (8, "n2", 2), (9, "n3", 7), (16, "n1", 8)]
    leaders = [Leader(load.ns(at_s), "db", leader, term) for at_s, leader, term in changes]
    for fault, leader in zip(load.faults, ("n2", "n1"), strict=True):
        fault.after, fault.figures = {"leader": leader}, {"new_leader_s": 1}
    contents = Contents(run, faults=load.faults, leaders=leaders)
    assert [further_elections(contents, fault) for fault in load.faults] == [[leaders[4]], []]
    assert "n3" in fault_summary(contents, load.faults[0])


def test_a_pause_is_not_cut_short_by_the_timeouts_at_its_start(run: RunDirectory) -> None:
    begin_s = 6.1 - Load(0).start_s % 1  # so that it leaves no whole second without a success
    load, takes = Load(0, times=[(begin_s, begin_s + 1.6)]), blocked((begin_s, begin_s + 1.6))
    for at_s in (number / 30 for number in range(600) if not 0.3 <= number / 30 - begin_s < 1.6):
        has_timed_out = takes(at_s) > 1 and round(at_s * 30) % 2
        call_ns, return_ns = load.ns(at_s), load.ns(at_s + (1 if has_timed_out else takes(at_s)))
        load.recorder.record("GET /", call_ns, call_ns, return_ns, latency.FAILED if has_timed_out else latency.OK)
    assert 1.6 <= float(analysed(load, run).outages[0]["outage_s"]) <= 2
