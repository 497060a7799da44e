"""A hang that ended leaves a percentile kept under closed load; the result says so, and its remedies work."""

from dataclasses import replace
from pathlib import Path

import pytest

from swarmproof.judge import judge
from swarmproof.judge.verdict import MISSED, UNKNOWN, VALID, Check
from swarmproof.records.measurements.latency import OK, LatencyLog, LatencyRecorder
from tests.judge.synthetic import S, fault, write_run

START = 1000 * S


def thresholds(root: Path, left: str, *, hang_s: int = 5, injected: bool = True, rate: str = "") -> Check:
    """One user sends 20 requests a second for 20 s; the server hangs at 6 s."""
    begin, end = START + 6 * S, START + (6 + hang_s) * S
    recorder = LatencyRecorder()
    for due in range(START, START + 20 * S, S // 20):
        if not begin <= due < end:
            recorder.record("GET /", due, due, due + S // 1000, OK)
        elif rate or due == begin:
            recorder.record("GET /", due, due, end, OK)
    pause = replace(fault(1, 6.0, START), kind="pause", effect_ns=begin, healed_ns=end)
    load = {"users": 1, "rate": rate, "start_ns": START, "end_ns": START + 20 * S}
    facts = {"load": load, "thresholds": {left: "< 200ms"}}
    run = write_run(root, [], start_ns=START, faults=[pause] if injected else None, facts=facts)
    log = LatencyLog(run.latency_dir / "w.msgpack", "w")
    log.append(recorder.take())
    log.close()
    return judge(run).check("thresholds")


@pytest.mark.parametrize("left", ["p99", "p90{GET /}"])
def test_a_hidden_hang_without_a_fault_leaves_a_percentile_unknown(tmp_path: Path, left: str) -> None:
    assert thresholds(tmp_path, left, injected=False).verdict == UNKNOWN


@pytest.mark.parametrize(("left", "injected"), [("p99", True), ("mean", True), ("p90{GET /}", True), ("mean", False)])
def test_a_hidden_hang_is_named_and_the_limit_stays_kept(tmp_path: Path, left: str, injected: bool) -> None:
    check = thresholds(tmp_path, left, injected=injected)
    (note,) = check.not_checked
    assert (check.verdict, "1 of 301" in note, "recovery" in note) == (VALID, True, injected)


@pytest.mark.parametrize(
    ("left", "hang_s"), [("p99", 0), ("p50", 5), ("p99 before faults", 5), ("p99 after faults", 5)]
)
def test_no_note_if_the_limit_would_be_kept_anyway(tmp_path: Path, left: str, hang_s: int) -> None:
    check = thresholds(tmp_path, left, hang_s=hang_s)
    assert (check.verdict, check.not_checked) == (VALID, ())


@pytest.mark.parametrize(("left", "rate"), [("max", ""), ("recovery", ""), ("p99 during faults", ""), ("p99", "20/s")])
def test_each_remedy_catches_the_hang(tmp_path: Path, left: str, rate: str) -> None:
    check = thresholds(tmp_path, left, rate=rate)
    assert check.verdict == MISSED
    assert check.evidence["results"][0]["measured"] > 4
