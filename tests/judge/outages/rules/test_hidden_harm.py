"""Harm to a few requests or users, which the successes of others hide. Each case has a twin that passes."""

import itertools

import pytest

from swarmproof.judge.outages.periods import HUNG, SILENT
from swarmproof.judge.outages.recovery import RecoveryTime
from swarmproof.records.measurements.latency import CANCELLED
from tests.judge.outages.simulator.crowd import Crowd
from tests.judge.outages.simulator.scenario import READ, WRITE
from tests.judge.outages.simulator.trace import Trace
from tests.judge.outages.simulator.world import checked, result_of


def passes(world):
    return result_of(checked(world.case())) not in ("unknown", "invalid")


def hanging(*times_s, per_s=0.5, **fields):
    """Each hang is overtaken at once, so the name is never down."""
    trace = Trace(40, faults=(), **fields).ok(1, per_s=per_s)
    for at_s in times_s:
        trace.hang(at_s - 0.3)
    return trace


def test_many_requests_that_hang_to_the_end_are_unknown_without_a_fault():
    check = checked(hanging(25, 27, 29).case())
    assert check.verdict == "unknown"
    assert "unrecovered" in check.headline.next_step


def test_the_hangs_of_several_names_count_together():
    trace = hanging(27, 29).ok(1, name=WRITE, per_s=0.5).hang(26.3, WRITE).hang(26.7, WRITE).hang(28.7, WRITE)
    assert checked(trace.case()).verdict == "unknown"


HARMLESS = {
    "two": lambda: hanging(29, 28.7),
    "a small share": lambda: hanging(25, 27, 29, per_s=2),
    "within the deadline": lambda: hanging(33, 35, 37),
    "replies are slow too": lambda: hanging(25, 27, 29).send(8.7, 6),
    "opened at the start": lambda: hanging(*[3] * 9),
    "stopped by a ramp-down": lambda: hanging(27, 29).send(24.7, 11, CANCELLED),
    "tolerated": lambda: hanging(25, 27, 29, tolerate=["unrecovered"]),
}


@pytest.mark.parametrize("trace", HARMLESS.values(), ids=HARMLESS)
def test_other_unanswered_requests_are_no_outage(trace):
    assert passes(trace())


def unended(trace):
    return [incident for incident in trace.outages().incidents if not incident.has_ended]


def test_an_earlier_slow_reply_does_not_turn_a_hang_into_a_silence():
    def slow():
        return Trace(55).ok(1, 10).send(10.2, 0.5)

    assert [incident.symptom for incident in unended(slow().hang(10.5))] == [HUNG]
    assert [incident.symptom for incident in unended(slow())] == [SILENT]
    assert checked(slow().hang(10.5).case()).verdict == checked(Trace(55).ok(1, 10).hang(10.5).case()).verdict


def test_a_queue_that_still_answers_does_not_hang():
    trace = Trace(30, faults=()).ok(1, 20).send(20, 7).hang(20.5)
    assert max(wait.last_s for wait in trace.requests().timeline([READ]).waits) < 27


@pytest.mark.parametrize("is_waiting", [True, False])
def test_a_request_that_was_overtaken_is_not_silent_either(is_waiting):
    trace = Trace(55).ok(1, 11)
    (doubt,) = unended(trace.hang(10.2) if is_waiting else trace)
    assert ("waited for a reply" in doubt.sign_text) == is_waiting


def with_one_user(*requests, since_s=0, takes_s=0.005):
    """From 16 s on, one of three users makes these requests. The route is used from `since_s` on."""

    def script(user):
        due = list(requests) if user is user.crowd.everyone[0] else []
        while True:
            how = due.pop(0) if due and user.now_s >= 16 else {"takes_s": takes_s if user.now_s > 30 else 0.005}
            yield from user.request(READ if user.now_s >= since_s else WRITE, **{"fails": user.crowd.is_down} | how)
            yield from user.request(WRITE) if since_s else ()
            yield from user.sleep(0.5)

    return Crowd(script, users=3)


TIMEOUT = {"takes_s": 99, "timeout_s": 7}


def test_a_user_that_times_out_and_then_waits_past_the_deadline_was_served_late():
    check = checked(with_one_user(TIMEOUT, {"takes_s": 5}).case())
    assert check.verdict == "unknown"
    assert RecoveryTime.of(check.evidence).at_least_s > 18


@pytest.mark.parametrize("later", [[], [{"takes_s": 1.5}], [{}, {"takes_s": 5}], [{}, {"fails": True}, {"takes_s": 5}]])
def test_one_timeout_and_an_unrelated_wait_pass(later):
    assert passes(with_one_user(TIMEOUT, *later))


@pytest.mark.parametrize(("wait_s", "later_s", "is_late"), [(12, 0.005, True), (12, 1.5, False), (4, 0.005, False)])
def test_later_replies_show_that_a_new_route_hung(wait_s, later_s, is_late):
    slow, hang = {"takes_s": 1.2}, {"takes_s": wait_s}
    assert passes(with_one_user(slow, hang, since_s=14, takes_s=later_s)) != is_late


@pytest.mark.parametrize(("since_s", "until_s", "is_late"), [(10, 24, True), (14, 26, False), (10, 12, False)])
def test_a_user_that_fails_from_the_fault_past_the_deadline_on_a_flaky_server(since_s, until_s, is_late):
    def script(user):
        is_victim = user is user.crowd.everyone[0]
        for number in itertools.count(1):
            fails = since_s <= user.now_s < until_s if is_victim else number % 4 == 0
            yield from user.request(READ, fails=fails or user.crowd.is_down)
            yield from user.sleep(2 if is_victim else 0.25)

    assert passes(Crowd(script, users=3)) != is_late
