"""The connection core: many requests in flight on one socket, every reply matched to its request.

    caller greenlets --exchange()--> pending map --one send--> socket
                     <--switch()---- pending map <--one recv-- read watcher, always on

The reader is not a greenlet but a callback of gevent's event loop on the socket. It takes what one `recv`
brings, parses all of it, and switches straight into each caller that was waiting for one of the replies.
While it does so the connection is *corked*: what those callers send next is gathered and leaves in a single
`send` when the last of them waits again. One caller pays one recv, one send and one switch for a round trip;
sixteen callers share the recv and the send.

Because the reader never sleeps, nothing the server says goes unheard: a duplicate, a late or an unasked reply
is seen when it arrives, also while the connection idles, and when it closes (`close` drains for a moment).

A request ends in exactly one way: a reply, a timeout, the loss of the connection, or its caller is killed.
"""

import ssl
from time import monotonic_ns
from typing import TYPE_CHECKING, Any, Final

from swarmproof.client.connections.base import AFTER_TIMEOUT, DRAIN_S, MAX_UNSENT_BYTES, BaseConnection
from swarmproof.client.connections.call import PendingCall, fail_all
from swarmproof.client.connections.opening import loss, tls_loss
from swarmproof.client.connections.session import ProtocolSession
from swarmproof.client.connections.transport import TlsFilter
from swarmproof.client.recording.failures import ConnectionLost, ReplyTimeout, RequestFailure, UserCodeRaised
from swarmproof.core.units import NS_PER_S
from swarmproof.load.scheduling.timing.due_timer import somebody_is_awaited

if TYPE_CHECKING:
    import _socket

__all__ = ["MAX_UNSENT_BYTES", "GeventConnection", "PendingCall"]

# One recv: the kernel's default receive buffer holds about twice this much; larger replies take several.
RECV_BYTES: Final = 65_536

PING_TIMEOUT: Final = "ping timeout: the server stopped sending pings"

_READ, _WRITE = 1, 2  # libev's event mask


