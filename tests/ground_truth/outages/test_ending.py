"""A load that ends by itself gets the verdict that its simulated server deserves."""

import itertools
import re
from random import Random

import pytest

from swarmproof.judge.checks.performance import thresholds
from swarmproof.judge.outages.ending import MIN_CLOSING_S
from swarmproof.judge.outages.recovery import RecoveryTime
from tests.ground_truth.outages import recovery_simulation as simulation
from tests.ground_truth.outages.recovery_simulation import TUNING, VALIDATION, Load, outcomes, play, run


@pytest.mark.truth
@pytest.mark.parametrize("load", ["busy", "login", "phases"])
def test_a_busy_healthy_load_ends_soon_after_the_deadline(load: str) -> None:
    found = run(TUNING, load, "holds requests", 0)
    assert (found.check.verdict, found.is_decided) == ("valid", True)
    assert MIN_CLOSING_S <= found.closing_s < 10
    recovery = RecoveryTime.of(found.check.evidence)
    assert recovery.after_s == pytest.approx(6, abs=0.2)
    assert ("POST /login" in recovery.too_rare) == (load == "login")


@pytest.mark.truth
@pytest.mark.parametrize(
    ("load", "server"),
    [("sparse", "writes fail"), ("busy", "flaps"), ("open", "one of three replicas is dead"), ("login", "writes hang")],
)
def test_a_broken_server_is_invalid(load: str, server: str) -> None:
    assert run(TUNING, load, server, 0).check.verdict == "invalid"


def test_a_late_recovery_differs_from_none_and_names_a_sufficient_deadline() -> None:
    late, dead = (run(TUNING, "login", server, 0).check.headline for server in ("late", "dead"))
    assert (late.kind, dead.kind) == ("late recovery", "no recovery")
    assert 18 < int(re.findall(r"recovery_within_s = (\d+)", late.next_step)[0]) <= 30


@pytest.mark.parametrize("load", ["login", "sparse"])
def test_a_short_run_names_a_run_time_that_decides(load: str) -> None:
    finding = run(TUNING, load, "back after 8 s", 0, run_time_s=20).check.headline
    advised_s = int(re.findall(r"-t (\d+)s", finding.next_step)[0])
    assert (finding.effect, run(TUNING, load, "back after 8 s", 0, advised_s).check.verdict) == ("unknown", "valid")


@pytest.mark.parametrize("seed", [0, pytest.param(1, marks=pytest.mark.extended)])
def test_a_server_that_fails_every_second_request_never_passes(seed: int) -> None:
    sent = Load(3, 6, simulation.in_turn("GET /")).requests(simulation.back_after(0), Random(seed))
    turns = itertools.cycle([True, False])
    requests = [
        request._replace(is_ok=next(turns)) if request.sent_s >= simulation.HEAL_S else request
        for request in sorted(sent, key=lambda request: request.sent_s)
    ]
    for run_time_s in (0, 17, 19, 22, 26, 30, 45, 90):
        found = play(requests, 3, seed, run_time_s)
        found.case.facts["thresholds"] = {"recovery": "< 10s"}
        assert found.check.verdict in ("unknown", "invalid"), run_time_s
        assert thresholds.check(found.case).verdict in ("unknown", "missed"), run_time_s


@pytest.mark.extended
@pytest.mark.timeout(900)
def test_healthy_servers_are_valid() -> None:
    found = list(outcomes(VALIDATION, VALIDATION.healthy, simulation.VALIDATION_SEEDS))
    wrong = [outcome for outcome in found if outcome.verdict != "valid"]
    assert len(wrong) <= 0.02 * len(found), wrong
    assert not [outcome for outcome in wrong if outcome.verdict == "invalid" or outcome.is_decided]


@pytest.mark.extended
@pytest.mark.timeout(900)
def test_broken_servers_are_not_valid() -> None:
    found = list(outcomes(VALIDATION, VALIDATION.broken, simulation.VALIDATION_SEEDS))
    wrong = [outcome for outcome in found if outcome.verdict == "valid"]
    assert len(wrong) <= 0.01 * len(found), wrong
    # The requests that end while the users stop can still weaken a conviction.
    assert sum(outcome.verdict == "unknown" and outcome.is_decided for outcome in found) <= 0.005 * len(found)
