"""A connection for load without think time, whose requests leave together with those of other connections."""

from time import monotonic_ns
from typing import TYPE_CHECKING, Any

from gevent import getcurrent

from swarmproof.client.connections.call import PendingCall
from swarmproof.client.connections.connection import RECV_BYTES, GeventConnection
from swarmproof.client.connections.opening import loss
from swarmproof.client.connections.session import ProtocolSession
from swarmproof.client.connections.transport import TlsFilter
from swarmproof.client.recording.failures import ConnectionLost
from swarmproof.load.scheduling.timing.departures import MOST_TOGETHER, departures_of_this_thread

if TYPE_CHECKING:
    import _socket


class BatchedConnection(GeventConnection):
    """See `Departures`. A later `send` may overtake a request, so messages must not share compression state."""

    __slots__ = ("_departures",)

    def _reset(self) -> None:
        super()._reset()
        self._departures = departures_of_this_thread()

    def _start(self, raw: _socket.socket, tls: TlsFilter | None, session: ProtocolSession) -> None:
        super()._start(raw, tls, session)
        has_shortcut = type(session).read_single_reply is not ProtocolSession.read_single_reply
        if has_shortcut and tls is None and not self.kernel_times:
            self._readable.stop()
            self._readable.start(self._read_single_reply)

    def exchange(self, request_id: Any, data: bytes, call: PendingCall) -> Any:
        if self.unsent or not self.is_open:
            self._wait_until_sent()
        caller = call.greenlet = getcurrent()
        call.request_id, call.error, call.call_ns = request_id, None, monotonic_ns()
        self._pending[request_id] = call
        if not self._timer_runs:
            self._start_timer(self.timeout_ns)
        departures = self._departures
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
        except BaseException:  # killed, or the caller's own gevent.Timeout
            call.return_ns = monotonic_ns()
            self._cancel(request_id, call)
            departures.withdraw(call)
            if caller in woken:
                woken.remove(caller)
            raise
        finally:
            call.greenlet = None
        if call.error is not None:
            departures.withdraw(call)
            raise call.error
        return call.reply

    def post(self, request_id: Any, data: bytes) -> None:
        if self._pending and self._departures.waiting:  # a script may number its messages as it encodes them
            self._departures.leave()
        super().post(request_id, data)

    def _read_single_reply(self) -> None:
        """Read, match and wake in one function, if the socket has exactly one awaited reply."""
        recv = self._recv
        try:
            data = recv(RECV_BYTES)
        except BlockingIOError:
            return
        except OSError as error:
            self._break(ConnectionLost(loss(error)))
            return
        reply = self.session.read_single_reply(data) if self._pending else None  # or a push is parsed twice
        if reply is None or (call := self._pending.pop(reply.request_id, None)) is None:
            self.handle_data(data)
            return
        call.return_ns, call.reply = monotonic_ns(), reply
        self._answered_call_ns = call.call_ns
        departures = self._departures
        woken = departures.woken
        woken.append(call.greenlet)
        if not departures.is_due:
            departures.soon()
        elif len(woken) >= MOST_TOGETHER:
            departures.go_on()

    def _wake(self, calls: list[PendingCall]) -> None:
        departures = self._departures
        woken = departures.woken
        for call in calls:
            woken.append(call.greenlet)
        if not departures.is_due:
            departures.soon()
        elif calls and len(woken) >= MOST_TOGETHER:
            departures.go_on()
