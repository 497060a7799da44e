"""One direction of one connection of a link, and what all connections of a link share in that direction."""

import contextlib
import fcntl
import socket
import struct
import termios
import time
from collections import Counter
from typing import TYPE_CHECKING, Final

from swarmproof.targets.network.proxy.buffers import BASE_WINDOW_BYTES, READ_BYTES
from swarmproof.targets.network.proxy.toxics.kind import Direction, Mode, Toxic
from swarmproof.targets.network.proxy.toxics.pipeline import FrameTracker, Pipeline
from swarmproof.targets.network.proxy.toxics.swap import Exchange

if TYPE_CHECKING:
    from swarmproof.targets.network.proxy.connection import Connection

# One thread, one recv at a time: a buffer of its own for each would only be allocated and thrown away.
_BUFFER = bytearray(READ_BYTES)
_VIEW = memoryview(_BUFFER)
_RESET_ON_CLOSE = struct.pack("ii", 1, 0)  # SO_LINGER with zero time: close sends RST
# Long enough for a client to read the half of its reply, shorter than any timeout.
CUT_AFTER_S: Final = 0.02


class Flow:
    """One direction of a link, shared by its connections: the toxics there and the counters."""

    def __init__(self, direction: Direction) -> None:
        self.direction = direction
        self.mode: Mode = "carry"
        self.toxics: tuple[Toxic, ...] = ()  # those that need a pipeline
        self.carried_bytes = 0
        self.swallowed_bytes = 0
        self.changed = 0
        self.hits: Counter[str] = Counter()  # kind of toxic -> how often it really did something
        self.silent: tuple[str, ...] = ()  # the toxics that lose or hold everything
        self.exchange = Exchange()
        #: Bytes and their replacement in the first read of each connection. A short greeting arrives in one piece.
        self.rewrite: tuple[bytes, bytes] | None = None


