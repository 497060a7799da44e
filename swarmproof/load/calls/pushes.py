"""Messages that answer no request: each is recorded, shown to `on_push`, and kept for the iterators that want it."""

import weakref
from collections import deque
from collections.abc import Callable
from time import monotonic_ns
from typing import TYPE_CHECKING, Any, Final, Self

from gevent.event import Event

from swarmproof.load.recording.failures import RequestFailure, ServerError, UserCodeRaised
from swarmproof.protocols.calls.messages import Push, StreamEnd
from swarmproof.records.recorder import recorder

if TYPE_CHECKING:
    from swarmproof.load.calls.client import CallClient

#: Of pushes that a script has yet to take. One reader may hold far more than each of thousands of users.
MAX_WAITING_BYTES: Final = 4 << 20
MAX_READER_WAITING_BYTES: Final = 256 << 20
#: What Python needs for the smallest one.
_OVERHEAD_BYTES: Final = 256
#: A connection is flooded if at least so much stays unread in its socket for so long. A replay ends sooner.
FLOOD_BYTES: Final = 16_384
FLOOD_NS: Final = 2_000_000_000


class PushFlood(RequestFailure):
    """The server pushes more than the client or the script can take."""


class _Backlog:
    """A bounded queue of pushes with their sizes. It takes nothing after an overflow, so it never hides a gap."""

    __slots__ = ("_free_bytes", "has_overflowed", "pushes")

    def __init__(self, limit_bytes: int) -> None:
        self.pushes: deque[tuple[Push, int]] = deque()
        self.has_overflowed = False
        self._free_bytes = limit_bytes

    def add(self, push: Push, size_bytes: int) -> None:
        self.has_overflowed |= self._free_bytes <= 0
        if not self.has_overflowed:
            self._free_bytes -= size_bytes + _OVERHEAD_BYTES
            self.pushes.append((push, size_bytes))

    def pop(self) -> Push:
        push, size_bytes = self.pushes.popleft()
        self._free_bytes += size_bytes + _OVERHEAD_BYTES
        return push


class Pushes:
    """An iterator over the payloads of pushed messages. It ends with its timeout, subscription or connection."""

    def __init__(self, client: "CallClient", name: str | None, timeout_s: float | None, stream: Any = None) -> None:
        self._client, self._name, self._stream = client, name, stream
        self._began_ns = monotonic_ns()
        self._deadline_ns = None if timeout_s is None else self._began_ns + int(timeout_s * 1e9)
        self._session = getattr(client.connection, "session", None)
        self._backlog = _Backlog(client.inbox.limit_bytes)
        self._arrived = Event()
        self._is_closed = False
        #: Called by `close`, to end the subscription.
        self.on_close: Callable[[], None] | None = None

    def __iter__(self) -> Self:
        return self

    def __next__(self) -> Any:
        client, backlog = self._client, self._backlog
        while not self._is_closed:
            left_s = None if self._deadline_ns is None else (self._deadline_ns - monotonic_ns()) / 1e9
            if backlog.pushes:
                push = backlog.pop()
                if push.error is None and not isinstance(push, StreamEnd):
                    return push.payload
                self._is_closed = isinstance(push, StreamEnd) and self._stream is not None
                if push.error is not None:
                    client.last_failure = ServerError.of(push.error)
                    if client.connector.is_direct:
                        client.fail_listening(self._began_ns, client.last_failure)
            elif backlog.has_overflowed:
                self.close()
                client.fail_listening(self._began_ns, PushFlood("flood of pushes: the script takes them too slowly"))
            elif not client.is_listening_on(self._session, self._began_ns) or (left_s is not None and left_s <= 0):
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
            self._backlog.pushes.clear()
            if self.on_close is not None:
                self.on_close()

    def _offer(self, push: Push, size_bytes: int) -> bool:
        """Keep a push if it is wanted, and return whether it was."""
        if self._is_closed or self._name not in (None, push.name) or self._stream not in (None, push.stream):
            return False
        if self._session is not self._client.connection.session:
            return False
        if self._deadline_ns is not None and monotonic_ns() > self._deadline_ns and self._backlog.pushes:
            return False
        self._backlog.add(push, size_bytes)
        self._arrived.set()
        return True


