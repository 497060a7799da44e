"""Simulated servers that are slow after a fault."""

import math

import pytest

from swarmproof.judge.outages.recovery import RecoveryTime, Slowdown
from tests.judge.outages.simulator.play import Run, play
from tests.judge.outages.simulator.scenario import READ, Effect, Fault, Harm, Load, Scenario

USERS = Load(users=10, names=(READ,))
RATE = Load(rate="10", users=100, names=(READ,))
PAUSE = Fault(10, 12, "pause")


def slow(begin_s=10.0, end_s=math.inf, delay_s=0.2, **more) -> Harm:
    return Harm(Effect.SLOW, begin_s, end_s, delay_s=delay_s, **more)


def played(*harms: Harm, load: Load = USERS, **more) -> Run:
    return play(Scenario((load,), faults=(PAUSE,), harms=harms, run_time_s=35)._replace(**more))


def slowdowns(run: Run) -> list[Slowdown]:
    return list(RecoveryTime.of(run.check.evidence).slowdowns)


def case(name: str, *harms: Harm, **more):
    return pytest.param(harms, more, id=name)
