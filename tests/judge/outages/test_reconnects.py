"""Connection attempts, logins and pushes in simulated loads. The server is down from 5 s to 8 s of 25 s."""

import pytest

from swarmproof.judge.answers import Value, decide
from swarmproof.judge.checks import invariants, protocol
from swarmproof.judge.checks.availability import liveness
from swarmproof.judge.checks.performance import thresholds
from swarmproof.judge.finding import Finding
from swarmproof.judge.judging import verdict_of
from swarmproof.judge.kinds import NO_CONNECTION, NO_SUCCESS, UNREACHED_FILES
from swarmproof.judge.kinds.table import default_next_step
from swarmproof.judge.outages.ending import awaited
from swarmproof.judge.public_check import as_check
from swarmproof.judge.questions import DATA, REPLIES, TEST
from swarmproof.judge.verdict import INVALID, MISSED, UNKNOWN, VALID
from swarmproof.records.measurements.evidence import CONNECTS, DATAGRAM_CONNECTS, CallFailure, Place
from swarmproof.records.measurements.latency import FAILED, OK
from swarmproof.records.run.faults import FaultRecord
from swarmproof.records.run.invariants import VIOLATED
from swarmproof.records.run.load_kinds import ACCEPTED_ERRORS, NOT_RECONNECTED, SCRIPT_EXCEPTION, SETUP_NOT_REPEATED
from tests.judge.outages.cases.curves import Load, between
from tests.judge.outages.cases.sessions import CALL, DIAL, LOGIN, TICK, Session

FOREVER = between(5, 99)


def test_redials_keep_their_row_and_leave_the_totals():
    case = Session().redial().send(CALL, 4).case(rate="> 5/s", fail_ratio="< 1%")
    assert (case.latency.summary().count, case.latency.summary(DIAL).failed) == (100, 30)
    assert [result["measured"] for result in thresholds.assess(case).evidence["results"]] == pytest.approx([4, 0])


@pytest.mark.parametrize("limit", [{"rate": "> 1/s"}, {"fail_ratio": "< 1%"}])
@pytest.mark.parametrize("calls", [None, {"fails": between(0, 99)}, {"takes": between(0, 99, 99)}])
def test_a_server_that_accepts_no_connection_misses_the_limits(calls, limit):
    load = Session(faults=()).at(DIAL, range(25), FAILED)
    if calls:
        load.send(CALL, 4, **calls)
    assert thresholds.assess(load.case(**limit)).verdict == MISSED


def test_listeners_that_are_refused_until_the_end_miss_the_fail_ratio():
    case = Session().redial(25).send(TICK, 20, until_s=5).case(fail_ratio="< 1%")
    assert (thresholds.assess(case).verdict, liveness.assess(case).verdict) == (MISSED, INVALID)


@pytest.mark.parametrize(
    ("name", "is_attempt"),
    [("kv connect", True), ("F00D connect", True), ("GET connect", False), ("rpc a connect", False)],
)
def test_a_run_without_roles_is_read_by_its_names(name, is_attempt):
    assert Load(0).send(name, 1).case().latency.summary().count == (0 if is_attempt else 25)


@pytest.mark.parametrize(
    ("name", "requests", "accepted_s", "limit", "expected"),
    [
        (CALL, {"fails": FOREVER}, 8, "< 8s", (UNKNOWN, UNKNOWN)),
        (CALL, {"fails": between(5, 21)}, 8, "< 8s", (UNKNOWN, UNKNOWN)),
        (TICK, {"until_s": 5}, 8, "< 8s", (UNKNOWN, UNKNOWN)),
        (CALL, {"fails": FOREVER}, 8, "< 1s", (UNKNOWN, MISSED)),
        (CALL, {"fails": between(5, 8)}, 8, "< 8s", (VALID, VALID)),
        (CALL, {"fails": between(5, 8)}, 8, "< 2.5s", (VALID, MISSED)),
        (CALL, {"fails": FOREVER}, 22, "< 8s", (INVALID, MISSED)),
        (CALL, {"fails": FOREVER}, 25, "< 8s", (INVALID, MISSED)),
        ("rpc of another class", {"fails": FOREVER}, 8, "< 8s", (INVALID, MISSED)),
    ],
)
def test_only_what_a_missing_login_can_explain_is_unknown(name, requests, accepted_s, limit, expected):
    load = Session().redial(accepted_s).send(name, 20, **requests).observe(SETUP_NOT_REPEATED, range(accepted_s, 25))
    load.evidence.after_on_start |= {CALL, TICK}
    case = load.case(recovery=limit)
    checks = liveness.assess(case), thresholds.assess(case)
    assert tuple(check.verdict for check in checks) == expected
    assert all("on_connect" in check.reason for check in checks if check.verdict == UNKNOWN)


