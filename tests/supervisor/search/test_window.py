"""What counts as keeping up, on records of simulated queues."""

import random

import pytest

from swarmproof.judge.limit_language.limits import read_limit
from swarmproof.records.measurements.latency import FAILED, OK, UNKNOWN
from swarmproof.supervisor.search.capacity.goal import Goal
from swarmproof.supervisor.search.capacity.window import BACKLOG, SHORTFALL
from tests.supervisor.search.windows import LENGTH_S, window_of

GENEROUS = Goal((read_limit("p99", "< 5s"),))


def queue(rate, capacity, name="GET /"):
    free_s = 0.0
    for number in range(rate * LENGTH_S):
        free_s = max(free_s, number / rate) + 1 / capacity
        yield name, number / rate, free_s, OK


def broken(window, rate, goal=GENEROUS):
    return [breach.limit for breach in window.breaches(goal, rate)]


@pytest.mark.further(keep=1)
@pytest.mark.parametrize(("rate", "limits"), [(990, []), (1020, [BACKLOG]), (1500, [BACKLOG, SHORTFALL])])
def test_a_backlog_fails_a_step_that_a_generous_threshold_would_pass(rate, limits):
    window = window_of(queue(rate, 1000))
    assert broken(window, rate) == limits
    assert window.throughput()[0] == pytest.approx(min(rate, 1000), abs=1)


def test_the_backlog_of_one_rare_request_is_seen():
    assert broken(window_of([*queue(1000, 5000), *queue(30, 28, "POST /report")]), 1030) == [BACKLOG]


@pytest.mark.further(keep=7)
@pytest.mark.parametrize("seed", range(20))
def test_slow_and_varied_replies_are_no_backlog(seed):
    rng = random.Random(seed)
    requests = [("GET /", at / 100, at / 100 + rng.expovariate(4), OK) for at in range(100 * LENGTH_S)]
    assert window_of(requests).growth() == 0


@pytest.mark.parametrize("outcome", [FAILED, UNKNOWN])
def test_quick_failures_are_no_throughput(outcome):
    window = window_of((*one[:3], outcome if place % 4 == 0 else OK) for place, one in enumerate(queue(400, 10**5)))
    assert window.throughput()[0] == 300
    assert broken(window, 400) == ["fail_ratio < 1%", SHORTFALL]
    assert broken(window, 400, Goal((*GENEROUS.limits, read_limit("fail_ratio", "< 30%")))) == []


def test_connections_are_no_throughput():
    assert window_of([*queue(100, 10**5), *queue(100, 10**5, "kv connect")]).throughput()[0] == 100


def test_requests_that_were_never_sent_or_never_ended_fail_the_step():
    assert broken(window_of(queue(100, 10**5)), 200) == [SHORTFALL]
    assert broken(window_of([("GET /", 0, 0.1, OK)]), None) == ["p99 < 5s", SHORTFALL]


@pytest.mark.parametrize(("refused", "expected"), [(0, []), (5, ["fail_ratio < 1%"])])
@pytest.mark.parametrize(
    "goal",
    [
        Goal((*GENEROUS.limits, read_limit("fail_ratio{GET /flaky}", "< 30%"))),
        Goal(GENEROUS.limits, tolerated=("GET /flaky",)),
    ],
)
def test_a_tolerance_for_one_name_leaves_the_others_alone(goal, refused, expected):
    def failing(name, percent):
        return [(*one[:3], FAILED if at % 100 < percent else OK) for at, one in enumerate(queue(100, 10**5, name))]

    assert broken(window_of([*failing("GET /flaky", 20), *failing("POST /order", refused)]), 200, goal) == expected


def test_events_with_a_time_of_zero_are_no_throughput():
    tokens = [("WSR token", due_s, due_s, OK) for _, due_s, _, _ in queue(900, 10**5)]
    assert window_of([*queue(100, 10**5), *tokens]).throughput()[0] == 100


@pytest.mark.parametrize(("first_s", "is_falling"), [(0.9, True), (0.1, False)])
def test_times_that_fall_have_not_settled(first_s, is_falling):
    ends_s = [2 + number / 20 for number in range(80)]
    window = window_of(("GET /", end_s - (first_s if end_s < 3 else 0.1), end_s, OK) for end_s in ends_s)
    assert window.is_falling() == is_falling
    assert window.start - window.first_sent_s() == pytest.approx(first_s, rel=0.05)
