"""The protocol check: every reply matched one request on its own connection, exactly once and unaltered."""

from collections import Counter
from collections.abc import Sequence
from dataclasses import dataclass
from functools import partial
from typing import Any

import numpy as np

from swarmproof.core.listing import and_more, name_some
from swarmproof.core.message import SERVER_LOG, TRY, Message
from swarmproof.judge.assessment import Assessment
from swarmproof.judge.case import Case, Protocol
from swarmproof.judge.checks.delivery.untimed import unverified_events
from swarmproof.judge.checks.load.connections import describe_connections
from swarmproof.judge.checks.reply_gaps import describe_gaps, describe_replies, step_for_other_form
from swarmproof.judge.checks.wrong_replies import ROWS_SHOWN, Row, counterexample_of, crossed_replies, example_json
from swarmproof.judge.finding import Finding
from swarmproof.judge.history import STATUS_OK
from swarmproof.judge.holding import combined, only_holds
from swarmproof.judge.kinds import REJECTED_REPLIES
from swarmproof.judge.verdict import INVALID, NOT_APPLICABLE, UNKNOWN, VALID, Examined, grouped, plural
from swarmproof.records.measurements.latency import FAILED, OK, LatencyStore
from swarmproof.records.measurements.roles import Role
from swarmproof.records.measurements.violations import (
    DUPLICATE,
    INFORMATIONAL,
    MISSING,
    WITHOUT_SETUP,
    Violation,
)
from swarmproof.records.run.load_kinds import ACCEPTED_ERRORS, ALTERED_ECHO, NARROW_IDS, SETUP_REMEDY, UNRETURNED_IDS

NAME = "protocol"

#: Examples that go into the evidence; the run directory keeps more of them.
_EXAMPLES = 3
_NO_REPLY = "no request got a valid reply"
_DECLARE_STREAM = (
    f"look up the duplicate in {SERVER_LOG}; if that call is meant to have several replies, pass stream=True"
)


@dataclass(frozen=True, slots=True, kw_only=True)
class _Replies:
    """What came back in a run."""

    #: The successes and failures of our clients, which compare replies.
    checked: int
    failed: int
    #: The outcomes of other clients.
    accepted: int
    rejected: int
    unknown: int
    pushes: int
    #: The replies to our clients, right or wrong.
    received: int
    #: By kind, the violations, and the irregular replies that are none.
    violations: dict[str, int]
    informational: dict[str, int]
    #: The requests that still waited when the users were stopped.
    unanswered: int
    longest_wait_s: float
    successes_without_response: int
    #: Whether users listened, but no push arrived.
    lacks_pushes: bool

    @property
    def what(self) -> str:
        return "replies and pushes" if self.pushes else "replies"

    @property
    def total(self) -> int:
        return self.received + self.accepted + self.rejected + self.unknown + self.pushes


def assess(case: Case) -> Assessment | None:
    """None for a bare history, which knows nothing of replies."""
    if (protocol := case.protocol) is None:
        return None
    latency = case.latency or LatencyStore()
    replies = _count_replies(case, protocol, latency)
    evidence = _evidence(replies, protocol)
    end_ns = case.info.load.end_ns
    examine = partial(Examined, from_s=0.0, to_s=round(case.seconds(end_ns), 3) if end_ns is not None else None)
    examined, counterexample = examine(replies.total, replies.what), None
    if replies.violations:
        examples = [example for example in protocol.examples if example.kind in replies.violations]
        crossed = crossed_replies(examples)
        evidence["examples"] = [example_json(case, example) for example in examples[:_EXAMPLES]]
        evidence["crossed_examples"] = len(crossed)
        rows = [(row, count) for row, count in Counter(protocol.counts).most_common() if row[0] in replies.violations]
        finding = _of_wrong_replies(replies, rows, len(crossed), latency)
        counterexample = counterexample_of(case, examples, crossed, [row for row, _ in rows]) if examples else None
    elif doubtful := replies.informational.get(WITHOUT_SETUP):
        finding = _of_omitted_setup(doubtful, protocol.examples)
    elif problem := _why_no_result(latency):
        finding = Finding.of(NAME, UNKNOWN, problem.sentence, problem.next_step, details=problem.text + _waits(replies))
    elif replies.checked or replies.accepted or replies.pushes:
        finding = _of_successes(replies, latency)
    elif only_holds(latency):
        connections = combined(latency.evidence.load.classes.values())
        examined = examine(connections.opened.total(), "connections")
        finding = Finding.of(NAME, VALID, describe_connections(connections))
    elif len(case.events.ledger_acknowledgements):
        finding = Finding.of(NAME, NOT_APPLICABLE, "the client that wrote to the ledgers reported no requests")
    else:
        finding = _of_no_reply(replies, latency)
    not_checked = _not_checked(replies, latency)
    return Assessment(NAME, [finding], evidence, counterexample, examined=examined, not_checked=not_checked)


