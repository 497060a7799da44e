"""The body of a response that is read while it comes (`stream=True`).

What the task does not read yet waits here; when that is much, the connection reads no more until some of it is gone:
the server is held up then, as by any slow client, and memory stays flat.
"""

import sys
from collections import deque
from collections.abc import Callable, Iterable, Iterator
from time import monotonic_ns
from typing import Any, Final, Self

from gevent import GreenletExit, get_hub, getcurrent
from gevent.exceptions import ConcurrentObjectUseError

from swarmproof.client.recording.failures import ReplyTimeout, RequestFailure
from swarmproof.core.units import NS_PER_S
from swarmproof.load.scheduling.timing.pace import pause_openly
from swarmproof.load.tracking.stream_life import StreamLife
from swarmproof.load.tracking.timed_events import RawEvents
from swarmproof.protocols.errors import RemoteProtocolError
from swarmproof.users.http.failures import BadEventStream
from swarmproof.users.http.messages.decoding import Decoder, cut_off, decoder_of, pieces

# Unread bytes above which nothing more is taken from the socket.
MAX_UNREAD_BYTES: Final = 1_048_576
_BLOCK_BYTES: Final = 4_096
# What an unread piece costs beside its bytes.
_PIECE_BYTES: Final = 128


def split_lines(parts: Iterable[bytes], separator: bytes) -> Iterator[bytes]:
    """The lines of a body that arrives in parts."""
    rest = b""
    for part in parts:
        *lines, rest = (rest + part).split(separator)
        yield from lines
    if rest:
        yield rest


