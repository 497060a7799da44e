"""The protocol check: every reply matched one request on its own connection, exactly once and unaltered."""

from collections import Counter
from collections.abc import Mapping, Sequence
from functools import partial
from typing import Any

import numpy as np

from swarmproof.core.listing import and_more, name_some
from swarmproof.core.message import SERVER_LOG, TRY, Message
from swarmproof.judge.assessment import Assessment
from swarmproof.judge.case import Case
from swarmproof.judge.checks.load.connections import describe_connections
from swarmproof.judge.checks.performance.untimed import unverified_events
from swarmproof.judge.checks.reply_gaps import describe_gaps, describe_replies, step_for_other_form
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
    PAYLOAD,
    WITHOUT_SETUP,
    Violation,
)
from swarmproof.records.run.load_kinds import ACCEPTED_ERRORS, ALTERED_ECHO, NARROW_IDS, SETUP_REMEDY, UNRETURNED_IDS

NAME = "protocol"

#: Kinds named in the reason; the evidence has them all.
_KINDS_NAMED = 4
#: Examples that go into the evidence; the run directory keeps more of them.
_EXAMPLES = 3
_HEX_BYTES = 64
#: A shorter payload may be the same as another's by chance.
_TELLING_BYTES = 8
_NO_REPLY = "no request got a valid reply"
_DECLARE_STREAM = (
    f"look up the duplicate in {SERVER_LOG}; if that call is meant to have several replies, pass stream=True"
)


def assess(case: Case) -> Assessment | None:
    """None for a bare history, which knows nothing of replies."""
    if case.protocol is None:
        return None
    by_kind: Counter[str] = Counter()
    for (kind, _), count in case.protocol.counts.items():
        by_kind[kind] += count
    broken = {kind: count for kind, count in by_kind.items() if kind not in INFORMATIONAL and count}
    told = {kind: count for kind, count in by_kind.items() if kind in INFORMATIONAL and count}
    latency = case.latency or LatencyStore()
    (checked, failed, _), (accepted, rejected, unknown) = _outcomes(latency)
    checked = max(checked, int(np.count_nonzero((case.outline.status == STATUS_OK) & ~case.outline.final)))
    of_others = accepted + rejected + unknown
    unanswered, waited = _waiting(latency)
    if excused := latency.without_response.total():
        waited += f"; the script marked {plural(excused, 'request')} without a response as successful"
    omitted, pushes = unverified_events(latency), latency.count_in(Role.PUSH, OK)
    pushes += sum(map(latency.unasked, latency.rows_in(Role.REQUEST)))
    # Each violation is of a reply that came, but for those that are of one that did not.
    came = checked + by_kind.total() - by_kind[MISSING]
    evidence: dict[str, Any] = {
        "replies_checked": checked,
        "replies": came,
        **({"pushes": pushes} if pushes else {}),
        "accepted_by_others": accepted,
        "unanswered": unanswered,
        **({"successes_without_response": excused} if excused else {}),
        "violations": sum(broken.values()),
        "violations_by_kind": broken,
        "violations_by_operation": {
            f"{operation}: {kind}": count
            for (kind, operation), count in sorted(case.protocol.counts.items())
            if kind in broken
        },
        "informational": told,
    }
    end_ns = case.info.load.end_ns
    end_s = round(case.seconds(end_ns), 3) if end_ns is not None else None
    what = "replies and pushes" if pushes else "replies"
    answer = partial(Assessment, NAME, examined=Examined(came + of_others + pushes, what, from_s=0.0, to_s=end_s))
    has_listened = Role.PUSH in latency.evidence.roles.values()
    unheard = "pushes: users listened, but none arrived" if has_listened and not pushes else ""
    gaps = (_unchecked_contents(latency), *describe_gaps(latency.evidence.replies), _unchecked_headers(latency))
    answer = partial(answer, not_checked=tuple(filter(None, (omitted, unheard, *gaps))))
    if broken:
        examples = [example for example in case.protocol.examples if example.kind in broken]
        others = crossed_replies(examples)
        evidence["examples"] = [_example(case, example) for example in examples[:_EXAMPLES]]
        evidence["crossed_examples"] = len(others)
        ranked = sorted(broken.items(), key=lambda item: -item[1])
        named = ", ".join(f"{count} × {kind}" for kind, count in ranked[:_KINDS_NAMED])
        more = and_more(len(ranked) - _KINDS_NAMED, before=" ", after=" kinds")
        how_many = "one" if len(others) == 1 else len(others)
        crossed = f" (crossed: {how_many} of the sampled replies matched a different request)" if others else ""
        chosen = next((number for number in others if others[number] in others), next(iter(others), 0))
        step = step_for_other_form(latency.evidence.replies)
        if not checked and latency.evidence.seconds_observed(UNRETURNED_IDS):
            step = NARROW_IDS
        elif ranked[0][0] == DUPLICATE and latency.evidence.possible_streams:
            step = _DECLARE_STREAM
        counts = f"{named}{more}, in {grouped(came + pushes)} {what}{crossed}"
        finding = Finding.of(NAME, INVALID, f"the server answered wrongly: {counts}", step, details=counts)
        return answer([finding], evidence, _counterexample(case, examples, chosen, others) if examples else None)
    if doubtful := told.get(WITHOUT_SETUP):
        details = (
            f" ({wrong.operation}: {wrong.detail})" for wrong in case.protocol.examples if wrong.kind == WITHOUT_SETUP
        )
        doubt = SETUP_REMEDY.with_prefix(f"{doubtful} × wrong reply{next(details, '')}, but ")
        return answer([Finding.from_message(NAME, UNKNOWN, doubt)], evidence)
    if problem := _why_no_result(latency):
        finding = Finding.of(NAME, UNKNOWN, problem.sentence, problem.next_step, details=problem.text + waited)
        return answer([finding], evidence)
    if not checked and not accepted and not pushes:
        if only_holds(latency):
            connections = combined(latency.evidence.load.classes.values())
            examined = Examined(connections.opened.total(), "connections", from_s=0.0, to_s=end_s)
            return answer([Finding.of(NAME, VALID, describe_connections(connections))], evidence, examined=examined)
        if len(case.events.ledger_acknowledgements):
            finding = Finding.of(NAME, NOT_APPLICABLE, "the client that wrote to the ledgers reported no requests")
            return answer([finding], evidence)
        if unheard and not any(latency.outcomes()):
            step = f"run {TRY} to see what the users send; to only hold connections, use listen() and no on_push"
            finding = Finding.from_message(NAME, UNKNOWN, Message(f"{_NO_REPLY}, and no push arrived", step))
            return answer([finding], evidence)
        why = "events without a response time are not replies" if omitted else "there is no data"
        return answer([Finding.of(NAME, UNKNOWN, f"{_NO_REPLY}: {why}{waited}")], evidence)
    late = f" ({', '.join(f'{count} × {kind}' for kind, count in told.items())})" if told else ""
    besides = f", {plural(failed, 'request')} failed" if failed else ""
    said = [f"{describe_replies(checked, latency)}{late}{besides}"] if checked else []
    if pushes:
        said.append(f"{plural(pushes, 'pushed message')} arrived")
    if accepted:
        said.append(f"{plural(accepted, 'request')} succeeded")
        if rejected:
            said.append(f"{plural(rejected, 'request')} failed, which is not a protocol violation")
    kind, sentence = NAME, said[0]
    if checked and accepted:
        sentence += f", and {grouped(accepted)} more requests succeeded"
    if despite_status := latency.evidence.rejected_replies.total():
        kind = REJECTED_REPLIES
        sentence += f", but the client rejected {plural(despite_status, 'response')} with a 2xx status"

    return answer([Finding.of(kind, VALID, sentence, details="; ".join(said) + waited)], evidence)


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


