"""A load that ends by itself gets the verdict that its simulated server deserves."""

import re

import pytest

from swarmproof.judge.outages.ending import MIN_CLOSING_S
from swarmproof.judge.outages.recovery import RecoveryTime
from tests.judge.outages.simulator.play import STOPPING_S, Run, play
from tests.judge.outages.simulator.scenario import LOGIN, READ, WRITE, Effect, Fault, Harm, Load, Scenario

FAULT_S, HEAL_S, DEADLINE_S = 12, 15, 25
LOADS = {
    "busy": Load(5, (0.25, 0.75), weights=(1, 1)),
    "sparse": Load(3, (3, 9), weights=(1, 1)),
    "sparse reads": Load(3, (3, 9), (READ,)),
    "login": Load(weights=(1, 1), logs_in=True),
    "phases": Load(names=(WRITE, "GET /{phase}"), weights=(1, 1), phase_s=20),
    "open": Load(weights=(1, 1), rate="5"),
}


def run(load: str, harm: Harm, **settings) -> Run:
    harms = harm, Harm(Effect.FAIL, FAULT_S, HEAL_S)
    return play(Scenario((LOADS[load],), faults=(Fault(FAULT_S, HEAL_S),), harms=harms, **settings))


@pytest.mark.further
@pytest.mark.parametrize("load", ["busy", "login", "phases"])
def test_a_busy_healthy_load_ends_soon_after_the_deadline(load: str) -> None:
    found = run(load, Harm(Effect.HOLD, FAULT_S, HEAL_S + 3))
    assert (found.check.verdict, found.is_decided) == ("valid", True)
    assert MIN_CLOSING_S <= found.result.end_s - STOPPING_S - DEADLINE_S < 10
    recovery = RecoveryTime.of(found.check.evidence)
    assert recovery.after_s == pytest.approx(6, abs=0.2)
    assert (LOGIN in recovery.too_rare) == (load == "login")


@pytest.mark.further
@pytest.mark.parametrize(
    ("load", "harm"),
    [
        ("sparse", Harm(Effect.FAIL, HEAL_S, names=WRITE)),
        ("busy", Harm(Effect.FAIL, HEAL_S + 6, waves_s=(3, 6))),
        ("open", Harm(Effect.FAIL, HEAL_S, share=1 / 3)),
        ("login", Harm(Effect.HOLD, HEAL_S, names=WRITE)),
    ],
)
def test_a_broken_server_is_invalid(load: str, harm: Harm) -> None:
    assert run(load, harm).check.verdict == "invalid"


def test_a_late_recovery_differs_from_none_and_names_a_sufficient_deadline() -> None:
    late, dead = (run("login", Harm(Effect.FAIL, HEAL_S, HEAL_S + for_s)).check.headline for for_s in (18, 999))
    assert (late.kind, dead.kind) == ("late recovery", "no recovery")
    assert 18 < int(re.findall(r"recovery_within_s = (\d+)", late.next_step)[0]) <= 30


@pytest.mark.parametrize("load", ["login", "sparse"])
def test_a_short_run_names_a_run_time_that_decides(load: str) -> None:
    harm = Harm(Effect.FAIL, HEAL_S, HEAL_S + 8)
    finding = run(load, harm, run_time_s=20).check.headline
    advised_s = int(re.findall(r"-t (\d+)s", finding.next_step)[0])
    assert (finding.effect, run(load, harm, run_time_s=advised_s).check.verdict) == ("unknown", "valid")


@pytest.mark.parametrize("seed", [0, pytest.param(1, marks=pytest.mark.extended)])
def test_a_server_that_fails_every_second_request_never_passes(seed: int) -> None:
    harm = Harm(Effect.FAIL, HEAL_S, every=2)
    for run_time_s in (0, 17, 19, 22, 26, 30, 45, 90):
        result = run("sparse reads", harm, run_time_s=run_time_s, limits=("recovery<10s",), seed=seed).result
        assert result.verdict != "valid", run_time_s
        assert not any(result.limits), run_time_s
