"""A connection of the engine from its user's start to its end: everything about it but requests and replies.

The user's greenlet connects (dialling and handshakes wait for the network, which greenlets do well), then sleeps until
the connection is gone, and connects again (`run`). Its tasks are not run: what is sent is the engine's.

What was under way when a connection is lost is failed in portions: each failure goes through Locust's events, and
those of a deep pipeline would hold up the other connections.
"""

import os
from collections import deque
from time import monotonic_ns
from typing import TYPE_CHECKING, Any, ClassVar, Final

from gevent.event import Event
from gevent.lock import BoundedSemaphore

from swarmproof.load.client import Client
from swarmproof.load.connections.base import DRAIN_S, BaseConnection
from swarmproof.load.connections.call import Call
from swarmproof.load.connections.session import Session
from swarmproof.load.connections.transport import TlsFilter
from swarmproof.load.engine.descriptors import BY_DESCRIPTOR, through_tls
from swarmproof.load.engine.loop import Engine
from swarmproof.load.engine.state import Ready, Request
from swarmproof.load.engine.turns import Turns
from swarmproof.load.recording.failures import ConnectFailed, RequestFailure
from swarmproof.load.recording.statistics import Tally

if TYPE_CHECKING:
    import _socket

# Requests failed in one go: each takes some ten microseconds.
MAX_FAILURES: Final = 64

# Connections that are being opened at the same time in one process; the others wait their turn. More would only
# wait in the server's queue, where their timeouts run.
MAX_DIALLING: Final = 128
dialling = BoundedSemaphore(MAX_DIALLING)


class Lifecycle(BaseConnection):
    """Base of `swarmproof.load.engine.connection.EngineConnection`, which has the requests and replies."""

    #: What a record says that could not be sent because there was no connection.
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
        # Requests whose connection is gone and which are still to be told so: (request, why, since when).
        self._lost: deque[tuple[Request, RequestFailure, int]] = deque()
        self._has_begun = False
        self._is_stopping = False
        self._tallies: dict[tuple[str, int], Tally] = {}
        self._fd = -1

    # -- what an heir defines --------------------------------------------------------------------------------------

    def next_request(self, intended_ns: int) -> Request:
        """What to ask next."""
        raise NotImplementedError

    def go(self, ready: list[Ready]) -> None:
        """These slots may send; called outside of `receive`."""
        raise NotImplementedError

    def receive(self, data: bytes) -> bytes:
        """What one recv brought. Returns what to send: the next requests, and what the protocol itself says."""
        raise NotImplementedError

    def is_overdue(self, now_ns: int) -> bool:
        """Whether the oldest request has waited too long."""
        raise NotImplementedError

    def sweep(self, now_ns: int) -> None:
        """Fail what has waited too long."""
        raise NotImplementedError

    def _settle(self, replies: Any, now_ns: int) -> None:
        """Match, check and record replies."""
        raise NotImplementedError

    def _failed(self, request: Request, failure: RequestFailure, now_ns: int) -> None:
        """Record a failure, or try again later."""
        raise NotImplementedError

    def _fail_own(self, call: Call, failure: RequestFailure) -> None:
        """Tell whoever waits for a request of the scenario's own, if anybody does."""
        raise NotImplementedError

    def _free(self, slots: int, now_ns: int) -> None:
        """These slots have no request under way any more."""
        raise NotImplementedError

    def move_to_pending(self) -> None:
        """Have everything that is under way in the pending map."""

    def opened(self) -> None:
        """A fresh session begins."""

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
