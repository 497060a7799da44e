"""A lasting step in the response times leaves a `recovery` limit or a mark in doubt. Other rises do not."""

import math
from dataclasses import replace

import pytest

from swarmproof.judge.checks.performance import thresholds
from swarmproof.judge.outages.recovery import RecoveryTime
from tests.judge.outages.simulator.play import Run, play
from tests.judge.outages.simulator.scenario import READ, WRITE, Effect, Fault, Harm, Load, Scenario, Server


def slow(begin_s: float, end_s: float = math.inf, **more: object) -> tuple[Harm]:
    return (Harm(Effect.SLOW, begin_s, end_s, **{"delay_s": 0.8} | more),)


HEALTHY = Scenario((Load(10),), Server(0.02), limits=("recovery<5s",), run_time_s=40)
STEP = HEALTHY._replace(harms=slow(12))
SMALL = HEALTHY._replace(server=Server(0.05, workers=1))
RARE = Load(8, (3, 6), names=tuple(f"GET /{letter}" for letter in "abcdefghijkl"), weights=(1,) * 12)
BUSY = tuple((12 + 0.5 * number, 12.47 + 0.5 * number) for number in range(56))

STEPS = {
    "all names": STEP,
    "one name": STEP._replace(harms=slow(12, names=WRITE)),
    "early": STEP._replace(harms=slow(6)),
    "under a rate": STEP._replace(loads=(Load(30, rate="10"),)),
    "rare names": STEP._replace(loads=(RARE,)),
    "after a cold start": STEP._replace(harms=slow(0, 3) + slow(15)),
    "after a blip": STEP._replace(harms=slow(6, 9) + slow(20)),
    "in two parts": STEP._replace(harms=slow(12, 25) + slow(25, delay_s=1.5)),
    "long after a ramp": STEP._replace(loads=(Load(10, ramp_s=10),), harms=slow(25)),
}
NO_STEPS = {
    "steady": HEALTHY,
    "scattered": HEALTHY._replace(server=Server(0.1, spread=1.2)),
    "always slow": HEALTHY._replace(harms=slow(0)),
    "a small rise": HEALTHY._replace(harms=slow(12, delay_s=0.05)),
    "a rise that ends": HEALTHY._replace(harms=slow(12, 16)),
    "slow last seconds": HEALTHY._replace(harms=slow(37)),
    "a list that grows slowly": HEALTHY._replace(server=Server(0.02, grows_s=0.002)),
    "a list that grows quickly": HEALTHY._replace(server=Server(0.005, grows_s=0.01)),
    "a ramp past the capacity": SMALL._replace(loads=(Load(50, ramp_s=35),)),
    "a higher stage": SMALL._replace(loads=(Load(40, stages="5 for 15s, 40"),)),
    "a queue that fills after a ramp": STEP._replace(loads=(Load(20, ramp_s=12),), harms=slow(17)),
    "a heavy class that starts": STEP._replace(loads=(Load(20), Load(1, names=("GET /all",), stages="0 for 12s, 1"))),
    "a script that moves on": STEP._replace(loads=(Load(10, names=("GET /{phase}",), phase_s=12),)),
    "a busy generator": HEALTHY._replace(stalls=BUSY),
    "a busy machine that slows the server too": STEP._replace(stalls=BUSY, harms=slow(12, delay_s=0.3)),
    "accepted by a limit": STEP._replace(limits=("recovery<5s", "p95<2s")),
    "tolerated": STEP._replace(tolerate=("unrecovered",)),
}


def marked(scenario: Scenario, at_s: float) -> Run:
    run = play(scenario._replace(faults=(Fault(at_s, at_s, "mark"),), limits=scenario.limits[1:]))
    run.world.faults[:] = [replace(fault, is_mark=True) for fault in run.world.faults]
    run.case = run.world.case()
    return run


@pytest.mark.parametrize("name", STEPS)
def test_a_step_leaves_the_limit_in_doubt(name):
    result = play(STEPS[name]).result
    assert (result.limits, result.verdict) == ((None,), "valid")


