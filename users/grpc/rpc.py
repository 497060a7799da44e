"""One call on the wire: it is sent, moved if a closing connection did not process it, and its response is checked."""

from collections import deque
from collections.abc import Callable
from time import monotonic_ns
from typing import TYPE_CHECKING, Any, Final, NamedTuple, Protocol

from gevent import Timeout

from swarmproof.client.connections.http2 import MAX_MOVES, Http2Exchange, StreamRefused, StreamReset, Unprocessed
from swarmproof.client.recording.failures import ReplyTimeout, RequestFailure
from swarmproof.core.network.grpc_codes import Code
from swarmproof.protocols.errors import RemoteProtocolError
from swarmproof.protocols.grpc import (
    CODE_OF_HTTP_STATUS,
    Compressed,
    MessageReader,
    is_grpc_content,
    status_in,
    timeout_field,
)
from swarmproof.protocols.http2.compression import Field
from swarmproof.users.grpc.failures import (
    BadStatus,
    CallFailure,
    Cancelled,
    DeadlineExceeded,
    GivenUp,
    Malformed,
    failure_for,
)
from swarmproof.users.grpc.sent_fields import GrpcRequest

if TYPE_CHECKING:
    from swarmproof.users.grpc.server import Server

#: The usual trailers of a success.
_OK: Final = ([(b"grpc-status", b"0")], [(b"grpc-status", b"0"), (b"grpc-message", b"")])
_NO_STATUS: Final = "the response ended without a grpc-status"
#: A server rounds the deadline and has a coarse clock, so it may report it this much too early.
_DEADLINE_SLACK_NS: Final = 20_000_000
_NO_REQUEST: Final = GrpcRequest(None, None, b"")


class Method(NamedTuple):
    """`head` is the header block that its calls begin with."""

    path: str
    head: bytes
    serialize: Callable[[Any], bytes] | None
    deserialize: Callable[[bytes], Any] | None
    streams_requests: bool
    streams_responses: bool


class Observer(Protocol):
    """Follows one call."""

    def on_request(self, message: bytes) -> None:
        """A message is about to be sent. This is its form before compression."""

    def on_end(self, rpc: Rpc) -> None:
        """The call has its final `failure`, or none."""


