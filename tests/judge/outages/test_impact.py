"""Liveness, recovery and outages.csv against simulated services whose behaviour is known."""

import csv
from pathlib import Path
from typing import Any

import pytest

from swarmproof.judge import INVALID, UNKNOWN, VALID
from swarmproof.judge.checks.availability import faults, liveness
from swarmproof.judge.checks.performance import thresholds
from swarmproof.judge.foreign.events import Event
from swarmproof.judge.outages.costs import write_outages
from swarmproof.judge.run_events import gathered
from swarmproof.judge.verdict import MISSED, NOT_APPLICABLE
from swarmproof.records.measurements.latency import LatencyLog
from swarmproof.records.run.faults import FaultRecord, append_fault, read_faults
from swarmproof.records.run_directory import OUTAGES_CSV, RUN_JSON, RunDirectory
from swarmproof.report.wording import fault_line
from tests.judge.outages.cases.curves import NEVER, SEEDS, Curve, Load, between
from tests.judge.outages.simulator.world import checked

SERVICES: dict[str, tuple[str, float, dict[str, Any]]] = {
    "unaffected": (VALID, 20, {}),
    "recovers": (VALID, 20, {"fails": between(5, 9)}),
    "recovers just in time": (VALID, 20, {"fails": between(5, 17.9)}),
    "rare, recovers": (VALID, 0.4, {"fails": between(5, 9)}),
    "few background failures": (VALID, 20, {"fails": between(5, 9, 1, 0.02)}),
    "many background failures": (VALID, 20, {"fails": between(5, 9, 1, 0.4)}),
    "infrequent, background failures": (VALID, 3, {"fails": between(5, 9, 1, 0.1)}),
    "never worked": (VALID, 20, {"fails": between(0, 99)}),
    "on_start": (VALID, 20, {"until_s": 0.5}),
    "on_start during the fault": (VALID, 1.5, {"until_s": 7, "fails": between(5, 8)}),
    "always slow": (VALID, 5, {"takes": between(0, 99, 2)}),
    "slower ever after": (INVALID, 20, {"takes": between(5, 99, 0.6, 0.005)}),
    "an unrelated blip": (VALID, 20, {"fails": between(20, 20.5)}),
    "dead": (INVALID, 20, {"fails": between(5, 99)}),
    "dead after the heal": (INVALID, 20, {"fails": between(8, 99)}),
    "rare, dead": (INVALID, 0.4, {"fails": between(5, 99)}),
    "half dead": (INVALID, 20, {"fails": between(5, 99, 0.5)}),
    "dead, background failures": (INVALID, 20, {"fails": between(5, 99, 1, 0.3)}),
    "recovers too late": (INVALID, 20, {"fails": between(5, 20)}),
    "relapses": (INVALID, 20, {"fails": lambda at_s: at_s > 5 and not 9 < at_s < 11}),
    "rare, relapses": (INVALID, 0.5, {"fails": lambda at_s: at_s > 5 and not 9 < at_s < 12}),
    "relapses after the deadline": (INVALID, 20, {"fails": between(20, 99)}),
    "flaps": (INVALID, 20, {"fails": lambda at_s: at_s > 5 and at_s % 4 < 2}),
    "hangs": (INVALID, 20, {"takes": between(5, 99, 99, 0.005), "until_s": 5.5}),
    "hangs after a success": (INVALID, 20, {"takes": between(10, 99, 99, 0.005), "until_s": 10.5}),
    "times out": (INVALID, 5, {"takes": between(5, 99, 4, 0.005), "fails": between(5, 99)}),
    "vanishes": (UNKNOWN, 20, {"until_s": 5}),
}


@pytest.mark.further(keep=3)
@pytest.mark.parametrize("service", SERVICES)
def test_each_name_is_judged_by_itself_beside_a_healthy_one(service: str) -> None:
    verdict, rate, behaviour = SERVICES[service]
    for seed in SEEDS:
        name = ("POST /orders", "kv put", "POST connect")[seed % 3]
        check = liveness.assess(Load(seed).send("GET /", 20).send(name, rate, **behaviour).case())
        assert check.verdict == verdict, (seed, check.reason)
        healthy = check.evidence["requests"][0]
        assert healthy == {"name": "GET /", "outage_s": 0, "outage_at_least_s": 0, "failed": 0, "recovered": True}


@pytest.mark.parametrize("share", [1, 0.5])
@pytest.mark.parametrize(("end_s", "healed_s"), [(15, 8), (25, 25.5)], ids=["ends early", "never healed"])
def test_a_load_that_ends_before_the_deadline_is_unknown(end_s: float, healed_s: float, share: float) -> None:
    for seed in SEEDS:
        case = Load(seed, end_s, [(5, healed_s)]).send("GET /", 20).send("POST /", 20, between(5, 99, share)).case()
        assert liveness.assess(case).verdict == UNKNOWN, seed
        assert thresholds.evaluate(case, "recovery", "< 60s")[:2] == (None, False)