class Inbox:
    """The pushes of one user. Its methods run in the event loop, except `attach`."""

    __slots__ = (
        "_behind_since_ns",
        "_client",
        "_early",
        "_early_id",
        "_iterators",
        "_previous_ns",
        "_session",
        "_unchecked_bytes",
    )

    def __init__(self, client: "CallClient") -> None:
        self._client = client
        self._session: Any = None
        self._iterators: list[weakref.ref[Pushes]] = []
        #: What came before the script could ask for it: during `on_connect`, or during the request `_early_id`.
        self._early: _Backlog | None = None
        self._early_id = 0
        self._previous_ns = self._behind_since_ns = self._unchecked_bytes = 0

    @property
    def limit_bytes(self) -> int:
        return MAX_READER_WAITING_BYTES if self._client.connector.is_reader else MAX_WAITING_BYTES

    def attach(self, iterator: Pushes) -> None:
        """Give an iterator the early pushes that it wants, and later ones for as long as the script holds it."""
        self._iterators = [known for known in self._iterators if known() is not None]
        self._iterators.append(weakref.ref(iterator))
        self._forget_old()
        if (early := self._early) is not None:
            self._early = _Backlog(self.limit_bytes)
            for push, size_bytes in early.pushes:
                if not iterator._offer(push, size_bytes):
                    self._early.add(push, size_bytes)
            iterator._backlog.has_overflowed = self._early.has_overflowed = early.has_overflowed

    def note_setup_end(self) -> None:
        """What came during `on_connect` is kept until the next request."""
        self._early_id = self._client.connection.last_id

    def deliver(self, push: Push, size_bytes: int, is_during_request: bool) -> None:
        """Take one push of about this size."""
        connector = self._client.connector
        self._forget_old()
        if type(push) is not StreamEnd or push.error is not None:
            self._record(push, size_bytes)
        is_taken = False
        for known in self._iterators:
            if (iterator := known()) is not None:
                is_taken |= iterator._offer(push, size_bytes)
        if not is_taken and (is_during_request or connector.is_reader or not connector.is_prepared):
            if self._early is None:
                self._early, self._early_id = _Backlog(self.limit_bytes), self._client.connection.last_id
            self._early.add(push, size_bytes)
        self._unchecked_bytes += size_bytes
        if self._unchecked_bytes >= FLOOD_BYTES // 2 and not connector.is_reader:
            self._check_for_flood()

    def _forget_old(self) -> None:
        connection, connector = self._client.connection, self._client.connector
        if self._session is not connection.session:
            self._session, self._early = connection.session, None
            self._previous_ns, self._behind_since_ns = connection.opened_ns, 0
        elif self._early and self._early_id != connection.last_id and connector.is_prepared and not connector.is_reader:
            self._early = None

    def _record(self, push: Push, size_bytes: int) -> None:
        client = self._client
        recording, name = client.push_recording, push.name
        since_ns, now_ns = self._previous_ns, monotonic_ns()
        self._previous_ns = now_ns
        age_ns = failure = None
        connection, connector = client.connection, client.connector
        was_ready, connection.is_ready, connector.is_in_push = connection.is_ready, False, True
        try:
            name = client.row_of(push)
            if push.error is None:
                age_ns, failure = client.age_ns(push), client.handle_push(name, push)
            else:
                failure = ServerError.of(push.error)
        except RequestFailure as caught:
            failure = caught
        except Exception as error:
            failure = UserCodeRaised(error)
        finally:
            connection.is_ready, connector.is_in_push = was_ready and connection.is_open, False
        if connector.is_reader:
            return
        operation = recording.operation(name)
        recorder.unasked.add(operation)
        if age_ns is not None:
            since_ns = now_ns - age_ns
        elif failure is None:
            recorder.evidence.intervals.add(operation)
        else:
            since_ns = now_ns
        if failure is None:
            recording.succeeded(name, since_ns, since_ns, now_ns, length=size_bytes, response=push.payload)
        else:
            recording.failed(name, since_ns, since_ns, now_ns, failure)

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