class Rpc(Http2Exchange):
    """A call whose request is one message. After `run` it has a `failure` or, if the method has one, a `response`."""

    __slots__ = (
        "_encoding",
        "_reader",
        "block",
        "body",
        "call_ns",
        "expected",
        "expires_ns",
        "failure",
        "head",
        "intended_ns",
        "is_over",
        "may_be_applied",
        "messages",
        "method",
        "observer",
        "received_bytes",
        "response",
        "return_ns",
        "sent_request",
        "server",
        "trailers",
        "waits_for_ready",
    )

    def __init__(self, server: Server, method: Method, block: bytes, body: bytes) -> None:
        self.server = server
        self.method = method
        self.block = block
        self.body: Any = body
        #: For examples, until the call is recorded.
        self.sent_request = _NO_REQUEST
        #: The script's deadline, which the server is told; 0 without one.
        self.expires_ns = 0
        self.waits_for_ready = False
        self.expected: frozenset[Code] = frozenset()
        self.observer: Observer | None = None
        self.intended_ns = self.call_ns = self.return_ns = self.received_bytes = 0
        self.is_over = self.may_be_applied = self.has_no_body = False
        self.failure: RequestFailure | None = None
        self.head: list[Field] | None = None
        self.trailers: list[Field] | None = None
        #: Those that have arrived and are not parsed yet.
        self.messages: deque[bytes] = deque()
        self.response: Any = None
        self._reader = MessageReader(server.max_message_bytes)

    @property
    def is_expected(self) -> bool:
        """Whether the script has declared how it failed. A lost connection or a silent server gives no status."""
        if isinstance(self.failure, DeadlineExceeded):
            return Code.DEADLINE_EXCEEDED in self.expected and self.head is not None
        return isinstance(self.failure, BadStatus) and self.failure.code in self.expected

    def unanswered_since_ns(self) -> int:
        """Return since when a cancelled call had been waiting for the server."""
        return self.intended_ns

    def release_request(self) -> None:
        """The call is recorded, and the script may keep its result for long."""
        self.sent_request, self.body = _NO_REQUEST, b""

    # -- in the calling greenlet ------------------------------------------------------------------------------------

    def run(self) -> None:
        """Return when the call is over. An exception that interrupts this cancels the call."""
        try:
            for moves in range(MAX_MOVES + 1):
                self._begin()
                try:
                    while not self.is_over:
                        self.wait()
                finally:
                    self.call_ns = self.call_ns or self.sent_ns  # only now: it may have left later, with others
                if type(self.failure) is not Unprocessed or moves == MAX_MOVES or not self._can_repeat():
                    break
                self.failure, self.is_over = None, False
            if self.failure is None or (self.method.streams_responses and self.is_expected):
                self._accept()
        except RequestFailure as failure:
            self.abort(failure.with_traceback(None))
        except BaseException as error:
            self.abort(GivenUp() if isinstance(error, Timeout) else Cancelled())
            raise
        finally:
            if self.observer is not None:
                self.observer.on_end(self)

    def _begin(self) -> None:
        connection = self.server.connection
        if connection is None or not connection.has_room:
            connection = self.server.connect(self.expires_ns, waits=self.waits_for_ready)
            if self.failure is not None:  # it was cancelled meanwhile
                raise self.failure
        if not self.expires_ns:
            block, timeout_ns = self.block, self._default_timeout_ns()
        elif (timeout_ns := self.expires_ns - monotonic_ns()) > 0:
            block = self.block + timeout_field(timeout_ns)
        else:
            raise ReplyTimeout
        self.may_be_applied = True
        connection.begin(self, block, self.body, timeout_ns, ends=self._has_whole_request())

    def _default_timeout_ns(self) -> int:
        return self.server.timeout_ns

    def _has_whole_request(self) -> bool:
        return True

    def _can_repeat(self) -> bool:
        return True

    def _accept(self) -> None:
        """The status is OK or expected. Raises CallFailure."""
        if not self.messages:
            raise Malformed("the response has no message")
        self.response = self.parse(self.messages.pop())

    def parse(self, message: bytes) -> Any:
        """Raises CallFailure."""
        if type(message) is Compressed:
            try:
                message = message.expand(self._encoding, self._reader.max_bytes)
            except RemoteProtocolError as error:
                raise failure_for(error) from None
        if (deserialize := self.method.deserialize) is None:
            return message
        try:
            return deserialize(message)
        except Exception as error:
            raise Malformed("a message cannot be parsed", f"{type(error).__name__}: {error}"[:200]) from None

    def abort(self, failure: RequestFailure) -> None:
        """End the call with this failure, also if the server has reported success. Does not block."""
        self.messages.clear()
        failure = self._named(failure)
        if self.is_over:
            self.failure = failure
        elif self.may_be_applied:
            self.connection.cancel(self)
            self._end(failure, monotonic_ns())
        else:
            self.failure, self.is_over, self.return_ns = failure, True, monotonic_ns()

    def _named(self, failure: RequestFailure) -> RequestFailure:
        """The call's deadline shows as our timer, or as the server's status or reset. All are one failure."""
        if not self.expires_ns:
            return failure
        left_ns = self.expires_ns - monotonic_ns()
        if isinstance(failure, BadStatus):
            is_deadline = failure.code is Code.DEADLINE_EXCEEDED and left_ns <= _DEADLINE_SLACK_NS
        elif isinstance(failure, StreamReset) and not isinstance(failure, StreamRefused):
            is_deadline = left_ns <= 0
        else:
            is_deadline = isinstance(failure, ReplyTimeout)
        return DeadlineExceeded() if is_deadline else failure

    # -- in the event loop ------------------------------------------------------------------------------------------

    def on_head(self, status: int, fields: list[Field], values: dict[bytes, bytes]) -> None:
        self.head = fields
        self._encoding = values.get(b"grpc-encoding", b"")
        content_type = values.get(b"content-type", b"")
        if status == 200 and (content_type == b"application/grpc" or is_grpc_content(content_type)):
            return
        if (found := status_in(fields)) and found[0] is not Code.OK:
            self.head, self.trailers = None, fields
            self.abort(BadStatus(*found, self.block))
        else:
            text = f"HTTP status {status}" if status != 200 else "the response's content-type is not application/grpc"
            self.abort(CallFailure(CODE_OF_HTTP_STATUS.get(status, Code.UNKNOWN), text))

    def on_data(self, data: bytes) -> None:
        self.received_bytes += len(data)
        reader = self._reader
        if messages := reader.feed(data):
            self._on_messages(messages)
        if reader.error is not None and not self.is_over:
            self.connection.cancel(self)
            self._end(failure_for(reader.error), monotonic_ns())

    def _on_messages(self, messages: list[bytes]) -> None:
        self.messages += messages
        if len(self.messages) > 1:
            self.abort(Malformed("the response has more than one message"))

    def on_end(self, trailers: list[Field] | None) -> None:
        if trailers is None and not self.received_bytes and status_in(self.head or []):
            trailers, self.head = self.head, None  # a response of trailers only
        self.trailers = trailers
        failure: RequestFailure | None = None
        if trailers not in _OK:
            found = status_in(trailers or [])
            if found is None:  # a proxy may end a stream like this when the server behind it dies
                failure = CallFailure(Code.UNKNOWN, _NO_STATUS)
            elif found[0] is not Code.OK:
                failure = BadStatus(*found, self.block)
        if failure is None and self._reader.rest is not None:
            failure = Malformed("the response ends inside a message")
        heard_ns = self.connection.heard_ns
        self._end(failure, heard_ns if heard_ns > self.sent_ns else self.sent_ns)  # the kernel's clock may differ

    def on_failure(self, failure: RequestFailure) -> None:
        if isinstance(failure, StreamRefused):
            self.may_be_applied = False
        self._end(failure, monotonic_ns())

    def violation(self, error: RemoteProtocolError) -> RequestFailure:
        return failure_for(error)

    def on_abandoned(self) -> None:
        self._end(Cancelled(), monotonic_ns())
        self.connection.event_loop.run_callback(self.connection.settle)

    def _end(self, failure: RequestFailure | None, return_ns: int) -> None:
        self.failure, self.is_over, self.return_ns = failure and self._named(failure), True, return_ns
        self.connection.notified.append(self)
