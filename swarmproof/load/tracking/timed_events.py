"""Tells the events of a body from its heartbeats, for every HTTP client. `timed_events` is behind `iter_events()`."""

from collections.abc import Callable, Iterator
from typing import Final, Protocol

from swarmproof.load.tracking.stream_life import StreamLife
from swarmproof.protocols.errors import RemoteProtocolError
from swarmproof.protocols.event_stream import Event, EventParser

#: An event may take this long to arrive, if the client has no timeout of its own.
_DEFAULT_TIMEOUT_S: Final = 60.0
#: Events of these types reach the script, but must not pass for progress.
_HEARTBEATS: Final = frozenset({"ping", "heartbeat", "keepalive", "keep-alive"})

ALREADY_READ: Final = "iter_events() can be called once for each response; keep the iterator that it returned"


class EventSource(Protocol):
    """The body of one response, as its client provides it."""

    life: StreamLife | None
    timeout_s: float | None

    @property
    def was_closed(self) -> bool:
        """Whether the script has closed it before its end."""
        ...

    def read_timed(self) -> tuple[bytes, int]:
        """Wait for the next bytes, and return them with the time of their arrival; b"" at the end."""
        ...

    def reject(self, error: RemoteProtocolError) -> Exception:
        """Fail the request, and return the exception that the script should get."""
        ...


def timed_events(source: EventSource, close: Callable[[], None]) -> Iterator[Event]:
    """Yield the events of a body. `close` is called however the loop ends."""
    parser, read, life = EventParser(), source.read_timed, source.life
    has_event, begun_ns = False, 0
    try:
        while True:
            data, arrived_ns = read()
            if not data:
                break
            if events := parser.feed(data):
                has_event, begun_ns = True, 0
                for event in events:
                    if life is None:
                        pass
                    elif event.event in _HEARTBEATS:
                        life.heartbeat(arrived_ns)
                    else:
                        life.event(arrived_ns)
                    yield event
                continue
            begun_ns = (begun_ns or arrived_ns) if parser.is_inside_event else 0
            if life is not None:
                life.partial_since_ns = begun_ns
                if not begun_ns:
                    life.heartbeat(arrived_ns)
            if begun_ns and arrived_ns - begun_ns > (timeout_s := source.timeout_s or _DEFAULT_TIMEOUT_S) * 1e9:
                raise RemoteProtocolError(f"an event did not end within {timeout_s:g} s")
        if source.was_closed:
            return
        if parser.is_inside_event and not has_event:  # the standard drops it, but this is no empty stream
            source.reject(RemoteProtocolError("the stream ended inside its first event"))
        elif parser.is_inside_field:  # some servers omit the last blank line, which is no cut
            source.reject(RemoteProtocolError("the stream ended in the middle of a line"))
    except RemoteProtocolError as error:
        raise source.reject(error) from None
    except GeneratorExit:
        if life is not None and event.event in _HEARTBEATS:
            life.give_up(arrived_ns)
        raise
    finally:
        close()
    if life is not None:
        life.end_events()


class RawEvents:
    """Follows an event stream that the script parses itself, so that its heartbeats hide no stall."""

    def __init__(self, life: StreamLife) -> None:
        self._life, self._parser = life, EventParser()
        life.expect_events(are_timed=False)

    def feed(self, data: bytes, arrived_ns: int) -> None:
        try:
            events = self._parser.feed(data)
        except RemoteProtocolError:  # the script may be able to read what is too long for us
            events = [Event("")]
        if any(one.event not in _HEARTBEATS for one in events):
            self._life.event(arrived_ns)
        elif data:  # the script's pieces end anywhere, so a part of an event is taken for a heartbeat too
            self._life.heartbeat(arrived_ns)
