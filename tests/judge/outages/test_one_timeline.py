"""Every output shows the same outage, and it is the one that a simulated service really had."""

import json
import re
from pathlib import Path
from typing import Any

import pytest

from swarmproof.judge.case import Case
from swarmproof.judge.checks.availability import liveness
from swarmproof.judge.checks.performance import thresholds
from swarmproof.judge.outages.costs import write_outages
from swarmproof.judge.outages.decision.rule import State
from swarmproof.records.clocks import CLOCKS_JSON
from swarmproof.records.histories import operations
from swarmproof.records.measurements import latency
from swarmproof.records.measurements.latency import LatencyStore
from swarmproof.records.run.faults import append_fault, read_faults
from swarmproof.records.run_directory import OUTAGES_CSV, RUN_JSON, RunDirectory
from swarmproof.report.pages.html import write_html
from swarmproof.web.live_run import LiveRun
from swarmproof.web.view import view
from tests.judge.outages.cases.curves import NEVER, Load, between
from tests.judge.outages.cases.downtime import analysed, blocked
from tests.web.extensions import extension_of

#: The fault is at 5 s, and the service stays available for another half second.
DOWN_S, UP_S = 5.5, 9.0
SEEDS = range(3)


@pytest.fixture
def run(tmp_path: Path) -> RunDirectory:
    return RunDirectory.create(tmp_path, "test")


def with_history(load: Load, run: RunDirectory, *, fails: bool) -> None:
    takes = blocked((DOWN_S, UP_S))
    log = operations.OperationLog(run.operations_dir / "w.msgpack", "w")
    for at_s in (number / 50 for number in range(1200)):
        failed = fails and DOWN_S <= at_s < UP_S
        call_ns, return_ns = load.ns(at_s), load.ns(at_s + (0.005 if fails else takes(at_s)))
        identity = log.invoke(1, "put", "k", str(at_s), call_ns=call_ns)
        log.complete(identity, operations.FAIL if failed else operations.OK, return_ns=return_ns)
        load.recorder.record("kv put", call_ns, call_ns, return_ns, latency.FAILED if failed else latency.OK)
    log.close()


def live_page(load: Load, run: RunDirectory, store: LatencyStore, state: str, now_s: float) -> dict[str, Any]:
    return view(LiveRun(extension_of(run, state, start_ns=load.ns(0), store=store)), load.ns(now_s))


def report_data(run: RunDirectory) -> dict[str, Any]:
    found = re.search(r'id="data"[^>]*>(.*?)</script>', write_html(run).read_text(), re.DOTALL)
    assert found
    return json.loads(found[1])


@pytest.mark.further(keep=1)
@pytest.mark.parametrize("seed", SEEDS)
@pytest.mark.parametrize("fails", [True, False], ids=["fails", "hangs"])
@pytest.mark.parametrize("source", ["seconds", "history", "history of another machine"])
def test_all_outputs_show_the_same_outage(run: RunDirectory, source: str, fails: bool, seed: int) -> None:
    load = Load(seed, end_s=24)
    if source == "seconds":
        load.send("GET /", 50, *([between(DOWN_S, UP_S)] if fails else [NEVER, blocked((DOWN_S, UP_S))]))
    else:
        with_history(load, run, fails=fails)
    if source == "history of another machine":
        run.write_json(CLOCKS_JSON, {"w": {"offset_ns": 0, "error_ns": 200_000_000, "shared": False}})
    contents, case = analysed(load, run), Case.of_run(run)

    (row,) = contents.outages
    begin, end = (5 + float(since_s) for since_s in row["outage_periods_s"].split(".."))
    assert DOWN_S - 0.05 <= begin <= DOWN_S + 0.05
    assert UP_S - 0.05 <= end <= UP_S + 0.05
    assert float(row["outage_s"]) == pytest.approx(end - begin, abs=0.002)

    (request,) = liveness.assess(case).evidence["requests"]
    assert (request["outage_s"], request["recovered"]) == (pytest.approx(end - begin, abs=0.002), True)
    assert thresholds.evaluate(case, "recovery", "< 9s")[0] == float(row["recovery_s"])
    assert float(row["recovery_s"]) == pytest.approx(end - 5, abs=0.03)

    page, report = live_page(load, run, contents.latency, "stopped", 30), report_data(run)
    assert report["faults"][0]["outages"] == [pytest.approx([begin, end])]
    assert json.loads(json.dumps(page["faults"][0]["outages"])) == report["faults"][0]["outages"]
    (series,) = report["series"].values()
    for column in ("p50", "p99"):  # the report leaves out those of too few requests
        assert all(
            ms in (live_ms, None) for ms, live_ms in zip(series.pop(column), page["series"][column], strict=True)
        )
    assert {column: page["series"][column] for column in series} == series


