"""Responses of Locust's HttpUser and FastHttpUser with `stream=True`, which Locust reports without regard to the body.

The body of each is a response of urllib3 or geventhttpclient. Its reads feed a `StreamLife`, and one that raises fails
the request. Both classes of response also get `iter_events`.
"""

import functools
import time
import weakref
from collections.abc import Callable, Iterator
from contextlib import suppress
from time import monotonic_ns
from typing import Any

from gevent import getcurrent
from geventhttpclient.response import HTTPConnectionClosed

from swarmproof.load.locust_adapter.http_clients.read_ahead import ReadAhead
from swarmproof.load.tracking.greenlet_state import greenlet_state
from swarmproof.load.tracking.hidden_failures import fail_afterwards
from swarmproof.load.tracking.sockets.peer_watch import PeerWatch
from swarmproof.load.tracking.stream_life import StreamLife, fails_block, mark_counted
from swarmproof.load.tracking.task_failures import note_task_failure
from swarmproof.load.tracking.timed_events import ALREADY_READ, RawEvents, timed_events
from swarmproof.protocols.errors import RemoteProtocolError
from swarmproof.protocols.event_stream import Event, EventParser, check_response, is_event_stream


class StockStream:
    """Follows one such request, from its head on. It refers to no body, whose disposal ends the stream's life."""

    #: Locust's statistics; set by `track_stock_clients`.
    stats: Any = None

    def __init__(self, response: Any, operation: str, due_ns: int, *, is_caught: bool) -> None:
        self._response = weakref.ref(response)
        #: While its `with` block is open, the arguments of the event that the block will fire.
        self._event: dict[str, Any] | None = response.request_meta if is_caught else None
        self._success: tuple[str, int] | None = None
        self._failure: Exception | None = None
        self._is_swallowed = False
        self.head_ns = monotonic_ns()
        self.life = StreamLife(operation, due_ns, self.head_ns) if response.status_code < 400 else None
        if self.life is not None:
            self.life.is_in_block = is_caught
        #: Whether `iter_events` has taken over the reading.
        self.is_read_ahead = False
        self._has_events = is_event_stream(_content_type(response))
        self._raw_events: RawEvents | None = None
        self._read_until_ns = self.head_ns
        self._peer = PeerWatch(self.head_ns)
        response._streamed = self
        if not is_caught:
            self.reported()
        body = _body_of(response)
        if hasattr(body, "__dict__") and hasattr(body, "read"):
            base: Any = type(body)
            body.__class__ = _watched(base)  # other responses pay nothing
            body._stock_stream = self
            self._watch_socket(body)
            if self.life is not None:
                weakref.finalize(body, self.life.leave).atexit = False

    def _watch_socket(self, body: Any) -> None:
        """One read of urllib3 can span many arrivals."""
        raw = _socket_file_of(body)
        if raw is not None and hasattr(raw, "__dict__"):
            receive, stream = weakref.WeakMethod(raw.readinto), weakref.ref(self)

            def readinto(buffer: Any) -> Any:
                count = receive()(buffer)  # type: ignore[misc]  # `raw` is the caller
                if count and (alive := stream()) is not None:
                    alive.received()
                return count

            raw.readinto = readinto

    def received(self) -> None:
        """Bytes of the body have come from the socket."""
        if self.life is not None:
            self.life.progress(monotonic_ns())

    def read(self, body: Any, read: Callable[[], Any]) -> Any:
        """Make one read of the script. These clients take data only meanwhile, so only that time is a wait."""
        life = self.life
        if self.is_read_ahead:
            return read()
        if life is not None:
            life.listen(now_ns := monotonic_ns())
            life.held_ns += now_ns - self._read_until_ns
            life.is_awaited = True
            last_ns = life.last_ns
            self._peer.look(_socket_of(body), now_ns)
        try:
            data = read()
        except Exception as error:
            # FastResponse.iter_content hides these, so a later `success()` is no decision of the script's.
            self._is_swallowed = hasattr(body, "feed") and isinstance(error, HTTPConnectionClosed | ConnectionError)
            self.fail(error)
            raise
        except BaseException as error:
            if life is not None:
                life.interrupt(error)
            raise
        if life is not None:
            life.is_awaited = False
            if data and life.last_ns == last_ns:  # it was in a buffer
                life.progress(monotonic_ns())
            self._read_until_ns = monotonic_ns()
            if data and self._has_events:
                self._raw_events = self._raw_events or RawEvents(life)
                self._raw_events.feed(bytes(data), self._read_until_ns - life.held_ns)
            if data and self._peer.is_closed:
                life.take_old(self._peer.open_ns)
            elif data and self._peer.has_backlog:
                life.take_queued()
            if data is None or _has_ended(body):
                life.complete(life.last_ns)
        return data

    def fail(self, error: Exception, *, is_cut: bool = True) -> None:
        """Fail the request now, unless that has been done."""
        if self._failure is not None:
            return
        self._failure = error
        if self._event is None or getattr(self._response(), "_entered", False):
            mark_counted(error)
        if self.life is not None:
            (self.life.cut if is_cut else self.life.fail)()
        if self._event is not None:
            self._event["start_time"] = time.time() - (self._event["response_time"] or 0) / 1000
            if (response := self._response()) is not None and response._manual_result is True:
                response._manual_result = None  # that was only about the head
        elif self._success is not None:
            operation, return_ns = self._success
            method, _, name = operation.partition(" ")
            fail_afterwards(self.stats, method, name, return_ns, error)
            note_task_failure(operation)

    def before_exit(self, response: Any, raised: BaseException | None) -> None:
        """Its `with` block is ending. Have Locust report a failure of the body, whoever handles the exception."""
        result = response._manual_result
        if self._failure is not None and (result is None or (result is True and self._is_swallowed)):
            response._manual_result = self._failure
        if (life := self.life) is None:
            return
        life.end_block(has_failed=fails_block(response._manual_result, response.request_meta["exception"], raised))
        if self.is_read_ahead:
            return
        if raised is None:  # the script may read on, and the garbage collector may take long to show that it does not
            life.is_set_aside = True
        else:
            life.leave()

    def reported(self) -> None:
        """The current greenlet has just fired the request's event."""
        self._event, self._success = None, greenlet_state(getcurrent()).last_success