class Stream:
    """Fed by the connection's reader, read by the task. `encoding` is undone."""

    def __init__(self, encoding: str) -> None:
        self.timeout_s: float | None = None
        #: Has the connection read on (True), or not for now.
        self.on_flow: Callable[[bool], None] = lambda _: None
        #: Called once, when nothing more comes, or nobody reads any more: whether the body has come to its end.
        self.on_end: Callable[[bool], None] = lambda _: None
        #: Called once, by the reader that finds that the body cannot be read to its end.
        self.on_failure: Callable[[RequestFailure], None] | None = None
        self.failure: RequestFailure | None = None
        #: The greenlet that closed the client meanwhile. Any other that reads past the break is stopped with its user.
        self.closed_by: Any = None
        self.is_over = False
        self.life: StreamLife | None = None
        self._has_events = False
        self._raw_events: RawEvents | None = None
        self._encoding = encoding
        self._decoder: Decoder | None = None  # made by the task: an unknown encoding must not raise in the event loop
        self._pieces: Iterator[bytes] = iter(())  # what the decoder makes of the last bytes, as it is asked for
        self._plain = b""  # unpacked and not read
        self._unread: deque[tuple[bytes, int]] = deque()  # each with the time of its arrival
        self._unread_bytes = 0
        self.is_held = False
        self._is_left = False  # before its end
        self._heard_ns = self._read_ns = self._ended_ns = 0
        # For how long it has been held back, which the times of events leave out.
        self._held_ns = 0
        self._hub = get_hub()
        self._reader: Any = None  # the greenlet that waits
        self._timer: Any = None  # one for many waits

    @property
    def was_closed(self) -> bool:
        return self._is_left

    def follow(self, life: StreamLife, *, has_events: bool = False) -> None:
        """Record its progress from now on, and what came with its head."""
        self.life, self._has_events = life, has_events
        for _, arrived_ns in self._unread:
            life.progress(max(arrived_ns, life.last_ns))

    # -- the connection's side -------------------------------------------------------------------------------------

    def feed(self, data: bytes) -> None:
        if data:
            self.deliver(data, monotonic_ns(), may_switch=False)

    def deliver(self, data: bytes, now_ns: int, may_switch: bool = True) -> None:
        """As `feed`, but the task may go on at once, so the caller must be done with its own state."""
        self._heard_ns = now_ns
        self._unread.append((data, now_ns - self._held_ns))
        self._unread_bytes += len(data) + _PIECE_BYTES
        if self.life is not None:
            self.life.progress(now_ns)
        if self._unread_bytes > MAX_UNREAD_BYTES and not self.is_held:
            self.is_held = True
            self.on_flow(False)
        reader = self._reader
        if reader is not None:
            if may_switch and getcurrent() is self._hub:
                reader.switch()
            else:
                self._hub.loop.run_callback(self._wake)

    def end(self, failure: RequestFailure | None = None) -> None:
        """Nothing more comes."""
        if not self.is_over:
            self.failure, self._ended_ns = failure, monotonic_ns()
            self._finish(is_whole=failure is None)

    def _finish(self, *, is_whole: bool) -> None:
        self.is_over = True
        if self._timer is not None:
            self._timer.close()
        if self._reader is not None:
            self._hub.loop.run_callback(self._wake)
        self.on_end(is_whole)

    def _wake(self) -> None:
        if self._reader is not None:
            self._reader.switch()

    def _start_timer(self, delay_s: float) -> None:
        self._timer = self._hub.loop.timer(delay_s)
        self._timer.start(self._on_timer)

    def _on_timer(self) -> None:
        self._timer.close()
        self._timer = None
        if self._reader is not None and self.timeout_s is not None:
            left_s = self.timeout_s - (monotonic_ns() - self._heard_ns) / NS_PER_S
            if left_s > 0:
                self._start_timer(left_s)
            else:
                self.end(ReplyTimeout())

    # -- the task's side -------------------------------------------------------------------------------------------

    def read(self, size_bytes: int | None = None) -> bytes:
        """This many bytes, fewer only at the end; everything without a size. Raises RequestFailure."""
        missing = sys.maxsize if size_bytes is None or size_bytes < 0 else size_bytes
        found = []
        while missing and (piece := self.read1(missing)):
            found.append(piece)
            missing -= len(piece)
        return b"".join(found)

    def readline(self, sep: bytes = b"\r\n") -> bytes:
        """Up to and including `sep`, whose default is geventhttpclient's."""
        line = bytearray()
        while piece := self.read1():
            start = max(0, len(line) - len(sep))
            line += piece
            end = line.find(sep, start)
            if end >= 0:
                self._plain = bytes(line[end + len(sep) :]) + self._plain
                return bytes(line[: end + len(sep)])
        return bytes(line)

    def __iter__(self) -> Self:
        return self

    def __next__(self) -> bytes:
        piece = self.read1()
        if not piece:
            raise StopIteration
        return piece

    def read1(self, size_bytes: int = _BLOCK_BYTES) -> bytes:
        """At most this many bytes, as soon as there are any; b"" at the end. Raises RequestFailure."""
        if not (plain := self._plain):
            plain, arrived_ns = self.read_timed()
            if self._has_events and self.life is not None:
                self._raw_events = self._raw_events or RawEvents(self.life)
                self._raw_events.feed(plain, arrived_ns)
        self._plain = plain[size_bytes:]
        return plain[:size_bytes]

    def read_timed(self) -> tuple[bytes, int]:
        """The next bytes, and when they arrived; b"" at the end. Raises RequestFailure."""
        if self._plain:
            plain, self._plain = self._plain, b""
            return plain, self._read_ns
        try:
            while not (self._encoding and (plain := next(self._pieces, b""))):
                while not self._unread:
                    if self.is_over:
                        return self._read_end()
                    self._wait()
                data, self._read_ns = piece = self._unread.popleft()
                self._unread_bytes -= len(data) + _PIECE_BYTES
                if self._ended_ns and self.life is not None:
                    self.life.take_old(self._ended_ns)
                elif (self.is_held or self._held_ns) and self.life is not None:
                    self.life.take_queued()
                if self.is_held and self._unread_bytes <= MAX_UNREAD_BYTES // 2:
                    self._resume()
                if not self._encoding:
                    return piece
                self._decoder = self._decoder or decoder_of(self._encoding)
                self._pieces = iter((data,)) if self._decoder is None else pieces(self._decoder, data)
        except RequestFailure as failure:
            if self.closed_by not in (None, getcurrent()):
                if self.life is not None:
                    self.life.interrupt(GreenletExit())
                raise GreenletExit from None
            if self.closed_by is None and self.on_failure is not None:
                if self.life is not None:
                    self.life.cut(self._ended_ns)
                self._report(failure)
            raise
        return plain, self._read_ns

    def _wait(self) -> None:
        if self._reader is not None:
            raise ConcurrentObjectUseError("another greenlet is reading this response")
        if self._timer is None and self.timeout_s is not None:
            self._start_timer(self.timeout_s)
        self._reader, life = getcurrent(), self.life
        if life is not None:
            life.is_awaited = True
        try:
            pause_openly(self._reader, self._hub)
        except BaseException as error:
            if life is not None:
                life.interrupt(error)
            raise
        finally:
            self._reader = None
        if life is not None:
            life.is_awaited = False

    def _resume(self) -> None:
        now_ns = monotonic_ns()
        self._held_ns += now_ns - self._heard_ns
        self.is_held, self._heard_ns = False, now_ns
        if self.life is not None:
            self.life.listen(now_ns)
            self.life.held_ns = self._held_ns
        self.on_flow(True)

    def _read_end(self) -> tuple[bytes, int]:
        if self.failure is not None:
            raise self.failure
        if self._decoder is not None and not (self._is_left or self._decoder.is_whole):
            raise cut_off()
        if self.life is not None and not self._is_left:
            self.life.complete(self._ended_ns)
        return b"", 0

    def _report(self, failure: RequestFailure) -> None:
        on_failure, self.on_failure = self.on_failure, None
        if on_failure is not None:
            on_failure(failure)

    def reject(self, error: RemoteProtocolError) -> RequestFailure:
        """Fail the request because of what the body holds, and read no further. Returns the failure."""
        failure = BadEventStream(error.reason)
        if self.life is not None:
            self.life.fail()
        self._report(failure)
        self.close()
        return failure

    def close(self) -> None:
        """Nobody reads any more."""
        if self.life is not None:
            if self._ended_ns and self.failure is None:
                self.life.complete(self._ended_ns)
            else:
                self.life.leave()
        if not self.is_over:
            self._is_left = True
            self._finish(is_whole=False)

    release = close
