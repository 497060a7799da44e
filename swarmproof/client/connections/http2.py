"""An HTTP/2 connection on the connection core, and the base of its requests. HTTP and gRPC users share both."""

import ssl
import sys
from collections.abc import Callable
from time import monotonic_ns
from typing import TYPE_CHECKING, Any, Final

from gevent import getcurrent
from gevent.event import Event

from swarmproof.client.connections.base import AFTER_MALFORMED
from swarmproof.client.connections.connection import RECV_BYTES, GeventConnection
from swarmproof.client.connections.opening import CLOSED_BY_SERVER, loss, tls_loss
from swarmproof.client.connections.session import ProtocolSession
from swarmproof.client.connections.strays import OnStray
from swarmproof.client.connections.transport import Endpoint, TlsFilter
from swarmproof.client.recording.failures import (
    ConnectFailed,
    ConnectionLost,
    ReplyTimeout,
    RequestFailure,
    ServerRefused,
)
from swarmproof.load.scheduling.timing.departures import MOST_TOGETHER, departures_of_this_thread
from swarmproof.load.tracking.hidden_failures import was_closed_while_idle
from swarmproof.protocols.errors import RemoteProtocolError
from swarmproof.protocols.frames import TRUNCATED
from swarmproof.protocols.http2.client import NOT_HTTP2, OPENING, ClientProtocol
from swarmproof.protocols.http2.frames import REFUSED_STREAM, error_name
from swarmproof.protocols.http2.stream import Http2Stream
from swarmproof.records.measurements.violations import SHAPE

if TYPE_CHECKING:
    import _socket

#: Answers to PING and SETTINGS that may wait for a server which does not read.
MAX_UNREAD_REPLIES: Final = 10_000
#: How often a request moves to a new connection because the server was closing the last one.
MAX_MOVES: Final = 10

_NEVER: Final = 1 << 62


class StreamRefused(ServerRefused):
    """The server has said that it did not process the request."""


class Unprocessed(StreamRefused):
    """The same, because it was closing the connection. The request can be sent on another one."""


class StreamReset(ConnectionLost):
    """The server ended the stream early; it may have processed the request. `code` is HTTP/2's, or None."""

    def __init__(self, text: str, code: int | None = None) -> None:
        super().__init__(text)
        self.code = code


class Http2Exchange(Http2Stream):
    """One request on a connection. A subclass adds `on_head`, `on_data`, `on_end` and the three methods below.

    Its greenlet calls `wait` until what it needs is there; the `on_` methods call `notify`.
    """

    __slots__ = ("connection", "deadline_ns", "sent_ns", "waiter")

    #: `Http2Connection.begin` sets these.
    connection: Http2Connection
    sent_ns: int
    #: When it fails with ReplyTimeout; 0 for never. It may be moved to a later time.
    deadline_ns: int
    waiter: Any

    def on_failure(self, failure: RequestFailure) -> None:
        """It has ended without a complete response. Must not block."""
        raise NotImplementedError

    def violation(self, error: RemoteProtocolError) -> RequestFailure:
        """Return the failure for a server that broke the protocol."""
        raise NotImplementedError

    def on_abandoned(self) -> None:
        """Its user has ended, and the current greenlet is closing the connection. That is no failure."""
        raise NotImplementedError

    def wait(self) -> None:
        """Return after a `notify`, which may be an earlier one."""
        self.waiter = greenlet = getcurrent()
        woken = self.connection.woken
        try:
            if woken:
                woken.popleft().switch()
            else:
                self.connection.wait()
        except BaseException:
            self.waiter = None
            if woken and greenlet in woken:  # killed after it had been notified
                woken.remove(greenlet)
            raise
        self.waiter = None

    def notify(self) -> None:
        self.connection.notified.append(self)

    def on_reset(self, code: int) -> None:
        if code == REFUSED_STREAM:
            self.on_failure(StreamRefused("the server refused the stream"))
        else:
            self.on_failure(StreamReset(f"the server reset the stream: {error_name(code)}", code))

    def on_unprocessed(self) -> None:
        self.on_failure(Unprocessed("the server refused the stream: it is closing the connection"))

    def on_malformed(self, error: RemoteProtocolError) -> None:
        # A proxy may end a stream like this when the server behind it dies.
        is_cut = error.reason == TRUNCATED
        self.on_failure(StreamReset("the response ended before its length") if is_cut else self.violation(error))


