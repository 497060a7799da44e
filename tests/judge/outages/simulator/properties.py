"""What must hold between the truth of a run and the product's result."""

import math
import re

from tests.judge.outages.simulator.blind_spots import evident_truth
from tests.judge.outages.simulator.play import Run
from tests.judge.outages.simulator.scenario import STREAM
from tests.judge.outages.simulator.streams import EVENT_GAPS
from tests.judge.outages.simulator.truth import MARGIN_S, Health, Truth

FALSE_INVALID = "a healthy server is never INVALID"
FALSE_VALID = "a lasting harm is never VALID"
LOWER_BOUND = "the lower bound is not above the true recovery time"
UPPER_BOUND = "the upper bound is not below the true recovery time"
FALSELY_MET = "a limit on the recovery is never met across a longer harm"
FALSELY_MISSED = "a limit on the recovery is never missed if all trouble was shorter"

#: The bounds may be off by this, and by the time of a request that was in flight.
PRECISION_S = 0.2


def violations(run: Run) -> list[str]:
    """Return the properties that the run violates."""
    return _violated(run, run.truth)


def evident_violations(run: Run) -> list[str]:
    """Return those that no blind spot explains. None explains the conviction of a healthy server."""
    found = violations(run)
    evident = _violated(run, evident_truth(run.scenario, run.log, run.world.end_s)) if found else []
    return [name for name in found if name in evident or name == FALSE_INVALID]


def recovery_limit(run: Run) -> tuple[bool | None, bool | None] | None:
    """Return whether it holds by the truth and by the product, or None for undecided. None without such a limit."""
    for limit, holds in zip(run.scenario.limits, run.result.limits, strict=True):
        if found := re.fullmatch(r"recovery<(\d+)s", limit):
            is_missed = run.truth.harmed_for_s > int(found[1]) + MARGIN_S
            return (not is_missed if is_missed or run.truth.troubled_for_s < int(found[1]) else None), holds
    return None


def limit_violations(run: Run) -> list[str]:
    return {(False, True): [FALSELY_MET], (True, False): [FALSELY_MISSED]}.get(recovery_limit(run), [])


def _violated(run: Run, truth: Truth) -> list[str]:
    scenario, result = run.scenario, run.result
    slack_s = PRECISION_S + 3 * scenario.server.takes_s + (0 if scenario.has_bursts else 1)
    if any(STREAM in load.names for load in scenario.loads):  # after a harm, a stream goes on with its next event
        slack_s += EVENT_GAPS[1] * scenario.server.event_s
    # Users that give up, or that never renew their tokens, stay unserved whatever the server does.
    keeps_trying = (
        not any(load.after_failure for load in scenario.loads) and scenario.server.tokens_expire_s == math.inf
    )
    # A fault that is never healed may do harm for as long as it lasts.
    must_recover = not scenario.tolerate and all(fault.healed_s for fault in scenario.faults)
    is_timed = must_recover and scenario.is_announced and result.after_s is not None
    violated = {
        FALSE_INVALID: truth.health is Health.HEALTHY and result.verdict == "invalid",
        FALSE_VALID: must_recover and truth.health is Health.BROKEN and result.verdict == "valid",
        LOWER_BOUND: keeps_trying and (result.at_least_s or 0) > truth.troubled_for_s + slack_s,
        UPPER_BOUND: is_timed and result.verdict == "valid" and result.after_s < truth.harmed_for_s - slack_s,
    }
    return [name for name, is_violated in violated.items() if is_violated]