@pytest.mark.parametrize(("times", "expected"), [([8], UNKNOWN), ([], INVALID)])
def test_a_missing_login_puts_an_invariant_in_doubt(times, expected):
    load = Session().observe(SETUP_NOT_REPEATED, times)
    load.facts["invariants"] = [{"name": "sum", "outcome": VIOLATED, "message": "7"}]
    assert [check.verdict for check in invariants.assess(load.case())] == [expected]


@pytest.mark.parametrize(
    ("dials", "datagrams", "port", "expected"),
    [
        ([0], [], 7000, UNKNOWN),
        ([0, 9], [], 7000, INVALID),
        ([0], [], 7001, INVALID),  # its connection was to a service in front of the one that was killed
        ([0], [0], 7000, INVALID),
    ],
)
def test_a_script_with_its_own_socket_must_dial_again_to_convict(dials, datagrams, port, expected):
    load = Session().send("TCP ping", 20, FOREVER)
    load.evidence.heard.add("TCP ping")
    load.evidence.count_destination(f"127.0.0.1:{port}", 1)
    load.evidence.activity |= {CONNECTS: load.seconds(dials), DATAGRAM_CONNECTS: load.seconds(datagrams)}
    assert liveness.assess(load.case()).verdict == expected


@pytest.mark.parametrize(("refusals", "expected"), [((), UNKNOWN), (range(5, 25), INVALID)])
def test_a_lost_connection_convicts_only_if_new_ones_are_refused(refusals, expected):
    load = Session().at(DIAL, [0]).at(DIAL, refusals, FAILED).send(CALL, 20, FOREVER)
    assert liveness.assess(load.observe(NOT_RECONNECTED, range(8, 25)).case()).verdict == expected


@pytest.mark.parametrize("name", [LOGIN, TICK])
def test_what_comes_with_each_connection_has_no_outage(name):
    load = Session(faults=[(5, 5.2)]).at(DIAL, [0, 5.2]).at(name, [0, 5.2], count=100).send(CALL, 20)
    check = liveness.assess(load.case())
    assert (check.verdict, [row["name"] for row in check.evidence["requests"]]) == (VALID, [CALL])


@pytest.mark.parametrize("name", [LOGIN, TICK])
def test_logins_and_pushes_do_not_stand_in_for_failing_tasks(name):
    case = Session().redial().send(name, 5).send(CALL, 5, between(0, 99)).case()
    assert (liveness.assess(case).verdict, protocol.assess(case).verdict) == (UNKNOWN, UNKNOWN)


def test_pushes_are_counted_apart_and_unchecked_replies_are_named():
    load = Session().at(TICK, [1]).at(CALL, [1], count=3)
    load.evidence.unchecked.add(CALL)
    check = protocol.assess(load.case())
    assert (check.verdict, check.evidence["replies_checked"], check.evidence["pushes"]) == (VALID, 3, 10)
    assert [CALL in line for line in check.not_checked] == [True]


@pytest.mark.parametrize(("results", "expected"), [(0, UNKNOWN), (1, VALID)])
def test_accepted_errors_alone_are_not_valid(results, expected):
    load = Session().at(CALL, range(25), count=1).observe(ACCEPTED_ERRORS, range(25))
    case = load.at("rpc other", range(25), count=results).case()
    assert (protocol.assess(case).verdict, liveness.assess(case).verdict) == (expected, expected)


@pytest.mark.parametrize("start_s", [1000.0, 1000.25, 1000.5, 1000.75])
def test_the_outage_of_users_that_run_in_step_is_measured(start_s):
    load = Session(faults=())
    load.start_s = start_s
    load.faults = [FaultRecord(1, "kill", "db", "db", requested_ns=load.ns(5), took_effect=True, healed_ns=load.ns(8))]
    load.at(DIAL, [0, 8.1]).at(DIAL, [6.3, 7, 7.9], FAILED).at(CALL, [0.3, 2.3, 4.3, *range(10, 25, 2)])
    for _ in range(10):
        load.recorder.record(CALL, load.ns(6.3), load.ns(8.1), load.ns(8.1), OK)
    assert 3.1 <= load.case().impacts[0].recovery_s <= 4.1


@pytest.mark.parametrize(("later", "verdict"), [([], UNKNOWN), (range(9, 25), VALID)])
def test_pushes_that_end_with_an_error_after_the_restart_have_not_recovered(later, verdict):
    load = Session().redial().send(CALL, 4, fails=between(5, 8))
    load.at(TICK, [*range(5), *later], count=2).at(TICK, [7.9], FAILED, count=2)
    assert liveness.assess(load.case()).verdict == verdict


