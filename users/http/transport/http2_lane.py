"""HTTP/2 behind the interface of `HttpConnection`, so that sessions, redirects and retries need no second version.

A *lane* carries one request at a time, as a stream on a connection that it shares with other lanes.
"""

from collections.abc import Callable
from time import monotonic_ns
from typing import TYPE_CHECKING, Any, cast

from swarmproof.client.connections.call import PendingCall
from swarmproof.client.connections.http2 import MAX_MOVES, Http2Connection, Unprocessed
from swarmproof.client.connections.multiplexer import Multiplexer
from swarmproof.client.connections.strays import OnStray
from swarmproof.client.connections.transport import Endpoint, TlsFilter
from swarmproof.client.recording.failures import ConnectFailed, RequestFailure
from swarmproof.load.tracking.call_outcomes import peer_of
from swarmproof.load.tracking.hidden_failures import note_unfinished_body
from swarmproof.load.tracking.recorder import recorder
from swarmproof.records.run.load_kinds import OTHER_PROTOCOL
from swarmproof.users.http.messages.http2_messages import translate_request
from swarmproof.users.http.messages.http2_response import ResponseReader
from swarmproof.users.http.messages.reader import HttpCall, ParsedResponse
from swarmproof.users.http.messages.streams import Stream
from swarmproof.users.http.transport.connecting import Terms, connect
from swarmproof.users.http.transport.connection import HttpConnection, NotTaken

if TYPE_CHECKING:
    import _socket


class _OnlyHttp1(ConnectFailed):
    """The connection that was just made cannot carry HTTP/2."""


class Lanes:
    """Makes the lanes to one server. If that chooses HTTP/1.1, `adopt` gets the connection."""

    def __init__(
        self,
        endpoint: Endpoint,
        terms: Terms,
        most: int,
        on_stray: OnStray | None,
        adopt: Callable[[HttpConnection], None],
    ) -> None:
        self._endpoint = endpoint
        self._terms = terms
        self._on_stray = on_stray
        self._adopt = adopt
        self._is_http1 = False
        self.multiplexer = Multiplexer(
            endpoint,
            self._dial,
            most,
            timeout_s=terms.network_timeout_s,
            on_stray=on_stray,
            kernel_times=terms.kernel_times,
            hurries=terms.hurries,
        )

    def new(self) -> HttpConnection:
        return cast("HttpConnection", Lane(self.multiplexer, self._terms, self._endpoint.tls))

    def _dial(self, timeout_s: float) -> tuple[_socket.socket, TlsFilter | None]:
        endpoint = self._endpoint
        if not self._is_http1:
            sock, tls = connect(endpoint, self._terms, timeout_s, ("h2", "http/1.1"))
            if self._terms.proxy is None if tls is None else tls.protocol == "h2":
                return sock, tls
            self._is_http1 = True
            why = "a proxy takes no HTTP/2 without TLS" if tls is None else "it does not offer HTTP/2"
            text = f"requests to {endpoint.address} used HTTP/1.1, because {why}"
            recorder.evidence.observe(OTHER_PROTOCOL, endpoint.address, text)
            connection = HttpConnection(endpoint, self._terms, self._on_stray)
            connection.start_on(sock, tls, connection.new_reader())
            self._adopt(connection)
        raise _OnlyHttp1("the server no longer offers HTTP/2")


class Lane:
    """The members are those of `HttpConnection` that sessions use."""

    __slots__ = ("_answered_on", "_connection", "_is_tls", "_multiplexer", "call", "session", "terms")

    in_flight = 1
    #: The reader of the latest request.
    session: ResponseReader

    def __init__(self, multiplexer: Multiplexer, terms: Terms, is_tls: bool) -> None:
        self.terms = terms
        self.call = PendingCall()
        self._multiplexer = multiplexer
        self._is_tls = is_tls
        self._connection: Any = None
        self._answered_on: Http2Connection | None = None

    @property
    def is_open(self) -> bool:
        connection = self._connection  # `has_room`, without a second call for each request
        return connection is not None and len(connection.protocol.streams) < connection.protocol.max_streams

    @property
    def was_used(self) -> bool:
        """Whether this lane has had a response on its connection. Those of others would allow endless resends."""
        return self._answered_on is self._connection

    @property
    def was_closed_idle(self) -> bool:
        return bool(self._connection.was_closed_idle)

    @property
    def label(self) -> str:
        return "" if self._connection is None else str(self._connection.label)

    @property
    def peer(self) -> tuple[str, int] | None:
        return peer_of(self._connection.sock)

    def open(self, _: float, timeout_s: float) -> None:
        """Raises ConnectFailed, or NotTaken if the caller should take an HTTP/1.1 connection instead."""
        try:
            self._connection = self._multiplexer.connection(timeout_s)
        except _OnlyHttp1:
            raise NotTaken from None

    def close_if_stale(self, is_repeatable: bool) -> None:
        """Nothing to do: a server's GOAWAY says which requests it has not processed, and those move."""

    def next_id(self) -> Any:
        return self._connection.next_id()

    def exchange(self, request_id: Any, data: bytes, call: PendingCall) -> ParsedResponse:
        """Send an HTTP/1.1 request as a stream. One that a closing connection did not process moves to another."""
        block, body, closes = translate_request(data, self._is_tls)
        is_head, streams = (call.is_head, call.streams) if type(call) is HttpCall else (False, False)
        call.request_id, call.error, call.call_ns = request_id, None, 0
        moves = 0
        try:
            while True:
                connection: Http2Connection = self._connection
                reader = self.session = ResponseReader(request_id, self.terms.most_body_bytes, is_head, streams)
                connection.begin(reader, block, body, connection.timeout_ns)
                if closes:
                    connection.protocol.retire()
                try:
                    while reader.outcome is None:
                        reader.wait()
                finally:
                    if reader.outcome is None and reader.has_head:
                        note_unfinished_body()
                    call.call_ns = call.call_ns or reader.sent_ns
                    call.first_byte_ns = reader.first_byte_ns
                outcome = reader.outcome
                if type(outcome) is ParsedResponse:
                    call.return_ns = reader.return_ns
                    self._answered_on = connection
                    reader.release()
                    return outcome
                assert isinstance(outcome, BaseException)
                if type(outcome) is not Unprocessed or (moves := moves + 1) > MAX_MOVES:
                    raise outcome
                self._connection = self._multiplexer.connection(self.terms.connection_timeout_s)
        except BaseException as error:
            call.return_ns = monotonic_ns()
            call.error = error if isinstance(error, RequestFailure) else None
            self.drop()
            raise

    def hold(self, stream: Stream) -> None:
        stream.timeout_s = self.terms.network_timeout_s
        stream.on_flow = self.session.let_flow
        if stream.is_held:  # it filled up before its task went on
            self.session.let_flow(False)

    def drop(self) -> None:
        """Cancel the latest request if it is still open. The connection stays."""
        reader = getattr(self, "session", None)
        if reader is not None:
            reader.connection.cancel(reader)
