"""A connection that the engine drives: it makes its requests, checks the replies, and reconnects.

It shares `BaseConnection` and the client's checks with scripted users, so a reply is judged alike in both modes. This
class serves any client; `client.engine.stream` and the protocols' subclasses add fast paths.

The user's greenlet runs no tasks. It connects, sleeps until the connection is lost, and connects again (`run`).
Its `slots` decide when a request may be sent or retried (`client.engine.slots`).

The scenario's own code may call the client meanwhile, in `on_start`, `on_stop` or a greenlet that it started
(`exchange`, `post`): such a request goes out between the engine's and waits in the same pending map, as a `PendingCall`
among `EngineRequest`s. The engine reads its reply and has the event loop wake whoever asked.
"""

import os
from time import monotonic_ns
from typing import TYPE_CHECKING, Any, ClassVar, Final

from gevent import getcurrent
from gevent.event import Event
from gevent.lock import BoundedSemaphore

from swarmproof.client.base import BUSY_BACKOFF_MAX_S, BUSY_BACKOFF_S, BUSY_RETRIES, Busy, Client
from swarmproof.client.connections.base import AFTER_TIMEOUT, DRAIN_S, MAX_UNSENT_BYTES, BaseConnection
from swarmproof.client.connections.call import PendingCall, fail_all
from swarmproof.client.connections.session import ProtocolSession
from swarmproof.client.connections.transport import TlsFilter
from swarmproof.client.engine.descriptors import BY_DESCRIPTOR, through_tls
from swarmproof.client.engine.loop import Engine
from swarmproof.client.engine.slots import MAX_FAILURES, Slots
from swarmproof.client.engine.state import EngineRequest, Ready
from swarmproof.client.engine.turns import Turns
from swarmproof.client.recording.failures import (
    ConnectFailed,
    ConnectionLost,
    ReplyTimeout,
    RequestFailure,
    UserCodeRaised,
)
from swarmproof.client.recording.statistics import Tally
from swarmproof.protocols.errors import LocalProtocolError
from swarmproof.records.service.rhythm import LONG_NS

if TYPE_CHECKING:
    import _socket

# Connections that are being opened at the same time in one process; the others wait their turn. More would only
# wait in the server's queue, where their timeouts run.
MAX_DIALLING: Final = 128
dialling = BoundedSemaphore(MAX_DIALLING)

# Requests put into bytes in one go: some hundred microseconds of work, so that a deep pipeline is filled over
# several turns.
MAX_BURST: Final = 256


