"""The whole cross in virtual time."""

import math
from random import Random

import pytest

from swarmproof.judge.case import Protocol
from swarmproof.judge.judging import verdict_of
from tests.judge.outages.shapes.cases import (
    LASTING,
    STEPS,
    WEIGHTS,
    WITH_RARE_TASKS,
    Case,
    Pace,
    Schedule,
    Shape,
    cross,
)
from tests.judge.outages.shapes.expected import Answer, Log, Request, limits_s, mismatches
from tests.judge.outages.shapes.server import BROKEN_PATH, SERVICE_S, Trouble
from tests.judge.outages.simulator.play import play
from tests.judge.outages.simulator.scenario import Effect, Fault, Harm, Load, Scenario, Server

SAMPLE = {
    Case(Shape.WEIGHTS, Pace.VERY_SPARSE, Trouble.HEALTHY, is_planned=False),
    Case(Shape.WEIGHTS, Pace.BUSY, Trouble.PAUSED, is_planned=False),
    Case(Shape.SEQUENCE, Pace.SPARSE, Trouble.KILLED, is_planned=True),
    Case(Shape.RARE_TASKS, Pace.RELAXED, Trouble.KILLED, is_planned=True),
    Case(Shape.LOGIN, Pace.BUSY, Trouble.HALF_FAIL_FOR_GOOD, is_planned=True),
    Case(Shape.LENIENT, Pace.BUSY, Trouble.STAYS_DEAD, is_planned=False),
}
HARMS = {
    Trouble.KILLED: Harm(Effect.REFUSE, 0),
    Trouble.PAUSED: Harm(Effect.HOLD, 0),
    Trouble.HALF_FAIL: Harm(Effect.FAIL, 0, every=2),
    Trouble.REPLICA_HANGS: Harm(Effect.HOLD, 0, every=2),
    Trouble.STAYS_DEAD: Harm(Effect.REFUSE, 0),
    Trouble.ENDPOINT_STAYS_BROKEN: Harm(Effect.FAIL, 0, names=f"GET {BROKEN_PATH}"),
    Trouble.HALF_FAIL_FOR_GOOD: Harm(Effect.FAIL, 0, every=2),
    Trouble.REPLICA_HANGS_FOR_GOOD: Harm(Effect.HOLD, 0, every=2),
}


def load_of(case: Case) -> Load:
    weights = {Shape.RARE_TASKS: WITH_RARE_TASKS, Shape.SEQUENCE: {}}.get(case.shape, WEIGHTS)
    return Load(
        case.pace.users,
        case.pace.think_s,
        tuple(f"GET {path}" for path in weights or STEPS),
        tuple(weights.values()),
        ramp_s=case.pace.users / 100,
        logs_in=case.shape is Shape.LOGIN,
        is_lenient=case.shape is Shape.LENIENT,
    )


def scenario_of(case: Case, schedule: Schedule, seed: int) -> Scenario:
    at_s, healed_s = schedule.at_s, schedule.at_s + schedule.for_s
    harms = [Harm(Effect.REFUSE, at_s, healed_s)] if case.is_planned and case.fault_kind == "kill" else []
    if harm := HARMS.get(case.trouble):
        harms.append(harm._replace(begin_s=at_s, end_s=math.inf if case.trouble in LASTING else healed_s))
    return Scenario(
        (load_of(case),),
        Server(SERVICE_S),
        (Fault(at_s, healed_s, case.fault_kind),) if case.is_planned else (),
        tuple(harms),
        run_time_s=schedule.run_s,
        limits=tuple(f"recovery<{limit_s:g}s" for limit_s in limits_s(schedule)),
        seed=seed,
    )


@pytest.mark.parametrize(
    "case", [case if case in SAMPLE else pytest.param(case, marks=pytest.mark.further) for case in cross()], ids=str
)
def test_the_answer_agrees_with_the_servers_log(case: Case) -> None:
    rng, (at_s, run_s) = Random(str(case)), (5, 25) if case.pace.is_dense else (15, 60)
    schedule = Schedule(at_s + rng.random(), round(rng.uniform(2.5, 5), 1), 10, run_s)
    run = play(scenario_of(case, schedule, rng.randrange(1000)))
    run.case.protocol = Protocol()
    requests = [Request(entry.name, entry.sent_s, entry.ended_s, entry.status) for entry in run.log]
    log = Log(requests, schedule.at_s, max((harm.end_s for harm in run.scenario.harms), default=schedule.at_s), run_s)
    answer = Answer.of(verdict_of(run.case).to_json(), schedule)
    assert mismatches(case, schedule, log, answer) == [], (schedule, answer)
