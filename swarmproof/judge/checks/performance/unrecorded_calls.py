"""Limits that the recorded requests cannot decide: calls raised without being reported, or nothing awaited a reply."""

from swarmproof.core.message import Message
from swarmproof.judge.checks.performance.measuring import Samples
from swarmproof.judge.verdict import plural
from swarmproof.records.measurements.evidence import UNREPORTED, CallFailure
from swarmproof.records.measurements.roles import Role

_REPORT_THEM = "catch the error, and fire the `request` event with the call's name, its time and exception="


def why_raised_calls_may_miss(samples: Samples) -> Message | None:
    """Return why a limit is unknown; None if it holds whatever the names and times of the calls that raised."""
    limit, evidence = samples.limit, samples.store.evidence
    if samples.info or not evidence.raised or (samples.request and samples.request not in evidence.custom):
        return None
    if limit.metric == "fail_ratio" and evidence.custom:
        # The figure of all requests already includes the unreported calls.
        missing = evidence.raised_calls(CallFailure.POSSIBLY_COUNTED, *(UNREPORTED if samples.request else ()))
        possible = evidence.raised_calls(CallFailure.POSSIBLE)
        for window in samples.windows():
            further, doubtful = window.total_of(missing), window.total_of(possible)
            worst = window.fail_ratio(further, among_successes=doubtful) if further or doubtful else None
            if worst is not None and not limit.holds(worst):
                calls = plural(further + doubtful, "call")
                return Message(f"its failures may lack {calls} that raised an exception", _REPORT_THEM)
    if limit.bounds_waits and (timeouts := evidence.raised_calls(CallFailure.TIMEOUT)):
        allowed = 1 - (limit.percent or 100.0) / 100
        for window in samples.windows():
            count, times = window.total_of(timeouts), window.times
            if count and times.above(limit.value * 1e6).total + count > allowed * (times.total + count):
                return Message(f"{plural(count, 'call')} failed after a wait that was not recorded", _REPORT_THEM)
    return None


def why_only_sends(samples: Samples) -> Message | None:
    """Return why a limit on all response times is unknown if the tasks only sent messages; otherwise None."""
    if not (sends := samples.sends):
        return None
    store, evidence = samples.store, samples.store.evidence
    for name in {*store.rows_in(Role.REQUEST), *store.rows_in(Role.PUSH)} - evidence.intervals:
        if any(store.responses(name, *stretch) > store.sends(name, *stretch) for stretch in samples.stretches):
            return None
    return Message(
        f"the tasks timed no reply, only {plural(sends, 'send')}",
        "if a push answers the send, pass answer=Answer(name, match=...), "
        f"or name the send: {samples.limit.metric}{{{min(evidence.one_way)}}}",
    )
