"""What the clients saw, in one line: failed requests, wrong replies, and the request that suffered most."""

from swarmproof.core.listing import name_some
from swarmproof.judge.answers import Value
from swarmproof.judge.checks.observations import failures_of
from swarmproof.judge.holding import only_holds
from swarmproof.records.measurements.histogram import supports
from swarmproof.records.measurements.latency import FAILED, OK, UNKNOWN, LatencyStore
from swarmproof.records.measurements.roles import Role
from swarmproof.records.measurements.violations import INFORMATIONAL
from swarmproof.records.run.faults import faults_of_phases
from swarmproof.records.service.reply_gaps import GapKind
from swarmproof.report.changes.cells import time_text
from swarmproof.report.changes.sentences import changes_text
from swarmproof.report.contents import Contents
from swarmproof.report.numbers import count, some
from swarmproof.report.topics.load_account import connections_summary
from swarmproof.report.topics.lowered_load import lowered_load_text, noun_for
from swarmproof.report.topics.recovery import injected


def clients_text(contents: Contents, replies: Value, *, is_published: bool = False) -> str:
    """Such as `0 of 148 requests failed; no reply was wrong; GET / took up to 4.10 s during the fault`."""
    connections = connections_summary(contents, with_reasons=not is_published)
    if only_holds(contents.with_warm_up or contents.latency) and not contents.latency.responses():
        refused = contents.latency.count_in(Role.CONNECT, FAILED)
        parts = [connections, f"{some(refused, 'connection attempt')} failed" if refused else ""]
    else:
        parts = [_requests_text(contents, replies), connections]
    return "; ".join(filter(None, [*parts, _visits_text(contents), _listeners_text(contents.latency.listeners)]))


def _visits_text(contents: Contents) -> str:
    accounts = (contents.with_warm_up or contents.latency).evidence.load.classes.values()
    failed, visits = sum(row.failed_visits.total() for row in accounts), sum(row.visits for row in accounts)
    return f"{count(failed)} of {some(visits, 'visit')} failed" if failed else ""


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
    parts = [f"{count(total.failed)} of {_counted(contents.latency, total.count)} failed"]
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
        parts.append(f"{count(waiting)} {'was' if waiting == 1 else 'were'} left waiting for longer than usual")
    correctness = ""
    if wrong := wrong_replies(contents):
        correctness = f"{some(wrong, 'reply')} {'was' if wrong == 1 else 'were'} wrong"
    elif replies is Value.NO:
        correctness = "at least one reply was wrong"
    elif total.failed and contents.latency.evidence.rejected_replies:
        parts.append("including replies with a 2xx status that the client rejected")
    elif replies is not Value.NOT_ASKED and total.failed + total.unknown < total.count:
        correctness = "no reply was wrong" if replies is Value.YES else "no wrong reply was seen"
    faults = injected(contents)
    has_end = not any(fault.is_mark and fault.healed_ns == fault.requested_ns for fault in faults)
    times = (
        changes_text(contents.changes, len(faults_of_phases(faults)), noun_for(faults), has_end=has_end)
        if faults and contents.changes.has_faults
        else _times(contents.latency)
    )
    if times and any(target.is_relayed for target in contents.info.targets):
        times += " (times include the relay's tunnel)"
    lowered = lowered_load_text(faults, contents.info.load, contents.latency) if faults else ""
    return "; ".join(filter(None, [", ".join(parts), correctness, *of_breaker, times, lowered]))


def _counted(store: LatencyStore, number: int) -> str:
    """Name what the figures of "all" count. A user that only listens sends no request."""
    if not (pushes := store.pushes().messages):
        return some(number, "request")
    is_all = pushes == store.outcomes()[OK] and not any(store.count_in(Role.REQUEST, bad) for bad in (FAILED, UNKNOWN))
    return some(number, "pushed message") if is_all else f"{count(number)} requests and pushed messages"


def reply_checks_text(contents: Contents) -> str:
    """Name the protocols in which the id and the payload of every reply to a task were checked; "" if there is none."""
    store, evidence = contents.latency, contents.latency.evidence
    unchecked = evidence.unchecked | evidence.replies.operations(*GapKind)
    compared = evidence.compared - unchecked - evidence.heard
    answered = {name for name in store.rows_in(Role.REQUEST) if store.outcomes(name)[OK]} - evidence.one_way
    protocols = _protocols(answered) - _protocols((answered - compared) | unchecked)
    return f"ids and payloads were checked ({', '.join(sorted(protocols))})" if protocols else ""


def _protocols(operations: set[str]) -> set[str]:
    return {operation.partition(" ")[0] for operation in operations}


def wrong_replies(contents: Contents) -> int:
    return sum(number for (kind, _), number in contents.violations.items() if kind not in INFORMATIONAL)


def _times(store: LatencyStore) -> str:
    """Quick failures are left out, or a dead server would look fast."""
    if not store.responses():
        return ""
    has_failures = store.outcomes()[FAILED] or store.outcomes()[UNKNOWN] or store.without_response.total()
    whole = store.histogram()
    times = store.waited() if has_failures else whole
    if not times.total:
        return ""
    if store.has_only_intervals():
        return f"the longest wait for a push was {time_text(times.max_us)}"
    has_p99 = supports(times.total, 99)
    shown, in_table = (time_text(one.percentile_us(99) if has_p99 else one.max_us) for one in (times, whole))
    notes = ["including waits for pushes"] * bool(store.pushes().intervals)
    if shown != in_table and (left_out := whole.total - times.total) > 0:
        notes.append(f"without {some(left_out, 'request')} that did not succeed")
    return f"{'p99' if has_p99 else 'max'} {shown}" + f" ({', and '.join(notes)})" * bool(notes)
