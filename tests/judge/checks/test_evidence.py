"""What the checks of replies, of the user's code and of the generator make of a run's evidence."""

from pathlib import Path
from unittest import mock

import pytest

from swarmproof.judge import judge
from swarmproof.judge.checks.delivery.lag import MAX_HUB_LAG_S
from swarmproof.records.measurements import violations as kinds
from swarmproof.records.measurements.evidence import Evidence, Place
from swarmproof.records.measurements.latency import FAILED, LatencyRecorder
from swarmproof.records.measurements.violations import ViolationLog
from tests.judge.checks.cases.evidence import NOW, a_run, answered
from tests.judge.synthetic import S, simulate, write_run


def test_a_connection_is_no_reply(tmp_path: Path) -> None:
    check = judge(a_run(tmp_path, answered("envelope connect"))).check("protocol")
    assert (check.verdict, check.evidence["replies_checked"]) == ("unknown", 0)


def test_a_message_that_nobody_answers_is_no_reply_either(tmp_path: Path) -> None:
    evidence = Evidence()
    evidence.one_way.add("envelope log")
    assert judge(a_run(tmp_path, answered("envelope log"), evidence)).verdict == "unknown"
    assert judge(a_run(tmp_path, answered("envelope log"))).verdict == "valid"


def test_responses_of_others_are_valid_by_their_own_rules_and_said_to_be(tmp_path: Path) -> None:
    evidence = Evidence()
    evidence.heard.add("GET /")
    recorder = answered("GET /")
    recorder.record("GET /", NOW, NOW, NOW + S, FAILED)
    check = judge(a_run(tmp_path, recorder, evidence)).check("protocol")
    assert (check.verdict, check.evidence["replies_checked"]) == ("valid", 0)
    assert check.reason.startswith("20 requests succeeded; 1 request failed")


@pytest.mark.parametrize(("operation", "is_matched"), [("envelope echo", True), ("GET /", False)])
def test_http_responses_are_not_said_to_match_their_requests(tmp_path: Path, operation: str, is_matched: bool) -> None:
    check = judge(a_run(tmp_path, answered(operation))).check("protocol")
    assert (check.verdict, check.reason.startswith("20 "), "matched" in check.reason) == ("valid", True, is_matched)


def test_wrong_replies_are_told_of_all_replies(tmp_path: Path) -> None:
    run = a_run(tmp_path, answered())
    log = ViolationLog(run.violations_dir / "w.jsonl", "w")
    for _ in range(40):
        log.add(kinds.UNKNOWN_ID, "unasked reply")
    log.add(kinds.MISSING, "envelope echo")
    log.close()
    reason = judge(run).check("protocol").reason
    assert reason == "40 × reply with an unknown id (unasked reply), 1 × missing reply (envelope echo), in 60 replies"


def test_each_request_name_has_an_example_with_its_request(tmp_path: Path) -> None:
    run, payload = a_run(tmp_path, answered()), bytes(range(200))
    log = ViolationLog(run.violations_dir / "w.jsonl", "w")
    for _ in range(kinds.EXAMPLES_PER_KIND + 5):
        log.add(kinds.PAYLOAD, "envelope echo", sent=payload, expected=payload, got=payload[:150] + b"\xff")
    log.add(kinds.PAYLOAD, "rpc add", sent=b'{"a":20,"b":22}', expected=b'{"result":42}', got=b'{"result":43}')
    log.close()
    check = judge(run).check("protocol")
    assert check.reason.startswith("105 × payload mismatch (envelope echo), 1 × payload mismatch (rpc add), in")
    assert payload[148:153].hex() in check.counterexample["sentence"]
    assert f"{payload[148:150].hex()}ff" in check.counterexample["sentence"]
    (other,) = check.counterexample["others"]
    assert other.endswith('sent {"a":20,"b":22}; expected {"result":42}; got {"result":43}')


def test_what_was_unanswered_in_the_end_is_told(tmp_path: Path) -> None:
    recorder = answered()
    recorder.cancelled("envelope echo", NOW, NOW, NOW + 3 * S)
    check = judge(a_run(tmp_path, recorder)).check("protocol")
    assert check.verdict == "valid"
    assert check.reason.endswith("1 request was unanswered when the users were stopped, after up to 3.00 s")