def test_the_recovery_time_beside_a_step_is_not_reported_as_the_figure():
    (row,) = thresholds.assess(play(STEP).case).evidence["results"]
    assert (row["holds"], row["measured"]) == (None, None)


@pytest.mark.parametrize("name", NO_STEPS)
def test_other_times_meet_the_limit(name):
    run = play(NO_STEPS[name])
    assert (run.result.limits[0], run.case.outages.steps) == (True, [])


@pytest.mark.parametrize(("limit", "holds"), [("recovery<5s", None), ("recovery<9s", True)])
def test_a_step_before_its_deadline_counts_once_it_outlasts_the_limit(limit, holds):
    assert play(STEP._replace(harms=slow(32), limits=(limit,))).result.limits == (holds,)


ENDED = HEALTHY._replace(harms=slow(12, 24))
PASSING_STEPS = {
    "all names": (ENDED, None),
    "one name": (ENDED._replace(harms=slow(12, 24, names=WRITE)), None),
    "under a rate": (ENDED._replace(loads=(Load(30, rate="10"),)), None),
    "after a blip": (ENDED._replace(harms=slow(6, 9) + slow(20, 32)), None),
    "within the limit": (ENDED._replace(limits=("recovery<15s",)), True),
    "short and repeated": (ENDED._replace(harms=slow(8, 11) + slow(18, 21) + slow(28, 31)), True),
    "a cold start": (ENDED._replace(harms=slow(0, 12)), True),
    "a heavy class for a while": (
        ENDED._replace(loads=(Load(20), Load(1, names=("GET /all",), stages="0 for 12s, 1 for 12s, 0"))),
        True,
    ),
    "a busy machine": (ENDED._replace(stalls=BUSY[:24], harms=slow(12, 24, delay_s=0.3)), True),
    "accepted by a limit": (ENDED._replace(limits=("recovery<5s", "p95<2s")), True),
    "tolerated": (ENDED._replace(tolerate=("unrecovered",)), True),
}


@pytest.mark.parametrize("name", PASSING_STEPS)
def test_a_step_that_ends_counts_only_if_it_outlasted_the_limit(name):
    scenario, holds = PASSING_STEPS[name]
    run = play(scenario)
    assert (run.result.limits[0], run.result.verdict, run.case.outages.steps) == (holds, "valid", [])


def test_without_a_mark_or_a_limit_a_step_is_only_shown():
    run = play(STEP._replace(harms=slow(12, names=READ), limits=()))
    assert (run.result.verdict, run.result.kinds) == ("valid", ())
    (step,), (median,) = run.case.outages.steps, RecoveryTime.of(run.check.evidence).raised_medians
    assert step.at_s - run.world.start_s == pytest.approx(12, abs=1.5)
    assert (median.name, (median.usual_s, median.final_s)) == (READ, pytest.approx((0.02, 0.82), rel=0.2))


@pytest.mark.parametrize(
    ("at_s", "verdict"), [(7, "invalid"), (11.5, "invalid"), (15, "unknown"), (20, "unknown"), (28, "unknown")]
)
def test_no_mark_makes_a_step_valid(at_s, verdict):
    assert marked(STEP, at_s).result.verdict == verdict
    assert marked(HEALTHY, at_s).result.verdict == "valid"


def test_a_mark_long_after_the_outage_or_long_before_the_step_leaves_a_doubt():
    outage = STEP._replace(harms=(Harm(Effect.REFUSE, 9, 12), *slow(12)))
    assert marked(outage, 28).result.verdict == "unknown"
    assert marked(STEP._replace(harms=slow(55), run_time_s=70), 8).result.verdict == "unknown"


def test_a_late_mark_accepts_what_the_user_accepts():
    for name in "tolerated", "accepted by a limit", "always slow":
        assert marked(NO_STEPS[name], 28).result.verdict == "valid"


def test_a_fault_that_stays_explains_its_step():
    run = play(STEP._replace(faults=(Fault(12, None, "latency"),)))
    assert run.case.outages.steps == []


def test_a_fault_that_ends_explains_its_step():
    assert play(ENDED._replace(faults=(Fault(12, 24, "latency"),))).case.outages.ended_steps == []
