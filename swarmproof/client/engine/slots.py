"""Decides when an engine connection may send, and keeps its requests while they are not in flight.

A connection has as many *slots* as `--depth` says. Each has a request in flight, waits for its turn
(`client.engine.turns`), waits for a retry, or is *ready*: it may send as soon as the connection is open.

Lost requests fail in portions, because firing Locust's events for a deep pipeline would delay the other connections.
"""

from collections import deque
from functools import partial
from time import monotonic_ns
from typing import TYPE_CHECKING, Final

from swarmproof.client.engine.loop import Engine
from swarmproof.client.engine.state import EngineRequest, Ready
from swarmproof.client.engine.turns import Turns
from swarmproof.client.recording.failures import RequestFailure
from swarmproof.core.units import NS_PER_S
from swarmproof.load.scheduling.timing.pace import REFUSED_PAUSE_S
from swarmproof.load.tracking.recorder import recorder
from swarmproof.records.measurements.refused_calls import UNNAMED

if TYPE_CHECKING:
    from swarmproof.client.engine.connection import EngineConnection

# Failures recorded in one turn of the engine: each takes about ten microseconds.
MAX_FAILURES: Final = 64

_REFUSED_PAUSE_NS: Final = int(REFUSED_PAUSE_S * NS_PER_S)


