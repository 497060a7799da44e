"""What a load still waits for. By default its fault lasts from 10 s to 12 s, and it asks at 30 s."""

import pytest

from swarmproof.judge.outages.ending import LATE_WATCH_S, MAX_CLOSING_S, RARE_WATCH_S, Awaited, Wait, awaited
from swarmproof.records.measurements.latency import CANCELLED
from swarmproof.records.measurements.stream_waits import STOPPED
from tests.judge.outages.simulator.crowd import Crowd
from tests.judge.outages.simulator.scenario import READ, WRITE
from tests.judge.outages.simulator.trace import Trace
from tests.judge.outages.simulator.user import TICK
from tests.judge.outages.users.simulated_users import shopper, ticks_and_alerts

DEADLINE_S = 22
MORE = Awaited(Wait.REQUESTS, (), DEADLINE_S + MAX_CLOSING_S)


def wait_of(trace):
    return awaited(trace.requests(), trace.faults)


def recovery(name, for_s):
    return for_s and Awaited(Wait.RECOVERY, (name,), DEADLINE_S + for_s)


def busy(end_s=30, **settings):
    """Its reads alone are enough to end the load."""
    return Trace(end_s, **settings).ok(1, 22).ok(22, 30, per_s=4).ok(30)


def test_the_text_has_the_names():
    assert (MORE.text, READ in recovery(READ, 1).text) == (Wait.REQUESTS.value, True)


def test_a_fault_without_effect_has_no_deadline():
    assert wait_of(Trace(15, took_effect=False).ok(1)) is None


@pytest.mark.parametrize(("now_s", "expected"), [(20, Awaited(Wait.DEADLINE, (), DEADLINE_S)), (26, MORE), (27, None)])
def test_a_healthy_load_goes_on_for_a_while_after_the_deadline(now_s, expected):
    assert wait_of(Trace(now_s).ok(1, 20).ok(20, per_s=8)) == expected


def test_a_load_that_has_never_worked_has_nothing_to_wait_for():
    assert wait_of(Trace(24).fail(1)) is None
    with_ledger = Trace(24).fail(1)
    with_ledger.evidence.last_writes["orders"] = 5
    others = Trace(24).fail(1).send(5), Trace(24).fail(1).send(5, name=TICK), Trace(24).fail(10), with_ledger
    assert list(map(wait_of, others)) == [MORE] * 4


def test_a_load_that_began_in_the_fault_and_only_fails_gets_the_shorter_wait():
    assert wait_of(Trace().fail(10)) == Awaited(Wait.REQUESTS, (READ,), DEADLINE_S + RARE_WATCH_S)


@pytest.mark.parametrize(
    ("now_s", "down", "per_s", "for_s"),
    [
        (30, (10, 30), 2, LATE_WATCH_S),  # it is convicted, and may yet come back
        (53, (10, 53), 2, None),
        (33, (10, 27), 2, None),
        (30, (10, 27), 2, LATE_WATCH_S),
        (30, (10, 30), 0.4, MAX_CLOSING_S),  # a few successes could still acquit it
    ],
)
def test_the_load_waits_for_a_name_that_missed_the_deadline(now_s, down, per_s, for_s):
    assert wait_of(Trace(now_s).down(*down, per_s=per_s)) == recovery(READ, for_s)


@pytest.mark.parametrize("has_worked_before", [True, False])
@pytest.mark.parametrize(("now_s", "for_s"), [(32, MAX_CLOSING_S), (40, LATE_WATCH_S)])
def test_an_outage_after_the_deadline_is_certain_once_it_has_lasted(has_worked_before, now_s, for_s):
    trace = busy(now_s).ok(14, 26, WRITE).fail(26, name=WRITE)
    if has_worked_before:
        trace.ok(1, 10, WRITE).fail(10, 14, WRITE)
    assert wait_of(trace) == recovery(WRITE, for_s)


@pytest.mark.parametrize("first_s", [1, 14])
def test_a_name_that_need_not_recover_is_not_awaited(first_s):
    wait = wait_of(busy(40, tolerate=["unrecovered"]).ok(first_s, 20, WRITE).fail(20, name=WRITE))
    assert wait is None or wait.what is not Wait.RECOVERY


def test_an_unplanned_outage_that_ended_is_not_awaited():
    assert wait_of(Trace(60, [(30, 32)]).down(10, 22)) is None


def test_a_stream_that_stalls_after_the_deadline_is_not_given_up_early():
    trace = busy(40).stream([*[0.1] * 30, 14], WRITE, at_s=23, last=STOPPED)
    assert wait_of(trace) == recovery(WRITE, MAX_CLOSING_S)


