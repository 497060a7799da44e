"""Limits that the recorded requests cannot decide: calls raised unreported or were refused, or none awaited a reply."""

from swarmproof.core.message import Message
from swarmproof.judge.checks.performance.measuring import Samples
from swarmproof.judge.verdict import plural
from swarmproof.records.measurements.evidence import UNREPORTED, CallFailure
from swarmproof.records.measurements.metrics import GROUP
from swarmproof.records.measurements.refused_calls import UNNAMED
from swarmproof.records.measurements.roles import Role

_REPORT_THEM = "catch the error, and fire the `request` event with the call's name, its time and exception="


def why_raised_calls_may_miss(samples: Samples) -> Message | None:
    """Return why a limit is unknown; None if it holds whatever the names and times of the calls that raised."""
    limit, evidence = samples.limit, samples.store.evidence
    if samples.info or not evidence.raised or (samples.request and samples.request not in evidence.custom):
        return None
    account = evidence.load.classes.get(samples.user_class)
    if samples.task or (account and not account.raised_calls and evidence.custom.isdisjoint(account.requests)):
        return None  # a call that raises is part of its task's outcome and time
    if limit.statistic.counts_failures and (evidence.custom or account):
        return _why_failures_are_missing(samples)
    return _why_times_are_missing(samples) if limit.bounds_waits else None


def _why_failures_are_missing(samples: Samples) -> Message | None:
    evidence = samples.store.evidence
    # The figure of all requests already includes the unreported calls, as does that of the only class with any.
    missing = evidence.raised_calls(CallFailure.POSSIBLY_COUNTED, *(() if samples.raised else UNREPORTED))
    possible = evidence.raised_calls(CallFailure.POSSIBLE)
    for window in samples.windows():
        further, doubtful = window.total_of(missing), window.total_of(possible)
        worst = window.fail_ratio(further, among_successes=doubtful) if further or doubtful else None
        if worst is not None and not samples.limit.holds(worst):
            calls = plural(further + doubtful, "call")
            return Message(f"its failures may lack {calls} that raised an exception", _REPORT_THEM)
    return None


def _why_times_are_missing(samples: Samples) -> Message | None:
    limit, timeouts = samples.limit, samples.store.evidence.raised_calls(CallFailure.TIMEOUT)
    for window in samples.windows() if timeouts else ():
        count, times = window.total_of(timeouts), window.times
        slow = times.above(limit.value * 1e6).total
        if count and slow + count > limit.statistic.ignored_share * (times.total + count):
            return Message(f"{plural(count, 'call')} failed after a wait that was not recorded", _REPORT_THEM)
    return None


def why_refused_calls_may_miss(samples: Samples) -> Message | None:
    """Return why a limit is unknown; None if it holds whatever had become of the calls that a breaker refused."""
    refused = samples.store.refused
    if not (refused.count() and samples.limit.is_upper):
        return None
    for window in samples.windows():
        count = sum(refused.count(UNNAMED, *stretch) for stretch in window.stretches) if window.request else 0
        if not samples.limit.statistic.counts_failures:  # which includes them
            count += window.refused_calls
        if count and _could_miss(window, count):
            return Message(
                f"it leaves out {plural(count, 'call')} that the circuit breaker refused",
                "run without --breaker, so that every call is sent and measured",
            )
    return None


def _could_miss(window: Samples, count: int) -> bool:
    """Whether so many further calls could miss an upper limit. Any call may be one that a metric depends on."""
    limit, info = window.limit, window.info
    if limit.bounds_waits:
        if info is None:
            total, slow = window.times.total, window.times.above(limit.value * 1e6).total
        else:
            total, slow = window.values.complete.count, window.values.complete.above(limit.value).count
            count = min(count, window.values.failed) if info.kind == GROUP else count * info.is_time
        return count > 0 and slow + count > limit.statistic.ignored_share * (total + count)
    if info or not (limit.statistic.is_ratio or limit.statistic.counts_samples):
        return False
    calls = sum(window.outcomes) + count
    if limit.statistic.counts_failures:
        return not limit.holds(window.fail_ratio(count) or 0.0)
    if limit.statistic.is_ratio:
        return not limit.holds((window.outcomes[2] + count) / (calls - window.untimed))
    return not limit.holds(calls / window.length_s if limit.statistic.is_rate and window.length_s else calls)


def why_no_reply_was_timed(samples: Samples) -> Message | None:
    """Return why a limit on all response times is unknown if the tasks only sent or listened; otherwise None."""
    sends, intervals = samples.sends, samples.intervals
    if not (sends or intervals):
        return None
    store, evidence = samples.store, samples.store.evidence
    # The requests of `on_connect` are all that a listener asks for, but they must not stand in for a task's sends.
    roles = (Role.SETUP,) if intervals else (Role.REQUEST, Role.PUSH)
    for name in {name for role in roles for name in store.rows_in(role)} - evidence.intervals:
        if any(store.responses(name, *stretch) > store.sends(name, *stretch) for stretch in samples.stretches):
            return None
    if intervals:
        return Message(
            f"the users timed no reply, only {plural(intervals, 'interval')} between pushes",
            "define sent_at(payload) to measure delivery times, "
            f"or name the push to limit its intervals: {samples.limit.metric}{{{min(evidence.intervals)}}}",
        )
    return Message(
        f"the tasks timed no reply, only {plural(sends, 'send')}",
        "if a push answers the send, pass answer=Answer(name, match=...), "
        f"or name the send: {samples.limit.metric}{{{min(evidence.one_way)}}}",
    )
