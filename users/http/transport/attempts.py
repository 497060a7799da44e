"""Reports each request on the wire, while a ledger's block or a listener wants it."""

from typing import Any

from swarmproof.client.connections.call import PendingCall
from swarmproof.client.connections.http2 import StreamRefused
from swarmproof.client.recording.failures import ConnectFailed
from swarmproof.load.tracking.call_log import SKIPPED, CallLog, log_for, request_key, skips
from swarmproof.load.tracking.call_outcomes import CallOutcome
from swarmproof.records.histories.attempts import READING, Delivery
from swarmproof.users.http.messages.reader import ParsedResponse
from swarmproof.users.http.transport.connection import HttpConnection


def wants_decision(method: str, name: object) -> bool:
    """Return whether anybody needs to know what the script makes of the response to a request outside blocks."""
    return request_key(method, name) not in SKIPPED and method not in READING


def log_unless_skipped(method: str, name: object) -> CallLog | None:
    """Return the log for a request, or None if it is only counted."""
    return None if skips(request_key(method, name)) else log_for(method)


def exchange_observed(  # noqa: PLR0917  # keywords are slower
    log: CallLog, attempt: CallOutcome, connection: HttpConnection, request_id: Any, data: bytes, call: PendingCall
) -> ParsedResponse:
    """Send an attempt that has begun in `log`, and return its response."""
    if log.in_block:
        attempt.peer = connection.peer
    try:
        answer: ParsedResponse = connection.exchange(request_id, data, call)
    except BaseException as error:
        fail_attempt(log, attempt, error)
        raise
    log.end_http(attempt, answer.head.status, answer.head.location)
    if answer.stream is not None and log.in_block:
        attempt.stream = answer.stream
    return answer


def fail_attempt(log: CallLog, attempt: CallOutcome, error: BaseException) -> None:
    is_unsent = isinstance(error, StreamRefused | ConnectFailed)
    log.end(attempt, Delivery.NOT_SENT if is_unsent else Delivery.UNANSWERED)
