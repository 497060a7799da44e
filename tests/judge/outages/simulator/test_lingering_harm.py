"""Harm that goes on after the heal, but meets too few requests for an outage. Each case has a healthy twin."""

import itertools

import pytest

from swarmproof.judge.outages.recovery import RecoveryTime
from tests.judge.outages.simulator.crowd import Crowd
from tests.judge.outages.simulator.play import play
from tests.judge.outages.simulator.scenario import Effect, Fault, Harm, Load, Scenario, Server
from tests.judge.outages.simulator.world import checked

pytestmark = pytest.mark.further


def failing_at(times_s, *, per_s=1, end_s=90):
    """One user asks for five pages in turn. The fault lasts from 10 s to 12 s, and the deadline is at 22 s."""

    def script(user):
        due_s = list(times_s)
        for page in itertools.cycle("abcde"):
            is_due = bool(due_s) and user.now_s >= due_s[0] and bool(due_s.pop(0))
            yield from user.request(f"GET /{page}", fails=user.crowd.is_down or is_due)
            yield from user.sleep(1 / per_s - 0.005)

    return Crowd(script, users=1, end_s=end_s).case()


@pytest.mark.parametrize(
    ("times_s", "per_s", "lingers"),
    [
        pytest.param([19], 1, True, id="before a recovery was shown"),
        pytest.param([19], 5, False, id="one after many successes"),
        pytest.param([18, 18.4, 19.2], 5, True, id="three after many successes"),
        pytest.param([4, 19], 1, False, id="also before the fault"),
        pytest.param([18, 18.4, 19.2, 25.6], 5, False, id="also after the recovery"),
        pytest.param([24, 27, 28, 30], 1, False, id="only after the deadline"),
        pytest.param([19, 38], 1, False, id="as rare as chance allows"),
    ],
)
def test_the_recovery_lasts_through_failures_that_only_the_fault_explains(times_s, per_s, lingers):
    check = checked(failing_at(times_s, per_s=per_s))
    recovery = RecoveryTime.of(check.evidence)
    assert check.verdict not in ("unknown", "invalid")
    assert (recovery.at_least_s < 3, recovery.after_s >= 9) == (True, lingers)


def test_failures_that_linger_past_the_deadline_do_not_pass():
    assert checked(failing_at([14, 18, 21, 24, 27])).verdict == "unknown"


def test_a_name_that_missed_the_deadline_stays_convicted():
    harms = Harm(Effect.REFUSE, 12, 15), Harm(Effect.FAIL, 15, 30)
    assert play(Scenario(faults=(Fault(12, 15),), harms=harms, run_time_s=40)).result.verdict == "invalid"


@pytest.mark.parametrize(
    ("waves_s", "until_s", "run_time_s", "verdict"),
    [((3, 6), 99, 37, "unknown"), ((3, 6), 34, 50, "valid"), ((3, 12), 99, 37, "valid"), ((2, 2), 23, 25, "valid")],
)
def test_a_gap_between_waves_is_no_recovery_without_a_fault_either(waves_s, until_s, run_time_s, verdict):
    waves = Harm(Effect.FAIL, 12, until_s, waves_s=waves_s)
    load = Load(rate="10", names=("GET /",))
    assert play(Scenario((load,), harms=(waves,), run_time_s=run_time_s)).result.verdict == verdict


def test_refusals_at_a_rate_limit_do_not_join_two_faults_into_one_outage():
    load = Load(12, weights=(1, 1), timeout_s=3, retries=3, logs_in=True)
    faults = Fault(12, 18), Fault(22, 28)
    harms = tuple(Harm(Effect.REFUSE, fault.at_s, fault.healed_s) for fault in faults)
    result = play(Scenario((load,), Server(limit=9), faults, harms, run_time_s=29, seed=305)).result
    assert (result.verdict, result.at_least_s < 10) == ("unknown", True)


@pytest.mark.parametrize(("fault_s", "verdict"), [(15, "unknown"), (25, "invalid")])
def test_a_fault_does_not_excuse_an_outage_that_had_passed_its_deadline(fault_s, verdict):
    faults, harm = (Fault(fault_s, fault_s + 3),), Harm(Effect.FAIL, 10)
    assert play(Scenario(faults=faults, harms=(harm,), run_time_s=fault_s + 6)).result.verdict == verdict