@pytest.mark.parametrize("healed_s", [14, 26])
@pytest.mark.parametrize(
    "behaviour", [{"fails": between(5, 14)}, {"takes": lambda at_s: 14 - at_s if 5 < at_s < 14 else 0.005}]
)
def test_recovery_is_as_long_as_the_outage(behaviour: dict[str, Any], healed_s: float) -> None:
    for seed in SEEDS:
        load = Load(seed, 25, [(5, healed_s)]).send("POST /", 20, **behaviour)
        case = load.case()
        (row,) = liveness.assess(case).evidence["requests"]
        assert (row["failed"], row["recovered"]) == (load.failed, True)
        assert 8.9 <= row["outage_s"] <= 9.1, seed
        assert 8.9 <= (thresholds.evaluate(case, "recovery", "< 5s")[0] or 0) <= 9.1


@pytest.mark.parametrize("from_s", [5, 12])
def test_users_that_hang_in_a_client_of_their_own_show_no_recovery(from_s: float) -> None:
    case = Load(0).send("GET /", 20).send("grpc order", 20, until_s=from_s).case()
    case.latency.evidence.add_blocked("shop.py:9", 5, 24 - from_s)
    assert checked(case).verdict == UNKNOWN


@pytest.mark.parametrize(("until_s", "verdict"), [(10, MISSED), (25, UNKNOWN)])
def test_a_blocked_user_misses_a_limit_on_max_only_if_its_requests_ceased(until_s: float, verdict: str) -> None:
    load = Load(0, times=()).send("grpc order", 20, until_s=until_s)
    load.facts["thresholds"] = {"max": "< 2s"}
    case = load.case()
    case.latency.evidence.add_blocked("shop.py:9", 5, 14)
    assert thresholds.assess(case).verdict == verdict
    assert ["timeout" in ruling.next_step for ruling in checked(case).rulings] == [True] * (verdict == MISSED)


@pytest.mark.parametrize(("from_s", "verdict"), [(58.7, VALID), (55, UNKNOWN)])
def test_a_last_wait_like_an_earlier_one_that_succeeded_is_no_open_outage(from_s: float, verdict: str) -> None:
    def takes(at_s: float) -> float:
        return 99 if at_s > from_s else 51.6 - at_s if 50 < at_s < 51.5 else 0.005

    assert checked(Load(0, 60, ()).send("GET /", 20, takes=takes).case()).verdict == verdict


def test_the_reason_counts_all_names_that_stay_down() -> None:
    load = Load(0, 60).send("GET /", 5).send("GET /busy", 5, between(5, 99))
    for letter in "abcdefgh":
        load.send(f"GET /{letter}", 0.05, between(5, 99))
    check = liveness.assess(load.case())
    assert check.verdict == INVALID
    assert check.reason.startswith("GET /a, GET /b, GET /busy and 6 more did not recover")


def test_a_later_restart_does_not_excuse_a_missed_deadline() -> None:
    assert liveness.assess(Load(0, 30, [(5, 6), (20, 21)]).send("GET /", 20, between(5, 21)).case()).verdict == INVALID
    assert liveness.assess(Load(0, 30, [(5, 20), (6, 7)]).send("GET /", 20, between(5, 21)).case()).verdict == VALID


def test_no_failure_is_charged_to_two_faults(tmp_path: Path) -> None:
    load = Load(1, 9, [(6, 7), (2, 3)]).send("GET /", 20, between(6, 99))
    run = RunDirectory.create(tmp_path, "test")
    run.write_json(RUN_JSON, load.facts)
    log = LatencyLog(run.latency_dir / "w.msgpack", "w")
    log.append(load.recorder.take())
    log.close()
    for fault in load.faults:
        append_fault(run, fault)
    write_outages(run)
    rows = csv.DictReader(run.file(OUTAGES_CSV).read_text().splitlines())
    found = [(row["id"], int(row["failed"]), row["recovery_s"], row["back_to_baseline_s"]) for row in rows]
    assert found == [("2", 0, "0.0", ""), ("1", load.failed, "", "")]
    assert [fault.not_recovered for fault in read_faults(run)] == [[], ["GET /"]]


@pytest.mark.parametrize("interrupted", [True, False])
def test_a_run_that_is_stopped_by_hand_is_judged_on_what_happened(interrupted: bool) -> None:
    load = Load(0).send("GET /", 20)
    load.faults.append(FaultRecord(2, "kill", "db", requested_ns=load.ns(40), error="not due"))
    load.facts |= {"interrupted": interrupted, "planned_faults": 2, "thresholds": {"recovery": "< 1s"}}
    case = load.case()
    check = faults.assess(case)
    assert (check.verdict, len(check.not_checked)) == ((VALID, 1) if interrupted else (UNKNOWN, 0))
    del case.faults[0]
    assert thresholds.assess(case).verdict == (NOT_APPLICABLE if interrupted else MISSED)


