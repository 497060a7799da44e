"""Messages that answer no request: each is recorded, shown to `on_push`, and kept for the iterators that want it."""

import weakref
from collections.abc import Callable
from operator import attrgetter
from time import monotonic_ns
from typing import Any, Final, Protocol, Self

import gevent
from gevent.event import Event

from swarmproof.client.calls.backlogs import Arrival, PushBacklog, UnreadPushes
from swarmproof.client.connections.base import BaseConnection
from swarmproof.client.connections.connector import Connector
from swarmproof.client.recording.failures import RequestFailure, ServerError, SetupFailed, UserCodeRaised
from swarmproof.client.recording.requests import Recording
from swarmproof.load.rehearsal.hooks import Rehearsal
from swarmproof.load.scheduling.timing.kernel_times import clocks
from swarmproof.load.scheduling.timing.pace import Pace
from swarmproof.load.tracking.recorder import recorder
from swarmproof.protocols.calls.messages import Push, StreamEnd
from swarmproof.records.measurements.request_names import MAX_NAMES

#: Of pushes that a script has yet to take. One reader may hold far more than each of thousands of users.
MAX_WAITING_BYTES: Final = 4 << 20
MAX_READER_WAITING_BYTES: Final = 256 << 20
#: Shared by the users of a process whose class has never asked for pushes. Most of them never will.
MAX_UNWANTED_BYTES: Final = 32 << 20
#: A connection is flooded if at least so much stays unread in its socket for so long. A replay ends sooner.
FLOOD_BYTES: Final = 16_384
FLOOD_NS: Final = 2_000_000_000

_latest_request_ns: Final = attrgetter("latest_request_ns")
_INBOXES: Final[weakref.WeakSet[Inbox]] = weakref.WeakSet()
_CLASSES_THAT_ITERATE: Final[set[type]] = set()


class PushFlood(RequestFailure):
    """The server pushes more than the client or the script can take."""


class PushedClient(Protocol):
    """What pushes need of their `CallClient`."""

    user: Any
    connection: BaseConnection
    connector: Connector
    inbox: Inbox
    pace: Pace
    has_sent_at: bool
    last_failure: RequestFailure | None

    @property
    def push_recording(self) -> Recording: ...

    @property
    def latest_request_ns(self) -> int: ...

    def row_of(self, push: Push) -> str: ...

    def handle_push(self, row: str, push: Push) -> RequestFailure | None: ...

    def is_listening_on(self, session: Any) -> bool: ...

    def fail_listening(self, failure: RequestFailure) -> None: ...


class _AwaitsPush(Protocol):
    """A request that a push may complete."""

    def offer(self, arrival: Arrival) -> None: ...


class Pushes:
    """An iterator over the payloads of pushed messages. It ends with its timeout, subscription or connection."""

    #: Called by `close`, to end the subscription.
    on_close: Callable[[], None] | None = None

    def __init__(
        self, client: PushedClient, name: str | None, timeout_s: float | None, stream: Any = None, session: Any = None
    ) -> None:
        self._client, self._name, self._stream = client, name, stream
        self._deadline_ns = None if timeout_s is None else monotonic_ns() + int(timeout_s * 1e9)
        self._session = session or getattr(client.connection, "session", None)
        self._backlog = PushBacklog(client.inbox.limit_bytes)
        self._arrived = Event()
        self._is_closed = self._was_read = False
        #: What it listens to: a name of pushes, a subscription, or None for everything.
        self.topic = name
        #: The rows of the pushes that were offered to it.
        self._rows: set[str] = set()

    def __del__(self) -> None:
        """End the subscription after a `break`. One that was never read may be meant for `on_push`."""
        if self._was_read and not self._is_closed:
            self._stop_listening()
        if self.on_close is None or self._is_closed or not self._client.connection.is_open:
            return
        if self._was_read:
            gevent.spawn(self.on_close)
        elif self._deadline_ns is not None:
            gevent.spawn_later(max(0, self._deadline_ns - monotonic_ns()) / 1e9, self.on_close)

    def __iter__(self) -> Self:
        return self

    def __next__(self) -> Any:
        client, backlog = self._client, self._backlog
        self._was_read = True
        while not self._is_closed:
            left_s = None if self._deadline_ns is None else (self._deadline_ns - monotonic_ns()) / 1e9
            if backlog.arrivals:
                arrival = backlog.pop()
                client.inbox.unread.discard(arrival)
                push = arrival.push
                if push.error is None and not isinstance(push, StreamEnd):
                    if Rehearsal.journal:
                        Rehearsal.journal.note_taken_push()
                    return push.payload
                self._is_closed = isinstance(push, StreamEnd) and self._stream is not None
                if self._is_closed and push.error is None:
                    self._stop_listening()
                if push.error is not None:
                    client.last_failure = ServerError.of(push.error)
                    if client.connector.is_direct:
                        client.fail_listening(client.last_failure)
            elif backlog.has_overflowed:
                self.close()
                client.fail_listening(PushFlood("flood of pushes: the script takes them too slowly"))
            elif not client.is_listening_on(self._session) or (left_s is not None and left_s <= 0):
                self.close()
            else:
                self._arrived.clear()
                client.pace.release()
                client.connection.wait_for(self._arrived, left_s)
        raise StopIteration

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def close(self) -> None:
        """Stop collecting messages."""
        if not self._is_closed:
            self._is_closed = True
            self._backlog.arrivals.clear()
            if self._stream is not None or not self._is_overdue:  # after a timeout, the server goes on pushing
                self._stop_listening()
            if self.on_close is not None:
                self.on_close()

    def _stop_listening(self) -> None:
        """The script has what it wanted, so a silence is no interruption until it listens again."""
        connection = self._client.connection
        if self._rows and connection.is_open and connection.session is self._session:
            self._client.push_recording.stop_listening(self._rows, self.topic)

    @property
    def _is_overdue(self) -> bool:
        return self._deadline_ns is not None and monotonic_ns() > self._deadline_ns

    def _offer(self, arrival: Arrival) -> None:
        if not self._is_closed and arrival.belongs_to(self._name, self._stream):
            self._backlog.add(arrival)
            if arrival.row and len(self._rows) < MAX_NAMES:
                self._rows.add(arrival.row)
            self._arrived.set()


