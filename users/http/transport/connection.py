"""The connection core for HTTP: who closes when, proxies, and bodies that are read while they come."""

import ssl
import sys
from functools import partial
from socket import MSG_PEEK
from time import monotonic_ns
from typing import TYPE_CHECKING, Any, Final

from gevent import getcurrent

from swarmproof.client.connections.base import AFTER_MALFORMED
from swarmproof.client.connections.call import PendingCall
from swarmproof.client.connections.connection import RECV_BYTES, GeventConnection
from swarmproof.client.connections.opening import CLOSED_BY_SERVER, loss, tls_loss
from swarmproof.client.connections.session import ProtocolSession
from swarmproof.client.connections.strays import OnStray
from swarmproof.client.connections.transport import Endpoint, TlsFilter
from swarmproof.client.recording.failures import ConnectionLost, RequestFailure
from swarmproof.core.units import NS_PER_S
from swarmproof.load.scheduling.timing.departures import MOST_TOGETHER, departures_of_this_thread
from swarmproof.load.tracking.call_outcomes import peer_of
from swarmproof.load.tracking.hidden_failures import (
    IDLE_FROM_NS,
    note_unfinished_body,
    was_closed_while_idle,
)
from swarmproof.protocols.errors import RemoteProtocolError
from swarmproof.users.http.failures import Malformed
from swarmproof.users.http.messages.reader import HttpCall, HttpReader
from swarmproof.users.http.messages.streams import Stream
from swarmproof.users.http.transport.connecting import Terms, connect
from swarmproof.users.http.transport.idle_limit import BUSY_NS, idle_limit_of

if TYPE_CHECKING:
    import _socket

# Reads of one large body before the other connections have their turn: a megabyte, or about a millisecond.
_MAX_READS: Final = 16
# What can precede the end of an idle connection: TLS tickets, a 408 in two parts, and TLS's own end.
_MAX_IDLE_READS: Final = 5


class NotTaken(ConnectionLost):
    """The server had said that it would close after an earlier response: it does nothing with this request."""

    def __init__(self) -> None:
        super().__init__(CLOSED_BY_SERVER)