@pytest.mark.parametrize("seed", SEEDS)
@pytest.mark.parametrize(("fails", "least_s", "most_s"), [(NEVER, 0.3, 0.41), (between(7, 10), 3, 5)])
def test_brief_stalls_in_a_rolling_restart_do_not_add_up(
    seed: int, fails: Curve, least_s: float, most_s: float
) -> None:
    load = Load(seed, times=[(5, 14)])
    load.faults[0].kind = "rolling-restart"
    load.send("GET /", 20, fails, lambda at_s: 0.4 if 5 < at_s < 14 and at_s % 1 < 0.3 else 0.005)
    (impact,) = load.case().impacts
    assert least_s <= impact.recovery_s <= most_s


@pytest.mark.parametrize(
    ("fails", "until_s", "healed_s", "verdict"),
    [
        (between(5, 9), 25, 8, VALID),
        (between(5, 9), 25, 26, VALID),
        (NEVER, 1, 8, VALID),
        (between(5, 99), 25, 8, UNKNOWN),
        (between(6, 99), 25, 26, UNKNOWN),
        (NEVER, 5, 8, UNKNOWN),
    ],
    ids=["recovers", "fails over", "on_start", "fails", "fails without a heal", "ceases"],
)
def test_each_ledger_must_recover_by_itself(fails: Curve, until_s: int, healed_s: int, verdict: str) -> None:
    load = Load(0, times=[(5, healed_s)]).send("GET /", 20)
    case = load.case()
    case.events = gathered(
        ("ledger", Event(1, "write", f"r{n}", load.ns(n / 10), load.ns(n / 10 + 0.01), status, key=name))
        for name, curve, end_s in (("sql", fails, until_s), ("healthy", NEVER, 25))
        for n in range(10 * end_s)
        for status in ["fail" if curve(n / 10) else "ok"]
    )
    check = liveness.assess(case)
    assert (check.verdict, check.evidence.get("unrecovered_ledgers")) == (
        verdict,
        None if verdict == VALID else ["sql"],
    )


@pytest.mark.parametrize(
    ("workload", "back_s", "limit", "tolerate", "verdict"),
    [
        ("ledger", 8, "< 10s", [], VALID),
        ("ledger", 99, "< 10s", [], UNKNOWN),
        ("ledger", 99, "< 10s", ["unrecovered{sql}"], VALID),
        ("set", 8, "< 10s", [], VALID),
        ("set", 99, "< 20s", [], UNKNOWN),
        ("set", 20, "< 10s", [], UNKNOWN),
        ("set", 20, "< 20s", [], VALID),
    ],
)
def test_a_recovery_limit_is_not_met_by_reads_alone(workload, back_s, limit, tolerate, verdict):
    load = Load(0).send("GET /", 20, fails=between(5, 8))
    load.facts |= {"thresholds": {"recovery": limit}, "tolerate": tolerate}
    case, call = load.case(), "write" if workload == "ledger" else "add"
    case.events = gathered(
        (workload, Event(1, call, f"r{n}", load.ns(n / 10), load.ns(n / 10 + 0.01), status, key="sql"))
        for n in range(250)
        for status in ["fail" if 5 <= n / 10 < back_s else "ok"]
    )
    assert thresholds.assess(case).verdict == verdict


@pytest.mark.parametrize(
    ("kind", "part"),
    [
        ("kill", "restarted after 1.00 s, ready after 3.00 s"),
        ("rolling-restart", "within 4.00 s of the start of each outage"),
    ],
)
def test_a_fault_line_says_what_its_times_measure(kind: str, part: str) -> None:
    (fault,) = Load(0).faults
    fault.kind, fault.effect_ns, fault.figures = kind, fault.requested_ns, {"away_s": 1, "recovery_s": 4}
    assert part in fault_line(fault, 5)


@pytest.mark.parametrize("seed", SEEDS)
def test_a_request_in_flight_at_the_next_fault_does_not_prolong_the_earlier_recovery(seed: int) -> None:
    def takes(at_s: float) -> float:
        return 6 - at_s if 5 < at_s < 6 else 15.2 - at_s if 13.9 < at_s < 15.2 else 0.005

    case = Load(seed, 35, ((5, 6), (14, 17))).send("GET /", 50, takes=takes).case()
    assert [impact.recovery_s for impact in case.impacts] == pytest.approx([1, 1.2], abs=0.1)
