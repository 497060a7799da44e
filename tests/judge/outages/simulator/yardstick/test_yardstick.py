"""The small model ends and judges the same scenarios as the product, and one table shows both."""

import math

import pytest

from tests.judge.outages.simulator.play import play
from tests.judge.outages.simulator.scenario import JOB, WRITE, Effect, Fault, Follower, Harm, Load, Scenario
from tests.judge.outages.simulator.truth import Health
from tests.judge.outages.simulator.yardstick.comparison import Comparison
from tests.judge.outages.simulator.yardstick.judging import by_small_model

pytestmark = pytest.mark.further


@pytest.mark.parametrize(
    ("harm", "run_time_s", "expected"),
    [
        (Harm(Effect.FAIL, 12, 15), 0, (Health.HEALTHY, "valid")),
        (Harm(Effect.FAIL, 12, 33), 0, (Health.LATE, "invalid")),
        (Harm(Effect.FAIL, 12), 0, (Health.BROKEN, "invalid")),
        (Harm(Effect.FAIL, 12), 20, (Health.UNCLEAR, "unknown")),
        (Harm(Effect.SLOW, 12, delay_s=3), 0, (Health.BROKEN, "invalid")),
        (Harm(Effect.REDIRECT, 12, sessions=1), 40, (Health.BROKEN, "unknown")),
    ],
)
def test_the_model_judges_plain_cases(harm, run_time_s, expected):
    assert by_small_model(play(Scenario(faults=(Fault(12, 15),), harms=(harm,), run_time_s=run_time_s))) == expected


def test_the_table_has_a_row_for_each_judge():
    comparison, load = Comparison(), Load(names=(WRITE,), rate="2")
    for title, end_s in ("paused", 15), ("dead", math.inf):
        harms = (Harm(Effect.HOLD, 12, end_s, names=JOB),)
        comparison.add(title, play(Scenario((load,), faults=(Fault(12, 15),), harms=harms, follower=Follower())))
    assert list(comparison.lines())[-2:] == [
        "| all | swarmproof | 1 / 0 / 0 | 0 / 0 / 0 | 0 / 1 / 0 | 0 / 0 / 0 |",
        "| all | small model | 1 / 0 / 0 | 0 / 0 / 0 | 1 / 0 / 0 | 0 / 0 / 0 |",
    ]
