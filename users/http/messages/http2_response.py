"""Collects the response to one HTTP/2 request, as `HttpReader` does for HTTP/1.1."""

from typing import Any

from gevent import GreenletExit, getcurrent

from swarmproof.client.connections.http2 import Http2Exchange, StreamRefused, StreamReset
from swarmproof.client.recording.failures import RequestFailure
from swarmproof.protocols.errors import RemoteProtocolError
from swarmproof.protocols.http2.compression import Field
from swarmproof.records.measurements.violations import SHAPE
from swarmproof.users.http.failures import Malformed
from swarmproof.users.http.ids import is_echoed
from swarmproof.users.http.messages.decoding import too_large
from swarmproof.users.http.messages.http2_messages import head_from
from swarmproof.users.http.messages.reader import ParsedResponse
from swarmproof.users.http.messages.streams import Stream


class ResponseReader(Http2Exchange):
    """`outcome` is set once the caller can go on: to the answer, or to the exception that it should raise."""

    __slots__ = ("_answer", "_body", "_most_bytes", "_request_id", "_streams", "first_byte_ns", "outcome", "return_ns")

    def __init__(self, request_id: Any, most_bytes: int, is_head: bool = False, streams: bool = False) -> None:
        self.has_no_body = is_head
        self.outcome: ParsedResponse | BaseException | None = None
        self.first_byte_ns = self.return_ns = 0
        self._request_id = request_id
        self._most_bytes = most_bytes
        self._streams = streams
        self._answer: ParsedResponse | None = None
        self._body: bytes | bytearray = b""

    @property
    def is_between(self) -> bool:
        """Whether the server has said nothing about this request, so that a lost connection allows a resend."""
        return not (self.has_head or isinstance(self.outcome, StreamReset | StreamRefused))

    def on_head(self, status: int, fields: list[Field], values: dict[bytes, bytes]) -> None:
        self.first_byte_ns = self._heard_ns()
        head = head_from(status, fields, values)
        echoed = False
        if head.echoes:
            ids = values.get(b"x-request-id", b"") + values.get(b"traceparent", b"")
            echoed = is_echoed(ids, self._request_id)
        answer = self._answer = ParsedResponse(head, b"", echoed)
        if self._streams:
            answer.stream = Stream(head.encoding)
            self.deadline_ns = 0  # whoever reads it has the timeout
            self._finish(answer)
        elif self.missing_bytes > self._most_bytes:
            self._give_up()
        else:
            self.on_sent()

    def on_data(self, data: bytes) -> None:
        assert self._answer is not None
        if self._answer.stream is not None:
            self._answer.stream.feed(data)
            return
        if not self._body:
            self._body = data
        elif type(self._body) is bytearray:
            self._body += data
        else:
            self._body = bytearray(self._body) + data
        if len(self._body) > self._most_bytes:
            self._give_up()
        else:
            self.on_sent()

    def on_sent(self) -> None:
        """A server that makes progress is not silent."""
        if self.deadline_ns:
            self.deadline_ns = self.connection.heard_ns + self.connection.timeout_ns

    def on_end(self, trailers: list[Field] | None) -> None:
        answer = self._answer
        assert answer is not None
        if answer.stream is not None:
            answer.stream.end()
        else:
            answer.body, self._body = bytes(self._body), b""
            self._finish(answer)

    def _finish(self, answer: ParsedResponse) -> None:
        self.outcome = answer
        self.return_ns = self._heard_ns()
        self.notify()

    def _heard_ns(self) -> int:
        """Never before it was sent: the kernel's clock may differ a little. `max` costs more than this method."""
        heard_ns = self.connection.heard_ns
        return heard_ns if heard_ns > self.sent_ns else self.sent_ns

    def _give_up(self) -> None:
        self.connection.cancel(self)
        self.on_failure(too_large(self._most_bytes))

    def on_failure(self, failure: RequestFailure) -> None:
        if self._answer is not None and self._answer.stream is not None:
            self._answer.stream.end(failure)
        else:
            self.outcome, self._body = failure, b""
            self.notify()

    def violation(self, error: RemoteProtocolError) -> RequestFailure:
        return Malformed(SHAPE, error.reason, str(error), b"")

    def on_abandoned(self) -> None:
        if self._answer is not None and self._answer.stream is not None:
            self._answer.stream.closed_by = getcurrent()
            self._answer.stream.end(StreamReset("connection closed by the user"))
        else:
            self.outcome = GreenletExit()
            self.notify()

    def let_flow(self, flows: bool) -> None:
        """Grant the server credit for a streamed body, or no longer."""
        if flows:
            self.connection.resume(self)
        else:
            self.is_paused = True

    def release(self) -> None:
        """An idle lane must not keep a body alive."""
        if type(self.outcome) is ParsedResponse:
            self.outcome = None
            if not self._streams:
                self._answer = None
