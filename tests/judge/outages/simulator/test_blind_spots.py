"""A blind spot excuses a pass only on its side of the limit."""

import pytest

from tests.judge.outages.simulator.play import play
from tests.judge.outages.simulator.properties import LOWER_BOUND, evident_violations, violations
from tests.judge.outages.simulator.scenario import Effect, Fault, Harm, Load, Scenario, Server

pytestmark = pytest.mark.further

KILL = Scenario((Load(rate="5"),), faults=(Fault(12, 15),), harms=(Harm(Effect.REFUSE, 12, 15),), run_time_s=40)
FLAKY, UNPLANNED = KILL._replace(server=Server(flaky=0.2)), KILL._replace(faults=())
LISTENERS = KILL._replace(loads=(Load(2, names=(), push_s=1),))


@pytest.mark.parametrize(
    ("scenario", "hidden", "evident"),
    [
        (FLAKY, Harm(Effect.FAIL, 15, share=0.1), Harm(Effect.FAIL, 15, share=0.6)),
        (KILL, Harm(Effect.FAIL, 22.1, 22.3), Harm(Effect.FAIL, 22.1, 22.7)),
        (KILL, Harm(Effect.FAIL, 22.1, 22.3), Harm(Effect.FAIL, 17.1, 17.3)),
        (KILL, Harm(Effect.REDIRECT, 17.1, 17.3), Harm(Effect.REDIRECT, 17.1, 20)),
        (LISTENERS, Harm(Effect.MUTE, 20, 22), Harm(Effect.MUTE, 15)),
        (UNPLANNED, Harm(Effect.FAIL, 15, share=0.2), Harm(Effect.FAIL, 15, share=0.4)),
        (UNPLANNED, Harm(Effect.SLOW, 15, delay_s=3), Harm(Effect.HOLD, 15)),
    ],
)
def test_a_judge_that_overlooks_a_harm_is_excused_only_in_a_blind_spot(scenario, hidden, evident):
    for harm in hidden, evident:
        run = play(scenario._replace(harms=(*scenario.harms, harm)))
        run.result = run.result._replace(verdict="valid", at_least_s=3, after_s=3)
        assert violations(run)
        assert bool(evident_violations(run)) == (harm is evident)


def test_ordinary_failures_excuse_no_lower_bound_long_after_the_outage():
    run = play(FLAKY)
    run.result = run.result._replace(at_least_s=8)
    assert evident_violations(run) == [LOWER_BOUND]
