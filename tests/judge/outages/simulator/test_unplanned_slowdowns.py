"""A slowdown after an outage that no fault caused decides a `recovery` limit, and nothing else."""

import math

import pytest

from swarmproof.judge.checks.performance import thresholds
from swarmproof.judge.outages.recovery import RecoveryTime
from tests.judge.outages.simulator.families import TUNING_SEEDS, generate, seeds_of
from tests.judge.outages.simulator.play import play
from tests.judge.outages.simulator.properties import limit_violations
from tests.judge.outages.simulator.scenario import Effect, Fault, Harm, Load, Scenario, Server

pytestmark = pytest.mark.further

OUTAGE = Harm(Effect.REFUSE, 15, 18)
BLIP = Scenario((Load(10),), Server(0.04), harms=(OUTAGE,), limits=("recovery<15s",), run_time_s=50)


def slow(begin_s: float, end_s: float = math.inf, **more: float) -> Harm:
    return Harm(Effect.SLOW, begin_s, end_s, delay_s=0.9, **more)


def after(*harms: Harm, **changes: object) -> Scenario:
    return BLIP._replace(harms=(OUTAGE, *harms))._replace(**changes)


CASES = {
    "slow to the end": (after(slow(18)), False),
    "slow beyond the limit": (after(slow(18, 38)), False),
    "after a hang": (BLIP._replace(harms=(Harm(Effect.HOLD, 15, 19), slow(19))), False),
    "under a rate": (after(slow(18), loads=(Load(30, rate="10"),)), False),
    "with a second outage": (after(Harm(Effect.REFUSE, 22, 24), slow(18)), False),
    "after an earlier blip": (after(Harm(Effect.REFUSE, 6, 8), slow(18)), False),
    "long after a fault": (
        BLIP._replace(
            faults=(Fault(10, 12),),
            harms=(Harm(Effect.REFUSE, 10, 12), Harm(Effect.REFUSE, 60, 63), slow(63)),
            run_time_s=90,
        ),
        False,
    ),
    "the load ends before the limit": (after(slow(18), run_time_s=26), None),
    "only some are slow": (after(slow(18, share=0.4)), None),
    "only a blip": (BLIP, True),
    "only a hang": (BLIP._replace(harms=(Harm(Effect.HOLD, 15, 19),), limits=("recovery<5s",)), True),
    "ends in time": (after(slow(18, 25)), True),
    "began shortly before": (after(slow(10)), None),
    "began long before": (after(slow(5)), None),
    "began long after": (after(slow(36)), None),
    "a growing list": (after(server=Server(0.02, grows_s=0.004)), True),
    "a later, higher stage": (after(slow(36), loads=(Load(20, stages="10 for 35s, 20"),)), True),
    "accepted by a limit": (after(slow(18), limits=("recovery<15s", "p95<2s")), True),
    "a tolerated overload": (after(slow(18), tolerate=("overload",)), True),
}


@pytest.mark.parametrize("name", CASES)
def test_only_the_limit_judges_a_slowdown(name):
    scenario, holds = CASES[name]
    result, unlimited = play(scenario).result, play(scenario._replace(limits=())).result
    assert (result.limits[0], result.verdict) == (holds, "valid")
    assert unlimited == result._replace(limits=())


def test_the_result_has_the_times_and_the_command():
    run = play(after(slow(18)))
    recovery = RecoveryTime.of(run.check.evidence)
    assert recovery.unplanned_at_s == pytest.approx(15, abs=0.3)
    for median in recovery.raised_medians[0], recovery.raised_medians[1]:
        assert (median.usual_s, median.final_s) == pytest.approx((0.04, 0.94), rel=0.2)
    step = thresholds.assess(run.case).headline.next_step
    assert f'`swarmproof mark "outage" --at {math.floor(10 * recovery.unplanned_at_s) / 10}`' in step


def test_no_generated_slowdown_meets_the_limit_after_an_outage_that_was_found():
    scenarios = map(generate, seeds_of("unannounced-events", TUNING_SEEDS)[:60])
    runs = [play(one) for one in scenarios if one.harms[-1].effect is Effect.SLOW]
    assert {run.result.limits for run in runs} >= {(True,), (False,)}
    assert [run.scenario.seed for run in runs if run.case.unplanned_outages and limit_violations(run)] == []