class EngineConnection(BaseConnection):
    """The connection of one user. A subclass must define `next_request`."""

    #: The recorded name of a request that was never made, because there was no connection.
    first_name: ClassVar[str] = "request"

    __slots__ = (
        "_breaker",
        "_columns",
        "_engine",
        "_fd",
        "_tallies",
        "at_full_throttle",
        "client",
        "finished",
        "recording",
        "slots",
        "wanted",
    )

    def __init__(self, engine: Engine, client: Client, depth: int, turns: Turns) -> None:
        given = client.connection
        super().__init__(
            given.endpoint,
            client.make_protocol_session,
            timeout_s=given.timeout_s,
            on_stray=given.on_stray,
            ids=given.ids,
            kernel_times=given.kernel_times,
        )
        self.on_push = given.on_push
        self.failover, self.user_url = given.failover, given.user_url
        self.client: Any = client
        self.recording = client.recording
        self.wanted = Event()  # set while a slot is ready and there is no connection
        self.finished = Event()  # set when no slot has work left, after `finish`
        self._engine = engine
        self._columns = engine.columns
        self._breaker = self.recording.breaker
        self.slots: Slots = Slots(self, engine, depth, turns)
        self.at_full_throttle = self.slots.is_instant
        self._tallies: dict[tuple[str, int], Tally] = {}
        self._fd = -1

    # -- what a protocol defines ---------------------------------------------------------------------------------

    def next_request(self, intended_ns: int) -> EngineRequest:
        """Return the next request to send."""
        raise NotImplementedError

    def move_to_pending(self) -> None:
        """Move all requests in flight into the pending map, if a subclass keeps some elsewhere."""

    def opened(self) -> None:
        """A fresh session begins."""

    def encode(self, request: EngineRequest) -> tuple[Any, bytes, Any]:
        """As `Client._encode`: the id as the reply will name it, the bytes, what the check needs."""
        encoded: tuple[Any, bytes, Any] = self.client.encode_for_engine(self.next_id(), request.what)
        return encoded

    def check(self, request: EngineRequest, reply: Any) -> RequestFailure | None:
        """As `Client._check`."""
        failure: RequestFailure | None = self.client.check_for_engine(
            request.request_id, request.name, reply, request.expected
        )
        return failure

    def retry_after_s(self, request: EngineRequest, failure: RequestFailure) -> float | None:
        """How long to wait before this request is tried again; None: it has failed."""
        if isinstance(failure, Busy) and request.tries < BUSY_RETRIES:
            return min(BUSY_BACKOFF_S * 2.0**request.tries, BUSY_BACKOFF_MAX_S)
        return None

    def succeeded(self, request: EngineRequest, return_ns: int) -> None:
        """Count a request that was answered as it should be."""
        self.told_breaker(1, request.caller)
        tally = self.tally(request.name, 0)  # one for all lengths, of which there may be any number
        tally.lengths_sum += request.length
        tally.add(request.intended_ns, request.first_call_ns, return_ns)
        self.note_served(request.first_call_ns, return_ns)

    def note_served(self, call_ns: int, return_ns: int) -> None:
        """Tell the user's service of a reply. The fast path need not: a failure or a long wait ends that."""
        service = self.recording.known_service
        if service.working and return_ns - call_ns < LONG_NS:
            service.served_ns = return_ns
        else:
            self.recording.service.note_reply(self.main_operation(), call_ns, return_ns)

    def main_operation(self) -> str:
        """Return the name under which the user's long waits are recorded."""
        return next((tally.operation for tally in self._tallies.values()), self.first_name)

    def told_breaker(self, successes: int, caller: Any = None) -> None:
        """Tell the circuit breaker, if there is one, of requests that ended well."""
        if self._breaker is not None:
            for _ in range(successes):
                self._breaker.succeeded(caller)

    def tally(self, name: str, length: int) -> Tally:
        """Where requests of this kind are counted."""
        tally = self._tallies.get((name, length))
        if tally is None:
            tally = self.recording.tally(name, length)
            self._tallies[name, length] = tally
        return tally

    # -- its user --------------------------------------------------------------------------------------------------

    def run(self) -> None:
        """In the user's greenlet, until that is stopped: GreenletExit from outside, or `finish` and all is answered."""
        service = self.recording.service
        service.has_one_route = True
        service.forget_working()
        try:
            self.begin()
            while not self.finished.is_set():
                if self.wanted.is_set():
                    self.connect()
                self.wait_until_gone()
        finally:
            self.cancel_all()

    def begin(self) -> None:
        """All slots are free, as of now."""
        if self.client.connects_ahead and not self.is_open:  # on_start may have connected
            self.wanted.set()  # connect now, also if the first request is due later
        self.go(self.slots.first_turns())

    def connect(self) -> None:
        """Open, trying again for a while; a failure is that of every ready slot."""
        try:
            self.client.open_for_engine()
            self.client.connector.start_requests.note_use()
        except ConnectFailed as failure:
            self.refused(failure)

    def refused(self, failure: ConnectFailed) -> None:
        """Fail the ready slots, because no connection could be made."""
        self.wanted.clear()
        self.slots.fail_ready(failure)

    def wait_until_gone(self) -> None:
        """Sleep while the connection lives, or until there is something to connect for, or all is finished."""
        if self.is_open:
            self._gone.wait()
        elif not self.finished.is_set():
            self.wanted.wait()

    def finish(self) -> None:
        """Send nothing new; `finished` is set when what is under way has ended."""
        self.move_to_pending()
        self.slots.finish()
        self.finish_if_idle()

    def finish_if_idle(self) -> None:
        """End `run` if the user is stopping and all its requests have ended."""
        if self.slots.is_finished and not self._pending:
            self.finished.set()
            self.wanted.set()
            self._gone.set()

    def cancel_all(self) -> None:
        """The user is stopped now: whatever is under way counts as neither success nor failure."""
        self.move_to_pending()
        self.slots.cancel_all()
        for request_id, request in list(self._pending.items()):
            if type(request) is EngineRequest:  # what on_stop asks is still answered
                self._cancel(request_id, request)
        self.recording.statistics.flush()

    # -- the connection --------------------------------------------------------------------------------------------

    def _dial(self, timeout_s: float) -> None:
        # Thousands of users that connect at once would otherwise all be late together, and time out.
        with dialling:
            super()._dial(timeout_s)

    def _start(self, raw: _socket.socket, tls: TlsFilter | None, session: ProtocolSession) -> None:
        if self.failover is not None:  # requests are counted by node, and these are the previous node's
            self.slots.fail_lost_at_once()
            self._tallies.clear()
        super()._start(raw, tls, session)
        self._fd = raw.fileno()
        self._columns.reserve(self._fd)
        self._columns.ids[self._fd] = self._id
        self.wanted.clear()
        self.opened()
        by_descriptor = BY_DESCRIPTOR and tls is None and self._timed is None
        self._engine.add(
            self,
            self._fd,
            None if by_descriptor else self._recv if tls is None else through_tls(self._recv, tls),
            leaves_some=tls is not None,
            is_stamped=self._timed is not None,
        )
        self._engine.at(0, self._first_requests)

    def _first_requests(self) -> None:
        # From the engine's greenlet, like all other requests.
        self.go([])

    def next_id(self) -> int:
        if not self.is_open:
            return super().next_id()
        ids, fd = self._columns.ids, self._fd
        request_id: int = (ids[fd] + self._id_step) & self._id_mask
        ids[fd] = request_id
        return request_id

    @property
    def last_id(self) -> int:
        last_id: int = self._columns.ids[self._fd] if self.is_open else self._id
        return last_id

    @property
    def descriptor(self) -> int:
        """The file descriptor of the open socket."""
        return self._fd

    def write(self, data: bytes | bytearray) -> int:
        return os.write(self._fd, data) if BY_DESCRIPTOR else self.sock_send(data)

    def watch_writing(self, wanted: bool) -> None:
        self._engine.watch_writing(self._fd, wanted)

    def written(self) -> None:
        self.go([])

    # -- requests ------------------------------------------------------------------------------------------------

    def go(self, ready: list[Ready]) -> None:
        """These slots may send; called outside of `receive`."""
        self.slots.make_ready(ready)
        if not self.is_open:
            if self.slots.ready:
                self.wanted.set()
            return
        out = self._outgoing()
        if out:
            self.send(out)

    def sent_requests(self) -> list[EngineRequest]:
        """Return the engine's requests in the pending map, without the script's calls."""
        return [request for request in self._pending.values() if type(request) is EngineRequest]

    def _outgoing(self) -> bytes:
        """The bytes of the requests that may go now."""
        ready = self.slots.ready
        if not ready or not self.is_open or len(self.unsent) > MAX_UNSENT_BYTES:
            return b""
        if len(ready) > MAX_BURST:
            ready, self.slots.ready = ready[:MAX_BURST], ready[MAX_BURST:]
            self._engine.at(0, self._first_requests)
        else:
            self.slots.ready = []
        return self._issue(ready)

    def _issue(self, ready: list[Ready]) -> bytes:
        pending, encode = self._pending, self.encode
        pieces = []
        requests = []
        for intended_ns, waiting in ready:
            request = waiting
            try:
                request = request or self.next_request(intended_ns)
                request.request_id, data, request.expected = encode(request)
            except RequestFailure as failure:
                self.slots.fail_unsent(request, intended_ns, failure)
                continue
            except Exception as error:  # the scenario's own code
                self.slots.fail_unsent(request, intended_ns, UserCodeRaised(error))
                continue
            pending[request.request_id] = request
            requests.append(request)
            pieces.append(data)
        call_ns = monotonic_ns()
        for request in requests:
            request.call_ns = call_ns
            request.first_call_ns = request.first_call_ns or call_ns
        return pieces[0] if len(pieces) == 1 else b"".join(pieces)

    # -- replies -------------------------------------------------------------------------------------------------

    def receive(self, data: bytes) -> bytes:
        """Handle the bytes of one read. Returns what to send: control messages such as pongs, and the next requests."""
        try:
            replies = self._receive(data)
        except Exception as error:  # a codec of the scenario's own
            self.lose(UserCodeRaised(error))
            return b""
        if replies:
            self._settle(replies, self._now())
        if not self.is_open:
            return b""
        if self.session.error is not None:
            self._break_malformed(self.session.error)
            return b""
        chatter = b""
        if self._output is not None:
            chatter = self._output()
            if self.session.finished:
                if chatter:
                    self.send(chatter)
                self._break(ConnectionLost(self.session.finished))
                return b""
        return chatter + self._outgoing() if chatter else self._outgoing()

    def _dispatch(self, replies: Any) -> None:
        self._settle(replies, self._now())

    def _settle(self, replies: Any, now_ns: int) -> None:
        """Match, check and record replies; slots that become free are ready or wait for their turn."""
        pending = self._pending
        freed = 0
        for reply in replies:
            request = pending.pop(reply.request_id, None)
            if request is None:
                request = self.router.route(self, reply)
            if type(request) is not EngineRequest:
                if request is not None:  # a call of the script
                    self._answer(request, reply, now_ns)
                continue
            self._answered_call_ns = request.call_ns
            return_ns = max(now_ns, request.call_ns)
            try:
                failure = self.check(request, reply)
            except Exception as error:  # the scenario's own code
                failure = UserCodeRaised(error)
            if failure is None:
                self.succeeded(request, return_ns)
                freed += 1
            else:
                if failure.received is None:
                    failure.sent, failure.received, failure.request_id = request.what, reply, request.request_id
                self.slots.fail(request, failure, return_ns)
        if freed:
            self.slots.free(freed, now_ns)

    def next_turns(self, slots: int, now_ns: int) -> list[Ready]:
        """Of `slots` that have become free, those that may send now."""
        return self.slots.next_turns(slots, now_ns)

    # -- timeouts ------------------------------------------------------------------------------------------------

    def is_overdue(self, now_ns: int) -> bool:
        """Whether the oldest request has waited too long."""
        return bool(self._pending) and next(iter(self._pending.values())).call_ns + self.timeout_ns <= now_ns

    def sweep(self, now_ns: int) -> None:
        """Fail what has waited too long."""
        pending = self._pending
        failures = 0
        while pending:
            request_id, request = next(iter(pending.items()))
            if request.call_ns + self.timeout_ns > now_ns:
                break
            if self.ends_at_timeout(request.call_ns):
                self._break(ConnectionLost(AFTER_TIMEOUT), oldest=ReplyTimeout())
                return
            if failures == MAX_FAILURES:
                self._engine.at(0, self._sweep_on)
                break
            failures += 1
            del pending[request_id]
            self._strays.overdue(request_id, request.call_ns, self._answered_call_ns)
            failure = self.session.timeout_failure(request.call_ns)
            if type(request) is EngineRequest:
                self.slots.fail(request, failure, now_ns)
            else:
                self._fail_call(request, failure)
        if self.slots.ready and self.is_open:
            self.go([])

    def _sweep_on(self) -> None:
        if self.is_open:
            self.sweep(monotonic_ns())

    # -- calls that the script makes -------------------------------------------------------------------------------

    def exchange(self, request_id: Any, data: bytes, call: PendingCall) -> Any:
        """As a scripted user's connection. Raises LocalProtocolError in the engine's own greenlet."""
        if getcurrent() is self._engine.greenlet:
            raise LocalProtocolError(
                "with --engine a listener or a check cannot wait for a reply: "
                "make the request in a greenlet of its own (gevent.spawn)"
            )
        return super().exchange(request_id, data, call)

    def _start_timer(self, delay_ns: int) -> None:
        self._timer_runs = True  # the engine looks for timeouts all the time

    def _answer(self, call: PendingCall, reply: Any, now_ns: int) -> None:
        """Wake the caller with its reply, unless it has been stopped."""
        if call.greenlet is not None:
            self._answered_call_ns = call.call_ns
            self.event_loop.run_callback(call.answer, call.request_id, reply, max(now_ns, call.call_ns))
        self.finish_if_idle()

    def _fail_call(self, call: PendingCall, failure: RequestFailure) -> None:
        """Fail a request that the script made, and wake its caller."""
        self.event_loop.run_callback(fail_all, [(call, call.request_id, failure)])

    # -- its end ---------------------------------------------------------------------------------------------------

    def on_eof(self) -> None:
        """The server closed."""
        self.move_to_pending()
        self._on_eof()

    def _break(self, failure: RequestFailure, oldest: RequestFailure | None = None) -> None:
        self.move_to_pending()
        super()._break(failure, oldest)

    def _fail_all(self, pending: dict[Any, Any], failure: RequestFailure, oldest: RequestFailure | None) -> None:
        now_ns = monotonic_ns()
        for request in pending.values():
            if type(request) is EngineRequest:
                self.slots.lost.append((request, oldest or failure, now_ns))
            else:
                self._fail_call(request, oldest or failure)
            oldest = None
        self.slots.fail_lost()

    def _dispose(self) -> None:
        self._id = self.last_id
        self.is_open = False
        self.writing = False
        self._engine.remove(self._fd)
        self._fd = -1  # the kernel gives the number away again: whoever still has it would write to somebody else
        self.unsent.clear()
        self.sock.close()
        self._gone.set()
        if self.slots.ready:
            self.wanted.set()

    def close(self, drain_s: float = DRAIN_S) -> None:
        """As a scripted user's; but while the engine has requests to send it does not listen on: it connects again."""
        super().close(0 if self.slots.has_begun and not self.slots.is_stopping else drain_s)

    def close_later(self, drain_s: float = DRAIN_S) -> None:
        self.close(0)

    def _say_goodbye(self) -> None:
        self.move_to_pending()
        stopped = self.sent_requests()
        super()._say_goodbye()
        if stopped and not self.slots.is_stopping:
            for request in stopped:
                self.recording.cancelled(request.name, request.intended_ns, caller=request.caller)
            self.slots.free(len(stopped), monotonic_ns())
