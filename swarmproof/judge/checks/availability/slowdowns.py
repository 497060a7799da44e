"""Requests that worked again, but stayed much slower than before.

After a fault, they are findings of the liveness check. After an unplanned outage, only a `recovery` limit judges them.
A lasting step without either has no known cause. It leaves such a limit, or the recovery from a mark, in doubt.
One that has ended concerns only the limit.
"""

import math
from collections.abc import Iterator
from typing import Final

from swarmproof.core.message import SERVER_LOG, Message
from swarmproof.core.units import to_ns
from swarmproof.judge.case import Case
from swarmproof.judge.checks.availability.fault_words import end_in_words
from swarmproof.judge.checks.availability.longer_runs import how_to_decide
from swarmproof.judge.checks.availability.outages import late_recovery
from swarmproof.judge.checks.availability.symptoms import ended_in_retries
from swarmproof.judge.checks.delivery.empty_feeds import empty_feeds
from swarmproof.judge.finding import Finding
from swarmproof.judge.kinds import LASTING_SLOWDOWN, OPEN_SLOWDOWN
from swarmproof.judge.limit_language.limits import Limit, Result
from swarmproof.judge.outages.detection import Impact
from swarmproof.judge.outages.recovery import RaisedMedian, Slowdown, SlowdownDoubt
from swarmproof.judge.outages.slowdowns.steps import Step
from swarmproof.judge.outages.subjects import in_words
from swarmproof.judge.stall_discount import REPEAT_WITHOUT_STALLS
from swarmproof.judge.verdict import INVALID, UNKNOWN
from swarmproof.judge.wording import lasting_s, mark_outage
from swarmproof.records.run.observations import tolerate_options

_ADD_CAPACITY: Final = "add capacity, or let the server refuse excess load"
_WHY_SLOW: Final = f"see in {SERVER_LOG} why it stayed slow"
_WITHOUT_FAULT: Final = "run the same load without the fault, to see whether it slows down anyway"
#: The reason for each doubt, and the next step unless that is a longer load.
_DOUBTS: Final[dict[str, tuple[str, str]]] = {
    SlowdownDoubt.EARLY_END: ("too little of the load came after the deadline", ""),
    SlowdownDoubt.FEW_REQUESTS: ("it has too few requests to be sure", "add users, or inject the fault later"),
    SlowdownDoubt.HIGHER_LOAD: (
        "the load was higher too",
        "keep the load level before and after the fault; if the overload is intended, add --tolerate overload",
    ),
    SlowdownDoubt.BUSY_MACHINE: ("the load generator stalled meanwhile", REPEAT_WITHOUT_STALLS),
    SlowdownDoubt.UNSENT: ("its requests mostly waited to be sent", "add users or workers, or lower the rate"),
    SlowdownDoubt.EARLIER_RISE: ("its times were already rising before the fault", _WITHOUT_FAULT),
    SlowdownDoubt.EARLIER_BEGIN: ("it had already slowed down before the fault", _WITHOUT_FAULT),
    SlowdownDoubt.INFERRED_SPIKE: (
        "the spike need not be the cause",
        "run the load without its peak, to see whether it slows down anyway, as when data grows; to require a recovery "
        "from the peak, add --threshold 'recovery < 10s'; to accept these times, add a limit on them",
    ),
    SlowdownDoubt.LATE_BEGIN: ("it had been normal at the deadline", _WITHOUT_FAULT),
}
#: A suggested factor leaves room for the differences between runs.
_MARGIN: Final = 1.5


def slowdown_findings(case: Case) -> Iterator[Finding]:
    """Yield one for each name that is not known to have been normal by a deadline, the worst first."""
    found = [(slow, impact) for impact in case.impacts for slow in impact.slowdowns.values() if not slow.is_in_time]
    worst: dict[str, tuple[Slowdown, Impact]] = {}
    for slow, impact in sorted(found, key=lambda pair: pair[0].severity, reverse=True):
        worst.setdefault(slow.name, (slow, impact))
    for name, (slow, impact) in worst.items():
        kind, effect = (OPEN_SLOWDOWN, UNKNOWN) if slow.doubt else (LASTING_SLOWDOWN, INVALID)
        message = _describe(case, impact, slow)
        yield Finding.of(kind, effect, f"{in_words(name)} {message.sentence}", message.next_step, subject=name)
    has_mark = any(impact.fault.is_mark for impact in case.impacts)  # a person chose its time, which may be wrong
    for step in case.outages.steps if has_mark else ():
        if step.slow.misses_deadline and step.slow.name not in worst:
            message = _describe_step(case, step)
            yield Finding.of(OPEN_SLOWDOWN, UNKNOWN, message.sentence, message.next_step, subject=step.slow.name)


def raised_medians(case: Case) -> list[RaisedMedian]:
    """Return the names that ended clearly slower than before an event or a step, the largest factor first."""
    of_steps = (
        RaisedMedian(name=slow.name, usual_s=slow.usual_s, final_s=slow.slow_s) for _, slow in case.outages.steps
    )
    of_events = (median for impact in case.impacts or case.outages.aftermaths for median in impact.raised_medians)
    by_name = {median.name: median for median in (*of_steps, *of_events)}
    by_name = {name: median for name, median in by_name.items() if not ended_in_retries(case, name)}
    return sorted(by_name.values(), key=lambda median: median.usual_s / median.final_s)


