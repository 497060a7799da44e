"""Evaluates `recovery < 3s`: the longest recovery time, after a fault or from an unplanned outage."""

from swarmproof.core.message import Message
from swarmproof.judge.case import Case
from swarmproof.judge.checks.availability.backlogs import with_catching_up
from swarmproof.judge.checks.availability.recovery_time import recovery_of
from swarmproof.judge.checks.availability.slowdowns import missed_after_outages
from swarmproof.judge.checks.performance.doubts import Caller, OfRecovery, Outcome, decide
from swarmproof.judge.checks.performance.evidence import UNIT_HINTS, why_beyond_the_run
from swarmproof.judge.limit_language.limits import Limit, Result, misfit


def evaluate_recovery(case: Case, limit: Limit, limited_failures: set[str | None]) -> Result:
    """Return the worse result by the recovery time and by the slowdowns after unplanned outages."""
    result = _by_recovery_time(case, limit, limited_failures)
    return result if result.holds is False else missed_after_outages(case, limit) or result


def _by_recovery_time(case: Case, limit: Limit, limited_failures: set[str | None]) -> Result:
    """A limit is decided only if both bounds of the recovery time agree, and no unmeasured outage could miss it."""
    at_most_s, remark, at_least_s = with_catching_up(case, recovery_of(case))
    reading = OfRecovery(Outcome.of_figure(limit, at_most_s), at_most_s, limit, case, at_least_s, limited_failures)
    decision = decide(reading, Caller.FINAL)
    if decision.why:
        return Result.unknown(limit, decision.why, decision.measured)
    text = limit.left + remark if at_most_s is None else limit.show(_as_reported(limit, at_most_s), remark=remark)
    if decision.outcome is not Outcome.MET:
        return Result(at_most_s, False, Message(text))
    # Any such limit demands a recovery, so only a doubtful unit is pointed out.
    why = why_beyond_the_run(limit, case.latency) if case.latency and limit.unit in UNIT_HINTS else misfit(limit)
    return Result(at_most_s, True, Message(text), why and f"may have a wrong unit: {why}")


def _as_reported(limit: Limit, time_s: float) -> float:
    """Round it as `seconds_text` does, unless more digits are needed to show on which side of the limit it is."""
    rounded_s = round(time_s, 2)
    return (
        rounded_s
        if rounded_s and rounded_s != limit.value and limit.holds(rounded_s) == limit.holds(time_s)
        else time_s
    )
