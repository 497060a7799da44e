"""If a change of these results is intended, `python -m tests.ground_truth.simulator.corpus` renews them."""

import pytest

from tests.ground_truth.simulator import corpus
from tests.ground_truth.simulator.play import play
from tests.ground_truth.simulator.properties import violations
from tests.ground_truth.simulator.scenario import from_plain, to_plain

CASES = {case.id: case for path in corpus.files() for case in corpus.read(path)}


@pytest.mark.truth
@pytest.mark.parametrize("name", CASES)
def test_a_pinned_scenario_keeps_its_result(name: str) -> None:
    run = play(from_plain(CASES[name].scenario))
    assert violations(run) == [], run.truth
    assert to_plain(run.result) == CASES[name].result, __doc__
