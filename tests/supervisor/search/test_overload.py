"""What counts as a recovery, on simulated records. tests/supervisor/search/truth has real runs."""

import pytest

from swarmproof.judge.limit_language.limits import read_limit
from swarmproof.records.measurements.latency import FAILED, OK, LatencyRecorder, LatencyStore
from swarmproof.supervisor.search.capacity.goal import Goal
from swarmproof.supervisor.search.capacity.loads import LevelStage
from swarmproof.supervisor.search.capacity.overload import calm_since, judge

START_S, RATE, OVERLOAD_S, WATCHED_S = 1000, 50, 4, 16
STAGES = [LevelStage(2 * RATE, OVERLOAD_S), LevelStage(RATE, WATCHED_S)]


def recorded(failing):
    """`failing`: the seconds after the overload in which every request fails. Every third second has a rare one."""
    recorder = LatencyRecorder()
    for second in range(-OVERLOAD_S, WATCHED_S + 1):
        rate = 2 * RATE if second < 0 else RATE
        for number in range(rate):
            at_ns = round((START_S + second + number / rate) * 1e9)
            name = "GET /" if number or second % 3 else "GET /rare"
            recorder.record(name, at_ns, at_ns, at_ns + 10**6, FAILED if second in failing else OK)
    store = LatencyStore(start_ns=(START_S - OVERLOAD_S) * 10**9, end_ns=(START_S + WATCHED_S + 1) * 10**9 - 1)
    store.add(recorder.take())
    return store


def judged(failing, limit="p99"):
    watched = START_S - 0.01, START_S + WATCHED_S
    return judge(recorded(failing), Goal((read_limit(limit, "< 1s"),)), STAGES, watched, RATE)[:2]


@pytest.mark.parametrize(
    ("failing", "expected"),
    [
        pytest.param([-2, -1], (True, 0), id="at once"),
        pytest.param(range(-1, 6), (True, 6), id="later"),
        pytest.param([-1, 4, 5, 6], (True, 7), id="after a relapse"),
        pytest.param(range(-1, 16), (False, None), id="never"),
        pytest.param([-1, 13, 14, 15], (False, None), id="relapse until the end"),
        pytest.param(range(3, 16), (False, None), id="delayed collapse"),
        pytest.param([-1, 15], (None, None), id="relapse in the last second"),
        pytest.param(range(-1, 15), (None, None), id="in the last second"),
        pytest.param([], (None, None), id="never overloaded"),
    ],
)
def test_a_recovery_lasts_until_the_end(failing, expected):
    assert judged(failing) == expected


@pytest.mark.parametrize(
    ("failing", "watched_s", "calm_s"), [([-1], 2, None), ([-1], 3, 0), ([1], 4, None), ([1], 5, 2)]
)
def test_a_drain_ends_after_three_periods_within_the_limits(failing, watched_s, calm_s):
    goal, seconds = Goal((read_limit("p99", "< 1s"),)), range(START_S, START_S + watched_s)
    assert calm_since(recorded(failing), goal, RATE, seconds, 1) == (None if calm_s is None else START_S + calm_s)


def test_a_second_without_a_rare_request_does_not_break_its_threshold():
    assert judged([-2, -1], "p99{GET /rare}") == (True, 0)
