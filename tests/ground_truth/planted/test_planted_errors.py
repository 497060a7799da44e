"""An error in our observing code never gives a pass or an endless run. `make soak TRIAL=planted` tries them all."""

import random

import pytest

from tests.ground_truth.planted.sweep import WRONG, Outcome, cases, run_with

SEED = 1


@pytest.mark.further
@pytest.mark.extended_except("locust-3")
@pytest.mark.parametrize(("way", "count"), [("locust", 3), ("run", 8), ("worker", 8)])
def test_a_sample_of_planted_errors(tmp_path, way, count):
    sample = random.Random(SEED).sample(cases(tmp_path, SEED, [way]), count)
    outcomes = {name: run_with(name, way, tmp_path / str(number))[0] for number, (name, _) in enumerate(sample)}
    assert {name: outcome for name, outcome in outcomes.items() if outcome in WRONG} == {}
    assert Outcome.INTERNAL_ERROR in outcomes.values()
