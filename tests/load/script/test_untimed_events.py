"""Events with a response time of 0 or None improve no figure, and do not show that the server answered."""

import json
import time
from collections.abc import Iterable
from dataclasses import asdict
from pathlib import Path
from types import SimpleNamespace
from typing import Any

import pytest

from swarmproof.judge import judge
from swarmproof.load.locust_adapter.http_clients.in_flight import record_request
from swarmproof.load.process.processes.load_end import LoadEnd
from swarmproof.load.tracking.recorder import recorder
from swarmproof.records.measurements.latency import FAILED, OK, LatencyLog
from swarmproof.records.run.run_info import read_run_info
from swarmproof.records.run_directory import FAULTS_JSONL, RUN_JSON, VERDICT_JSON, RunDirectory
from swarmproof.report.metric_families import outcome_families, result_name
from swarmproof.report.stored_verdict import StoredVerdict
from tests.judge.synthetic import fault

S = 1_000_000_000
LOAD_S = 8
#: Name, second, response time in milliseconds, outcome.
Event = tuple[str, int, float | None, int]


def each_second(name: str, took_ms: float | None, count: int = 1, outcome: int = OK) -> list[Event]:
    return [(name, at_s, took_ms, outcome) for at_s in range(LOAD_S) for _ in range(count)]


def run_of(folder: Path, events: Iterable[Event], thresholds: dict[str, str], **facts: Any) -> RunDirectory:
    run = RunDirectory.create(folder, "untimed")
    start_ns = (time.monotonic_ns() // S - LOAD_S) * S
    recorder.latency.reset()
    recorder.evidence.take()
    recorder.evidence._taken.clear()
    for name, at_s, took_ms, outcome in events:
        took_ns = None if took_ms is None else int(took_ms * 1e6)
        record_request(name, took_ns, start_ns + at_s * S + S * 9 // 10, outcome, 0)
    log = LatencyLog(run.latency_dir / "one.msgpack", "one")
    log.append(recorder.latency.take() | {"evidence": {"heard": sorted(recorder.evidence.heard)}})
    log.close()
    recorder.evidence.heard.clear()
    load = {"start_ns": start_ns, "end_ns": start_ns + LOAD_S * S, "users": 1}
    run.write_json(RUN_JSON, {"start_ns": start_ns, "load": load, "thresholds": thresholds, **facts})
    return run


def judged(folder: Path, events: Iterable[Event], thresholds: dict[str, str]) -> tuple[Any, dict[str, Any]]:
    verdict = judge(run_of(folder, events, thresholds))
    return verdict.to_json(), {check.name: check for check in verdict.checks}


@pytest.mark.parametrize("untimed", [0, None])
@pytest.mark.parametrize("name", ["", "{WS chat}"])
def test_untimed_events_of_a_timed_name_lower_no_figure(tmp_path: Path, untimed: int | None, name: str) -> None:
    events = each_second("WS chat", 800, 3) + each_second("WS chat", 800, 1, FAILED)
    limits = {f"p95{name}": "< 200ms", f"mean{name}": "< 100ms", f"fail_ratio{name}": "< 5%"}
    _, checks = judged(tmp_path, events + each_second("WS chat", untimed, 100), limits)
    measured = [result["measured"] for result in checks["thresholds"].evidence["results"]]
    assert measured == pytest.approx([0.8, 0.8, 0.25])


def test_untimed_failures_count_once_beside_timed_successes(tmp_path: Path) -> None:
    events = each_second("WS chat", 5, 3) + each_second("WS chat", 0, 1, FAILED)
    _, checks = judged(tmp_path, events, {"fail_ratio": "< 30%", "p10": "> 1ms"})
    assert [result["measured"] for result in checks["thresholds"].evidence["results"]] == pytest.approx([0.25, 0.005])


@pytest.mark.parametrize("is_answered", [False, True])
def test_sends_show_neither_responses_nor_recovery(tmp_path: Path, is_answered: bool) -> None:
    calls = each_second("WS call", 5, 3)[: None if is_answered else 2]
    result, checks = judged(tmp_path, calls + each_second("WSE chat", 0, 20), {"recovery": "< 1s"})
    assert checks["protocol"].evidence["accepted_by_others"] == len(calls)
    assert bool(checks["protocol"].not_checked) != is_answered
    assert checks["thresholds"].verdict == ("valid" if is_answered else "unknown")
    assert ("untimed events" in {one["kind"] for one in result["observations"]}) != is_answered


@pytest.mark.parametrize(("took_ms", "expected"), [(5, "valid"), (0, "unknown")])
def test_only_a_response_shows_recovery_from_a_fault(tmp_path: Path, took_ms: int, expected: str) -> None:
    run = run_of(tmp_path, each_second("WS connect", 5)[:1] + each_second("WSE chat", took_ms, 20), {})
    record = fault(1, 2.0, run.read_json(RUN_JSON)["start_ns"])
    run.file(FAULTS_JSONL).write_text(json.dumps(asdict(record)) + "\n")
    assert judge(run).check("liveness").verdict == expected


def test_untimed_successes_do_not_hide_an_outage_of_their_name(tmp_path: Path) -> None:
    calls = [("WS chat", at_s, 5, OK if at_s < 5 else FAILED) for at_s in range(LOAD_S) for _ in range(5)]
    _, checks = judged(tmp_path, calls + each_second("WS chat", 0, 500), {})
    assert [one["has_ended"] for one in checks["liveness"].evidence["unplanned_outages"]] == [False]


def test_a_run_of_sends_alone_is_unknown(tmp_path: Path) -> None:
    result, checks = judged(tmp_path, each_second("WSE chat", 0, 20), {"fail_ratio": "< 1%"})
    assert checks["protocol"].verdict == result["verdict"] == "unknown"
    assert "weak threshold" in {one["kind"] for one in result["observations"]}


@pytest.mark.parametrize(("took_s", "stop_timeout", "is_noted"), [(40, 0, True), (1, 0, False), (40, 60, False)])
def test_a_slow_stop_is_noted(tmp_path: Path, took_s: int, stop_timeout: int, is_noted: bool) -> None:
    run = run_of(tmp_path, each_second("WS call", 5), {})
    LoadEnd(SimpleNamespace(stop_timeout=stop_timeout), time.monotonic_ns() - took_s * S).note_stopped(run)
    assert ("slow stop" in {one["kind"] for one in judge(run).to_json()["observations"]}) == is_noted


@pytest.mark.parametrize(
    ("verdict", "facts", "expected"),
    [
        ({}, {}, "pending"),
        ({"verdict": "valid"}, {}, "passed"),
        ({"verdict": "unknown"}, {}, "unknown"),
        ({"verdict": "valid", "checks": [{"verdict": "missed"}]}, {}, "threshold_missed"),
        ({"verdict": "valid"}, {"harness_problems": ["lost 1 worker"]}, "harness_error"),
        ({"verdict": "valid"}, {"load": {"locust_exit": {"code": 1}}}, "locust_failed"),
    ],
)
def test_prometheus_shows_a_pass_only_for_exit_code_0(tmp_path: Path, verdict: Any, facts: Any, expected: str) -> None:
    run = run_of(tmp_path, [], {}, **facts)
    run.write_json(VERDICT_JSON, verdict)
    result = result_name(read_run_info(run), StoredVerdict.from_json(run.read_json(VERDICT_JSON)))
    samples = [sample for family in outcome_families([], verdict.get("verdict"), result) for sample in family.samples]
    assert [one.labels["result"] for one in samples if one.name == "swarmproof_result" and one.value] == [expected]
