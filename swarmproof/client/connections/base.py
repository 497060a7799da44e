"""The life of a socket with requests in flight: it is opened, written to and closed.

    open()      connects with a new session; concurrent callers share the attempt
    send()      writes without waiting, and buffers what the kernel does not take
    exchange()  sends a request, and waits until a subclass wakes the caller with the reply or a failure
    close()     ends the session, and reads a moment longer to see duplicate or late replies

Subclasses do the reading: `GeventConnection` (connection.py) in gevent's event loop, and `EngineConnection`
(engine/connection.py) in the engine. A message that matches no request goes to the `MessageRouter` (routing.py).
"""

import socket
from collections.abc import Callable, Iterable
from time import monotonic_ns
from typing import TYPE_CHECKING, Any, Final

import gevent
from gevent import get_hub, getcurrent
from gevent.event import Event
from greenlet import greenlet

from swarmproof.client.connections.call import PendingCall
from swarmproof.client.connections.failover import Failover
from swarmproof.client.connections.opening import (
    CLOSED_BY_SERVER,
    CONNECT_TIMEOUT_S,
    OnAttempt,
    Opener,
    loss,
    open_once,
)
from swarmproof.client.connections.request_ids import IdSpace, request_ids
from swarmproof.client.connections.routing import MessageRouter
from swarmproof.client.connections.session import ProtocolSession
from swarmproof.client.connections.strays import OnStray, Strays
from swarmproof.client.connections.transport import Endpoint, TlsFilter
from swarmproof.client.recording.failures import (
    CheckFailed,
    ConnectFailed,
    ConnectionLost,
    RequestFailure,
    SetupFailed,
    UserCodeRaised,
)
from swarmproof.core.units import NS_PER_S
from swarmproof.load.options.timeouts import CONNECT_DEADLINE_S, REPLY_TIMEOUT_S
from swarmproof.load.rehearsal.hooks import Rehearsal
from swarmproof.load.scheduling.timing.kernel_times import kernel_times
from swarmproof.load.tracking.own_lateness import own_lateness
from swarmproof.load.tracking.user_life import life_of, sender_of
from swarmproof.protocols.calls.messages import Push
from swarmproof.protocols.errors import RemoteProtocolError
from swarmproof.protocols.frames import TRUNCATED
lazy from swarmproof.client.connections.user_url import UserUrl

if TYPE_CHECKING:
    import _socket

# At close: time for replies that were under way to show themselves. Most servers close at once in answer to ours.
DRAIN_S: Final = 0.25

# Unsent bytes above which callers wait for the kernel to take some: a stalled server must not fill our memory.
MAX_UNSENT_BYTES: Final = 4 * 1_048_576

_CLOSED_INSIDE_REPLY: Final = "connection closed inside a reply"
AFTER_TIMEOUT: Final = "connection dropped after a timeout"
AFTER_MALFORMED: Final = "connection dropped: another reply on it could not be read"


