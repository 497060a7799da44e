"""One caller of a protocol: sends a request, checks its reply, records what happened.

A protocol's client says how a request is put into bytes (`_encode`) and what its reply must be (`_check`).
`Client.perform` connects, waits and backs off from a busy server. Its connection checks the id of each reply
(`GeventConnection._match`, in connections/connection.py). `RequestLife` (request.py) begins and ends the request.

A client belongs to one greenlet; clients of one user share a connection (`for_lane`). One that speaks to several
servers at once, as those of a cluster do, builds on `BaseClient` and has connections of its own.

A request that fails is recorded and gives None: a scenario goes on as with Locust's own clients, where a failed
response raises nothing either. Only in `on_connect` and in a ledger's reader does it raise.
"""

import copy
from collections.abc import Callable, Collection
from functools import partial
from time import monotonic_ns
from typing import Any, ClassVar, Final, Protocol, Self

import gevent
lazy from locust import User

from swarmproof.client.connections.base import BaseConnection
from swarmproof.client.connections.call import PendingCall
from swarmproof.client.connections.connection import GeventConnection
from swarmproof.client.connections.connector import Connector
from swarmproof.client.connections.failover import Failover
from swarmproof.client.connections.hooks import defines
from swarmproof.client.connections.request_ids import IdSpace, request_ids
from swarmproof.client.connections.session import ProtocolSession
from swarmproof.client.connections.transport import Endpoint
from swarmproof.client.connections.user_url import UserUrl
from swarmproof.client.outcomes import outcome_of
from swarmproof.client.recording.expectations import ANY
from swarmproof.client.recording.failures import (
    CheckFailed,
    ConnectFailed,
    RequestFailure,
    ServerError,
    ServerRefused,
    allow_error,
)
from swarmproof.client.recording.requests import Recording
from swarmproof.client.recording.start_requests import watch_task_sets
from swarmproof.client.request import REFUSED, UNSCHEDULED, PushHandler, RequestLife, SetupRequestLife
from swarmproof.core.units import NS_PER_S
from swarmproof.load import options
from swarmproof.load.fleet.listening import protect_ports
from swarmproof.load.locust_adapter.users import never_thinks
from swarmproof.load.options.timeouts import CONNECT_DEADLINE_S
from swarmproof.load.rehearsal.hooks import Rehearsal
from swarmproof.load.scheduling.timing import open_load
from swarmproof.load.scheduling.timing.pace import Pace
from swarmproof.load.tracking.call_log import LISTENERS, CallLog, current_log
from swarmproof.load.tracking.recorder import recorder
from swarmproof.records.measurements.roles import Role

options.offer("receive_times")
protect_ports()

# "A client waits 10 ms doubling to 1 s, 5 retries" (server busy).
BUSY_BACKOFF_S: Final = 0.010
BUSY_BACKOFF_MAX_S: Final = 1.0
BUSY_RETRIES: Final = 5


def wants_kernel_times(user: User) -> bool:
    """Whether the kernel shall say when replies come to this user (`--receive-times`)."""
    who: str = options.value(user.environment.parsed_options, "receive_times")
    has_pace = open_load.has_rate(user) or not never_thinks(type(user))
    return who == "kernel" or (who == "auto" and has_pace)


def hurries(user: User) -> bool:
    """Whether this user runs at full throttle, where requests leave together (`load.scheduling.timing.departures`)."""
    return getattr(user, "depth", 0) == 1 and not open_load.has_rate(user) and never_thinks(type(user))


class Busy(ServerRefused):
    """The server asked to be asked again later."""

    def __init__(self) -> None:
        super().__init__("server busy", busy=True)


class OwnExchange(Protocol):
    """Sends a request that does not end with one reply, and waits for it (`calls.answers.LongExchange`)."""

    def run(
        self, name: str, data: bytes, call: PendingCall, sent: Any, expect: Any
    ) -> tuple[Any, RequestFailure | None]: ...


_NOT_SENT: Final = PendingCall()


