"""Names that fall silent together do not explain each other's silence."""

from random import Random

import pytest

from tests.ground_truth.outage_simulation import CLEAN, World, checked, result_of


def result(seed, begin_s, meanwhile):
    random = Random(seed)

    def name(at_s, _):
        if begin_s <= at_s < begin_s + 7:
            return meanwhile
        is_skipped = at_s < 2 and random.random() < 0.6  # a slow start, so the names are busier after the silence
        return None if is_skipped else f"GET /{random.choice('abcd')}"

    return result_of(checked(World(seed).users(name, 4, lambda: 0.03).case()))


@pytest.mark.parametrize("begin_s", [1.5, 2, 2.5, 3, 4, 12])
def test_a_silence_of_all_names_is_noticed_whenever_it_begins(begin_s):
    for seed in range(10):
        assert result(seed, begin_s, None) == "noted", seed


@pytest.mark.parametrize("begin_s", [1.5, 2, 3, 12])
def test_another_phase_of_the_script_is_no_silence(begin_s):
    for seed in range(10):
        assert result(seed, begin_s, "GET /other") == CLEAN, seed