@pytest.mark.extended
@pytest.mark.parametrize("seed", SEEDS)
def test_the_live_page_shows_an_outage_while_it_lasts(run: RunDirectory, seed: int) -> None:
    bands = {}
    for now_s in (4.0, 8.5, 24.0):
        load = Load(seed, end_s=now_s).send("GET /", 50, between(DOWN_S, UP_S))
        store, fault = LatencyStore(start_ns=load.ns(0)), load.faults[0]
        store.add(delta := load.recorder.take())
        fault.healed_ns = fault.healed_ns if now_s > UP_S else None
        append_fault(run, fault)
        page = live_page(load, run, store, "running", now_s)
        bands[now_s] = page["faults"][0]["outages"]
    assert bands[4.0] == []
    assert bands[8.5] == [(bands[24.0][0][0], pytest.approx(8.0, abs=0.5))]
    run.write_json(RUN_JSON, load.facts)
    log = latency.LatencyLog(run.latency_dir / "w.msgpack", "w")
    log.append(delta)
    log.close()
    write_outages(run)
    assert [list(band) for band in bands[24.0]] == report_data(run)["faults"][0]["outages"]


@pytest.mark.parametrize("up_s", [UP_S, 99])
def test_an_outage_of_another_targets_clients_is_in_the_recovery_time(run: RunDirectory, up_s: float) -> None:
    """The plan does not say that the echo server needs the store."""
    load = Load(0).send("kv put", 20).send("envelope echo", 20, between(5, up_s))
    members = {"raft": "db", "envelope": "echo"}
    load.facts["targets"] = [{"name": kind, "kind": kind, "members": [{"name": one}]} for kind, one in members.items()]
    (row,) = analysed(load, run).outages
    measured = thresholds.evaluate(Case.of_run(run), "recovery", "< 9s")[0]
    if up_s == UP_S:
        assert float(row["recovery_s"]) == measured == pytest.approx(4.5, abs=0.5)
    else:
        assert (row["recovery_s"], measured, read_faults(run)[0].not_recovered) == ("", None, ["envelope echo"])


def test_an_outage_is_not_charged_to_a_later_fault_on_another_target(run: RunDirectory) -> None:
    load = Load(0, times=[(5, 12), (8, 9)]).send("kv put", 20, between(5, 12)).send("envelope echo", 20)
    members = {"raft": "db", "envelope": "echo"}
    load.facts["targets"] = [{"name": kind, "kind": kind, "members": [{"name": one}]} for kind, one in members.items()]
    load.faults[1].chosen = "echo"
    first, second = (float(row["recovery_s"]) for row in analysed(load, run).outages)
    assert (first, second) == (thresholds.evaluate(Case.of_run(run), "recovery", "< 9s")[0], 0)


def test_analysing_a_run_again_changes_nothing(run: RunDirectory) -> None:
    load = Load(0, end_s=24)
    with_history(load, run, fails=False)
    assert float(analysed(load, run).outages[0]["first_ack_s"]) == pytest.approx(UP_S - 5, abs=0.05)
    written = run.file(OUTAGES_CSV).read_text(), read_faults(run)
    write_outages(run)
    assert (run.file(OUTAGES_CSV).read_text(), read_faults(run)) == written


@pytest.mark.parametrize("seed", SEEDS)
@pytest.mark.parametrize(
    ("behaviour", "truth", "state"),
    [
        ({}, [], State.WORKS),
        ({"fails": between(0, 99, 0.1)}, [], State.WORKS),
        ({"fails": between(10, 14)}, [(10, 14)], State.WORKS),
        ({"takes": blocked((10, 14))}, [(10, 14)], State.WORKS),
        ({"fails": between(10, 99)}, [(10, 25)], State.OPEN),
    ],
    ids=["healthy", "always fails sometimes", "fails", "hangs", "dies"],
)
def test_a_timeline_has_outages_without_any_fault(
    seed: int, behaviour: dict[str, Any], truth: list[tuple[float, float]], state: State
) -> None:
    load = Load(seed, times=()).send("GET /", 40, **behaviour)
    outages = load.case().unplanned_outages
    found = [(outage.begin_s - load.start_s, outage.end_s - load.start_s) for outage in outages]
    assert found == [pytest.approx(period, abs=0.1) for period in truth]
    assert all(outage.has_ended for outage in outages) == (state is State.WORKS)