class BaseClient:
    """The base of a user's `client`: it holds the timeouts, the request schedule and the recording.

    Subclasses set `request_type`, and define `_session`, `connect` and `close`.
    """

    #: Locust's "type" column and the first word of every operation's name.
    request_type: ClassVar[str]
    #: In open load a user connects before its first request is due, unless each request has its own connection.
    connects_ahead: bool = True
    #: Protocols whose specification sets the reply timeout do not take it from `--timeout`.
    fixed_timeout_s: ClassVar[float] = 0.0
    #: The option that sets the reply timeout otherwise.
    timeout_option: ClassVar[str] = "timeout"
    #: Where the ids of its requests come from.
    ids: ClassVar[IdSpace] = request_ids
    connection_class: type[GeventConnection] = GeventConnection

    def __init__(self, user: User, endpoint: Endpoint) -> None:
        #: Untyped, because each protocol's user has other settings and hooks.
        self.user: Any = user
        parsed = user.environment.parsed_options
        self.timeout_s: float = self.fixed_timeout_s or options.value(parsed, self.timeout_option)
        self.connect_deadline_s: float = options.value(parsed, "connect_deadline")
        self.pace = open_load.new_pace(user)
        self._kernel_times = wants_kernel_times(user)
        self.recording = Recording.of_user(user, self.request_type, endpoint.address)
        #: Why the latest request returned no result, or None if it did.
        self.last_failure: RequestFailure | None = None
        #: Internal: begins and ends each request of this lane.
        self.request_life = RequestLife(self, self.pace, self.recording)
        self.failover = Failover(user, endpoint.nodes, self.recording.use_node) if endpoint.nodes else None
        self._first_address = endpoint.address
        self.user_url = UserUrl(self, endpoint.nodes) if getattr(user, "reads_host_again", False) else None
        self._call = PendingCall()
        self._engines_id: Any = None  # the id of the request whose reply is being checked, if it is not in `_call`

    def _connection_to(
        self, endpoint: Endpoint, new_session: Callable[[], ProtocolSession] | None = None
    ) -> GeventConnection:
        connection = self.connection_class(
            endpoint,
            new_session or self._session,
            timeout_s=self.timeout_s,
            on_stray=self.recording.stray,
            ids=self.ids,
            kernel_times=self._kernel_times,
        )
        if endpoint.address == self._first_address or endpoint.nodes:  # a subclass may also dial other servers
            connection.user_url = self.user_url
        if endpoint.nodes:
            connection.failover = self.failover
        return connection

    def for_lane(self, user: User) -> Self:
        """Return a copy of this client, sharing its connections, for another lane of the user (`--depth`)."""
        lane = copy.copy(self)
        lane.user = user
        lane.use_pace(open_load.new_pace(user))
        lane._call = PendingCall()
        return lane

    def use_pace(self, pace: Pace) -> None:
        """Internal: schedule the following requests with `pace`."""
        self.pace, self.request_life = pace, RequestLife(self, pace, self.recording)

    def start(self, on_start: Callable[[], None]) -> None:
        """Run the user's `on_start`."""
        on_start()

    def make_connection_to(self, endpoint: Endpoint) -> GeventConnection:
        """Call the `_connection_to` hook from outside the client."""
        return self._connection_to(endpoint)

    def make_protocol_session(self) -> ProtocolSession:
        """Call the `_session` hook from outside the client."""
        return self._session()

    def _session(self) -> ProtocolSession:
        """A fresh session for a new connection."""
        raise NotImplementedError

    def connect(self) -> None:
        """Connect now instead of with the first request."""
        raise NotImplementedError

    def close(self) -> None:
        """Close the client's connections. Called when its user stops."""
        raise NotImplementedError