class Stream:
    """One direction of one connection: from `source` to `sink`."""

    def __init__(self, connection: Connection, flow: Flow) -> None:
        self.connection = connection
        self.flow = flow
        self.source: socket.socket | None = None
        self.sink: socket.socket | None = None
        self.backlog = bytearray()  # what the sink would not take
        self.done = False
        self._ended = False  # the source has said its last
        self._resets = False  # a toxic has ended it, and the reset is on its way
        self._pipeline: Pipeline | None = None
        self._tracker = FrameTracker() if connection.link.framed else None
        self._timer_s: float | None = None
        self._plain = False
        self._buffers = connection.loop.buffers
        self._accounted_bytes = 0
        self._rewrite = flow.rewrite

    def set_pipeline(self) -> None:
        """A new pipeline for the link's present toxics; what the old one held leaves now."""
        if self._pipeline is not None:
            self._count(self._pipeline)
            held = self._pipeline.release()
            self._pipeline = None
            if held:
                self._send(held)
            self.finish_if_empty()  # a close may have been waiting behind that data
        if self.flow.toxics:
            rest = self._tracker.rest_bytes if self._tracker is not None else None
            self._pipeline = Pipeline(
                self.flow.toxics, self.connection.link.rng, self.flow.exchange, skip_bytes=rest, wake=self._schedule
            )
        self.set_plain()

    def set_plain(self) -> None:
        """Whether bytes may go from one socket to the other without being looked at."""
        http = self.connection.http
        is_read = self._pipeline is not None or self._tracker is not None or not (http is None or http.is_transparent)
        self._plain = self.flow.mode == "carry" and not is_read and self.connection.connected

    @property
    def has_ended(self) -> bool:
        return self._ended

    @property
    def held_bytes(self) -> int:
        return len(self.backlog) + (self._pipeline.held_bytes if self._pipeline is not None else 0)

    @property
    def limit_bytes(self) -> int:
        return self._buffers.limit_bytes(BASE_WINDOW_BYTES if self._pipeline is None else self._pipeline.window_bytes)

    def account(self) -> None:
        """Update this stream's part of the shared memory."""
        used_bytes = len(self.backlog) + (self._pipeline.memory_bytes if self._pipeline is not None else 0)
        self._buffers.used_bytes += used_bytes - self._accounted_bytes
        self._accounted_bytes = used_bytes

    def discard(self) -> None:
        """Free the data of a closed connection. A timer keeps the stream itself alive until its delay is over."""
        self.backlog = bytearray()
        if self._pipeline is not None:
            self._pipeline.discard()
        self.account()

    def end_here(self) -> None:
        """Read no more, and pass on the end after what is held."""
        self._ended = True
        self.finish_if_empty()

    def wants_to_read(self) -> bool:
        if self._ended or self.flow.mode == "stall":
            return False
        return self.held_bytes < self.limit_bytes if self._pipeline is not None else not self.backlog

    def holds_back(self) -> bool:
        """Whether the source has sent something that was not read."""
        if self.source is None:
            return False
        waiting = bytearray(4)
        with contextlib.suppress(OSError):
            fcntl.ioctl(self.source.fileno(), termios.FIONREAD, waiting)
        return any(waiting)

    def _count(self, pipeline: Pipeline) -> None:
        """What the toxics have done since the last time."""
        self.flow.changed += pipeline.changed
        pipeline.changed = 0
        if pipeline.hits:
            self.flow.hits.update(pipeline.hits)
            pipeline.hits.clear()

    def pull(self) -> None:
        """The source has something."""
        source = self.source
        if source is None:
            return
        try:
            count = source.recv_into(_BUFFER)
        except BlockingIOError:
            return
        except OSError as error:
            self.connection.broken(source, error)
            return
        if not count:
            self._end_of_source()
            return
        if self._rewrite is not None:
            (old, new), self._rewrite = self._rewrite, None
            self.pass_on(bytes(_VIEW[:count]).replace(old, new, 1))
            return
        if self._plain and not self.backlog:  # nothing wrong with this link: the bytes of one recv in one send
            self.flow.carried_bytes += count
            try:
                sent = self.sink.send(_VIEW[:count])  # type: ignore[union-attr]
            except BlockingIOError:
                sent = 0
            except OSError:
                self.connection.broken(self.sink)
                return
            if sent < count:
                self.backlog += _VIEW[sent:count]
                self.flow.carried_bytes -= count - sent
                self.connection.update()
            return
        if self.connection.http is not None and self.flow.mode != "swallow":
            self.connection.read_http(self, bytes(_VIEW[:count]))
        else:
            self.pass_on(bytes(_VIEW[:count]))

    def _end_of_source(self) -> None:
        if self.flow.mode == "swallow":
            self._ended = self.connection.lost_bytes = True
        else:
            self.connection.source_ended(self)
        self.connection.update()

    def pass_on(self, data: bytes) -> None:
        flow = self.flow
        if self._tracker is not None:
            self._tracker.skip(data)
        if flow.mode == "swallow":
            flow.swallowed_bytes += len(data)
            flow.hits.update(flow.silent)
            self.connection.lost_bytes = True
            return
        if self._pipeline is not None:
            self._pipeline.feed(data, time.monotonic())
            self._drain()
            return
        self._send(data)

    def flush(self) -> None:
        """The sink takes bytes again."""
        data, self.backlog = self.backlog, bytearray()
        if data:
            self._send(data)
        self._drain()
        self.finish_if_empty()
        self.connection.update()

    def _send(self, data: bytes | bytearray) -> None:
        flow = self.flow
        if self.backlog or not self.connection.can_send(self):
            self.backlog += data
            self.connection.update()
            return
        sink = self.sink
        if sink is None:
            flow.swallowed_bytes += len(data)
            return
        try:
            sent = sink.send(data)
        except BlockingIOError:
            sent = 0
        except OSError:
            self.connection.broken(sink)
            return
        flow.carried_bytes += sent
        if sent < len(data):
            # After a heal the backlog is a whole window, too large to copy for each send.
            self.backlog = data if isinstance(data, bytearray) else bytearray(data)
            del self.backlog[:sent]
            self.connection.update()

    def _drain(self) -> None:
        """Send what the pipeline lets go, and come back when there is more."""
        pipeline = self._pipeline
        if pipeline is None:
            return
        self._count(pipeline)
        while not self.backlog and (data := pipeline.ready(time.monotonic())):
            self._send(data)
        if pipeline.ended and pipeline.next_due_s() is None and not self.backlog:
            self._end(reset=pipeline.ends_with_reset)
            return
        self._schedule()
        self.finish_if_empty()
        self.connection.update()

    def _end(self, *, reset: bool) -> None:
        """A toxic has ended this stream, and with it the connection."""
        connection = self.connection
        if not reset:
            connection.end(reset=False)
        elif not self._resets:
            # The reset must not overtake what was sent: RST throws away what the receiver has not read yet.
            self._ended = self._resets = True
            connection.update()
            connection.loop.call_at(time.monotonic() + CUT_AFTER_S, lambda: connection.end(reset=True))

    def _schedule(self) -> None:
        pipeline = self._pipeline
        due_s = pipeline.next_due_s() if pipeline is not None and not self.backlog else None
        if due_s is None or (self._timer_s is not None and self._timer_s <= due_s):
            return
        self._timer_s = due_s

        def wake() -> None:
            if self._timer_s == due_s:
                self._timer_s = None
            if self.connection in self.connection.link.connections:
                self._drain()

        self.connection.loop.call_at(due_s, wake)

    def finish_if_empty(self) -> None:
        empty = not self.backlog and (self._pipeline is None or self._pipeline.next_due_s() is None)
        if not self._ended or self._resets or self.done or not empty or not self.connection.can_finish(self):
            return
        if self._pipeline is not None:
            rest = self._pipeline.release()
            if rest:
                self._send(rest)
        self.done = True
        if self.sink is not None:
            with contextlib.suppress(OSError):
                self.sink.shutdown(socket.SHUT_WR)
        self.connection.finished()


def close_socket(sock: socket.socket, *, reset: bool) -> None:
    if reset:
        with contextlib.suppress(OSError):
            sock.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, _RESET_ON_CLOSE)
    sock.close()
