"""Greenlets that send a request and wait for its reply: the same, whoever drives the connection."""

from time import monotonic_ns
from typing import Any

from gevent import getcurrent

from swarmproof.load.connections.base import MAX_UNSENT_BYTES, BaseConnection
from swarmproof.load.connections.call import Call
from swarmproof.load.connections.opening import CLOSED_BY_SERVER
from swarmproof.load.recording.failures import ConnectionLost


class ExchangingConnection(BaseConnection):
    """An heir wakes the greenlet of a `Call` in the pending map, with its reply or its failure."""

    __slots__ = ("_corked", "_out", "_timer_runs")

    def _reset(self) -> None:
        super()._reset()
        self._out: list[bytes] = []  # what callers send while it is corked
        self._corked = False
        self._timer_runs = False

    def _start_timer(self, delay_ns: int) -> None:
        """See to timeouts from now on, the first in so long. Sets `_timer_runs`."""
        raise NotImplementedError

    def exchange(self, request_id: Any, data: bytes, call: Call) -> Any:
        if self.unsent and len(self.unsent) > MAX_UNSENT_BYTES:
            self._wait_until_sent()
        if not self.is_open:
            raise ConnectionLost(CLOSED_BY_SERVER)
        pending = self._pending
        call.greenlet = getcurrent()
        call.request_id = request_id
        call.error = None
        pending[request_id] = call
        call.call_ns = monotonic_ns()
        if not self._timer_runs:
            self._start_timer(self.timeout_ns)
        try:
            if self._corked:
                self._out.append(data)
            else:
                self.send(data)
            self.wait()
        except BaseException:  # killed, or the caller's own gevent.Timeout
            call.greenlet = None
            call.return_ns = monotonic_ns()
            self._cancel(request_id, call)
            raise
        if call.error is not None:
            raise call.error
        return call.reply

    def _send_with_others(self, data: bytes) -> None:
        if self._corked:
            self._out.append(data)
        else:
            self.send(data)
