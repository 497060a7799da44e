"""Under --stop-timeout, requests can hang long after the load has ended."""

import pytest

from swarmproof.judge.checks.availability.recovery_time import doubts_of, recovery_of
from swarmproof.records.measurements.latency import FAILED, OK
from tests.judge.outages.simulator.sketch import Sketch
from tests.judge.outages.simulator.world import CLEAN, checked, result_of

ENDINGS = {"cancelled": None, "timed out": FAILED, "answered": OK}


def working_until(seed: int, until_s: float, users: int = 4) -> Sketch:
    return Sketch(seed).users(lambda at_s, _: "GET /" if at_s < until_s else None, users, lambda: 0.05 * users)


def hang(world: Sketch, sent_s: float, until_s: float, ending: str, name: str = "GET /") -> None:
    times = world.ns(sent_s), world.ns(sent_s), world.ns(until_s)
    if ENDINGS[ending] is None:
        world.recorder.cancelled(name, *times)
    else:
        world.recorder.record(name, *times, ENDINGS[ending])


@pytest.mark.further(keep=1)
@pytest.mark.parametrize("has_fault", [False, True])
@pytest.mark.parametrize("ending", ENDINGS)
@pytest.mark.parametrize(("begin_s", "until_s"), [(29.4, 42), (29.8, 34), (26, 60), (28.5, 33)])
def test_a_hang_that_outlasts_the_load_is_unknown(begin_s: float, until_s: float, ending: str, has_fault: bool) -> None:
    for seed in range(10):
        users = (1, 4)[seed % 2]
        world = working_until(seed, begin_s, users)
        if has_fault:
            world.kill(25.9, 27)
        for user in range(users):
            hang(world, begin_s + user / 30, until_s, ending)
        case = world.case()
        assert (result_of(checked(case)), recovery_of(case).seconds) == ("unknown", None), seed


@pytest.mark.extended
@pytest.mark.parametrize("ending", ENDINGS)
@pytest.mark.parametrize(("sent_s", "doubts"), [([29.9], 1), ([10, 20], 0), ([10, 29.9], 1)])
def test_single_hanging_requests_are_no_outage(sent_s: list[float], doubts: int, ending: str) -> None:
    for seed in range(10):
        world = working_until(seed, 30)
        for at_s in sent_s:
            hang(world, at_s, 42, ending)
        case = world.case()
        assert result_of(checked(case)) == CLEAN
        assert [seconds > 11 for seconds, _ in doubts_of(case, ())] == [True] * doubts


@pytest.mark.extended
@pytest.mark.parametrize("name", ["GET /export", "POST /logout"])
def test_slow_requests_may_finish_after_the_load(name: str) -> None:
    for seed in range(10):
        world = working_until(seed, 30)
        for number in range(20):
            hang(world, number, number + 8, "answered", "GET /export")
        for _ in range(4):
            hang(world, 29.9, 38, "answered", name)
        case = world.case()
        assert (result_of(checked(case)), recovery_of(case).seconds, list(doubts_of(case, ()))) == (CLEAN, 0, [])


@pytest.mark.parametrize("sent_s", [20, 29.5, 31])
def test_the_whole_wait_of_a_name_that_never_worked_is_in_doubt(sent_s: float) -> None:
    world = working_until(1, 30)
    hang(world, sent_s, 50, "cancelled", "POST /pay")
    assert [seconds for seconds, _ in doubts_of(world.case(), ())] == [pytest.approx(50 - sent_s, abs=0.1)]