def _count_replies(case: Case, protocol: Protocol, latency: LatencyStore) -> _Replies:
    by_kind: Counter[str] = Counter()
    for (kind, _), count in protocol.counts.items():
        by_kind[kind] += count
    (checked, failed, _), (accepted, rejected, unknown) = _outcomes(latency)
    checked = max(checked, int(np.count_nonzero((case.outline.status == STATUS_OK) & ~case.outline.final)))
    pushes = latency.count_in(Role.PUSH, OK) + sum(map(latency.unasked, latency.rows_in(Role.REQUEST)))
    waits = latency.unanswered().values()
    return _Replies(
        checked=checked,
        failed=failed,
        accepted=accepted,
        rejected=rejected,
        unknown=unknown,
        pushes=pushes,
        # Each violation is of a reply that came, but for those that are of one that did not.
        received=checked + by_kind.total() - by_kind[MISSING],
        violations={kind: count for kind, count in by_kind.items() if kind not in INFORMATIONAL and count},
        informational={kind: count for kind, count in by_kind.items() if kind in INFORMATIONAL and count},
        unanswered=sum(number for number, _ in waits),
        longest_wait_s=max((longest_us for _, longest_us in waits), default=0) / 1e6,
        successes_without_response=latency.without_response.total(),
        lacks_pushes=Role.PUSH in latency.evidence.roles.values() and not pushes,
    )


def _evidence(replies: _Replies, protocol: Protocol) -> dict[str, Any]:
    excused = replies.successes_without_response
    return {
        "replies_checked": replies.checked,
        "replies": replies.received,
        **({"pushes": replies.pushes} if replies.pushes else {}),
        "accepted_by_others": replies.accepted,
        "unanswered": replies.unanswered,
        **({"successes_without_response": excused} if excused else {}),
        "violations": sum(replies.violations.values()),
        "violations_by_kind": replies.violations,
        "violations_by_operation": {
            f"{operation}: {kind}": count
            for (kind, operation), count in sorted(protocol.counts.items())
            if kind in replies.violations
        },
        "informational": replies.informational,
    }


def _of_wrong_replies(
    replies: _Replies, rows: Sequence[tuple[Row, int]], crossed: int, latency: LatencyStore
) -> Finding:
    counts = ", ".join(f"{count} × {kind} ({operation})" for (kind, operation), count in rows[:ROWS_SHOWN])
    counts += and_more(sum(count for _, count in rows[ROWS_SHOWN:]), before=" ")
    counts += f", in {grouped(replies.received + replies.pushes)} {replies.what}"
    if crossed:
        counts += f" (crossed: {'one' if crossed == 1 else crossed} of the sampled replies matched a different request)"
    step = step_for_other_form(latency.evidence.replies)
    if not replies.checked and latency.evidence.seconds_observed(UNRETURNED_IDS):
        step = NARROW_IDS
    elif Counter(replies.violations).most_common(1)[0][0] == DUPLICATE and latency.evidence.possible_streams:
        step = _DECLARE_STREAM
    return Finding.of(NAME, INVALID, f"the server answered wrongly: {counts}", step, details=counts)


def _of_omitted_setup(count: int, examples: Sequence[Violation]) -> Finding:
    details = (f" ({wrong.operation}: {wrong.detail})" for wrong in examples if wrong.kind == WITHOUT_SETUP)
    doubt = SETUP_REMEDY.with_prefix(f"{count} × wrong reply{next(details, '')}, but ")
    return Finding.from_message(NAME, UNKNOWN, doubt)


def _of_no_reply(replies: _Replies, latency: LatencyStore) -> Finding:
    if replies.lacks_pushes and not any(latency.outcomes()):
        step = f"run {TRY} to see what the users send; to only hold connections, use listen() and no on_push"
        return Finding.from_message(NAME, UNKNOWN, Message(f"{_NO_REPLY}, and no push arrived", step))
    why = "events without a response time are not replies" if unverified_events(latency) else "there is no data"
    return Finding.of(NAME, UNKNOWN, f"{_NO_REPLY}: {why}{_waits(replies)}")