def _waiting(latency: LatencyStore) -> tuple[int, str]:
    """How many requests were unanswered in the end, and that in words."""
    waits = latency.unanswered().values()
    count = sum(number for number, _ in waits)
    if not count:
        return 0, ""
    requests = f"{plural(count, 'request')} {'was' if count == 1 else 'were'}"
    longest_s = max(longest_us for _, longest_us in waits) / 1e6
    return count, f"; {requests} unanswered when the users were stopped, after up to {longest_s:.2f} s"


def _example(case: Case, violation: Violation) -> dict[str, Any]:
    return {
        "kind": violation.kind,
        "operation": violation.operation,
        "detail": violation.detail,
        "request_id": violation.request_id,
        "connection": violation.connection,
        "expected_hex": violation.expected[:_HEX_BYTES].hex(),
        "got_hex": violation.got[:_HEX_BYTES].hex(),
        "at_s": round(case.seconds(violation.at_ns), 6),
        "process": violation.process,
    }


def crossed_replies(examples: Sequence[Violation]) -> dict[int, int]:
    """Wrong payloads that are the right ones of another failed request: number of an example -> number of the other.

    When two replies are swapped, both requests fail, and each got what the other was to get.
    """
    wanted: dict[bytes, int] = {}
    for number, example in enumerate(examples):
        if example.kind == PAYLOAD and len(example.expected) >= _TELLING_BYTES:
            wanted.setdefault(example.expected, number)
    return {
        number: wanted[example.got]
        for number, example in enumerate(examples)
        if example.kind == PAYLOAD and wanted.get(example.got, number) != number
    }


def _counterexample(
    case: Case, examples: Sequence[Violation], number: int, crossed: Mapping[int, int]
) -> dict[str, Any]:
    violation = examples[number]
    example = _example(case, violation)
    sentence = f"{violation.operation} at {example['at_s']:.3f} s: {violation.kind}"
    if violation.detail:
        sentence += f", {violation.detail}"
    if violation.request_id is not None:
        sentence += f" (request {violation.request_id})"
    if number in crossed:
        other = examples[crossed[number]]
        sentence += f": it is the reply to request {other.request_id}"
        swapped = crossed.get(crossed[number]) == number
        sentence += ", which received this request's reply: replies swapped" if swapped else ": replies crossed"
    return {"kind": violation.kind, "sentence": sentence, "operations": [], "violation": example, "fault": None}
