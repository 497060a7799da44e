"""Whether a response is a success: its status, what was expected of it, and whose it is."""

from functools import partial
from time import monotonic_ns
from typing import Any, Final

from swarmproof.client.recording.expectations import Wrong
from swarmproof.client.recording.failures import CheckFailed, RequestFailure
from swarmproof.load.tracking.internal_errors import bookkeeping, internal_errors
from swarmproof.load.tracking.recorder import recorder
from swarmproof.records.measurements.violations import PAYLOAD, STATUS
from swarmproof.users.http import expect as expectations
from swarmproof.users.http.caches import HINT, Sighting, may_be_cached
from swarmproof.users.http.failures import BadStatus
from swarmproof.users.http.ids import owner, stranger
from swarmproof.users.http.messages.reader import ParsedResponse, example
from swarmproof.users.http.recording import HttpRecording
from swarmproof.users.http.transport.round_trips import Trip

# Statuses by which a server says that it will not do it now: no answer that could be wrong.
REFUSALS: Final = frozenset({429, 500, 502, 503, 504})
# Of the body of a possible cache hit, in case it turns out to be a violation.
#: More than a record keeps: it is cut after its secrets are hidden.
_KEPT_BYTES: Final = 1024


def judge(recording: HttpRecording, name: str, response: Any, trip: Trip, expect: Any) -> RequestFailure | None:
    """Why this response is a failure, if it is one; what is not as it must be is kept with its bytes."""
    answer = trip.answer
    assert answer is not None
    head = answer.head
    if head.echoes and not answer.echoed:
        crossed = _judge_id(recording, name, trip, answer)
        if crossed is not None:
            return crossed
    if expect is not None:
        has_status = expectations.names_status(expect)
        refused = head.status in REFUSALS
        wrong = expectations.wrong(expect, response) if has_status or not refused else None
        if wrong is not None and not (refused and wrong.kind == STATUS):
            return _violation(recording, name, trip, answer, wrong)
        if wrong is None and has_status:
            return None
    try:
        return BadStatus(trip.template.url, head.status, response) if head.status >= 400 else None
    except Exception as error:
        internal_errors.add_and_log(error)
        raise


@bookkeeping
def _judge_id(recording: HttpRecording, name: str, trip: Trip, answer: ParsedResponse) -> CheckFailed | None:
    head, template = answer.head, trip.last[0]
    sent = template.fields.own_ids
    echoed, match = owner(head.echoes, sent, template.tag)
    if not echoed:
        return None
    is_possible_hit = may_be_cached(template.method, head, match)
    if is_possible_hit and recording.caches.is_repeated(echoed):
        return None
    found = stranger(head.echoes, trip.request_id, sent)
    if found is None:
        return None
    kind, text, detail = found
    expected = f"{trip.request_id:016x}"
    if not is_possible_hit:
        return _violation(recording, name, trip, answer, Wrong(kind, text, f"{detail}; {HINT}", expected))
    report = partial(
        recorder.violations.add,
        kind,
        recording.operation(name),
        f"{detail}; {HINT}",
        request_id=expected,
        at_ns=trip.return_ns or monotonic_ns(),
        connection=trip.label,
        expected=expected.encode(),
        got=example(ParsedResponse(head, answer.body[:_KEPT_BYTES])),
    )
    sighting = Sighting(sent[0] if sent else expected, trip.label, trip.return_ns, head, report)
    recording.caches.add(echoed, trip.call_ns, sighting)
    return None


@bookkeeping
def _violation(recording: HttpRecording, name: str, trip: Trip, answer: ParsedResponse, wrong: Wrong) -> CheckFailed:
    recording.violation(
        wrong.kind,
        name,
        wrong.detail or wrong.text,
        request_id=trip.request_id,
        connection=trip.label,
        expected=wrong.expected.encode(),
        got=answer.body if wrong.kind == PAYLOAD else example(answer),
    )
    return CheckFailed(f"{wrong.kind}: {wrong.text}" if wrong.text else wrong.kind)