@pytest.mark.parametrize(
    ("now_s", "per_s", "for_s"), [(40, 2, MAX_CLOSING_S), (50, 2, LATE_WATCH_S), (50, 0.3, MAX_CLOSING_S)]
)
def test_a_busy_load_that_stands_still_gets_the_shorter_wait(now_s, per_s, for_s):
    assert wait_of(Trace(now_s).ok(1, 18, per_s=per_s)) == MORE._replace(until_s=DEADLINE_S + for_s)


@pytest.mark.parametrize(
    ("rate", "failing", "is_awaited"),
    [
        ("2", (10, 17), True),
        ("2 for 16s, 0 for 60s, 2", (10, 17), False),
        ("2", (24, 26), True),
        ("2 for 25s", (24, 26), False),
    ],
)
def test_a_name_cannot_recover_while_its_class_is_silent_by_plan(rate, failing, is_awaited):
    wait = wait_of(busy().schedule({READ: "4", WRITE: rate}).ok(1, failing[0], WRITE).fail(*failing, WRITE))
    assert (wait is not None and wait.what is Wait.RECOVERY) == is_awaited


@pytest.mark.parametrize(("now_s", "what"), [(30, Wait.RELAPSE), (40, None)])
def test_the_load_waits_for_a_further_relapse(now_s, what):
    wait = wait_of(Trace(now_s).down(18, 21, per_s=4))
    assert (wait and wait.what) is what


@pytest.mark.parametrize(
    ("now_s", "early_per_s", "late_per_s", "rate", "is_awaited"),
    [
        (30, 2, 1, "1", False),
        (30, 1, 1, "1", True),  # too few since the heal
        (30, 2, 0.5, "1", True),  # too few since the deadline
        (30, 1, 1, "1 for 28.5s", False),
        (83, 0.1, 0.1, "1", False),
    ],
)
def test_the_load_waits_for_a_rare_name(now_s, early_per_s, late_per_s, rate, is_awaited):
    trace = busy(now_s).schedule({READ: "4", WRITE: rate})
    wait = wait_of(trace.ok(1, 22, WRITE, per_s=early_per_s).ok(22, name=WRITE, per_s=late_per_s))
    assert wait == (Awaited(Wait.REQUESTS, (WRITE,), DEADLINE_S + RARE_WATCH_S) if is_awaited else None)


def test_a_name_that_was_only_cancelled_is_not_awaited():
    assert wait_of(busy().send(15, outcome=CANCELLED, name=WRITE)) is None


@pytest.mark.parametrize(
    ("before", "after", "is_enough"),
    [
        ((18, 3), (32, 0), True),
        ((18, 3), (48, 8), False),
        ((18, 3), (108, 18), True),  # more would add little to so short a baseline
        ((6, 24), (28, 96), False),
        ((180, 6), (120, 4), True),
        ((6, 6), (32, 0), True),
        ((100, 1), (32, 1), True),  # its only failure was the first request
    ],
)
def test_a_server_that_fails_now_and_then_needs_more_requests(before, after, is_enough):
    trace = Trace().ok(1, 10, per_s=before[0] / 9).fail(1.03, 10, per_s=before[1] / 9).ok(10, 22)
    trace.ok(22, per_s=after[0] / 8).fail(22.03, per_s=after[1] / 8)
    assert wait_of(trace) == (None if is_enough else MORE)


def wait_for_users(crowd, tolerate):
    crowd.facts["tolerate"] = tolerate
    case = crowd.case()
    wait = awaited(case.outages.requests, case.faults)
    return wait and wait.what


@pytest.mark.parametrize(
    ("harm", "until_s", "tolerate", "what"),
    [
        ("is redirected", 99, [], Wait.RECOVERY),
        ("is redirected", 25, [], None),
        ("is redirected", 99, ["unrecovered"], None),
        ("stops", 99, [], None),
    ],
)
def test_the_load_waits_for_unserved_users_that_still_try(harm, until_s, tolerate, what):
    assert wait_for_users(Crowd(shopper(harm, until_s=until_s), users=5, end_s=30), tolerate) is what


@pytest.mark.further
@pytest.mark.parametrize(("tolerate", "is_awaited"), [([], True), (["unrecovered"], False)])
def test_the_load_waits_for_a_rare_push_that_must_come_again(tolerate, is_awaited):
    assert (wait_for_users(ticks_and_alerts(alerts_until_s=30, victims=1), tolerate) is Wait.PUSH) == is_awaited
