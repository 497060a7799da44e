"""Reports each request on the wire, while a ledger's block or a listener wants it."""

from typing import Any

from greenlet import getcurrent

from swarmproof.load.connections.call import Call
from swarmproof.load.connections.http2 import StreamRefused
from swarmproof.load.recording.failures import ConnectFailed
from swarmproof.records.tracking.call_log import OBSERVERS, SKIPPED, CallLog, request_key
from swarmproof.records.tracking.call_outcomes import READING, Delivery, peer_of
from swarmproof.users.http.messages.encoder import Body, Template
from swarmproof.users.http.messages.reader import Answer
from swarmproof.users.http.transport.connection import HttpConnection


def wants_decision(method: str, name: object) -> bool:
    """Return whether anybody needs to know what the script makes of this request's response."""
    return getcurrent() in OBSERVERS or (request_key(method, name) not in SKIPPED and method not in READING)


class ObservedRequest:
    """One attempt, from before it has a connection."""

    __slots__ = ("_log", "_outcome")

    def __init__(self, log: CallLog, template: Template, body: Body, name: str) -> None:
        self._log, self._outcome = log, log.begin_http(template.method, template.url, name=name)
        log.add_part(self._outcome, body.data, is_body=True)

    @property
    def has_ended(self) -> bool:
        return bool(self._outcome.ended_ns)

    def exchange(self, connection: HttpConnection, request_id: Any, data: bytes, call: Call) -> Answer:
        """Send it, and return its response."""
        log, outcome = self._log, self._outcome
        if log.in_block:
            log.examine(outcome, data)  # for its headers
            outcome.peer = peer_of(connection.sock)
        try:
            answer: Answer = connection.exchange(request_id, data, call)
        except BaseException as error:
            self.fail(error)
            raise
        log.end_http(outcome, answer.head.status, answer.head.location)
        if log.in_block:
            outcome.stream = answer.stream
            outcome.note_graphql_errors(lambda: answer.body)
        return answer

    def fail(self, error: BaseException) -> None:
        is_unsent = isinstance(error, StreamRefused | ConnectFailed)
        self._log.end(self._outcome, Delivery.NOT_SENT if is_unsent else Delivery.UNANSWERED)