class Inbox:
    """The pushes of one user. Its methods never wait, since most run in the event loop."""

    __slots__ = (
        "__weakref__",
        "_behind_since_ns",
        "_client",
        "_greetings",
        "_iterators",
        "_previous_by_row",
        "_previous_ns",
        "_session",
        "_setup_streams",
        "_share_bytes",
        "_trimmed_at_id",
        "_unchecked_bytes",
        "exchanges",
        "lanes",
        "unread",
    )

    def __init__(self, client: PushedClient) -> None:
        self._client = client
        self._session: Any = None
        self._iterators: list[weakref.ref[Pushes]] = []
        #: The subscriptions of `on_connect`. The server may reject one after that has returned.
        self._setup_streams: tuple[Any, ...] = ()
        #: What arrives before `on_connect` has begun, which may set attributes for `on_push`. None afterwards.
        self._greetings: PushBacklog | None = None
        self._previous_ns = self._behind_since_ns = self._unchecked_bytes = self._trimmed_at_id = self._share_bytes = 0
        #: When each row last had a push. The limit of request names bounds their number.
        self._previous_by_row: dict[str, int] = {}
        #: The requests that wait for a push, oldest first.
        self.exchanges: list[_AwaitsPush] = []
        self.lanes = [client]
        self.unread = UnreadPushes()
        _INBOXES.add(self)

    @property
    def limit_bytes(self) -> int:
        return MAX_READER_WAITING_BYTES if self._client.connector.is_reader else MAX_WAITING_BYTES

    def catch_up(self, iterator: Pushes, stream_name: str | None = None) -> None:
        """Give a new iterator the unread pushes since its lane's latest request, or the news that some are lost."""
        lane = iterator._client
        _CLASSES_THAT_ITERATE.add(type(self._client.user))
        since_ns = lane.connection.opened_ns if lane.connector.is_direct else lane.latest_request_ns
        iterator._backlog.has_overflowed = self.unread.take_loss(stream_name or iterator._name, since_ns)
        for arrival in self.unread.arrivals:
            if arrival.at_ns >= since_ns:
                iterator._offer(arrival)

    def attach(self, iterator: Pushes) -> None:
        """Give an iterator the pushes that arrive for as long as the script holds it."""
        self._iterators = [known for known in self._iterators if known() is not None]
        self._iterators.append(weakref.ref(iterator))
        self._follow_session()
        if iterator._stream is not None and self._client.connector.preparing is not None:
            self._setup_streams += (iterator._stream,)

    def deliver(self, push: Push, size_bytes: int, is_during_request: bool) -> None:
        """Take one push of about this size."""
        if self._session is not self._client.connection.session:
            self._follow_session()
        arrival = Arrival(push, size_bytes, monotonic_ns())
        if self._greetings is not None:
            self._greetings.add(arrival)
            if not self._greetings.has_overflowed:
                return
            self.release_greetings()
        self._distribute(arrival, is_during_request)

    def release_greetings(self) -> None:
        """Handle the pushes that came before `on_connect` began, and later ones as they arrive."""
        self._follow_session()
        greetings, self._greetings = self._greetings, None
        if greetings is not None and greetings.arrivals:
            for arrival in greetings.arrivals:
                self._distribute(arrival, False)
            connection = self._client.connection
            if connection.is_open and (responses := connection.session.output()):
                connection.send(responses)

    def _distribute(self, arrival: Arrival, is_during_request: bool) -> None:
        client, push = self._client, arrival.push
        connection, connector = client.connection, client.connector
        if type(push) is not StreamEnd or push.error is not None:
            self._record(arrival)
        elif not connector.is_reader:
            client.push_recording.note_end_of_pushes(client.row_of(push), push.name)
        if self.exchanges or self._iterators:
            self._offer(arrival)
        # `is_ready` implies the slower test.
        if connection.is_ready or (connector.is_prepared and not connector.is_reader):
            if self._trimmed_at_id != connection.last_id:
                self._discard_before_requests()
            is_wanted = is_during_request or type(client.user) in _CLASSES_THAT_ITERATE
            self.unread.add(arrival, MAX_WAITING_BYTES if is_wanted else self._share_bytes or self._new_share_bytes())
        else:
            self.unread.add(arrival, self.limit_bytes)
        if push.error is not None and type(push) is StreamEnd and push.stream in self._setup_streams:
            connection.lose(SetupFailed(ServerError.of(push.error), "a subscription of on_connect"))
        self._unchecked_bytes += arrival.size_bytes
        if self._unchecked_bytes >= FLOOD_BYTES // 2 and not connector.is_reader:
            self._share_bytes = 0  # the number of users may have changed
            self._check_for_flood()

    def _offer(self, arrival: Arrival) -> None:
        for exchange in self.exchanges:
            exchange.offer(arrival)
        for known in self._iterators:
            if (iterator := known()) is not None and iterator._session is self._session and not iterator._is_overdue:
                iterator._offer(arrival)

    def _discard_before_requests(self) -> None:
        self._trimmed_at_id = self._client.connection.last_id
        self.unread.discard_before(min(map(_latest_request_ns, self.lanes)))

    def _new_share_bytes(self) -> int:
        self._share_bytes = min(MAX_WAITING_BYTES, MAX_UNWANTED_BYTES // len(_INBOXES))
        return self._share_bytes

    def _follow_session(self) -> None:
        connection, connector = self._client.connection, self._client.connector
        if self._session is not connection.session:
            self._session, self._setup_streams = connection.session, ()
            self._previous_ns, self._behind_since_ns = connection.opened_ns, 0
            self._previous_by_row = dict.fromkeys(self._previous_by_row, connection.opened_ns)
            self._greetings = PushBacklog(self.limit_bytes) if connector.has_on_connect else None

    def _record(self, arrival: Arrival) -> None:
        client, push, now_ns = self._client, arrival.push, arrival.at_ns
        recording, name = client.push_recording, push.name
        previous_ns, self._previous_ns = self._previous_ns, now_ns
        since_ns: int | None = None
        failure = None
        connection, connector = client.connection, client.connector
        was_ready, connection.is_ready, connector.is_in_push = connection.is_ready, False, True
        try:
            name = arrival.row = client.row_of(push)
            if push.error is None:
                if client.has_sent_at and (sent_at_s := client.user.sent_at(push.payload)) is not None:
                    handled_ns, wall_ns = clocks.read()  # the push may have waited since `now_ns`
                    since_ns = min(now_ns, handled_ns - int(wall_ns - sent_at_s * 1e9))
                failure = client.handle_push(name, push)
            else:
                failure = ServerError.of(push.error)
        except RequestFailure as caught:
            since_ns, failure = None, caught
        except Exception as error:
            since_ns, failure = None, UserCodeRaised(error)
        finally:
            connection.is_ready, connector.is_in_push = was_ready and connection.is_open, False
        if connector.is_reader:
            return
        recording.control.sent += 1
        if Rehearsal.journal:
            Rehearsal.journal.expect_push()
        # Heartbeats must not hide a gap between ticks. The first push of a row has no such gap.
        operation = recording.operation(name)
        previous_ns, self._previous_by_row[operation] = self._previous_by_row.get(operation, previous_ns), now_ns
        if failure is not None:
            failure.received = push
            recording.failed(name, since_ns or now_ns, since_ns or now_ns, now_ns, failure)
            return
        if since_ns is None:
            since_ns = previous_ns
            recorder.evidence.intervals.add(operation)
        recording.succeeded(name, since_ns, since_ns, now_ns, arrival.size_bytes, push.payload)

    def _check_for_flood(self) -> None:
        """Replies wait behind unread pushes, so the times measured on such a connection would be the client's."""
        self._unchecked_bytes, now_ns = 0, monotonic_ns()
        connection = self._client.connection
        if not connection.has_unread(FLOOD_BYTES):
            self._behind_since_ns = 0
        elif not self._behind_since_ns:
            self._behind_since_ns = now_ns
        elif now_ns - self._behind_since_ns > FLOOD_NS:
            failure = PushFlood("flood of pushes: they arrive faster than this process reads them")
            if not connection.in_flight:
                self._client.push_recording.failed("listen", now_ns, now_ns, now_ns, failure)
            connection.lose(failure)
