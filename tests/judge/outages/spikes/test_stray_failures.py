"""One or two failures of a rare request after a scheduled spike are only reported. The runs are simulated."""

import pytest

from swarmproof.judge.outages.recovery import RecoveryTime
from tests.judge.outages.simulator.play import play
from tests.judge.outages.simulator.scenario import READ, WRITE, Effect, Fault, Harm, Load, Scenario


def failing(rate, since_s, end_s, *, faults=(), name=WRITE, **how):
    loads = Load(users=20, names=(READ,), rate="2 for 10s, 4 for 5s, 2"), Load(names=(name,), rate=rate, **how)
    return play(Scenario(loads, faults=faults, harms=(Harm(Effect.FAIL, since_s, names="POST"),), run_time_s=end_s))


@pytest.mark.parametrize(("rate", "since_s"), [("0.11", 16), ("0.15", 10), ("0.15", 16), ("0.24", 24)])
def test_two_failures_convict_neither_the_request_nor_its_user(rate, since_s):
    run = failing(rate, since_s, 32)
    assert sum(bool(entry.harm) and entry.sent_s > 15 for entry in run.log) == 2
    assert (run.result.verdict, list(RecoveryTime.of(run.check.evidence).too_rare)) == ("valid", [WRITE])
    assert failing(rate, since_s, 38).result.verdict == "invalid"
    assert failing(rate, since_s, 32, faults=(Fault(10, 15),)).result.verdict != "valid"


def test_the_failures_of_a_route_with_ids_count_together():
    assert failing("0.5", 16, 32, name="POST /orders/{id}").result.verdict != "valid"


def test_a_user_that_gave_up_is_still_unserved():
    assert failing("", 12, 32, users=1, think_s=(8, 8), after_failure="stop").result.verdict == "unknown"