class BaseConnection:
    """A connection to `endpoint` that can be reopened. `_pending` has the requests in flight by id, oldest first."""

    # All subclasses have slots too. With thousands of connections, speed depends on the memory that a round trip
    # touches, and a dictionary of sixty attributes is spread over forty cache lines.
    __slots__ = (
        "_answered_call_ns",
        "_by_id",
        "_corked",
        "_gone",
        "_id",
        "_id_mask",
        "_id_step",
        "_lane",
        "_new_session",
        "_now",
        "_opener",
        "_out",
        "_output",
        "_pending",
        "_receive",
        "_recv",
        "_strays",
        "_timed",
        "_timer_runs",
        "_was_answered",
        "_woken",
        "endpoint",
        "event_loop",
        "failover",
        "ids",
        "is_open",
        "is_ready",
        "kernel_times",
        "on_push",
        "on_stray",
        "opened_ns",
        "router",
        "session",
        "sock",
        "sock_send",
        "timeout_ns",
        "timeout_s",
        "tls_filter",
        "unsent",
        "user_url",
        "wait",
        "writing",
    )

    def __init__(
        self,
        endpoint: Endpoint,
        new_session: Callable[[], ProtocolSession],
        *,
        timeout_s: float = REPLY_TIMEOUT_S,
        on_stray: OnStray | None = None,
        ids: IdSpace = request_ids,
        kernel_times: bool = False,
    ) -> None:
        self.endpoint = endpoint
        #: Changes the address of `endpoint` from one connection to the next, if there are several.
        self.failover: Failover | None = None
        self.user_url: UserUrl | None = None
        self.timeout_s = timeout_s
        self.is_open = False
        #: Whether a request can go out without the client's `Connector`, which sets it.
        self.is_ready = False
        #: Takes a push, its approximate size, and whether a request was waiting when it was read.
        self.on_push: Callable[[Push, int, bool], None] | None = None
        self.session: ProtocolSession
        self._new_session = new_session
        self.on_stray = on_stray
        self.kernel_times = kernel_times
        self.ids = ids
        self._id_step, self._id_mask = ids.step, ids.mask
        self._lane = -1
        self._id = 0
        self.timeout_ns = int(timeout_s * NS_PER_S)
        self._opener = Opener()
        self._gone = Event()
        self._gone.set()
        self._was_answered = False
        self._reset()

    def _reset(self) -> None:
        """A new connection begins: nothing is under way."""
        self._pending: dict[Any, Any] = {}
        self._answered_call_ns = 0  # when the request that was answered last had been sent
        self.unsent = bytearray()
        self.writing = False  # something is kept in `unsent`
        self._out: list[bytes] = []  # what callers send while it is corked
        self._corked = False
        self._woken: Iterable[
            PendingCall
        ] = ()  # while it is corked, an iterator over the callers that have yet to go on
        self._timer_runs = False

    @property
    def label(self) -> str:
        """The connection's name in records: the server's address and a number of this process."""
        return f"{self.endpoint.address}#{self._lane}"

    @property
    def node_count(self) -> int:
        return 1 if self.failover is None else len(self.failover.nodes)

    @property
    def in_flight(self) -> int:
        return len(self._pending)

    @property
    def last_id(self) -> int:
        """The id that was issued last."""
        return self._id

    @property
    def peer(self) -> tuple[str, int] | None:
        """The socket address of the server, while the connection is open."""
        try:
            return self.sock.getpeername()[:2] if self.is_open else None
        except OSError:
            return None

    def has_unread(self, size_bytes: int) -> bool:
        """Whether at least so much waits in the socket."""
        try:
            return len(self.sock.recv(size_bytes, socket.MSG_PEEK)) == size_bytes
        except OSError:
            return False

    @property
    def has_answered(self) -> bool:
        """Whether the server has answered a request, in this session or an earlier one."""
        return self._was_answered or bool(self._answered_call_ns)

    def has_served_since(self, at_ns: int) -> bool:
        """Whether the latest session answered a request sent since then, and neither a message nor its setup failed."""
        is_broken = self.session.error is not None or isinstance(self.session.ended_by, UserCodeRaised | SetupFailed)
        return self._answered_call_ns >= at_ns and not is_broken

    # -- what a subclass defines -----------------------------------------------------------------------------------

    def _start_timer(self, delay_ns: int) -> None:
        """Start checking for timeouts, first after `delay_ns`. Sets `_timer_runs`."""
        raise NotImplementedError

    def watch_writing(self, wanted: bool) -> None:
        """Have `on_writable` called while the socket takes bytes, or no longer."""
        raise NotImplementedError

    def _dispatch(self, replies: Any) -> None:
        """Hand each reply to its caller."""
        raise NotImplementedError

    def _fail_all(self, pending: dict[Any, Any], failure: RequestFailure, oldest: RequestFailure | None) -> None:
        """Fail the requests of a lost connection, oldest first."""
        raise NotImplementedError

    def _dispose(self) -> None:
        """Release the socket, its watchers and its timers."""
        raise NotImplementedError

    def close_later(self, drain_s: float = DRAIN_S) -> None:
        """As `close`, without waiting: the connection listens on by itself. It is not opened again."""
        raise NotImplementedError

    # -- opening ---------------------------------------------------------------------------------------------------

    def open(
        self,
        deadline_s: float = CONNECT_DEADLINE_S,
        attempt_timeout_s: float = CONNECT_TIMEOUT_S,
        on_attempt: OnAttempt | None = None,
    ) -> None:
        """Connect, trying again until `deadline_s` is over; `on_attempt` hears of each attempt.

        Callers that come while another one connects wait for it and share its result. Raises
        ConnectFailed.
        """
        if self.is_open:
            return
        began_ns = monotonic_ns()
        try:
            self._opener.open(self._dial_node, deadline_s, attempt_timeout_s, on_attempt, self.node_count)
        finally:
            own_lateness.note_connecting(sender_of(life_of(getcurrent())), began_ns, monotonic_ns())

    def _dial_node(self, timeout_s: float) -> None:
        if self.user_url is not None:
            self.user_url.apply(self)
        if self.failover is not None:
            self.endpoint = self.failover.next_endpoint(self.endpoint)
        try:
            self._dial(timeout_s)
        except ConnectFailed as failure:
            if self.user_url is not None:
                self.user_url.note_failure(failure)
            self.leave_node()
            raise

    def leave_node(self, hint: str = "") -> None:
        """Make the next connection to another node, if there is one: preferably to the address `hint`."""
        if self.failover is not None:
            self.failover.leave(self.endpoint, hint)

    def _dial(self, timeout_s: float) -> None:
        session = self._new_session()
        if Rehearsal.journal:
            Rehearsal.journal.watch_session(session)
        opened = open_once(self.endpoint, session, timeout_s)
        self._start(opened.sock, opened.tls, session)
        if opened.replies:
            self._dispatch(opened.replies)

    def start_on(self, raw: _socket.socket, tls: TlsFilter | None, session: ProtocolSession) -> None:
        """Take over a socket that was connected elsewhere."""
        self._start(raw, tls, session)

    def _start(self, raw: _socket.socket, tls: TlsFilter | None, session: ProtocolSession) -> None:
        """This socket is connected, and its session ready: requests may go."""
        if self.failover is not None:
            self.failover.on_connected(self.endpoint.address)
        self._was_answered = self.has_answered
        self._reset()
        hub = get_hub()
        self.event_loop = hub.loop
        # Straight to the hub: gevent's own `switch` first looks for hooks that no greenlet of ours has.
        self.wait = greenlet.switch.__get__(hub)
        self.session = session
        self._receive = session.receive_data
        # Most protocols never speak by themselves: they are not asked on every recv.
        self._output = session.output if type(session).output is not ProtocolSession.output else None
        self._by_id = session.matches_by_id
        self.tls_filter = tls
        self._lane, self._id = self.ids.new_lane()
        self._strays = Strays(session, self.ids, self._lane, self.label, self.on_stray)
        self.router: MessageRouter = MessageRouter(self._pending, self._strays)
        self.sock = raw
        self.sock_send = raw.send
        # `_now` is when what was read last had come, if the kernel tells, or the present.
        self._timed = timed = kernel_times(raw, self.kernel_times)
        self._now: Callable[[], int] = monotonic_ns if timed is None else timed.came
        self._recv: Callable[[int], bytes] = raw.recv if timed is None else timed.recv
        self._gone.clear()
        self.opened_ns = monotonic_ns()
        self.is_open = True

    # -- sending ---------------------------------------------------------------------------------------------------

    def write(self, data: bytes | bytearray) -> int:
        """Hand bytes to the kernel; how many it took. Errors: OSError, BlockingIOError when it takes none."""
        return self.sock_send(data)

    def send(self, data: bytes) -> None:
        """Hand `data` to the kernel; what it does not take is kept and sent when it does."""
        if self.tls_filter is not None:
            data = self.tls_filter.send(data)
        if self.writing:
            self.unsent += data
            return
        try:
            sent = self.write(data)
        except BlockingIOError:
            sent = 0
        except OSError as error:
            self.lose(ConnectionLost(loss(error)))
            return
        if sent != len(data):
            self.keep(memoryview(data)[sent:])

    def keep(self, data: bytes | memoryview) -> None:
        """Send this as soon as the kernel takes bytes again."""
        self.unsent += data
        self.writing = True
        self.watch_writing(True)

    def on_writable(self) -> None:
        """The kernel takes bytes again."""
        try:
            sent = self.write(self.unsent)
        except BlockingIOError:
            return
        except OSError as error:
            self.lose(ConnectionLost(loss(error)))
            return
        del self.unsent[:sent]
        if not self.unsent:
            self._stop_writing()
            self.written()

    def _stop_writing(self) -> None:
        if self.writing:
            self.writing = False
            self.watch_writing(False)

    def written(self) -> None:
        """Called when the send buffer has become empty."""

    def _wait_until_sent(self) -> None:
        """Wait while too much is kept. Raises ConnectionLost."""
        give_up_ns = monotonic_ns() + self.timeout_ns
        while self.is_open and len(self.unsent) > MAX_UNSENT_BYTES:
            if monotonic_ns() > give_up_ns:
                self._break(ConnectionLost("the server stopped reading"))
            else:
                gevent.sleep(0.001)
        if not self.is_open:
            raise ConnectionLost(CLOSED_BY_SERVER)

    # -- what is under way -----------------------------------------------------------------------------------------

    def next_id(self) -> int:
        """A request id that no other request of this process has or will have. Only while open."""
        request_id = self._id = (self._id + self._id_step) & self._id_mask
        return request_id

    def exchange(self, request_id: Any, data: bytes, call: PendingCall) -> Any:
        """Send `data` and wait for the reply with `request_id`; only while open, `call` is the caller's own.

        Sets `call.call_ns` before the first byte and `call.return_ns` when the reply is there (or the wait is
        over). Raises ReplyTimeout, ConnectionLost, CheckFailed (the stream became unreadable).
        """
        if self.unsent and len(self.unsent) > MAX_UNSENT_BYTES:
            self._wait_until_sent()
        if not self.is_open:
            raise ConnectionLost(CLOSED_BY_SERVER)
        call.greenlet = getcurrent()
        call.request_id = request_id
        call.error = None
        self._pending[request_id] = call
        call.call_ns = monotonic_ns()
        if not self._timer_runs:
            self._start_timer(self.timeout_ns)
        try:
            if self._corked:
                self._out.append(data)
            else:
                self.send(data)
            # Switching to the event loop and from there to the next caller would cost twice as much.
            for answered in self._woken:
                if (caller := answered.greenlet) is not None:
                    answered.greenlet = None
                    caller.switch()
                    break
            else:
                wait = self.wait
                wait()
        except BaseException:  # killed, or the caller's own gevent.Timeout
            call.greenlet = None
            call.return_ns = monotonic_ns()
            self._cancel(request_id, call)
            raise
        if call.error is not None:
            raise call.error
        return call.reply

    def post(self, request_id: Any, data: bytes) -> None:
        """Send `data` that need not be answered (a reply to it is ignored). Raises ConnectionLost."""
        if len(self.unsent) > MAX_UNSENT_BYTES:
            self._wait_until_sent()
        self._strays.cancelled(request_id)
        self.router.has_posted = True
        if self._corked:
            self._out.append(data)
        else:
            self.send(data)
        if not self.is_open:
            raise ConnectionLost(CLOSED_BY_SERVER)

    def note_answer(self, call_ns: int) -> None:
        """A push has answered the request that was sent at `call_ns`."""
        self._answered_call_ns = max(self._answered_call_ns, call_ns)

    def _cancel(self, request_id: Any, call: Any) -> None:
        """Nobody waits any more for the reply to this request."""
        if request_id not in self._pending:
            return
        if self._by_id:
            del self._pending[request_id]
            self._strays.cancelled(request_id)
        else:
            # Its reply still comes in its turn: an empty call waits for it.
            self._pending[request_id] = empty = PendingCall()
            empty.request_id, empty.call_ns = request_id, call.call_ns

    def ends_at_timeout(self, call_ns: int) -> bool:
        """Whether the timeout of a request that was sent at `call_ns` ends the connection.

        Without ids, the owner of the next reply is unknown. A node that has answered a later request is not down.
        """
        return not self._by_id or (self.failover is not None and self._answered_call_ns < call_ns)

    def was_disturbed_by_us(self) -> None:
        """Called after a pong, so that a subclass does not count it against its prediction of replies."""

    # -- the end ---------------------------------------------------------------------------------------------------

    def _on_eof(self) -> None:
        self.session.receive_eof()
        error = self.session.error
        if error is not None and error.reason != TRUNCATED:
            self._break_malformed(error)
        else:
            ended = self.session.finished or CLOSED_BY_SERVER
            self._break(ConnectionLost(_CLOSED_INSIDE_REPLY if error is not None else ended))

    def _break_malformed(self, error: RemoteProtocolError) -> None:
        detail = f"{error}, and request {next(iter(self._pending))} was waiting" if self._pending else str(error)
        self._strays.report(self.session.malformed_kind, detail, None, None, request_fails=bool(self._pending))
        self._break(ConnectionLost(AFTER_MALFORMED), oldest=CheckFailed(self.session.describe_error(error)))

    def lose(self, failure: RequestFailure) -> None:
        """The connection is over."""
        self._break(failure)

    def _break(self, failure: RequestFailure, oldest: RequestFailure | None = None) -> None:
        """The connection is over. `oldest` is the failure of the request that waited longest, if it differs."""
        if not self.is_open:
            return
        if announced := self.router.announced_failure(has_answered=bool(self._answered_call_ns)):
            failure, oldest = announced, None
        failure.is_overload |= self.session.is_overloaded
        if self.failover is not None and not self.session.is_leaving:
            self.leave_node()
        pending, self._pending = self._pending, {}
        self.is_ready, self.session.ended_by = False, oldest or failure
        self._dispose()
        if error := self.router.close():
            oldest = oldest or ConnectionLost(f"{failure}, after {error}")
        if self.session.on_end is not None:
            self.session.on_end(self.session)
        self._fail_all(pending, failure, oldest)

    def wait_for(self, event: Any, timeout_s: float | None) -> None:
        """Wait for an event of gevent's, but not longer than this connection lives."""
        gevent.wait([event, self._gone], timeout=timeout_s, count=1)

    def drop(self) -> None:
        """Close now, without listening on: for a connection whose state is unknown."""
        if self.is_open:
            self.session.is_abandoned = True
        self._break(ConnectionLost("connection dropped"))

    def close(self, drain_s: float = DRAIN_S) -> None:
        """Say goodbye, listen on for at most `drain_s`, close. Requests still under way count as cancelled."""
        if not self.is_open:
            return
        try:
            self._say_goodbye()
            if drain_s > 0 and self.is_open:
                self._gone.wait(drain_s)
        finally:
            self._forget()

    def _say_goodbye(self) -> None:
        is_reply_due = bool(self._pending) or self._strays.has_overdue
        for request_id, call in list(self._pending.items()):
            self._cancel(request_id, call)
        self.session.is_leaving = True
        farewell = self.session.closing()
        if farewell:
            self.send(farewell)
        # Many TLS servers send nothing more after the end of the stream, so it must not precede a reply that is due.
        if self.is_open and not self.unsent and (self.tls_filter is None or not (is_reply_due or farewell)):
            _half_close(self.sock)

    def _forget(self) -> None:
        self._strays.give_up(self._answered_call_ns)
        self._break(ConnectionLost("connection closed by the user"))


def _half_close(sock: _socket.socket) -> None:
    try:
        sock.shutdown(1)  # SHUT_WR: the server sees the end and closes, after what it still had to say
    except OSError:
        pass  # the server has already closed
