"""What must hold between the truth of a run and the product's result."""

from tests.ground_truth.simulator.play import Run
from tests.ground_truth.simulator.truth import Health

FALSE_INVALID = "a healthy server is never INVALID"
FALSE_VALID = "a lasting harm is never VALID"
LOWER_BOUND = "the lower bound is not above the true recovery time"
UPPER_BOUND = "the upper bound is not below the true recovery time"

#: The bounds may be off by this, and by the time of a request that was in flight.
PRECISION_S = 0.2


def violations(run: Run) -> list[str]:
    """Return the properties that the run violates."""
    scenario, truth, result = run.scenario, run.truth, run.result
    slack_s = PRECISION_S + 3 * scenario.server.takes_s + (0 if scenario.has_bursts else 1)
    # Users that give up stay unserved, whatever the server does.
    keeps_trying = not any(load.after_failure for load in scenario.loads)
    # A fault that is never healed may do harm for as long as it lasts.
    must_recover = not scenario.tolerate and all(fault.healed_s for fault in scenario.faults)
    is_timed = must_recover and bool(scenario.faults) and result.after_s is not None
    violated = {
        FALSE_INVALID: truth.health is Health.HEALTHY and result.verdict == "invalid",
        FALSE_VALID: must_recover and truth.health is Health.BROKEN and result.verdict == "valid",
        LOWER_BOUND: keeps_trying and (result.at_least_s or 0) > truth.troubled_for_s + slack_s,
        UPPER_BOUND: is_timed and result.verdict == "valid" and result.after_s < truth.harmed_for_s - slack_s,
    }
    return [name for name, is_violated in violated.items() if is_violated]
