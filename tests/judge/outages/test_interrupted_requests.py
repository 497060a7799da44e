"""A kill at 10.3 s interrupts requests that were sent seconds before. The simulated server is back at 14 s."""

import pytest

from swarmproof.records.measurements.latency import FAILED, OK
from tests.judge.outages.simulator.sketch import Sketch
from tests.judge.outages.simulator.world import CLEAN, NOTED, checked, result_of

KILL_S, BACK_S = 10.3, 14


def result(seed, takes, names="a", fails_from_s=KILL_S):
    world = Sketch(seed, 40).kill(KILL_S, BACK_S)
    world.load["users"] = 20
    for user in range(20):
        at_s = user / 5
        while (ended_s := at_s + (takes(at_s) if at_s < BACK_S else 0.2) * world.rng.uniform(0.7, 1.3)) < 40:
            is_broken = ended_s > fails_from_s and at_s < BACK_S
            ended_s = max(at_s, fails_from_s) + 0.01 if is_broken else ended_s
            times = map(world.ns, (at_s, at_s, ended_s))
            world.recorder.record(f"GET /{world.rng.choice(names)}", *times, FAILED if is_broken else OK)
            at_s = ended_s + world.rng.uniform(0.5, 1.5)
    return result_of(checked(world.case()))


def ever_slower(at_s):
    return min(0.1 + at_s * at_s / 8, 4)


@pytest.mark.parametrize("names", ["a", "abc"])
@pytest.mark.parametrize("takes", [ever_slower, lambda at_s: 0.2 if at_s < 2 else 3, lambda _: 3])
def test_requests_as_slow_as_those_before_them_belong_to_the_kill(takes, names):
    assert [result(seed, takes, names) for seed in range(8)] == [CLEAN] * 8


@pytest.mark.parametrize("seed", range(4))
def test_a_hang_before_the_kill_is_unplanned(seed):
    assert result(seed, lambda at_s: 0.05 if at_s < 6 else 15) == NOTED


@pytest.mark.parametrize("seed", range(4))
def test_failures_before_the_kill_are_unplanned(seed):
    assert result(seed, ever_slower, fails_from_s=7.5) == NOTED
