"""Reports each request on the wire, while a ledger's block or a listener wants it."""

from typing import Any

from swarmproof.load.connections.call import Call
from swarmproof.load.connections.http2 import StreamRefused
from swarmproof.load.recording.failures import ConnectFailed
from swarmproof.records.tracking.call_log import SKIPPED, CallLog, log_for, request_key, skips
from swarmproof.records.tracking.call_outcomes import READING, Delivery
from swarmproof.users.http.messages.encoder import Body, Template
from swarmproof.users.http.messages.reader import Answer
from swarmproof.users.http.transport.connection import HttpConnection


def wants_decision(method: str, name: object) -> bool:
    """Return whether anybody needs to know what the script makes of the response to a request outside blocks."""
    return request_key(method, name) not in SKIPPED and method not in READING


def log_unless_skipped(method: str, name: object) -> CallLog | None:
    """Return the log for a request, or None if it is only counted."""
    return None if skips(request_key(method, name)) else log_for(method)


class ObservedRequest:
    """One attempt, from before it has a connection."""

    __slots__ = ("_log", "_outcome")

    def __init__(self, log: CallLog, template: Template, body: Body, name: str) -> None:
        self._log, self._outcome = log, log.begin_http(template.method, template.url, name=name, body=body.data)

    @property
    def has_ended(self) -> bool:
        return bool(self._outcome.ended_ns)

    def exchange(self, connection: HttpConnection, request_id: Any, data: bytes, call: Call) -> Answer:
        """Send it, and return its response."""
        log, outcome = self._log, self._outcome
        if log.in_block:
            log.examine(outcome, data)  # for its headers
            outcome.peer = connection.peer
        try:
            answer: Answer = connection.exchange(request_id, data, call)
        except BaseException as error:
            self.fail(error)
            raise
        log.end_http(outcome, answer.head.status, answer.head.location)
        if log.in_block:
            outcome.stream = answer.stream
        return answer

    def fail(self, error: BaseException) -> None:
        is_unsent = isinstance(error, StreamRefused | ConnectFailed)
        self._log.end(self._outcome, Delivery.NOT_SENT if is_unsent else Delivery.UNANSWERED)
