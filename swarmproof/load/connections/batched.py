"""A connection for load without think time, whose requests leave together with those of other connections."""

from time import monotonic_ns
from typing import Any

from gevent import getcurrent

from swarmproof.load.connections.call import Call
from swarmproof.load.connections.connection import Connection
from swarmproof.load.timing.departures import MOST_TOGETHER, departures_of_this_thread


class BatchedConnection(Connection):
    """See `Departures`. A later `send` may overtake a request, so messages must not share compression state."""

    __slots__ = ("_departures",)

    def _reset(self) -> None:
        super()._reset()
        self._departures = departures_of_this_thread()

    def exchange(self, request_id: Any, data: bytes, call: Call) -> Any:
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
                self.wait()
        except BaseException:  # killed, or the caller's own gevent.Timeout
            call.return_ns = monotonic_ns()
            self._cancel(request_id, call)
            departures.waiting[:] = [entry for entry in departures.waiting if entry[2] is not call]
            if caller in woken:
                woken.remove(caller)
            raise
        finally:
            call.greenlet = None
        if call.error is not None:
            raise call.error
        return call.reply

    def _wake(self, calls: list[Call]) -> None:
        departures = self._departures
        woken = departures.woken
        for call in calls:
            woken.append(call.greenlet)
        if not departures.is_due:
            departures.soon()
        elif calls and len(woken) >= MOST_TOGETHER:
            departures.go_on()
