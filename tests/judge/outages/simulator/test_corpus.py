"""If a change of these results is intended, `python -m tests.judge.outages.simulator.corpus` renews them."""

import pytest

from tests.judge.outages.simulator import corpus
from tests.judge.outages.simulator.play import play
from tests.judge.outages.simulator.properties import violations
from tests.judge.outages.simulator.scenario import from_plain, to_plain

CASES = {case.id: case for path in corpus.files() for case in corpus.read(path)}


@pytest.mark.further
@pytest.mark.parametrize("name", CASES)
def test_a_pinned_scenario_keeps_its_result(name: str) -> None:
    run = play(from_plain(CASES[name].scenario))
    assert violations(run) == [], run.truth
    assert to_plain(run.result) == CASES[name].result, __doc__
