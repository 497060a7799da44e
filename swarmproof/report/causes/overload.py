"""The line `overload`, and the next step that follows from it."""

from typing import Final

from swarmproof.core.message import LOOK_UP_SLOW
from swarmproof.judge.answers import Decision
from swarmproof.judge.checks.performance.thresholds import NAME
from swarmproof.judge.kinds.table import kind_of
from swarmproof.judge.limit_language.limits import Limit, stored_limits
from swarmproof.judge.questions import LIMITS
from swarmproof.report.contents import Contents
from swarmproof.report.numbers import count, in_words, rate, some
from swarmproof.report.overload.detection import Overload
from swarmproof.report.overload.evidence import Sign

#: `report.advice.next_steps` adds its arguments.
CAPACITY: Final = "`swarmproof capacity`"


def overload_text(overload: Overload) -> str:
    """Return the text that follows the label `overload`."""
    ceiling, users = overload.ceiling, some(overload.users, "user")
    evidence = {
        Sign.MORE_USERS: f"with {users}, and was {rate(ceiling.earlier_per_s)} with {count(ceiling.earlier_users)}",
        Sign.IN_TURN: f"with {users}, whose first requests were already answered in turn at about that rate",
        Sign.SURPLUS: "although more were due",
    }[ceiling.sign]
    medians = " to ".join(dict.fromkeys(map(in_words, overload.medians_s)))
    who = f"all {count(overload.names)} request names wait alike" if overload.names > 1 else "all requests wait"
    return f"throughput stopped rising at {rate(overload.per_s)} requests/s {evidence}; {who} (p50 {medians})"


def overload_line(contents: Contents) -> str:
    """Return that text for a run; "" unless it has shown an overload."""
    with contents.noting_overload_errors():
        if overload := contents.overload:
            return overload_text(overload)
    return ""


def overload_advice(contents: Contents) -> str:
    """Return the next step; "" without an overload."""
    if (overload := contents.overload) is None:
        return ""
    return (
        f"lower the load, or raise the ceiling of {rate(overload.per_s)} requests/s with more workers or less work "
        f"for each request; to find the load that the system can take, run {CAPACITY}"
    )


def explained_steps(contents: Contents, decision: Decision) -> set[str]:
    """Return the steps that look for single slow requests, although the overload's wait alone misses their limit."""
    with contents.noting_overload_errors():
        if overload := contents.overload:
            return _steps_explained_by(overload, contents, decision)
    return set()


def examine_overload(contents: Contents) -> None:
    """Call it before the result is shown, since an error in any of these changes that result."""
    if overload_line(contents) and (decision := contents.result.decision):
        explained_steps(contents, decision)


def _steps_explained_by(overload: Overload, contents: Contents, decision: Decision) -> set[str]:
    results = {result.limit: result for result in contents.stored.check(NAME).limits.results if not result.holds}
    texts = [
        result.text
        for limit in stored_limits(contents.info.all_thresholds)
        if isinstance(limit, Limit) and limit.accepts_times and (result := results.get(str(limit)))
        if not limit.holds(overload.slow_s)
    ]
    findings = (one for one in decision.answers[LIMITS].findings if any(t.startswith(one.sentence) for t in texts))
    steps = {finding.next_step for finding in findings}
    return {step for step in steps if LOOK_UP_SLOW in step or step == kind_of(NAME).remedy}