@pytest.mark.parametrize(("name", "is_awaited"), [("rpc listen", False), ("rpc report", True)])
def test_waits_for_pushes_that_failed_in_the_fault_are_not_awaited(name, is_awaited):
    load = Session().redial().send(CALL, 10, fails=between(5, 8)).at(TICK, [*range(5), *range(8, 25)])
    case = load.at(name, [6], FAILED, count=1).case()
    assert bool(awaited(case.outages.requests, case.faults)) == is_awaited
    assert any(name in line for line in liveness.assess(case).not_checked) == is_awaited


@pytest.mark.parametrize(("times", "notes"), [([], 1), ([3], 0)])
def test_listeners_that_got_nothing_are_listed_as_not_checked(times, notes):
    assert len(protocol.assess(Session(faults=()).send(CALL, 4).at(TICK, times).case()).not_checked) == notes


@pytest.mark.parametrize("raises", [False, True])
@pytest.mark.parametrize(("dial", "kind"), [(FAILED, NO_CONNECTION), (OK, NO_SUCCESS)])
def test_a_load_that_never_worked_has_its_error_as_the_only_problem(dial, kind, raises):
    load = Session().at(DIAL, [0], dial).send(CALL, 0.5, between(0, 99))
    load.facts["load"]["errors"] = [{"error": "reset", "count": 1}, {"error": "Forbidden", "count": 11}]
    if raises:
        load.evidence.add_raised(Place(False, "TypeError", "load.py:9", "task"), "", load.ns(1) // 10**9)
    case = load.case(recovery="< 8s")
    (problem,) = verdict_of(case).decision.problems
    assert (problem.kind, problem.effect, problem.next_step) == (kind, UNKNOWN, default_next_step(kind, UNKNOWN))
    assert problem.sentence.endswith("Forbidden")
    assert awaited(case.outages.requests, case.faults) is None


@pytest.mark.parametrize(("dial", "kind"), [(FAILED, NO_CONNECTION), (OK, SCRIPT_EXCEPTION)])
def test_exceptions_before_any_request_are_the_cause_only_with_a_connection(dial, kind):
    load = Session(faults=()).at(DIAL, [0], dial)
    load.facts["load"]["errors"] = [{"error": "bad handshake", "count": 10}]
    load.evidence.add_raised(Place(False, "AttributeError", "load.py:9", "task"), "token", None)
    assert verdict_of(load.case()).decision.problems[0].kind == kind


@pytest.mark.parametrize(
    ("status", "faults", "verdict"), [(429, (), UNKNOWN), (503, (), INVALID), (401, ((5, 8),), INVALID)]
)
def test_lasting_client_errors_convict_the_server_only_after_a_fault(status, faults, verdict):
    load = Session(faults=faults).at(CALL, range(5)).at(CALL, range(5, 25), FAILED)
    load.note_status(status, range(5, 25), count=10)
    assert verdict_of(load.case()).decision.verdict == verdict


@pytest.mark.parametrize("follows_failure", [False, True])
def test_an_exception_after_a_failed_request_has_its_own_next_step(follows_failure):
    load = Session(faults=()).at(CALL, range(25)).at(CALL, [9], FAILED, count=1)
    failed_s = load.ns(9) // 10**9 if follows_failure else None
    load.evidence.add_raised(Place(False, "TypeError", "load.py:9", "task"), "", failed_s)
    (problem,) = verdict_of(load.case()).decision.problems
    assert problem.kind == SCRIPT_EXCEPTION
    assert (problem.next_step == default_next_step(SCRIPT_EXCEPTION, UNKNOWN)) != follows_failure


@pytest.mark.parametrize("failure", [CallFailure.CONNECTION, CallFailure.POSSIBLY_COUNTED])
def test_only_a_connection_error_without_a_failed_request_is_to_be_reported(failure):
    load = Session().at(CALL, range(25))
    call = failure, load.ns(2) // 10**9
    load.evidence.add_raised(Place(False, "ConnectError", "load.py:9", "task"), "", None, call=call)
    (problem,) = verdict_of(load.case()).decision.problems
    assert (problem.kind, "exception=" in problem.next_step) == (SCRIPT_EXCEPTION, failure is CallFailure.CONNECTION)


@pytest.mark.parametrize("status", [401, 500])
def test_the_result_after_a_restart_says_whom_the_server_blames(status):
    load = Session().at(CALL, range(5)).at(CALL, range(5, 25), FAILED)
    load.note_status(status, range(8, 25), count=10)
    assert ("4xx" in liveness.assess(load.case()).reason) == (status == 401)


def test_rejections_before_a_fault_do_not_explain_the_failures_after_it():
    load = Session().at(CALL, range(5), count=200).at(CALL, range(5), FAILED, count=20).at(CALL, range(5, 25), FAILED)
    for at_s in [*range(5)] * 20:
        load.evidence.note_rejection(CALL, load.ns(at_s))
    check = liveness.assess(load.case())
    assert check.verdict == INVALID
    assert "4xx" not in check.reason


@pytest.mark.parametrize(("status", "answer"), [(200, Value.UNKNOWN), (500, Value.YES)])
def test_a_reply_that_the_script_rejected_leaves_the_first_question_open(status, answer):
    load = Session(faults=()).at(CALL, range(25)).at(CALL, [9], FAILED, count=1)
    load.note_status(status, [9])
    decision = verdict_of(load.case()).decision
    assert (decision.answers[REPLIES].value, decision.verdict, decision.exit_code) == (answer, VALID, 0)
    assert decide(decision.findings).answers[REPLIES].value == answer


def test_the_exit_code_of_the_script_has_its_own_next_step():
    load = Session(faults=()).at(CALL, range(25))
    load.facts["load"]["chosen_exit_code"] = 7
    (problem,) = verdict_of(load.case()).decision.problems
    assert problem.effect == MISSED
    assert problem.next_step != default_next_step(problem.kind, MISSED)


def test_a_fault_before_the_first_request_may_be_why_none_worked():
    load = Session().at(CALL, range(6, 25), FAILED)
    load.facts["load"]["errors"] = [{"error": "reset", "count": 190}]
    assert NO_SUCCESS not in {finding.kind for finding in verdict_of(load.case()).decision.problems}


@pytest.mark.parametrize(("kind", "first"), [(UNREACHED_FILES, DATA), ("faults", TEST)])
def test_files_that_a_fault_spared_do_not_hide_a_possible_loss(kind, first):
    findings = Finding(TEST, kind, "", UNKNOWN, "a"), Finding(DATA, "ledger", "", UNKNOWN, "b")
    assert decide(findings).problems[0].question == first


@pytest.mark.parametrize("name", [TICK, "rpc other"])
def test_only_a_silent_request_may_be_intended(name):
    check = as_check(liveness.assess(Session().redial().send(CALL, 20).send(name, 20, until_s=5).case()))
    assert (check.verdict, "--tolerate" in check.next_step) == (UNKNOWN, name != TICK)


def test_calls_without_a_login_are_not_counted_as_reconnects():
    case = Session().redial().send(CALL, 20).observe(SETUP_NOT_REPEATED, range(8, 25)).case()
    (noted,) = (finding for finding in verdict_of(case).decision.noted if finding.kind == SETUP_NOT_REPEATED)
    assert "17 later calls" in noted.sentence


@pytest.mark.parametrize(("quiet", "verdict"), [((), VALID), (range(11, 14), UNKNOWN), (range(17, 20), VALID)])
def test_a_few_pushes_that_a_fault_held_up_count_for_the_recovery_limit(quiet, verdict):
    seconds = [second for second in range(25) if second not in quiet]
    case = Session(faults=((10.5, 14),)).at(CALL, range(25), count=4).at(TICK, seconds, count=4).case(recovery="< 2s")
    assert thresholds.assess(case).verdict == verdict
    assert thresholds.evaluate(case, "recovery", "< 6s")[1] is True


@pytest.mark.parametrize(("limit", "is_met"), [("< 2s", False), ("< 6s", True)])
def test_a_gap_in_busy_pushes_meets_only_a_limit_that_is_longer(limit, is_met):
    load = Session(faults=((10.5, 14),)).send(CALL, 20).at(TICK, [*range(11), *range(14, 25)], count=100)
    assert (thresholds.assess(load.case(recovery=limit)).verdict == VALID) == is_met


@pytest.mark.parametrize("age_s", [60, 1.8e9])
@pytest.mark.parametrize(
    ("faults", "hang_until_s", "verdict"),
    [((), 0, UNKNOWN), ((), 9, MISSED), (((5, 8),), 0, UNKNOWN), (((5, 8),), 9, MISSED)],
)
def test_a_reported_time_from_before_the_load_is_no_outage_and_meets_no_limit(age_s, faults, hang_until_s, verdict):
    load = Session(faults=faults).send(CALL, 10, takes=lambda at_s: max(hang_until_s - at_s, 0) * (at_s > 5) + 0.005)
    load.evidence.heard.add(CALL)
    for _ in range(3):
        load.recorder.record(CALL, load.ns(-age_s), load.ns(-age_s), load.ns(0.01))
    case = load.case(recovery="< 2s")
    assert thresholds.assess(case).verdict == verdict
    assert hang_until_s or not case.outages.incidents