class HttpConnection(GeventConnection):
    """One connection to one server; its owner knows whether it may be used for another request."""

    __slots__ = (
        "_announced_ns",
        "_connect_ns",
        "_departures",
        "_heard_ns",
        "_idle",
        "_is_kept",
        "_is_leaving",
        "call",
        "peer",
        "terms",
        "was_closed_idle",
    )

    session: HttpReader

    def __init__(self, endpoint: Endpoint, terms: Terms, on_stray: OnStray | None) -> None:
        super().__init__(
            endpoint,
            partial(HttpReader, terms.most_body_bytes),  # a bound method would make a reference cycle
            timeout_s=terms.network_timeout_s,
            on_stray=on_stray,
            kernel_times=terms.kernel_times,
        )
        self.terms = terms
        self._heard_ns = 0
        self._idle = idle_limit_of(endpoint.host, endpoint.port)
        self._is_kept = False  # whether the server has left it open after a response
        self._announced_ns: int | None = None  # the server's `Keep-Alive`, once it has been looked up
        self._connect_ns = 0  # at least one round trip
        self._is_leaving = False
        self.call = PendingCall()
        self.peer: tuple[str, int] | None = None
        #: Whether the server closed it before the last request had reached the server, or at our wish.
        self.was_closed_idle = False
        self._departures = departures_of_this_thread() if terms.hurries else None

    def new_reader(self) -> ProtocolSession:
        return HttpReader(self.terms.most_body_bytes)

    @property
    def was_used(self) -> bool:
        """Whether the server has answered on it since it was opened."""
        return bool(self._answered_call_ns)

    # -- opening -------------------------------------------------------------------------------------------------

    def _dial(self, timeout_s: float) -> None:
        began_ns = monotonic_ns()
        sock, tls = connect(self.endpoint, self.terms, timeout_s)
        self._connect_ns = monotonic_ns() - began_ns
        self._start(sock, tls, self.new_reader())

    def _start(self, raw: _socket.socket, tls: TlsFilter | None, session: ProtocolSession) -> None:
        super()._start(raw, tls, session)
        self.session.pending = self._pending
        self.peer = peer_of(raw)
        self._is_leaving = False
        self._is_kept, self._announced_ns = False, None

    # -- between requests ------------------------------------------------------------------------------------------

    def close_if_stale(self, is_repeatable: bool) -> None:
        """Before a request: close if the server has, or if it is about to and the request could not be sent again."""
        idle_ns = monotonic_ns() - self._heard_ns
        if idle_ns < BUSY_NS and self._is_kept:
            return
        if not self.is_open or self._pending or (is_repeatable and idle_ns < IDLE_FROM_NS):
            return
        if not self.session.is_between:  # a stream, with `--depth`
            return
        if self._read_to_end() or is_repeatable or not self._answered_call_ns:
            return
        self._is_kept = True  # or it is closed below, or by this request
        if (announced_ns := self._announced_ns) is None:
            announced_ns = self._announced_ns = self.session.keep_alive_s() * NS_PER_S
        if self._idle.rules_out(self, idle_ns, announced_ns, self._connect_ns):
            self.drop()

    def _read_to_end(self) -> bool:
        """Read what the event loop has not come to yet. Returns whether the connection has ended."""
        for _ in range(_MAX_IDLE_READS):
            if self.tls_filter is not None and self.tls_filter.has_ended:
                self._on_eof()
                return True
            try:
                self.sock.recv(1, MSG_PEEK)
            except BlockingIOError:
                return False
            except OSError:
                pass  # a reset, after which the socket reads as closed
            self._on_readable()
            if not self.is_open:
                return True
        return False

    # -- requests and responses ------------------------------------------------------------------------------------

    def exchange(self, request_id: Any, data: bytes, call: PendingCall) -> Any:
        """As the core has it; at full throttle the request leaves with those of the other connections.

        `self.call` may be passed for a request that has the connection to itself and is neither HEAD nor streamed.
        """
        departures = self._departures
        if departures is None:
            return GeventConnection.exchange(self, request_id, data, call)
        if not self.is_open:
            raise ConnectionLost(CLOSED_BY_SERVER)
        call.greenlet = greenlet = getcurrent()
        call.request_id = request_id
        call.error = None
        self._pending[request_id] = call
        call.call_ns = monotonic_ns()  # until it is sent
        if not self._timer_runs:
            self._start_timer(self.timeout_ns)
        if not departures.is_due:
            departures.soon()
        departures.waiting.append((self, data, call))
        woken = departures.woken
        try:
            if woken:
                woken.popleft().switch()
            else:
                wait = self.wait
                wait()
        except BaseException:
            call.greenlet = None
            call.return_ns = monotonic_ns()
            if greenlet in woken:  # killed after its response had arrived
                woken.remove(greenlet)
            self._cancel(request_id, call)
            raise
        if call.error is not None:
            departures.withdraw(call)
            raise call.error
        return call.reply

    def _cancel(self, request_id: Any, call: PendingCall) -> None:
        # An empty place waits for the response, which is read as this request wanted it.
        if request_id in self._pending:
            if self.session.is_in_body and request_id == next(iter(self._pending)):
                note_unfinished_body()
            place = HttpCall(is_head=True) if isinstance(call, HttpCall) and call.is_head else PendingCall()
            place.request_id, place.call_ns = request_id, call.call_ns
            self._pending[request_id] = place

    def _on_readable(self) -> None:  # type: ignore[override]  # it always reads by itself
        recv = self._recv  # not called through `self`: Python finds methods of the class faster only
        reader = self.session
        try:
            data = recv(RECV_BYTES)
            if self.tls_filter is not None and data:
                data = self.tls_filter.receive(data) if reader.large_body is None else self._decrypt_body(data)
                if not data and (self._pending or not self.tls_filter.has_ended):
                    return
        except BlockingIOError:
            return
        except ssl.SSLError as error:
            self._break(ConnectionLost(tls_loss(error)))
            return
        except OSError as error:
            self._break(ConnectionLost(loss(error)))
            return
        call = self.call
        caller = call.greenlet
        answer = reader.whole(data, call.request_id) if caller is not None and reader.is_between else None
        if answer is None:
            if data:
                self._take(data)
            else:
                self._on_eof()
            return
        # The only request in flight has its whole response: there is nothing to match.
        self._pending.clear()
        self._heard_ns = call.return_ns = monotonic_ns() if self._timed is None else max(self._now(), call.call_ns)
        self._answered_call_ns = call.call_ns
        call.reply = answer
        call.greenlet = None
        if answer.closes:
            self._break(NotTaken())
        departures = self._departures
        if departures is None:
            caller.switch()
            return
        woken = departures.woken
        woken.append(caller)
        if not departures.is_due:
            departures.soon()
        elif len(woken) >= MOST_TOGETHER:
            departures.go_on()

    def _decrypt_body(self, data: bytes) -> bytes:
        """Decrypt straight into the large body that is being read. Returns the plain bytes around its end.

        It reads on while there is more: bodies that are filled in turns do not stay in the processor's cache.
        """
        tls, body = self.tls_filter, self.session.large_body
        assert tls is not None
        assert body is not None
        reads = 1
        while True:
            size_bytes, rest = tls.receive_into(data, body.getbuffer()[body.tell() :])
            self.session.skip(size_bytes)
            self._heard_ns = monotonic_ns()
            if rest or len(data) < RECV_BYTES or reads == _MAX_READS:
                return rest
            data, reads = self._recv(RECV_BYTES), reads + 1

    def _take(self, data: bytes) -> None:
        """Whatever has come."""
        reader = self.session
        if reader.stream is not None and (piece := reader.only_piece(data)):
            self._heard_ns = now_ns = monotonic_ns() if self._timed is None else self._now()
            reader.stream.deliver(piece, now_ns)
            return
        was_between = reader.is_between
        answers = reader.receive_data(data)
        before_ns, self._heard_ns = self._heard_ns, monotonic_ns()
        calls = self._match(answers) if answers else None
        if (was_between or answers) and self._pending and reader.stream is None:
            oldest = next(iter(self._pending.values()))
            oldest.first_byte_ns = 0 if reader.is_between else max(self._now(), oldest.call_ns)
        # Before the callers go on: what they ask next belongs on another connection if this one is over.
        if reader.error is not None:
            self._break_malformed(reader.error)
        elif reader.failure is not None:
            self._break(reader.failure)
        elif answers and any(answer.closes and answer.stream is None for answer in answers):
            if not calls and self._answered_call_ns:  # such as a 408
                self._idle.note_close(self._heard_ns - before_ns)
            self._break(NotTaken())
        if calls:
            self._wake(calls)
        elif was_between and reader.large_body is not None and self.is_open:
            self._on_readable()  # while its buffer is in the processor's cache

    def hold(self, stream: Stream) -> None:
        """This body is read as fast as its task wants it."""
        stream.timeout_s = self.timeout_s
        stream.on_flow = self._let_flow

    def _let_flow(self, flows: bool) -> None:
        if not self.is_open:
            return
        if flows:
            self._readable.start(self._on_readable if self._timed is None else self._on_readable_in_time)
        else:
            self._readable.stop()

    def _on_timer(self) -> None:
        # Whoever sends a large body slowly is not silent.
        self._timer_runs = False
        if self._pending and not self.session.is_between:
            wait_ns = self._heard_ns + self.timeout_ns - monotonic_ns()
            if wait_ns > 0:
                self._start_timer(wait_ns)
                return
        super()._on_timer()

    # -- the end -------------------------------------------------------------------------------------------------

    def _say_goodbye(self) -> None:
        """Its user has ended. Greenlets that the user spawned may still use it, and must not blame the server."""
        self._is_leaving = True
        if self.session.stream is not None:
            self.session.stream.closed_by = getcurrent()
        super()._say_goodbye()

    def _on_eof(self) -> None:
        answer = self.session.last_answer()
        if answer is None or not self._pending:
            super()._on_eof()
            return
        call = self._pending.pop(next(iter(self._pending)))
        call.return_ns = max(self._now(), call.call_ns)
        call.reply = answer
        self._break(NotTaken())  # before the caller goes on: it must not come back to this connection
        caller, call.greenlet = call.greenlet, None
        if caller is not None:
            caller.switch()

    def lose(self, failure: RequestFailure) -> None:
        """It takes no more requests. What the server said before it closed is still to be read, and then its end is."""
        self._stop_writing()
        self.unsent.clear()

    def _break_malformed(self, error: RemoteProtocolError) -> None:
        failure = Malformed(self.session.malformed_kind, error.reason, str(error), self.session.latest)
        oldest = next(iter(self._pending.values()), None)
        if oldest is None or oldest.greenlet is None:  # nobody waits for it who could tell
            self._strays.report(failure.kind, failure.detail, None, failure.got, request_fails=oldest is not None)
        self._break(ConnectionLost(AFTER_MALFORMED), oldest=failure)

    def _break(self, failure: RequestFailure, oldest: RequestFailure | None = None) -> None:
        if self.is_open and self._pending:
            idle_ns = next(iter(self._pending.values())).call_ns - self._answered_call_ns
            self.was_closed_idle = self._is_leaving or was_closed_while_idle(
                self.sock, idle_ns, is_reset=isinstance(sys.exception(), OSError)
            )
        if self.is_open and type(failure) is ConnectionLost:
            self._note_idle_close()
        stream = self.session.stream if self.is_open else None
        super()._break(failure, oldest)
        if stream is not None:
            self.session.stream = None
            stream.end(oldest or failure)

    def _note_idle_close(self) -> None:
        """Learn from a connection that is ending, if the server has closed it between two requests."""
        if not (self._answered_call_ns and self.session.is_between) or self._is_leaving or self.session.is_abandoned:
            return
        if not self._pending:
            self._idle.note_close(monotonic_ns() - self._heard_ns)
        elif self.was_closed_idle and (idle_ns := next(iter(self._pending.values())).call_ns - self._heard_ns) > 0:
            self._idle.note_close(idle_ns)