class GeventConnection(BaseConnection):
    """A connection to `endpoint` that comes back: each `open` dials anew with a fresh session.

    `timeout_s` bounds the wait for each reply. With `kernel_times` the kernel says when one came, if it can. Used by
    any number of greenlets of one thread.
    """

    __slots__ = ("_chatter_bytes", "_error_source", "_partial_bytes", "_ping_timer", "_readable", "_timer", "_writable")

    def _start(self, raw: _socket.socket, tls: TlsFilter | None, session: ProtocolSession) -> None:
        super()._start(raw, tls, session)
        self._error_source = session.error_source
        self._chatter_bytes = self._partial_bytes = 0
        self._timer = self.event_loop.timer(0)
        self._writable: Any = None
        self._readable = self.event_loop.io(raw.fileno(), _READ)
        self._readable.start(self._on_readable if self._timed is None else self._on_readable_in_time)
        self._ping_timer: Any = None
        if session.ping_deadline_ns:
            self._await_ping()

    def watch_writing(self, wanted: bool) -> None:
        if wanted:
            self._writable = self.event_loop.io(self.sock.fileno(), _WRITE)
            self._writable.start(self.on_writable)
        else:
            self._writable.close()
            self._writable = None

    # -- replies (in the event loop) -------------------------------------------------------------------------

    def _on_readable_in_time(self) -> None:
        """What has come can wait, for it is known when it came; a request that is about to be due cannot."""
        if not somebody_is_awaited():
            self._on_readable()

    def _on_readable(self, data: bytes | None = None) -> None:
        """Handle `data`, or else what one read of the socket returns."""
        try:
            if data is None:
                data = self._recv(RECV_BYTES)
            if data and self.tls_filter is not None:
                plain = self.tls_filter.receive(data)
                if not plain:
                    return
                data = plain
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
        try:
            receive = self._receive
            replies = receive(data)
        except Exception as error:  # a codec of the scenario's own
            self._break(UserCodeRaised(error))
            return
        if replies:
            calls = self._match(replies, len(data))
        else:
            calls = None
            self._partial_bytes += len(data)
        # Before the callers go on: what they ask next belongs on another connection if this one is over.
        if self._error_source.error is not None:
            self._break_malformed(self._error_source.error)
        elif (output := self._output) is not None and self.is_open:
            chatter = output()
            if chatter:
                self._send_chatter(chatter)
            if self.session.finished:
                self._break(ConnectionLost(self.session.finished))
        if calls:
            self._wake(calls)

    #: For a subclass that has already read the socket.
    handle_data = _on_readable

    def _dispatch(self, replies: Any) -> None:
        self._wake(self._match(replies))
        if self.is_open and self._output is not None and (chatter := self._output()):
            self.send(chatter)

    def _send_chatter(self, data: bytes) -> None:
        """Nobody can wait with a pong or an answer to a push, so a server that never reads them is dropped."""
        self._chatter_bytes = self._chatter_bytes + len(data) if self.writing else 0
        if self._chatter_bytes > MAX_UNSENT_BYTES:
            self._break(ConnectionLost("the server stopped reading"))
        else:
            self.send(data)

    def _match(self, replies: Any, read_bytes: int = 0) -> list[PendingCall]:
        """The check of the id: give each reply to the waiting request with that id, and return those requests.

        The router reports a reply whose id is unknown, or was already answered, as a violation.
        """
        timed, pending = self._timed, self._pending
        now_ns = monotonic_ns() if timed is None else self._now()
        calls: list[PendingCall] = []
        for reply in replies:
            call = pending.pop(reply.request_id, None)
            if call is None:
                call = self.router.route(
                    self, reply, (read_bytes + self._partial_bytes) // len(replies), len(calls) > 0
                )
                if call is None:
                    continue
            # A stamp of the kernel's may lie before the request, by the difference of two clocks.
            call.return_ns = now_ns if timed is None else max(now_ns, call.call_ns)
            call.reply = reply
            calls.append(call)
        self._partial_bytes = 0
        if calls:
            self._answered_call_ns = calls[-1].call_ns
        return calls

    def _wake(self, calls: list[PendingCall]) -> None:
        """Let these callers go on, corked. One that makes its next request wakes the next caller itself."""
        self._corked = True
        self._woken = woken = iter(calls)
        try:
            for call in woken:
                # A caller that an earlier one of this batch made stop waiting has no greenlet any more.
                caller = call.greenlet
                if caller is not None:
                    call.greenlet = None
                    caller.switch()
        finally:
            self._corked, self._woken = False, ()
            out = self._out
            if out and self.is_open:
                data = out[0] if len(out) == 1 else b"".join(out)
                out.clear()
                self.send(data)

    # -- timeouts --------------------------------------------------------------------------------------------

    def _start_timer(self, delay_ns: int) -> None:
        # One timer for all requests, armed for the oldest: no timer is started and stopped per request.
        self._timer_runs = True
        self._timer.close()
        self._timer = self.event_loop.timer(max(delay_ns, 1_000_000) / NS_PER_S)
        self._timer.start(self._on_timer)

    def _await_ping(self) -> None:
        self._ping_timer = self.event_loop.timer(max(self.session.ping_deadline_ns - monotonic_ns(), 0) / NS_PER_S)
        self._ping_timer.start(self._on_ping_timer)

    def _on_ping_timer(self) -> None:
        self._ping_timer.close()
        # If this process is behind, the ping may be among the unread bytes.
        if monotonic_ns() < self.session.ping_deadline_ns or self.has_unread(1):
            self._await_ping()
        else:
            self._break(ConnectionLost(PING_TIMEOUT))

    def _on_timer(self) -> None:
        self._timer_runs = False
        # After a pause of this process the event loop calls timers before it reads: the reply may be here already.
        if self._pending:
            self._on_readable()
        now_ns = monotonic_ns()
        while self._pending:
            request_id, call = next(iter(self._pending.items()))
            wait_ns = call.call_ns + self.timeout_ns - now_ns
            if wait_ns > 0:
                self._start_timer(wait_ns)
                return
            if error := self.router.claim_error(request_id):
                self._cancel(request_id, call)
                call.fail(request_id, error)
                continue
            if self.ends_at_timeout(call.call_ns):
                self._break(ConnectionLost(AFTER_TIMEOUT), oldest=ReplyTimeout())
                return
            del self._pending[request_id]
            self._strays.overdue(request_id, call.call_ns, self._answered_call_ns)
            call.fail(request_id, self.session.timeout_failure(call.call_ns))
            if not self.is_open:
                return

    # -- the end ---------------------------------------------------------------------------------------------

    def _fail_all(
        self, pending: dict[Any, PendingCall], failure: RequestFailure, oldest: RequestFailure | None
    ) -> None:
        if pending:
            failed = [(call, request_id, failure) for request_id, call in pending.items()]
            if oldest is not None:
                failed[0] = (failed[0][0], failed[0][1], oldest)
            # Whoever breaks it may be a caller itself: the others are woken by the loop.
            self.event_loop.run_callback(fail_all, failed)

    def _dispose(self) -> None:
        self.is_open = False
        self._readable.close()
        if self._ping_timer is not None:
            self._ping_timer.close()
        self._timer.close()
        self._stop_writing()
        self.unsent.clear()
        self._out.clear()
        self.sock.close()
        self.tls_filter = None  # OpenSSL's buffers would otherwise wait for the garbage collector
        self._gone.set()

    def close_later(self, drain_s: float = DRAIN_S) -> None:
        if self.is_open:
            self._say_goodbye()
        if self.is_open:
            self._timer.close()
            self._timer = self.event_loop.timer(drain_s)
            self._timer.start(self._forget)