def _of_successes(replies: _Replies, latency: LatencyStore) -> Finding:
    said = []
    if replies.checked:
        irregular = ", ".join(f"{count} × {kind}" for kind, count in replies.informational.items())
        besides = f", {plural(replies.failed, 'request')} failed" if replies.failed else ""
        said.append(describe_replies(replies.checked, latency) + (f" ({irregular})" if irregular else "") + besides)
    if replies.pushes:
        said.append(f"{plural(replies.pushes, 'pushed message')} arrived")
    if replies.accepted:
        said.append(f"{plural(replies.accepted, 'request')} succeeded")
        if replies.rejected:
            said.append(f"{plural(replies.rejected, 'request')} failed, which is not a protocol violation")
    kind, sentence = NAME, said[0]
    if replies.checked and replies.accepted:
        sentence += f", and {grouped(replies.accepted)} more requests succeeded"
    if despite_status := latency.evidence.rejected_replies.total():
        kind = REJECTED_REPLIES
        sentence += f", but the client rejected {plural(despite_status, 'response')} with a 2xx status"
    return Finding.of(kind, VALID, sentence, details="; ".join(said) + _waits(replies))


def _not_checked(replies: _Replies, latency: LatencyStore) -> tuple[str, ...]:
    unheard = "pushes: users listened, but none arrived" if replies.lacks_pushes else ""
    gaps = _unchecked_contents(latency), *describe_gaps(latency.evidence.replies), _unchecked_headers(latency)
    return tuple(filter(None, (unverified_events(latency), unheard, *gaps)))


def _unchecked_headers(latency: LatencyStore) -> str:
    is_altered = latency.evidence.seconds_observed(ALTERED_ECHO)
    return "the type and timestamp of envelope echoes: the server may alter them" if is_altered else ""


def _unchecked_contents(latency: LatencyStore) -> str:
    """Return a line for `not_checked`, or "". That the tasks work is check enough for a login in `on_connect`."""
    names = sorted(name for name in latency.evidence.unchecked if latency.evidence.role_of(name) is Role.REQUEST)
    names = [name for name in names if not latency.has_only_intervals(name)]
    return f"the contents of replies to {name_some(names)}: there was no expect= or check" if names else ""


def _why_no_result(latency: LatencyStore) -> Message | None:
    """Explain why the successes of a run do not show that the server did anything for the tasks; None if they do."""
    evidence = latency.evidence
    outcomes = [latency.outcomes(name) for name in latency.rows_in(Role.REQUEST) if name not in evidence.one_way]
    errors = evidence.seconds_observed(ACCEPTED_ERRORS).total()
    if sum(counts[OK] for counts in outcomes) > errors:
        return None
    if errors:
        return Message("every reply was an error that check accepted", "reject them there, and pass allow_errors=")
    for name in () if latency.count_in(Role.CONNECT, OK) else latency.rows_in(Role.SETUP):
        if latency.outcomes(name)[FAILED]:
            return Message(f"on_connect never succeeded: {name} failed")
    has_others = latency.count_in(Role.SETUP, OK) or latency.count_in(Role.PUSH, OK)
    has_tried = any(sum(counts[:3]) for counts in outcomes)
    return Message("no request of a task got a valid reply") if has_others and has_tried else None


def _outcomes(latency: LatencyStore) -> tuple[list[int], list[int]]:
    """Count the successes, failures and unknown outcomes of our clients, which compare replies, and of other clients.

    A connection that was made is no reply, and neither is a push, a message that could be sent, or an untimed event.
    """
    ours, others = np.zeros((2, 3), np.int64)
    for name in {*latency.rows_in(Role.REQUEST), *latency.rows_in(Role.SETUP)}:
        ok, failed, unknown, _ = latency.outcomes(name)
        ok -= latency.without_response[name] + latency.unasked(name)
        if name in latency.evidence.heard:
            others += ok - latency.untimed(name), failed, unknown
        elif name not in latency.evidence.one_way:
            ours += ok, failed, unknown
    return ours.tolist(), others.tolist()


def _waits(replies: _Replies) -> str:
    """Describe the requests without a response, as clauses to append."""
    text = ""
    if count := replies.unanswered:
        requests = f"{plural(count, 'request')} {'was' if count == 1 else 'were'}"
        text += f"; {requests} unanswered when the users were stopped, after up to {replies.longest_wait_s:.2f} s"
    if count := replies.successes_without_response:
        text += f"; the script marked {plural(count, 'request')} without a response as successful"
    return text
