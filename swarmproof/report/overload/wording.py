"""The line `overload`, its next step, and the limits that it explains."""

from typing import Final, NamedTuple

from swarmproof.judge.checks.performance.thresholds import NAME
from swarmproof.judge.limit_language.limits import Limit, stored_limits
from swarmproof.records.run.run_info import RunInfo
from swarmproof.report.numbers import count, in_words, rate, some
from swarmproof.report.overload.detection import Overload
from swarmproof.report.overload.evidence import Sign
from swarmproof.report.stored_verdict import StoredVerdict

#: `report.advice.next_steps` adds its arguments.
CAPACITY: Final = "`swarmproof capacity`"


class ShownOverload(NamedTuple):
    """All fields are empty for a run without an overload."""

    found: Overload | None = None
    #: What follows the label `overload`.
    text: str = ""
    advice: str = ""
    #: The texts of the missed limits that the overload's wait alone would miss.
    explained_limits: tuple[str, ...] = ()


def describe_overload(overload: Overload, info: RunInfo, stored: StoredVerdict) -> ShownOverload:
    advice = (
        f"lower the load, or raise the ceiling of {rate(overload.per_s)} requests/s with more workers or less work "
        f"for each request; to find the load that the system can take, run {CAPACITY}"
    )
    results = {result.limit: result for result in stored.check(NAME).limits.results if not result.holds}
    explained = tuple(
        result.text
        for limit in stored_limits(info.all_thresholds)
        if isinstance(limit, Limit) and limit.accepts_times and (result := results.get(str(limit)))
        if not limit.holds(overload.slow_s)
    )
    return ShownOverload(overload, overload_text(overload), advice, explained)


def overload_text(overload: Overload) -> str:
    ceiling, users = overload.ceiling, some(overload.users, "user")
    evidence = {
        Sign.MORE_USERS: f"with {users}, and was {rate(ceiling.earlier_per_s)} with {count(ceiling.earlier_users)}",
        Sign.IN_TURN: f"with {users}, whose first requests were already answered in turn at about that rate",
        Sign.SURPLUS: "although more were due",
    }[ceiling.sign]
    medians = " to ".join(dict.fromkeys(map(in_words, overload.medians_s)))
    who = f"all {count(overload.names)} request names wait alike" if overload.names > 1 else "all requests wait"
    return f"throughput stopped rising at {rate(overload.per_s)} requests/s {evidence}; {who} (p50 {medians})"