class Http2Connection(GeventConnection):
    """It is opened once, by `establish`. `on_room` is called when a stream may have become free, or it has ended.

    If it `hurries`, its tasks go on and its requests leave together with those of other connections (`Departures`).
    """

    __slots__ = (
        "_departures",
        "_due_ns",
        "_ended_by",
        "_is_established",
        "_leaving",
        "_on_room",
        "heard_ns",
        "notified",
        "protocol",
        "was_closed_idle",
        "woken",
    )

    def __init__(
        self,
        endpoint: Endpoint,
        on_room: Callable[[], None],
        *,
        timeout_s: float,
        on_stray: OnStray | None,
        kernel_times: bool,
        hurries: bool = False,
    ) -> None:
        super().__init__(endpoint, ProtocolSession, timeout_s=timeout_s, on_stray=on_stray, kernel_times=kernel_times)
        self.protocol = ClientProtocol()
        #: When the bytes that were read last had arrived.
        self.heard_ns = 0
        self.notified: list[Http2Exchange] = []
        #: Whether the server closed it before its requests had reached the server.
        self.was_closed_idle = False
        self._departures = departures_of_this_thread() if hurries else None
        self.woken = None if self._departures is None else self._departures.woken
        self._leaving: list[Http2Exchange] = []  # those that wait for the departures
        self._on_room = on_room
        self._due_ns = _NEVER
        self._ended_by = ""
        self._is_established: Event | None = Event()

    def establish(self, sock: _socket.socket, tls: TlsFilter | None, timeout_s: float) -> None:
        """Exchange settings, so that no request goes to a server that cannot take it. Raises ConnectFailed."""
        established = self._is_established
        assert established is not None
        self._start(sock, tls, ProtocolSession())
        try:
            self.send(OPENING)
            if not established.wait(timeout_s):
                raise ConnectFailed("the server sent no HTTP/2 settings in time")
            if self.protocol.is_retired:
                raise ConnectFailed(self._why_not_established())
        except BaseException:
            self.drop()
            raise

    def _why_not_established(self) -> str:
        if (error := self.protocol.error) is not None:
            return error.reason if error.reason == NOT_HTTP2 else f"opening HTTP/2 failed: {error.reason}"
        return f"opening HTTP/2 failed: {self._ended_by or 'the server is closing the connection'}"

    @property
    def has_room(self) -> bool:
        protocol = self.protocol
        return len(protocol.streams) < protocol.max_streams

    # -- requests ---------------------------------------------------------------------------------------------------

    def begin(self, exchange: Http2Exchange, block: bytes, body: bytes, timeout_ns: int, *, ends: bool = True) -> None:
        """Send a request; only while it `has_room`. A `timeout_ns` of 0 sets no deadline."""
        exchange.connection = self
        exchange.waiter = None
        self.protocol.open(exchange, block, body, ends)
        exchange.sent_ns = now_ns = monotonic_ns()
        exchange.deadline_ns = deadline_ns = timeout_ns and now_ns + timeout_ns
        if 0 < deadline_ns < self._due_ns:
            self._watch(deadline_ns)
        departures = self._departures
        if departures is None:
            self.flush()
            return
        if not self._leaving:
            departures.unflushed.append(self)
            if not departures.is_due:
                departures.soon()
        self._leaving.append(exchange)

    def set_deadline(self, exchange: Http2Exchange, deadline_ns: int) -> None:
        """For an open request that had none."""
        exchange.deadline_ns = deadline_ns
        if deadline_ns < self._due_ns:
            self._watch(deadline_ns)

    def flush(self) -> None:
        """Send what the protocol has put out. While tasks are being woken, it leaves together afterwards."""
        output = self.protocol.output
        if output and not self._corked and self.is_open:
            data = output[0] if len(output) == 1 else b"".join(output)
            output.clear()
            if self._leaving:
                now_ns = monotonic_ns()
                for exchange in self._leaving:
                    exchange.sent_ns = now_ns
                self._leaving.clear()
            self.send(data)

    def cancel(self, exchange: Http2Exchange) -> None:
        """Give up a request, if it has not ended."""
        protocol = self.protocol
        if protocol.streams.get(exchange.id) is exchange:
            protocol.cancel(exchange)
            if monotonic_ns() - max(self.heard_ns, exchange.sent_ns) >= self.timeout_ns:
                protocol.retire()  # the connection may be dead without a sign
            self.event_loop.run_callback(self.settle)  # also called while a frame is being read

    def resume(self, exchange: Http2Exchange) -> None:
        self.protocol.resume(exchange)
        self.flush()

    # -- in the event loop ------------------------------------------------------------------------------------------

    def _on_readable(self) -> None:  # type: ignore[override]  # it always reads by itself
        try:
            data = self._recv(RECV_BYTES)
            if data and self.tls_filter is not None:
                data = self.tls_filter.receive(data)
                if not data:
                    return
        except BlockingIOError:
            return
        except ssl.SSLError as error:
            self._break(ConnectionLost(tls_loss(error)))
            return
        except OSError as error:
            self._break(ConnectionLost(loss(error)))
            return
        if not data:
            self._on_eof()
            return
        protocol = self.protocol
        self.heard_ns = self._now()
        protocol.receive_data(data)
        if protocol.error is not None:
            self._break_malformed(protocol.error)
        elif protocol.forced_replies:
            self._limit_replies()
        self.settle()

    def _limit_replies(self) -> None:
        if not self.writing:
            self.protocol.forced_replies = 0
        elif self.protocol.forced_replies > MAX_UNREAD_REPLIES:
            self._break(ConnectionLost("the server stopped reading"))

    def settle(self) -> None:
        """Let the notified greenlets go on, then send what they and the protocol have put out."""
        protocol, notified = self.protocol, self.notified
        departures, is_flushed_later = self._departures, False
        if departures is not None:
            for exchange in notified:
                if exchange.waiter is not None:
                    departures.woken.append(exchange.waiter)
                    exchange.waiter = None  # it must be switched to only once
            if notified and protocol.output:  # such as the answer to a PING, which can leave with the next request
                departures.unflushed.append(self)
                is_flushed_later = True
            notified.clear()
            if not departures.is_due:
                departures.soon()
            elif len(departures.woken) >= MOST_TOGETHER:
                departures.go_on()
        elif notified:
            self.notified = []
            self._corked = True
            try:
                for exchange in notified:
                    if exchange.waiter is not None:
                        exchange.waiter.switch()
            finally:
                self._corked = False
        if protocol.output and not is_flushed_later:
            self.flush()
        if protocol.is_retired and not protocol.streams and self.is_open:
            self.close()
        if self._is_established is not None and (protocol.is_ready or protocol.is_retired):
            self._is_established.set()
            self._is_established = None
        self._on_room()

    def _watch(self, deadline_ns: int) -> None:
        self._due_ns = deadline_ns
        self._start_timer(deadline_ns - monotonic_ns())

    def _on_timer(self) -> None:
        self._due_ns = _NEVER
        if self.protocol.streams:
            self._on_readable()  # after a pause of this process, timers run before the replies are read
        now_ns = monotonic_ns()
        for exchange in self._exchanges():
            if 0 < exchange.deadline_ns <= now_ns:
                self.cancel(exchange)
                exchange.on_failure(ReplyTimeout())
        due_ns = min((one.deadline_ns for one in self._exchanges() if one.deadline_ns), default=_NEVER)
        if due_ns < self._due_ns:
            self._watch(due_ns)

    def _exchanges(self) -> list[Http2Exchange]:
        return list(self.protocol.streams.values())  # type: ignore[arg-type]  # `begin` opens no others

    # -- the end ----------------------------------------------------------------------------------------------------

    def lose(self, failure: RequestFailure) -> None:
        """Sending has failed. What the server said before it closed is still to be read, such as its GOAWAY."""
        self._stop_writing()
        self.unsent.clear()

    def _on_eof(self) -> None:
        code = self.protocol.goaway_code
        self._break(ConnectionLost(f"{CLOSED_BY_SERVER}: {error_name(code)}" if code else CLOSED_BY_SERVER))

    def _break_malformed(self, error: RemoteProtocolError) -> None:
        self.flush()
        oldest = next(iter(self._exchanges()), None)
        if oldest is None and self._is_established is None:
            self._strays.report(SHAPE, str(error), None, None)
        self._break(ConnectionLost(AFTER_MALFORMED), None if oldest is None else oldest.violation(error))

    def _break(self, failure: RequestFailure, oldest: RequestFailure | None = None) -> None:
        if not self.is_open:
            return
        exchanges = self._exchanges()
        if exchanges:
            idle_ns, is_reset = exchanges[0].sent_ns - self.heard_ns, isinstance(sys.exception(), OSError)
            self.was_closed_idle = idle_ns > 0 and was_closed_while_idle(self.sock, idle_ns, is_reset=is_reset)
        self._ended_by = failure.text
        self.protocol.retire()
        self.protocol.streams.clear()
        self._dispose()
        for exchange in exchanges:
            exchange.on_failure(oldest or failure)
            oldest = None
        self.event_loop.run_callback(self.settle)

    def close(self, drain_s: float = 0.0) -> None:
        """Say goodbye and close at once: no stray reply could follow. Open requests are abandoned."""
        if self.is_open:
            exchanges = self._exchanges()
            self.protocol.streams.clear()
            self.protocol.say_goodbye()
            self._corked = False
            self.flush()
            self.drop()
            for exchange in exchanges:
                exchange.on_abandoned()
