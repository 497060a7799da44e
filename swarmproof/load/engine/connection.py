"""A connection that the engine drives: it makes its requests, checks the replies, and reconnects.

It shares `BaseConnection` and the client's checks with scripted users, so a reply is judged alike in both modes. This
class serves any client; `load.engine.stream` and the protocols' subclasses add fast paths.

The user's greenlet runs no tasks. It connects, sleeps until the connection is lost, and connects again (`run`).
Lost requests fail in portions, because firing Locust's events for a deep pipeline would delay the other connections.

A connection has as many *slots* as `--depth` says. Each has a request under way, waits for its turn
(`load.engine.turns`), waits to try again, or is *ready*: it may send as soon as the connection is open.

The scenario's own code may call the client meanwhile, in `on_start`, `on_stop` or a greenlet that it started
(`exchange`, `post`): such a request goes out between the engine's and waits in the same pending map, as a `Call` among
`Request`s. The engine reads its reply and has the event loop wake whoever asked.
"""

import os
from collections import deque
from functools import partial
from time import monotonic_ns
from typing import TYPE_CHECKING, Any, ClassVar, Final

from gevent import getcurrent
from gevent.event import Event
from gevent.lock import BoundedSemaphore

from swarmproof.core.units import NS_PER_S
from swarmproof.load.client import BUSY_BACKOFF_MAX_S, BUSY_BACKOFF_S, BUSY_RETRIES, Busy, Client
from swarmproof.load.connections.base import AFTER_TIMEOUT, DRAIN_S, MAX_UNSENT_BYTES, BaseConnection
from swarmproof.load.connections.call import Call, fail_all
from swarmproof.load.connections.session import Session
from swarmproof.load.connections.transport import TlsFilter
from swarmproof.load.engine.descriptors import BY_DESCRIPTOR, through_tls
from swarmproof.load.engine.loop import Engine
from swarmproof.load.engine.state import Ready, Request
from swarmproof.load.engine.turns import Turns
from swarmproof.load.recording.failures import (
    ConnectFailed,
    ConnectionLost,
    ReplyTimeout,
    RequestFailure,
    UserCodeRaised,
)
from swarmproof.load.recording.statistics import Tally
from swarmproof.load.timing.pace import REFUSED_PAUSE_S
from swarmproof.protocols.errors import LocalProtocolError

if TYPE_CHECKING:
    import _socket

# Requests failed in one go: each takes some ten microseconds.
MAX_FAILURES: Final = 64

# Connections that are being opened at the same time in one process; the others wait their turn. More would only
# wait in the server's queue, where their timeouts run.
MAX_DIALLING: Final = 128
dialling = BoundedSemaphore(MAX_DIALLING)

# Requests put into bytes in one go: some hundred microseconds of work, so that a deep pipeline is filled over
# several turns.
MAX_BURST: Final = 256

_REFUSED_PAUSE_NS: Final = int(REFUSED_PAUSE_S * NS_PER_S)


