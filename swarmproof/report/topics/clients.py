"""What the clients saw, in one line: failed requests, wrong replies, and response times before and during faults."""

from functools import partial
from typing import Final

from swarmproof.core.listing import name_some
from swarmproof.core.units import NS_PER_S, US_PER_S
from swarmproof.judge.answers import Value
from swarmproof.judge.checks.observations import failures_of
from swarmproof.judge.holding import only_holds
from swarmproof.records.measurements.during import filled_seconds, joined, periods_of, times_during, touched_seconds
from swarmproof.records.measurements.latency import FAILED, OK, UNKNOWN, LatencyStore
from swarmproof.records.measurements.roles import Role
from swarmproof.records.measurements.violations import INFORMATIONAL
from swarmproof.report.contents import Contents
from swarmproof.report.numbers import count, roughly, some
from swarmproof.report.topics.load_account import connections_summary

#: A median that rose by this factor, and by this much, is mentioned. A cold start can hide that rise in the p99.
_SLOWER: Final = 1.5
_NOTICEABLE_US: Final = 20_000
#: A slowdown that outlasts the faults is mentioned from this factor on, if both medians have so many requests.
_MUCH_SLOWER: Final = 3
_FOR_MEDIAN: Final = 10
#: A longer response time is that of a request which waited for the fault.
_WAIT_US: Final = 500_000


def clients_text(contents: Contents, replies: Value) -> str:
    """Such as `3 of 148 requests failed, none was wrong; p99 64 ms before the fault, 5.2 s during it`."""
    connections = connections_summary(contents)
    if only_holds(contents.with_warm_up or contents.latency) and not contents.latency.responses():
        refused = contents.latency.count_in(Role.CONNECT, FAILED)
        parts = [connections, f"{some(refused, 'connection attempt')} failed" if refused else ""]
    else:
        parts = [_requests_text(contents, replies), connections]
    return "; ".join(filter(None, [*parts, _listeners_text(contents.latency.listeners)]))


def _listeners_text(listeners: LatencyStore) -> str:
    if not (failed := failures_of(listeners)):
        return ""
    return f"{some(failed.total(), 'request')} failed in test_start or test_stop ({name_some(list(failed), 2)})"


def _requests_text(contents: Contents, replies: Value) -> str:
    total = contents.latency.summary()
    refused = contents.latency.refused.count()
    of_breaker = [f"the circuit breaker refused {some(refused, 'further call')}"] if refused else []
    if not total.count:
        return "; ".join(["no request was completed", *of_breaker])
    parts = [f"{count(total.failed)} of {some(total.count, 'request')} failed"]
    if contents.with_warm_up is not None:
        parts[0] += " after the warm-up"
    attempts, raised = contents.latency.count_in(Role.CONNECT, FAILED), contents.raised_calls
    besides = {some(attempts, "connection attempt"): attempts, f"{some(raised, 'call')} that raised an error": raised}
    pushes = contents.latency.failed_pushes().total()
    besides[some(pushes, "pushed message")] = pushes
    if others := " and ".join(text for text, number in besides.items() if number):
        parts[0] += f" (besides {others})"
    waiting = min(total.unknown, sum(number for number, _ in contents.latency.unanswered().values()))
    if unknown := total.unknown - waiting:
        parts.append(f"{count(unknown)} had an unknown outcome")
    if waiting:
        parts.append(f"{count(waiting)} {'was' if waiting == 1 else 'were'} left waiting for a connection or a reply")
    if wrong := wrong_replies(contents):
        parts.append(f"{some(wrong, 'reply')} {'was' if wrong == 1 else 'were'} wrong")
    elif replies is Value.NO:
        parts.append("at least one reply was wrong")
    elif total.failed and contents.latency.evidence.rejected_replies:
        parts.append("including replies with a 2xx status that the client rejected")
    elif replies is not Value.NOT_ASKED and total.failed + total.unknown < total.count:
        parts.append("none was wrong" if replies is Value.YES else "no wrong reply was seen")
    if contents.response_times is None:
        contents.response_times = _response_times(contents) + _lasting_slowdown(contents)
        if contents.response_times and any(target.is_relayed for target in contents.info.targets):
            contents.response_times += " (including the relay's tunnel)"
    return "; ".join(filter(None, [", ".join(parts), *of_breaker, contents.response_times]))