def missed_after_outages(case: Case, limit: Limit) -> Result | None:
    """Return how a slowdown after an unplanned outage misses a limit; None if none is known to."""
    if not (found := _worst_after_outages(case, limit)) or limit.holds(found[0].at_least_s):
        return None
    slow, impact = found
    text = f"{limit} is missed: {_describe_aftermath(case, impact, slow)}"
    step = f"{_WHY_SLOW}; {mark_outage(case.seconds(impact.fault.requested_ns))}"
    return Result(slow.after_s, False, Message(text, step, details=text))


def why_slowdown_may_miss(case: Case, limit: Limit) -> Message | None:
    """Return a slowdown that no fault explains, and that may be a recovery beyond the limit; None without one."""
    if found := _worst_after_outages(case, limit):
        slow, impact = found
        text, step = _describe_aftermath(case, impact, slow), _WHY_SLOW
        if slow.doubt in _DOUBTS and slow.doubt != SlowdownDoubt.EARLY_END:
            text += f", but {_DOUBTS[slow.doubt][0]}"
        elif not (slow.after_s or slow.doubt == SlowdownDoubt.MINORITY):
            step += "; to see whether it recovers in time, run longer"
        return Message(text, f"{step}; {mark_outage(case.seconds(impact.fault.requested_ns))}")
    return next((_describe_step(case, one) for one in _steps_beyond(case, limit)), None) if limit.is_upper else None


def _steps_beyond(case: Case, limit: Limit) -> Iterator[Step]:
    yield from (one for one in case.outages.steps if one.slow.misses_deadline or not limit.holds(one.slow.at_least_s))
    yield from (one for one in case.outages.ended_steps if not limit.holds(one.slow.at_least_s))


def _worst_after_outages(case: Case, limit: Limit) -> tuple[Slowdown, Impact] | None:
    found = [(slow, impact) for impact in case.outages.aftermaths for slow in impact.slowdowns.values()]
    found = [(slow, impact) for slow, impact in found if limit.is_upper and not limit.holds(impact.bounds_by(slow)[1])]
    return max(found, key=lambda pair: (pair[0].at_least_s, pair[0].slow_s), default=None)


def _describe_aftermath(case: Case, impact: Impact, slow: Slowdown) -> str:
    at_s = case.seconds(impact.fault.requested_ns)
    until = f"until {at_s + slow.after_s:.0f} s" if slow.after_s else "until the load ended"
    if not slow.after_s and impact.next_s < math.inf:
        until = "until the next fault or outage"
    share = f" in {slow.slow_share:.0%} of its requests" if slow.doubt == SlowdownDoubt.MINORITY else ""
    return f"after the unplanned outage at {at_s:.1f} s, {in_words(slow.name)} was slow{share} {until} ({_times(slow)})"


def _describe_step(case: Case, step: Step) -> Message:
    slow, at_s = step.slow, case.seconds(to_ns(step.at_s))
    until = "the load ended" if slow.after_s is None else f"{at_s + slow.after_s:.0f} s"
    return Message(
        f"{in_words(slow.name)} became slow at about {at_s:.0f} s under a constant load, "
        f"and stayed so until {until} ({_times(slow)})",
        f"see in {SERVER_LOG} what happened then; if it was a fault, mark that moment; "
        f"if such times are expected, add {tolerate_options('unrecovered', [slow.name])}",
    )


def _times(slow: Slowdown) -> str:
    return f"p50 {lasting_s(slow.slow_s)}, against {lasting_s(slow.usual_s)} before"


def _describe(case: Case, impact: Impact, slow: Slowdown) -> Message:
    times, end = _times(slow), end_in_words(impact)
    when = "at the end of the load" if slow.after_s is None else f"more than {impact.bound_s:g} s after {end}"
    if slow.doubt == SlowdownDoubt.MINORITY:
        return Message(
            f"was still slow in {slow.slow_share:.0%} of its requests {when} (those had {times})",
            "see in the server's log why they are slow; to decide which times are acceptable, add a limit "
            f"such as --threshold 'p95 after faults < {math.ceil(_MARGIN * slow.slow_s)}s'",
        )
    if slow.doubt:
        reason, step = _DOUBTS[slow.doubt]
        if slow.doubt == SlowdownDoubt.UNSENT and (feeds := empty_feeds(case.info.load, case.latency)):
            reason, step = f"{reason}, and {feeds}", feeds.remedy
        return Message(f"was slow {when} ({times}), but {reason}", step or how_to_decide(case))
    if slow.after_s is not None:
        after_s = impact.begin_s + slow.after_s - impact.healed_s
        if slow.has_load_fallen:
            text = f"stayed slow ({times}) until the load had fallen, {after_s:.0f} s after {end}"
            return Message(text, f"{_ADD_CAPACITY}; to time the recovery, hold the load for longer")
        late = late_recovery(after_s, impact.bound_s, end)
        return Message(f"stayed slow ({times}), and {late.sentence}", late.next_step)
    watched_s = min(case.outages.requests.end_s, impact.next_s) - impact.healed_s
    text = f"did not recover: it was still slow {watched_s:.0f} s after {end} ({times})"
    if slow.is_falling:
        longer = "run longer" if case.info.ending.cap_s is None else "raise recovery_within_s under [evidence]"
        text += "; its times were falling"
        return Message(text, f"see in the server's log why it is still slow; to time the recovery, {longer}")
    return Message(
        text,
        "see in the server's log why it is still slow; if such times are acceptable, "
        f"set slowdown_factor = {math.ceil(_MARGIN * slow.slow_s / slow.usual_s)} under [evidence]",
    )