class EngineConnection(BaseConnection):
    """The connection of one user. A subclass must define `next_request`."""

    #: The recorded name of a request that was never made, because there was no connection.
    first_name: ClassVar[str] = "request"

    __slots__ = (
        "_backing_off",
        "_breaker",
        "_columns",
        "_depth",
        "_engine",
        "_fd",
        "_has_begun",
        "_instant",
        "_is_stopping",
        "_lost",
        "_ready",
        "_tallies",
        "_turns",
        "at_full_throttle",
        "client",
        "finished",
        "recording",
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
        self._turns = turns
        self._breaker = self.recording.breaker
        self._instant = self.at_full_throttle = turns.instant and self._breaker is None
        self._depth = depth
        self._ready: list[Ready] = []
        self._backing_off: set[Request] = set()
        # Requests of a lost connection whose failure is not recorded yet: (request, failure, time).
        self._lost: deque[tuple[Request, RequestFailure, int]] = deque()
        self._has_begun = False
        self._is_stopping = False
        self._tallies: dict[tuple[str, int], Tally] = {}
        self._fd = -1

    # -- what a protocol defines ---------------------------------------------------------------------------------

    def next_request(self, intended_ns: int) -> Request:
        """What to ask next."""
        raise NotImplementedError

    def move_to_pending(self) -> None:
        """Have everything that is under way in the pending map."""

    def opened(self) -> None:
        """A fresh session begins."""

    def encode(self, request: Request) -> tuple[Any, bytes, Any]:
        """As `Client._encode`: the id as the reply will name it, the bytes, what the check needs."""
        encoded: tuple[Any, bytes, Any] = self.client.encode_for_engine(self.next_id(), request.what)
        return encoded

    def check(self, request: Request, reply: Any) -> RequestFailure | None:
        """As `Client._check`."""
        failure: RequestFailure | None = self.client.check_for_engine(
            request.request_id, request.name, reply, request.expected
        )
        return failure

    def retry_after_s(self, request: Request, failure: RequestFailure) -> float | None:
        """How long to wait before this request is tried again; None: it has failed."""
        if isinstance(failure, Busy) and request.tries < BUSY_RETRIES:
            return min(BUSY_BACKOFF_S * 2.0**request.tries, BUSY_BACKOFF_MAX_S)
        return None

    def succeeded(self, request: Request, return_ns: int) -> None:
        """Count a request that was answered as it should be."""
        self.told_breaker(1, request.caller)
        tally = self.tally(request.name, 0)  # one for all lengths, of which there may be any number
        tally.lengths_sum += request.length
        tally.add(request.intended_ns, request.first_call_ns, return_ns)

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
        now_ns = monotonic_ns()
        self._has_begun = True
        if self.client.connects_ahead and not self.is_open:  # on_start may have connected
            self.wanted.set()  # connect now, also if the first request is due later
        self.go([(intended_ns, None) for intended_ns in self._turns.first(self, self._depth, now_ns)])

    def connect(self) -> None:
        """Open, trying again for a while; a failure is that of every ready slot."""
        try:
            self.client.open_for_engine()
            self.client.connector.start_requests.note_use()
        except ConnectFailed as failure:
            self.refused(failure)

    def refused(self, failure: ConnectFailed) -> None:
        """No connection could be made: what wanted to go has failed."""
        ready, self._ready = self._ready, []
        self.wanted.clear()
        now_ns = monotonic_ns()
        self._lost += [(request or self.next_request(intended_ns), failure, now_ns) for intended_ns, request in ready]
        self._fail_lost()

    def wait_until_gone(self) -> None:
        """Sleep while the connection lives, or until there is something to connect for, or all is finished."""
        if self.is_open:
            self._gone.wait()
        elif not self.finished.is_set():
            self.wanted.wait()

    def finish(self) -> None:
        """Send nothing new; `finished` is set when what is under way has ended."""
        self._is_stopping = True
        self._instant = False
        self.move_to_pending()
        new = [request for _, request in self._ready if is_new(request)]
        if self._breaker is not None:
            for request in new:
                self._breaker.cancelled(request and request.caller)
        self._ready = [slot for slot in self._ready if not is_new(slot[1])]
        self._turns.stopped(self, len(new))
        self._finish_if_idle()

    def _finish_if_idle(self) -> None:
        under_way = self._pending or self._backing_off or self._ready or self._lost
        if self._is_stopping and not under_way:
            self.finished.set()
            self.wanted.set()
            self._gone.set()

    def cancel_all(self) -> None:
        """The user is stopped now: whatever is under way counts as neither success nor failure."""
        self._is_stopping = True
        self._instant = False
        self.move_to_pending()
        while self._lost:
            self._fail_some()
        stopped = [(request.intended_ns, request) for request in self._pending.values() if type(request) is Request]
        stopped += [(request.intended_ns, request) for request in self._backing_off]
        for intended_ns, request in [*stopped, *self._ready]:
            name, caller = (self.first_name, None) if request is None else (request.name, request.caller)
            call_ns = 0 if request is None else request.first_call_ns
            self.recording.cancelled(name, intended_ns, call_ns=call_ns, caller=caller)
        self._turns.stopped(self, 0)
        self._ready = []
        self._backing_off.clear()
        for request_id, request in list(self._pending.items()):
            if type(request) is Request:  # what on_stop asks is still answered
                self._cancel(request_id, request)
        self.recording.statistics.flush()

    # -- the connection --------------------------------------------------------------------------------------------

    def _dial(self, timeout_s: float) -> None:
        # Thousands of users that connect at once would otherwise all be late together, and time out.
        with dialling:
            super()._dial(timeout_s)

    def _start(self, raw: "_socket.socket", tls: TlsFilter | None, session: Session) -> None:
        if self.failover is not None:  # requests are counted by node, and these are the previous node's
            while self._lost:
                self._fail_some()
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
        """Of its open socket."""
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
        if self._is_stopping:
            ready = [slot for slot in ready if not is_new(slot[1])]
        self._ready += self._permitted(ready)
        if not self.is_open:
            if self._ready:
                self.wanted.set()
            return
        out = self._outgoing()
        if out:
            self.send(out)

    def _permitted(self, ready: list[Ready]) -> list[Ready]:
        """Those that the circuit breaker does not refuse; the others' slots are free again in a moment."""
        if self._breaker is None:
            return ready
        permitted: list[Ready] = []
        for slot in ready:
            caller = object()
            if slot[1] is None and self._breaker.refuses(caller):
                now_ns = monotonic_ns() + _REFUSED_PAUSE_NS
                self._engine.at(now_ns, partial(self._free_and_go, now_ns))
                continue
            if self._breaker.tries(caller):
                request = self.next_request(slot[0])
                request.caller = caller
                permitted.append((slot[0], request))
            else:
                permitted.append(slot)
        return permitted

    def _free_and_go(self, now_ns: int) -> None:
        self._free(1, now_ns)
        self.go([])

    def _outgoing(self) -> bytes:
        """The bytes of the requests that may go now."""
        ready = self._ready
        if not ready or not self.is_open or len(self.unsent) > MAX_UNSENT_BYTES:
            return b""
        if len(ready) > MAX_BURST:
            ready, self._ready = ready[:MAX_BURST], ready[MAX_BURST:]
            self._engine.at(0, self._first_requests)
        else:
            self._ready = []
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
                self._not_made(request, intended_ns, failure)
                continue
            except Exception as error:  # the scenario's own code
                self._not_made(request, intended_ns, UserCodeRaised(error))
                continue
            pending[request.request_id] = request
            requests.append(request)
            pieces.append(data)
        call_ns = monotonic_ns()
        for request in requests:
            request.call_ns = call_ns
            request.first_call_ns = request.first_call_ns or call_ns
        return pieces[0] if len(pieces) == 1 else b"".join(pieces)

    def _not_made(self, request: Request | None, intended_ns: int, failure: RequestFailure) -> None:
        """There is nothing to send for this slot. It is free again in a moment, not at once: it would spin."""
        name, caller = (self.first_name, None) if request is None else (request.name, request.caller)
        now_ns = monotonic_ns()
        self.recording.failed(name, intended_ns, 0, now_ns, failure, caller=caller)
        free_ns = now_ns + _REFUSED_PAUSE_NS
        self._engine.at(free_ns, partial(self._free_and_go, free_ns))

    # -- replies -------------------------------------------------------------------------------------------------

    def receive(self, data: bytes) -> bytes:
        """What one recv brought. Returns what to send: the next requests, and what the protocol itself says."""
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
                request = self._owner(reply)
            if type(request) is not Request:
                if request is not None:  # not nobody's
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
                self._failed(request, failure, return_ns)
        if freed:
            self._free(freed, now_ns)

    def _failed(self, request: Request, failure: RequestFailure, now_ns: int) -> None:
        """Record a failure, or try again later."""
        delay_s = None if self._is_stopping else self.retry_after_s(request, failure)
        if delay_s is None:
            times = (request.intended_ns, request.first_call_ns, now_ns)
            self.recording.failed(request.name, *times, failure, caller=request.caller)
            self._free(1, now_ns)
            return
        request.tries += 1
        self.recording.resends(request.name, failure)
        self._backing_off.add(request)

        def again() -> None:
            if request in self._backing_off:  # not cancelled meanwhile
                self._backing_off.remove(request)
                self.go([(request.intended_ns, request)])

        self._engine.at(now_ns + int(delay_s * NS_PER_S), again)

    def _free(self, slots: int, now_ns: int) -> None:
        """These slots have no request under way any more."""
        if self._is_stopping:
            self._finish_if_idle()
            return
        self._ready += self.next_turns(slots, now_ns)
        if self._ready and not self.is_open:
            self.wanted.set()

    def next_turns(self, slots: int, now_ns: int) -> list[Ready]:
        """Of `slots` that have become free, those that may send now."""
        return self._permitted([(intended_ns, None) for intended_ns in self._turns.freed(self, slots, now_ns)])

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
            if type(request) is Request:
                self._failed(request, ReplyTimeout(), now_ns)
            else:
                self._fail_own(request, ReplyTimeout())
        if self._ready and self.is_open:
            self.go([])

    def _sweep_on(self) -> None:
        if self.is_open:
            self.sweep(monotonic_ns())

    # -- requests of the scenario's own ----------------------------------------------------------------------------

    def exchange(self, request_id: Any, data: bytes, call: Call) -> Any:
        """As a scripted user's connection. Raises LocalProtocolError in the engine's own greenlet."""
        if getcurrent() is self._engine.greenlet:
            raise LocalProtocolError(
                "with --engine a listener or a check cannot wait for a reply: "
                "make the request in a greenlet of its own (gevent.spawn)"
            )
        return super().exchange(request_id, data, call)

    def _start_timer(self, delay_ns: int) -> None:
        self._timer_runs = True  # the engine looks for timeouts all the time

    def _answer(self, call: Call, reply: Any, now_ns: int) -> None:
        """A reply to such a request; nothing for one whose caller was stopped meanwhile."""
        if call.greenlet is not None:
            self._answered_call_ns = call.call_ns
            self.event_loop.run_callback(call.answer, call.request_id, reply, max(now_ns, call.call_ns))
        self._finish_if_idle()

    def _fail_own(self, call: Call, failure: RequestFailure) -> None:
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
            if type(request) is Request:
                self._lost.append((request, oldest or failure, now_ns))
            else:
                self._fail_own(request, oldest or failure)
            oldest = None
        self._fail_lost()

    def _fail_lost(self) -> None:
        """Fail the requests that were lost, those beyond MAX_FAILURES in later turns."""
        self._fail_some()
        if self._lost:
            self._engine.at(0, self._fail_lost_later)
        else:
            self._finish_if_idle()

    def _fail_lost_later(self) -> None:
        self._fail_lost()
        self.go([])  # there may be a new connection already

    def _fail_some(self) -> None:
        lost = self._lost
        for _ in range(min(len(lost), MAX_FAILURES)):
            if lost:  # whoever hears of a failure may have this called again
                self._failed(*lost.popleft())

    def _dispose(self) -> None:
        self._id = self.last_id
        self.is_open = False
        self.writing = False
        self._engine.remove(self._fd)
        self._fd = -1  # the kernel gives the number away again: whoever still has it would write to somebody else
        self.unsent.clear()
        self.sock.close()
        self._gone.set()
        if self._ready:
            self.wanted.set()

    def close(self, drain_s: float = DRAIN_S) -> None:
        """As a scripted user's; but while the engine has requests to send it does not listen on: it connects again."""
        super().close(0 if self._has_begun and not self._is_stopping else drain_s)

    def close_later(self, drain_s: float = DRAIN_S) -> None:
        self.close(0)

    def _say_goodbye(self) -> None:
        self.move_to_pending()
        stopped = [request for request in self._pending.values() if type(request) is Request]
        super()._say_goodbye()
        if stopped and not self._is_stopping:
            for request in stopped:
                self.recording.cancelled(request.name, request.intended_ns, caller=request.caller)
            self._free(len(stopped), monotonic_ns())


def is_new(request: Request | None) -> bool:
    """Whether it has never been sent nor tried to be: a user that is stopped does not begin it."""
    return request is None or not (request.first_call_ns or request.tries)
