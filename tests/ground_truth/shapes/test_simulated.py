"""The whole cross in virtual time."""

import pytest

from tests.ground_truth.shapes.cases import Case, Pace, Shape, cross
from tests.ground_truth.shapes.server import Trouble
from tests.ground_truth.shapes.simulation import Simulation

SAMPLE = {
    Case(Shape.WEIGHTS, Pace.VERY_SPARSE, Trouble.HEALTHY, is_planned=False),
    Case(Shape.WEIGHTS, Pace.BUSY, Trouble.PAUSED, is_planned=False),
    Case(Shape.SEQUENCE, Pace.SPARSE, Trouble.KILLED, is_planned=True),
    Case(Shape.RARE_TASKS, Pace.RELAXED, Trouble.KILLED, is_planned=True),
    Case(Shape.LOGIN, Pace.BUSY, Trouble.HALF_FAIL_FOR_GOOD, is_planned=True),
    Case(Shape.LENIENT, Pace.BUSY, Trouble.STAYS_DEAD, is_planned=False),
}


@pytest.mark.parametrize(
    "case", [case if case in SAMPLE else pytest.param(case, marks=pytest.mark.truth) for case in cross()], ids=str
)
def test_the_answer_agrees_with_the_servers_log(case: Case) -> None:
    run = Simulation(case)
    assert run.mismatches() == [], (run.schedule, run.answer)