def _content_type(response: Any) -> str:
    return str((response.headers or {}).get("content-type", ""))


def _body_of(response: Any) -> Any:
    return vars(response).get("raw") or getattr(response, "_response", None)


def _socket_file_of(body: Any) -> Any:
    """Return the unbuffered file under a body of urllib3, while it is open."""
    return getattr(getattr(getattr(body, "_fp", None), "fp", None), "raw", None)


def _socket_of(body: Any) -> Any:
    return getattr(body if hasattr(body, "feed") else _socket_file_of(body), "_sock", None)


def _has_ended(body: Any) -> bool:
    """Whether all of a body has been received."""
    return bool(body.message_complete if hasattr(body, "feed") else body.isclosed())


@functools.cache
def _watched(base: type) -> type:
    wrappers = {"read": _reading, "read1": _reading, "read_chunked": _iterating, "close": _closing}
    if hasattr(base, "feed"):
        wrappers = {"read": _reading, "readline": _reading, "feed": _feeding}
    methods = {name: wrap(getattr(base, name)) for name, wrap in wrappers.items() if hasattr(base, name)}
    return type(base.__name__, (base,), methods)


def _reading(method: Callable[..., Any]) -> Callable[..., Any]:
    def read(self: Any, *arguments: Any, **named: Any) -> Any:
        return self._stock_stream.read(self, functools.partial(method, self, *arguments, **named))

    return read


def _iterating(method: Callable[..., Any]) -> Callable[..., Any]:
    def iterate(self: Any, *arguments: Any, **named: Any) -> Iterator[Any]:
        read = functools.partial(next, method(self, *arguments, **named), None)
        try:
            while (data := self._stock_stream.read(self, read)) is not None:
                yield data
        finally:  # urllib3 closes the connection with its generator
            if self._stock_stream.life is not None:
                self._stock_stream.life.leave()

    return iterate


def _feeding(method: Callable[..., Any]) -> Callable[..., Any]:
    def feed(self: Any, data: bytes) -> None:
        if data:
            self._stock_stream.received()
        method(self, data)

    return feed


def _closing(method: Callable[..., Any]) -> Callable[..., Any]:
    def close(self: Any) -> None:
        if (ahead := vars(self).pop("_read_ahead", None)) and (alive := ahead()) is not None:
            alive.stop()  # Python refuses to close a file that another greenlet is reading
        method(self)

    return close


def iter_events(response: Any) -> Iterator[Event]:
    """Yield the server-sent events of the body, as `Response.iter_events` of swarmproof's client does."""
    stream: StockStream | None = vars(response).get("_streamed")
    if stream is not None and stream.is_read_ahead:
        raise RuntimeError(ALREADY_READ)
    try:
        if not 0 < (response.status_code or 0) < 400:
            response.raise_for_status()
        if stream is not None and stream.life is not None:
            stream.life.expect_events()
        check_response(response.status_code or 0, _content_type(response))
    except Exception as error:
        if stream is not None:
            stream.fail(error, is_cut=False)
            with suppress(OSError):
                (getattr(response, "close", None) or response.release)()
        elif vars(response).get("_entered") and response._manual_result is None:
            response._manual_result = error  # Locust would leave the request out
            mark_counted(error)
        elif getattr(response, "request_meta", {}).get("exception"):
            mark_counted(error)
        raise
    if stream is None:
        return iter(EventParser().feed(response.content or b""))

    def reject(error: RemoteProtocolError) -> None:
        stream.fail(error, is_cut=False)

    stream.is_read_ahead = True
    body = _body_of(response)
    source = ReadAhead(body, stream.life, stream.fail, reject)
    body._read_ahead = weakref.ref(source)
    weakref.finalize(events := timed_events(source, source.close), source.close).atexit = False  # if it is never begun
    return events