@pytest.mark.parametrize(("is_check", "verdict"), [(True, "invalid"), (False, "unknown")])
@pytest.mark.parametrize("is_faulty", [False, True])
@pytest.mark.parametrize("after_loss", [False, True])
def test_only_what_follows_from_a_planned_fault_is_excused(
    tmp_path: Path, is_check: bool, verdict: str, is_faulty: bool, after_loss: bool
) -> None:
    evidence = Evidence()
    place = Place(is_check, "AssertionError", "mine.py:3", "Mine.read")
    for _ in range(7):
        evidence.add_raised(place, "no", (NOW + 2 * S) // S if after_loss else None)
    found = judge(a_run(tmp_path, answered(), evidence, is_faulty=is_faulty)).check("user code")
    if is_faulty and after_loss:
        assert (found.verdict, found.evidence["after_requests_broken_by_faults"]) == ("valid", 7)
    else:
        assert found.verdict == verdict
        assert "7 × AssertionError: no at mine.py:3 in Mine.read" in found.reason


@pytest.mark.parametrize(
    ("is_check", "times_s", "run_s", "verdict"),
    [
        pytest.param(False, [(2, 6), (2, 8)], 60, "valid", id="two steps later"),
        pytest.param(False, [(2, 20)], 60, "valid", id="within a round after the deadline"),
        pytest.param(False, [(2, 40)], 200, "unknown", id="long after"),
        pytest.param(False, [(2, 6), (2, 9)], 10, "unknown", id="until the end"),
        pytest.param(False, [(2, 6), (None, 1)], 60, "unknown", id="also without a failure"),
        pytest.param(False, [(30, 32)], 60, "unknown", id="after an unplanned failure"),
        pytest.param(True, [(2, 6)], 60, "invalid", id="an assert"),
    ],
)
def test_a_fault_explains_later_exceptions_that_occur_at_no_other_time(
    tmp_path: Path, is_check: bool, times_s: list[tuple[int | None, int]], run_s: int, verdict: str
) -> None:
    """`times_s`: of the user's last failure, and of the exception. A round takes 10 s."""
    evidence, place = Evidence(), Place(is_check, "KeyError", "mine.py:3", "Mine.pay")
    for failed_s, raised_s in times_s:
        with mock.patch("time.monotonic_ns", return_value=NOW + raised_s * S):
            evidence.add_raised(place, "id", None, NOW + failed_s * S if failed_s else 0)
    load = {"start_ns": NOW, "end_ns": NOW + run_s * S, "users": 10, "clock": LatencyRecorder().take()["clock"]}
    run = a_run(tmp_path, answered(count=run_s), evidence, is_faulty=True, load=load)
    assert judge(run).check("user code").verdict == verdict


def test_a_generator_without_descriptors_or_whose_users_never_ran_is_no_evidence(tmp_path: Path) -> None:
    evidence = Evidence()
    evidence.refused["open files (ulimit -n)"] = 315
    evidence.add_idle("Mine: no host")
    run = a_run(tmp_path, answered(), evidence, load={"dropped": 0})
    check = judge(run).check("generator")
    assert check.verdict == "unknown"
    assert "ran out of open files (ulimit -n) 315 times" in check.reason
    assert "1 users never ran (Mine: no host)" in check.reason


def test_one_limit_decides_whether_the_event_loop_was_the_bottleneck(tmp_path: Path) -> None:
    from swarmproof.load.process.measuring.generator_health import GeneratorHealth
    from tests.load.process.measuring.samples import taken

    for lag_s in (MAX_HUB_LAG_S * 0.9, MAX_HUB_LAG_S * 1.1):
        health = GeneratorHealth()
        health.add("p", taken([int(lag_s * 1e6)] * 100))
        check = judge(a_run(tmp_path, answered(), load=health.facts())).check("generator")
        assert (check.verdict == "unknown") == bool(health.advice()) == (lag_s > MAX_HUB_LAG_S)


def test_a_generator_at_its_limit_is_not_said_to_have_kept_up(tmp_path: Path) -> None:
    load: dict[str, object] = {"generator_advice": "the load generator is at its limit"}
    check = judge(a_run(tmp_path, answered(), load=load)).check("generator")
    assert check.verdict == "valid"
    assert "kept up" not in check.reason
    assert "at its limit" in check.reason


def test_connecting_can_be_what_a_script_of_others_measures(tmp_path: Path) -> None:
    evidence = Evidence()
    evidence.heard.add("tcp connect")
    check = judge(a_run(tmp_path, answered("tcp connect"), evidence)).check("protocol")
    assert (check.verdict, check.evidence["accepted_by_others"]) == ("valid", 20)


@pytest.mark.parametrize(("cpu_share", "dropped", "data"), [(0.04, 0, "yes"), (0.95, 0, "yes"), (0.04, 3, "unknown")])
def test_lag_alone_leaves_the_count_of_writes_standing(tmp_path: Path, cpu_share, dropped, data) -> None:
    load = {"hub_lag_p99_s": 0.45, "generator_cpu_share": cpu_share, "dropped": dropped}
    verdict = judge(write_run(tmp_path, simulate(seconds=0.3, kills_s=(), unknown=0), facts={"load": load}))
    assert (verdict.exit_code, verdict.to_json()["answers"]["data"]["value"]) == (2, data)
    assert ("workers" in verdict.check("generator").rulings[-1].next_step) == (cpu_share > 0.9)
