"""The properties hold without exception where the requests are many, and with few exceptions in generated scenarios."""

import json
import math
from collections import Counter
from random import Random

import pytest

from tests.judge.outages.simulator.generation import AFTERMATHS, TUNING_SEEDS, generate, generate_unusual
from tests.judge.outages.simulator.play import play
from tests.judge.outages.simulator.properties import (
    FALSE_INVALID,
    FALSE_VALID,
    LOWER_BOUND,
    UPPER_BOUND,
    evident_violations,
    violations,
)
from tests.judge.outages.simulator.scenario import Effect, Fault, Harm, Load, Scenario, Server, from_plain, to_plain
from tests.judge.outages.simulator.truth import Health

KILL = Scenario(faults=(Fault(12, 15),), harms=(Harm(Effect.REFUSE, 12, 15),))
LOADS = {"users": Load(6, (0.25, 0.75)), "rate": Load(20, rate="10", timeout_s=3)}
#: Of the generated scenarios: all violations, and those outside the blind spots.
ALLOWED_SHARES = {
    violations: {FALSE_INVALID: 0, FALSE_VALID: 0.035, LOWER_BOUND: 0.015, UPPER_BOUND: 0.04},
    evident_violations: {FALSE_INVALID: 0, FALSE_VALID: 0, LOWER_BOUND: 0, UPPER_BOUND: 0.01},
}


@pytest.mark.further
@pytest.mark.parametrize("load", LOADS)
@pytest.mark.parametrize("aftermath", AFTERMATHS)
@pytest.mark.parametrize(("end_s", "health"), [(20, Health.HEALTHY), (math.inf, Health.BROKEN)])
def test_a_busy_load_gets_the_verdict_of_its_server(load, aftermath, end_s, health):
    harm = AFTERMATHS[aftermath](Random(1), 15)._replace(end_s=end_s)
    run = play(KILL._replace(loads=(LOADS[load],), harms=(*KILL.harms, harm)))
    assert (run.truth.health, violations(run)) == (health, [])
    assert (run.result.verdict == "valid") == (health is Health.HEALTHY)


@pytest.mark.extended
def test_generated_scenarios_rarely_violate_a_property():
    seeds = TUNING_SEEDS[:200]
    runs = (play(generate(seed)) for seed in seeds)
    counts = Counter((find, name) for run in runs for find in ALLOWED_SHARES for name in find(run))
    assert all(count / len(seeds) <= ALLOWED_SHARES[find][name] for (find, name), count in counts.items()), counts


@pytest.mark.further
@pytest.mark.parametrize(("retries", "health"), [(0, Health.HEALTHY), (3, Health.BROKEN)])
def test_retries_keep_a_queue_full(retries, health):
    load, pause = Load(40, rate="4", timeout_s=1, retries=retries), Harm(Effect.HOLD, 12, 17)
    run = play(Scenario((load,), Server(0.1, workers=1), (Fault(12, 17, "pause"),), (pause,), run_time_s=40))
    assert (run.truth.health, violations(run)) == (health, [])


def test_a_wrong_result_is_a_violation():
    healthy, broken = (
        play(KILL._replace(harms=(Harm(Effect.FAIL, 12, end_s),), run_time_s=30)) for end_s in (15, math.inf)
    )
    assert violations(healthy) == violations(broken) == []
    healthy.result, broken.result = broken.result, healthy.result
    assert (violations(healthy), violations(broken)) == ([FALSE_INVALID, LOWER_BOUND], [FALSE_VALID, UPPER_BOUND])


def test_a_stored_scenario_is_the_same():
    for scenario in map(generate_unusual, TUNING_SEEDS[:30]):
        assert from_plain(json.loads(json.dumps(to_plain(scenario), allow_nan=False))) == scenario


@pytest.mark.further
def test_ordinary_failures_that_a_short_baseline_lacks_miss_no_limit():
    load = Load(think_s=(0.25, 0.75), names=("POST /orders",), ramp_s=5, timeout_s=3)
    pause = (Fault(6, 12, "pause"),), (Harm(Effect.HOLD, 6, 12),)
    run = play(Scenario((load,), Server(0.2, flaky=0.15), *pause, limits=("recovery<12s",), seed=68))
    assert (violations(run), run.result.limits) == ([], (None,))