def reply_checks_text(contents: Contents) -> str:
    """Name the protocols in which the id and the payload of every reply to a task were checked; "" if there is none."""
    store, evidence = contents.latency, contents.latency.evidence
    compared = evidence.compared - evidence.unchecked - evidence.heard
    answered = {name for name in store.rows_in(Role.REQUEST) if store.outcomes(name)[OK]} - evidence.one_way
    protocols = _protocols(answered) - _protocols((answered - compared) | evidence.unchecked)
    return f"ids and payloads were checked ({name_some(sorted(protocols))})" if protocols else ""


def _protocols(operations: set[str]) -> set[str]:
    return {operation.partition(" ")[0] for operation in operations}


def wrong_replies(contents: Contents) -> int:
    return sum(number for (kind, _), number in contents.violations.items() if kind not in INFORMATIONAL)


def _response_times(contents: Contents) -> str:
    """Quick failures are left out, or a dead server would look fast."""
    store = contents.latency
    if not store.responses():
        return ""
    first, stop = int(store.span().begin_s), (store.newest_second() or 0) + 1
    periods = periods_of([fault for fault in contents.faults if fault.took_effect], stop)
    if not (touched := touched_seconds(periods, first, stop)):
        has_failures = store.outcomes()[FAILED] or store.outcomes()[UNKNOWN] or store.without_response.total()
        times = store.waited() if has_failures else store.histogram()
        return f"p99 {_shown(times.percentile_us(99))}" if times.total else ""
    before = store.waited(None, first, min(period.begin_ns for period in periods) // NS_PER_S)
    during = times_during(partial(store.waited, None), periods, first, stop)
    (p50_before_us, p99_before_us), (p50_us, p99_us) = before.percentiles_us((50, 99)), during.percentiles_us((50, 99))
    faults, them = ("the fault", "it") if len(periods) == 1 else ("the faults", "them")
    start, them = (f"p99 {_shown(p99_before_us)} before {faults}, ", them) if before.total else ("", faults)
    # The seconds in which a fault begins and ends also have successes that never met it.
    filled = filled_seconds(periods, first, stop)
    has_failures = _count(store, touched, FAILED, UNKNOWN) or store.without_response.total()
    may_flatter = (has_failures or store.evidence.blocked or contents.raised_calls) and p99_us < max(
        _WAIT_US, _SLOWER * p99_before_us
    )
    successes = min(_count(store, filled, OK), during.certain.total)
    if not during.total or (may_flatter and filled and not successes):
        return f"{start}no success during {them}"
    text = f"{start or 'p99 '}{_shown(p99_us)}"
    if may_flatter and not filled:
        return f"{text} around {them}"
    if may_flatter and successes < _count(store, filled, FAILED, UNKNOWN):
        return f"{text} during {them}, when most requests failed"
    is_slower = before.total and p50_us > max(_SLOWER * p50_before_us, p50_before_us + _NOTICEABLE_US)
    median = f"; p50 rose from {_shown(p50_before_us)} to {_shown(p50_us)}" if is_slower and successes else ""
    return f"{text} during {them}{median}"


def _lasting_slowdown(contents: Contents) -> str:
    """Compare the time before the faults with the second half of that after them, when caches are warm again."""
    store, faults = contents.latency, [fault for fault in contents.faults if fault.took_effect]
    heals_ns = [fault.healed_ns or 0 for fault in faults]
    if not faults or not all(heals_ns):
        return ""
    stop = (store.newest_second() or 0) + 1
    before = store.waited(None, None, min(fault.requested_ns for fault in faults) // NS_PER_S)
    after = store.waited(None, (max(heals_ns) // NS_PER_S + stop) // 2 + 1, stop)
    before_us, after_us = before.percentile_us(50), after.percentile_us(50)
    if min(before.total, after.total) < _FOR_MEDIAN or after_us < _MUCH_SLOWER * before_us + _NOTICEABLE_US:
        return ""
    return f"; p50 was still {_shown(after_us)} at the end ({_shown(before_us)} before)"


def _count(store: LatencyStore, seconds: set[int], *outcomes: int) -> int:
    return sum(store.outcomes(None, *stretch)[outcome] for stretch in joined(seconds) for outcome in outcomes)


def _shown(time_us: float) -> str:
    return roughly(time_us / US_PER_S)