class Client(BaseClient):
    """A client with one connection. Subclasses set `request_type`, and define `_session`, `_encode`, `_check`."""

    # Every request uses these, and a lane is a copy, whose other attributes are slower.
    __slots__ = ("_call", "connection", "last_failure", "last_sent_ns", "pace", "recording", "request_life")

    #: Whether it waits before it replaces a connection that ended without a reply, or with an unreadable one.
    paces_reconnects: ClassVar[bool] = False

    def __init__(self, user: User, endpoint: Endpoint) -> None:
        super().__init__(user, endpoint)
        self.connection: BaseConnection = self._connection_to(endpoint)
        self.connector = Connector(self)
        self._has_on_push = defines(user.__class__, "on_push")
        #: When the latest request was sent that did not use `_call`.
        self.last_sent_ns = 0
        if Rehearsal.journal:
            self._encode = Rehearsal.journal.noting_payloads(self._encode, self)  # type: ignore[method-assign]
            if self.failover is None and self.connect_deadline_s == CONNECT_DEADLINE_S:
                self.connect_deadline_s = 0.0  # one attempt, since there is no fault to outlast

    def connect(self) -> None:
        """Connect now instead of with the next request, which includes the wait. A failure is recorded, not raised."""
        try:
            self.connector.open_ahead(self._open)
        except ConnectFailed:
            pass

    def close(self) -> None:
        """Close the connection, after a short wait that detects duplicate or unexpected replies."""
        self.connector.note_close()
        self.connection.close()

    def switch_node(self, address: str | None = None) -> None:
        """Send the next request to another node: to `address` if the host lists it, otherwise to the next in turn.

        Requests in flight end first. In `on_connect` it does not return, and `on_connect` runs again at that node.
        """
        self.connector.switch_node(address or "")

    def start(self, on_start: Callable[[], None]) -> None:
        watch_task_sets(type(self.user))
        with self.connector.starting():
            on_start()
        if self.has_setup:  # tasks may use what `on_connect` has stored
            self.connect()

    @property
    def has_setup(self) -> bool:
        """Whether a new connection needs `set_up`."""
        return self.connector.has_on_connect

    @property
    def has_open_requests(self) -> bool:
        """Whether a request of any lane is waiting on the connection."""
        return bool(self.connection.in_flight)

    def set_up(self) -> None:
        """Prepare a new connection. Requests that fail here raise."""
        if self.connector.has_on_connect:
            with self.user.sharing_with_lanes():
                self.user.on_connect()

    # -- what a protocol defines ---------------------------------------------------------------------------------

    def only_reads(self, request: Any) -> bool:
        """Whether the protocol says that this request changes nothing, so that it acknowledges no ledger's write."""
        return False

    def payload_of(self, request: Any) -> Any:
        """Internal: return the part of a request that `swarmproof try` shows."""
        return request

    def payload_with_id(self, request_id: int, request: Any) -> Any:
        """Internal: as `payload_of`, for a protocol whose payload contains the id."""
        return self.payload_of(request)

    def _encode(self, request_id: int, request: Any) -> tuple[Any, bytes, Any]:
        """The id as the reply will name it, the bytes to send, and what `_check` needs to know."""
        raise NotImplementedError

    def _check(self, name: str, reply: Any, expected: Any) -> RequestFailure | None:
        """Why this reply is not the right one, or None. Violations are recorded here (`_violation`)."""
        raise NotImplementedError

    def _check_result(self, name: str, reply: Any, sent: Any, expect: Any) -> RequestFailure | None:
        """As `_check`, for a request with `expect=`."""
        raise NotImplementedError

    # -- one request -----------------------------------------------------------------------------------------------

    def perform(  # noqa: PLR0917
        self,
        name: str,
        request: Any,
        length: int = 0,
        expect: Any = ANY,
        allow_errors: Collection[int | str] = (),
        observer: CallLog | None = None,  # CPython speeds up calls only of functions without keyword-only parameters
        exchange: OwnExchange | None = None,
    ) -> Any | None:
        """Send `request`, wait for its reply and check it. Returns the reply, or None after recording a failure.

        `name` is the request's name in the statistics, and `length` its response size there, in bytes. The client
        connects if necessary. If the server answers that it is busy, the request is retried up to five times.
        `observer` is set only by this method itself. `exchange` replaces the wait for one reply.
        """
        if LISTENERS and observer is None and (found := current_log()) is not None:
            return found.stating(self._request, name, request, length, expect, allow_errors, found, exchange)
        life, connection = self.request_life, self.connection
        if not connection.is_ready:
            life = self._life_while_connecting(has_reply=True)
        if (intended_ns := life.begin(name)) == REFUSED:
            return None
        call, reply = _NOT_SENT, None
        first_call_ns = busy = 0
        try:
            while True:
                if not connection.is_ready:
                    paused_ns = self._open_for(name, request)
                    if not first_call_ns:  # a request cannot be due after it was first sent
                        intended_ns += paused_ns - self.connector.take_wait_ns()
                request_id, data, expected = self._encode(connection.next_id(), request)
                if exchange is not None:
                    call = PendingCall()
                    call.request_id = request_id
                    reply, failure = exchange.run(name, data, call, expected, expect)
                else:
                    call = self._call
                    if call.greenlet is not None:  # a greenlet that the script has spawned is using it
                        call = PendingCall()
                    call.call_ns = call.return_ns = 0
                    reply = connection.exchange(request_id, data, call)
                    self._call = call
                    if expect is ANY:
                        failure = self._check(name, reply, expected)
                    else:
                        failure = self._check_result(name, reply, expected, expect)
                if failure is not None and self._is_redirected(failure, call.call_ns, first_call_ns):
                    first_call_ns, call, reply = first_call_ns or call.call_ns, _NOT_SENT, None
                    continue
                if failure is None or allow_error(failure, allow_errors):
                    call_ns = first_call_ns or call.call_ns
                    life.succeeded(name, intended_ns, call_ns, call.return_ns, length, reply, request, failure)
                    if observer is not None:
                        self._observe(observer, name, request, call_ns, failure, reply=reply)
                    return reply if failure is None else None
                if not isinstance(failure, Busy) or busy == BUSY_RETRIES:
                    break
                first_call_ns = first_call_ns or call.call_ns
                call, reply = _NOT_SENT, None
                pause_s = min(BUSY_BACKOFF_S * 2**busy, BUSY_BACKOFF_MAX_S)
                life.recording.awaits_retry(name, failure, pause_s)
                gevent.sleep(pause_s)
                busy += 1
                life.recording.resends(name, failure)
        except RequestFailure as caught:
            failure = caught
        except BaseException as error:
            life.interrupted(name, intended_ns, call, error, call_ns=first_call_ns)
            self.connector.note_interruption(error, call.call_ns)
            self._observe(observer, name, request, first_call_ns or call.call_ns, error, reply=reply)
            raise
        call_ns = first_call_ns or call.call_ns
        life.failed(
            name,
            intended_ns,
            call_ns,
            call.return_ns or monotonic_ns(),
            failure,
            sent=request,
            reply=reply,
            request_id=call.request_id,
            on_recorded=partial(self._observe, observer, name, request, call_ns, failure, reply=reply),
        )
        return None

    #: For calls with expectations, since a subclass may override `perform` without them.
    _request = perform

    def _is_redirected(self, failure: RequestFailure, call_ns: int, first_call_ns: int) -> bool:
        """Follow the script's `leader_hint`, and return whether the request is to be sent again."""
        if not (self.connector.has_leader_hint and isinstance(failure, ServerError)):
            return False
        if not (hint := self.user.leader_hint(failure)):
            return False
        if not isinstance(hint, str | bool):
            raise TypeError(f'leader_hint must return "host:port", a bool or None, not {type(hint).__name__}')
        if self.connection.opened_ns <= call_ns:  # otherwise another lane has already moved
            self.connector.switch_node(hint if isinstance(hint, str) else "")
        return monotonic_ns() - (first_call_ns or call_ns) < self.timeout_s * NS_PER_S

    def _end_without_result(
        self,
        name: str,
        intended_ns: int,
        call: PendingCall,
        error: BaseException,
        allow_errors: Collection[int | str],
        *,
        sent: Any,
    ) -> None:
        """For a fast path: record a scheduled, unobserved request as `_request` would. Raises what is no failure."""
        life, call_ns, return_ns = self.request_life, call.call_ns, call.return_ns or monotonic_ns()
        if not isinstance(error, RequestFailure):
            life.interrupted(name, intended_ns, call, error)
            self.connector.note_interruption(error, call_ns)
            raise error
        if allow_error(error, allow_errors):
            life.succeeded(name, intended_ns, call_ns, return_ns, 0, call.reply, sent, error)
            return
        has_reply = isinstance(error, CheckFailed) and call.error is not error  # otherwise `reply` is an earlier one
        reply = call.reply if has_reply else None
        life.failed(name, intended_ns, call_ns, return_ns, error, sent=sent, reply=reply, request_id=call.request_id)

    def post(self, name: str, request: Any) -> bool:
        """Send a request that gets no reply, and record it as `name`. Returns whether it could be sent."""
        if not LISTENERS or (observer := current_log()) is None:
            return self._post(name, request, None)
        return bool(observer.stating(self._post, name, request, observer))

    def _post(self, name: str, request: Any, observer: CallLog | None) -> bool:
        life, connection = self.request_life, self.connection
        if not connection.is_ready:
            if self.connector.is_in_push and connection.session.is_leaving:
                return False  # the push crossed the user's goodbye, after which nothing can be sent
            life = self._life_while_connecting(has_reply=False)
        waited_ns = life.pace.take_wait_ns()  # unnamed limits leave out sends, so the next reply has to show the wait
        if (intended_ns := life.begin(name)) == REFUSED:
            return False
        call_ns = 0
        failure: RequestFailure | None = None
        try:
            if not connection.is_ready and not self.connector.is_in_push:
                is_connected, began_ns = self.connector.is_prepared, monotonic_ns()
                paused_ns = self._open_for(name, request)
                intended_ns += paused_ns
                waited_ns += 0 if is_connected else monotonic_ns() - began_ns - paused_ns
            request_id, data, _ = self._encode(connection.next_id(), request)
            call_ns = monotonic_ns()
            connection.post(request_id, data)
        except RequestFailure as caught:
            failure = caught
        except BaseException as error:
            life.interrupted(name, intended_ns, _NOT_SENT, error)
            self._observe(observer, name, request, call_ns, error)
            raise
        return_ns = monotonic_ns()
        if observer is not None:
            self._observe(observer, name, request, call_ns, failure)
        if failure is not None:
            life.failed(name, intended_ns, call_ns, return_ns, failure, sent=request, pauses=True)
            return False
        life.posted(name, intended_ns, call_ns, return_ns, waited_ns)
        if not self.connector.is_in_push:
            self.last_sent_ns = call_ns
        return True

    def _life_while_connecting(self, *, has_reply: bool) -> RequestLife:
        """The requests of `on_connect`, `on_push` and readers are outside the schedule, and have their own role."""
        if self.connector.is_in_push:
            if has_reply:
                raise RuntimeError("code that handles a push cannot wait for a reply; use client.pushes() in a task")
            return RequestLife(PushHandler(), UNSCHEDULED, self.recording.in_role(Role.SETUP))
        if self.connector.is_direct:
            return SetupRequestLife(self, UNSCHEDULED, self.recording.in_role(Role.SETUP))
        return self.request_life

    def _observe(
        self,
        observer: CallLog | None,
        name: str,
        request: Any,
        call_ns: int,
        failure: BaseException | None,
        *,
        reply: Any = None,
    ) -> None:
        if observer is not None:
            observer.add_outcome(outcome_of(self, name, request, call_ns, failure, reply=reply))

    def _open(self) -> None:
        """Connect; each attempt is recorded as an operation of its own. Raises ConnectFailed after the deadline."""
        self.connector.open()

    def open_for_engine(self) -> None:
        """Internal: call the `_open` hook for the engine."""
        self._open()

    def encode_for_engine(self, request_id: int, request: Any) -> tuple[Any, bytes, Any]:
        """Internal: call the `_encode` hook for the engine."""
        return self._encode(request_id, request)

    def check_for_engine(self, request_id: Any, name: str, reply: Any, expected: Any) -> RequestFailure | None:
        """Call the `_check` hook, and attribute its violations to `request_id`."""
        self._engines_id = request_id
        try:
            return self._check(name, reply, expected)
        finally:
            self._engines_id = None

    def check_reply_to(self, request_id: Any, name: str, reply: Any, sent: Any, expect: Any) -> RequestFailure | None:
        """Call the `_check_result` hook, and attribute its violations to `request_id`."""
        self._engines_id = request_id
        try:
            return self._check_result(name, reply, sent, expect)
        finally:
            self._engines_id = None

    def _open_for(self, name: str, request: Any) -> int:
        """Connect for a request. Returns how long the client paused meanwhile, which is think time."""
        began_ns = monotonic_ns()
        try:
            self._open()
        finally:
            self.connector.start_requests.note_request(name, request, is_sent=self.connection.is_open)
            self.connector.update_readiness()
        paused_ns = self.connector.paused_since_ns(began_ns)
        recorder.think_ns += paused_ns
        return paused_ns

    @property
    def _checked_id(self) -> Any:
        """Of the request whose reply is checked now. The scenario's own call may wait for another one meanwhile."""
        if self.connector.is_in_push:
            return None
        return self._call.request_id if self._engines_id is None else self._engines_id

    def _violation(
        self, kind: str, name: str, expected: bytes, got: bytes, detail: str = "", *, text: str = "", sent: bytes = b""
    ) -> CheckFailed:
        """Record a reply that was not the right one; gives the failure (`text` if it says more than the kind)."""
        self.recording.violation(
            kind,
            name,
            detail,
            request_id=self._checked_id,
            connection=self.connection.label,
            expected=expected,
            got=got,
            sent=sent,
        )
        return CheckFailed(text or kind)


def first_difference(expected: bytes, got: bytes) -> str:
    """Where two payloads part, in words."""
    size = f"{len(got)} bytes"
    if len(expected) != len(got):
        size += f" instead of {len(expected)}"
    for place, (ours, theirs) in enumerate(zip(expected, got, strict=False)):
        if ours != theirs:
            return f"{size}, byte {place} is 0x{theirs:02x} instead of 0x{ours:02x}"
    return size
