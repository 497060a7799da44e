"""Other names explain a silence only if they ran during it."""

from random import Random

import pytest

from tests.judge.outages.simulator.sketch import STOP, Sketch
from tests.judge.outages.simulator.world import CLEAN, checked, result_of


def result(seed, begin_s, meanwhile):
    random = Random(seed)

    def name(at_s, _):
        if begin_s <= at_s < begin_s + 7:
            return meanwhile
        is_skipped = at_s < 2 and random.random() < 0.6  # a slow start, so the names are busier after the silence
        return None if is_skipped else f"GET /{random.choice('abcd')}"

    return result_of(checked(Sketch(seed).users(name, 4, lambda: 0.03).case()))


@pytest.mark.further(keep=1)
@pytest.mark.parametrize("begin_s", [1.5, 2, 2.5, 3, 4, 12])
def test_a_silence_of_all_names_is_noticed_whenever_it_begins(begin_s):
    for seed in range(10):
        assert result(seed, begin_s, None) == "noted", seed


@pytest.mark.extended
@pytest.mark.parametrize("begin_s", [1.5, 2, 3, 12])
def test_another_phase_of_the_script_is_no_silence(begin_s):
    for seed in range(10):
        assert result(seed, begin_s, "GET /other") == CLEAN, seed


@pytest.mark.further(keep=4)
@pytest.mark.parametrize("end_s", [19.5, 99])
@pytest.mark.parametrize("rare_s", [3, 12.2, 14, 16, 19.6, 25, 29.9])
def test_one_rare_request_does_not_explain_a_silence(rare_s, end_s):
    for seed in range(5):
        world = Sketch(seed).breaks("vanishes", 12.5, end_s, "sdk ask").users("sdk ask", 4, lambda: 0.1)
        world.users(lambda at_s, n: "sdk rare" if at_s >= rare_s and not n else None, 1, lambda: 0.05)
        assert result_of(checked(world.case())) == "noted", seed


@pytest.mark.parametrize("steps", [1, 3])
def test_a_slow_step_explains_a_silence(steps):
    for seed in range(5):
        times = iter([0.01] * 100 + [7 / steps] * steps + [0.01] * 1000)
        world = Sketch(seed).users(
            lambda _, n: "sdk export" if 100 <= n < 100 + steps else "sdk ask", 1, lambda: 0.1, times.__next__
        )
        assert result_of(checked(world.case())) == CLEAN, seed


@pytest.mark.parametrize("stop_s", [16, 99])
def test_a_sparse_last_phase_explains_a_silence(stop_s):
    def name(at_s, _):
        if at_s >= stop_s:
            return STOP
        return "sdk ask" if at_s < 10 else "sdk poll" if at_s % 2 < 0.02 else None

    for seed in range(5):
        world = Sketch(seed).users(name, 1, lambda: 0.02)
        assert result_of(checked(world.case())) == CLEAN, seed