class Slots:
    """The slots of one connection. They last across its reconnects."""

    __slots__ = (
        "_backing_off",
        "_breaker",
        "_connection",
        "_engine",
        "_turns",
        "depth",
        "has_begun",
        "is_instant",
        "is_stopping",
        "lost",
        "ready",
    )

    def __init__(self, connection: EngineConnection, engine: Engine, depth: int, turns: Turns) -> None:
        self._connection, self._engine, self._turns = connection, engine, turns
        self._breaker = connection.recording.breaker
        self._backing_off: set[EngineRequest] = set()
        self.depth = depth
        self.ready: list[Ready] = []
        #: Requests whose failure is not recorded yet: (request, failure, time).
        self.lost: deque[tuple[EngineRequest, RequestFailure, int]] = deque()
        #: Whether a free slot is ready at once, so that a caller may add it to `ready` without `free`.
        self.is_instant: bool = turns.instant and self._breaker is None
        self.has_begun = self.is_stopping = False

    # -- turns -----------------------------------------------------------------------------------------------------

    def first_turns(self) -> list[Ready]:
        """Start all slots, and return those that may send now."""
        self.has_begun = True
        return [(intended_ns, None) for intended_ns in self._turns.first(self._connection, self.depth, monotonic_ns())]

    def next_turns(self, count: int, now_ns: int) -> list[Ready]:
        """Of `count` slots that have become free, return those that may send now."""
        due = self._turns.freed(self._connection, count, now_ns)
        return self._permitted([(intended_ns, None) for intended_ns in due])

    def make_ready(self, slots: list[Ready]) -> None:
        """Add slots whose turn has come."""
        if self.is_stopping:
            slots = [slot for slot in slots if not is_new(slot[1])]
        self.ready += self._permitted(slots)

    def free(self, count: int, now_ns: int) -> None:
        """Schedule the next turns of slots whose requests have ended."""
        if self.is_stopping:
            self._connection.finish_if_idle()
            return
        self.ready += self.next_turns(count, now_ns)
        if self.ready and not self._connection.is_open:
            self._connection.wanted.set()

    def _permitted(self, slots: list[Ready]) -> list[Ready]:
        """Return the slots that the circuit breaker does not refuse."""
        if self._breaker is None:
            return slots
        permitted: list[Ready] = []
        for slot in slots:
            caller = object()
            if slot[1] is None and self._breaker.refuses(caller):
                recorder.latency.record_refused(UNNAMED, monotonic_ns(), self._connection.recording.class_name)
                self._free_after_pause()
            elif self._breaker.tries(caller):
                request = self._connection.next_request(slot[0])
                request.caller = caller
                permitted.append((slot[0], request))
            else:
                permitted.append(slot)
        return permitted

    def _free_after_pause(self) -> None:
        """A slot that has sent nothing would spin if it were freed at once."""
        free_ns = monotonic_ns() + _REFUSED_PAUSE_NS
        self._engine.at(free_ns, partial(self._free_and_send, free_ns))

    def _free_and_send(self, now_ns: int) -> None:
        self.free(1, now_ns)
        self._connection.go([])

    # -- failures --------------------------------------------------------------------------------------------------

    def fail(self, request: EngineRequest, failure: RequestFailure, now_ns: int) -> None:
        """Record a failure and free its slot, or schedule a retry."""
        connection = self._connection
        delay_s = None if self.is_stopping else connection.retry_after_s(request, failure)
        if delay_s is None:
            times = (request.intended_ns, request.first_call_ns, now_ns)
            connection.recording.failed(request.name, *times, failure, caller=request.caller)
            self.free(1, now_ns)
            return
        request.tries += 1
        connection.recording.resends(request.name, failure)
        connection.recording.awaits_retry(request.name, failure, delay_s)
        self._backing_off.add(request)
        self._engine.at(now_ns + int(delay_s * NS_PER_S), partial(self._retry, request))

    def _retry(self, request: EngineRequest) -> None:
        if request in self._backing_off:  # not cancelled meanwhile
            self._backing_off.remove(request)
            self._connection.go([(request.intended_ns, request)])

    def fail_unsent(self, request: EngineRequest | None, intended_ns: int, failure: RequestFailure) -> None:
        """Record that a request could not be created or encoded."""
        name, caller = (self._connection.first_name, None) if request is None else (request.name, request.caller)
        self._connection.recording.failed(name, intended_ns, 0, monotonic_ns(), failure, caller=caller)
        self._free_after_pause()

    def fail_ready(self, failure: RequestFailure) -> None:
        """Fail the request of every ready slot."""
        ready, self.ready = self.ready, []
        now_ns, next_request = monotonic_ns(), self._connection.next_request
        self.lost += [(request or next_request(intended_ns), failure, now_ns) for intended_ns, request in ready]
        self.fail_lost()

    def fail_lost(self) -> None:
        """Fail the requests in `lost`, those beyond MAX_FAILURES in later turns."""
        for _ in range(min(len(self.lost), MAX_FAILURES)):
            if self.lost:  # a listener of the failure may have caused another call of this method
                self.fail(*self.lost.popleft())
        if self.lost:
            self._engine.at(0, self._fail_lost_and_send)
        else:
            self._connection.finish_if_idle()

    def _fail_lost_and_send(self) -> None:
        self.fail_lost()
        self._connection.go([])  # it may have reconnected already

    def fail_lost_at_once(self) -> None:
        while self.lost:
            self.fail(*self.lost.popleft())

    # -- stopping --------------------------------------------------------------------------------------------------

    @property
    def is_finished(self) -> bool:
        """Whether the user is stopping, and no request is left except those in flight."""
        return self.is_stopping and not (self._backing_off or self.ready or self.lost)

    def finish(self) -> None:
        """Begin no new request. Retries that are already scheduled still run."""
        self.is_stopping, self.is_instant = True, False
        new = [request for _, request in self.ready if is_new(request)]
        if self._breaker is not None:
            for request in new:
                self._breaker.cancelled(request and request.caller)
        self.ready = [slot for slot in self.ready if not is_new(slot[1])]
        self._turns.stopped(self._connection, len(new))

    def cancel_all(self) -> None:
        """Record the request of every slot as cancelled, except those that have already failed."""
        connection = self._connection
        self.is_stopping, self.is_instant = True, False
        self.fail_lost_at_once()
        begun = [(request.intended_ns, request) for request in (*connection.sent_requests(), *self._backing_off)]
        for intended_ns, request in [*begun, *self.ready]:
            name, caller = (connection.first_name, None) if request is None else (request.name, request.caller)
            call_ns = 0 if request is None else request.first_call_ns
            connection.recording.cancelled(name, intended_ns, call_ns=call_ns, caller=caller)
        self._turns.stopped(connection, 0)
        self.ready = []
        self._backing_off.clear()


def is_new(request: EngineRequest | None) -> bool:
    """Whether there has been no attempt to send this request. A stopping user does not begin it."""
    return request is None or not (request.first_call_ns or request.tries)
