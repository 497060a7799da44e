"""Which requests a threshold's name selects, and that a figure of other requests cannot pass for them."""

from pathlib import Path

import pytest

from swarmproof.core.redaction import redact_data
from swarmproof.judge import judge
from swarmproof.judge.limit_language.limits import limit_table, split_limits
from swarmproof.judge.verdict import MISSED, UNKNOWN, VALID, Check
from swarmproof.records.measurements.latency import FAILED, OK, LatencyLog, LatencyRecorder
from tests.judge.synthetic import S, write_run

START = 1000 * S
#: Name, count, milliseconds, outcome.
REQUESTS = (
    ("GET view cart", 10, 5, OK),
    ("GET list all orders", 10, 600, OK),
    ("GET view books", 10, 5, OK),
    ("GET sell books", 10, 5, OK),
    ("GET cached search", 10, 6, OK),
    ("GET search", 10, 600, OK),
    ("GET /items", 10, 7, OK),
    ("POST /items", 10, 600, OK),
    ("GET /a?token=fast", 99, 8, OK),
    ("GET /a?token=slow", 1, 600, OK),
    ("GET /list?pageToken=first", 99, 9, OK),
    ("GET /list?pageToken=last", 1, 600, OK),
    ("GET /pay", 99, 5, OK),
    ("GET /pay", 1, 200, FAILED),
)


def thresholds(root: Path, written: str) -> Check:
    recorder = LatencyRecorder()
    for name, count, took_ms, outcome in REQUESTS:
        for _ in range(count):
            recorder.record(name, START, START, START + took_ms * S // 1000, outcome)
    load = {"users": 1, "start_ns": START, "end_ns": START + 2 * S}
    table = limit_table(redact_data(split_limits(written)).items())  # as when options are added to a stored plan's
    run = write_run(root, [], start_ns=START, facts={"load": load, "thresholds": table})
    log = LatencyLog(run.latency_dir / "w.msgpack", "w")
    log.append(recorder.take())
    log.close()
    return judge(run).check("thresholds")


@pytest.mark.parametrize(
    ("name", "verdict", "measured_s"),
    [
        ("cart", VALID, 0.005),
        ("request:cart", VALID, 0.005),
        ("art", MISSED, None),
        ("orders", MISSED, 0.6),
        ("books", MISSED, None),
        ("view cart", VALID, 0.005),
        ("GET view cart", VALID, 0.005),
        ("request:view cart", VALID, 0.005),
        ("search", MISSED, 0.6),
        ("/items", UNKNOWN, None),
        ("GET /items", VALID, 0.007),
        ("/a?token=slow", UNKNOWN, 0.008),
        ("/list?pageToken=first", VALID, 0.009),
        ("/list?pageToken=last", MISSED, 0.6),
        ("/list?pageToken=tpyo", MISSED, None),
    ],
)
def test_a_name_selects_exactly_its_requests(tmp_path: Path, name: str, verdict: str, measured_s: float | None) -> None:
    check = thresholds(tmp_path, f"p95{{{name}}} < 300ms")
    assert check.verdict == verdict
    assert check.evidence["results"][0]["measured"] == (measured_s and pytest.approx(measured_s, rel=0.01))


def test_thresholds_that_read_the_same_after_redaction_all_have_a_result(tmp_path: Path) -> None:
    check = thresholds(tmp_path, "p95{/a?token=slow} < 300ms; p95{/a?token=tpyo} < 300ms; max{/a?token=slow} < 300ms")
    assert [result["holds"] for result in check.evidence["results"]] == [None, None, False]


def test_a_time_that_failed_requests_may_have_lowered_is_marked(tmp_path: Path) -> None:
    check = thresholds(tmp_path, "max{/pay} < 1s; p50{/pay} < 1s; max{search} < 1s")
    assert check.verdict == VALID
    assert ["lower bound" in result["text"] for result in check.evidence["results"]] == [True, False, False]


def test_the_result_names_the_request_that_a_last_word_selected(tmp_path: Path) -> None:
    check = thresholds(tmp_path, "p95{cart} < 300ms")
    assert "GET view cart" in check.reason
    assert "GET view cart" in check.evidence["results"][0]["text"]


@pytest.mark.parametrize(("name", "suggested"), [("pay", "{GET /pay}"), ("refund", "")])
def test_a_part_of_a_name_fails_and_gets_the_whole_one(tmp_path, name, suggested):
    check = thresholds(tmp_path, f"p95{{{name}}} < 1s")
    assert (check.verdict, "".join(check.next_step.partition("{")[1:])) == (MISSED, suggested)
