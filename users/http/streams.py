"""The body of a response that is read while it comes (`stream=True`).

What the task does not read yet waits here; when that is much, the connection reads no more until some of it is gone:
the server is held up then, as by any slow client, and memory stays flat.
"""

import sys
from collections import deque
from collections.abc import Callable, Iterable, Iterator
from typing import Any, Final, Self

from gevent import GreenletExit, getcurrent
from gevent.event import Event

from swarmproof.load.recording.failures import ReplyTimeout, RequestFailure
from swarmproof.locust_adapter._hidden_failures import note_data
from swarmproof.users.http.decoding import Decoder, cut_off, decoder_of, pieces

# Unread bytes above which nothing more is taken from the socket.
MAX_UNREAD_BYTES: Final = 1_048_576
_BLOCK_BYTES: Final = 4_096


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
        self._encoding = encoding
        self._decoder: Decoder | None = None  # made by the task: an unknown encoding must not raise in the event loop
        self._pieces: Iterator[bytes] = iter(())  # what the decoder makes of the last bytes, as it is asked for
        self._plain = b""  # unpacked and not read
        self._unread: deque[bytes] = deque()
        self._unread_bytes = 0
        self._is_held = False
        self._has_begun = False  # some of it was read
        self._is_left = False  # before its end
        self._came = Event()

    # -- the connection's side -------------------------------------------------------------------------------------

    def feed(self, data: bytes) -> None:
        if data:
            self._unread.append(data)
            self._unread_bytes += len(data)
            self._came.set()
            if self._unread_bytes > MAX_UNREAD_BYTES and not self._is_held:
                self._is_held = True
                self.on_flow(False)

    def end(self, failure: RequestFailure | None = None) -> None:
        """Nothing more comes."""
        if not self.is_over:
            self.is_over = True
            self.failure = failure
            self._came.set()
            self.on_end(failure is None)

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
        try:
            return self._read1(size_bytes)
        except RequestFailure as failure:
            if self.closed_by not in (None, getcurrent()):
                raise GreenletExit from None
            on_failure, self.on_failure = self.on_failure, None
            if on_failure is not None and self.closed_by is None:
                on_failure(failure)
            raise

    def _read1(self, size_bytes: int) -> bytes:
        while not self._plain:
            self._plain = next(self._pieces, b"")
            if not self._plain:
                data = self._next()
                if not data:
                    return b""
                note_data()
                if self._encoding and self._decoder is None:
                    self._decoder = decoder_of(self._encoding)
                self._pieces = iter((data,)) if self._decoder is None else pieces(self._decoder, data)
        plain, self._plain = self._plain[:size_bytes], self._plain[size_bytes:]
        return plain

    def _next(self) -> bytes:
        """The next bytes as they came."""
        while not self._unread:
            if self.is_over:
                if self.failure is not None:
                    raise self.failure
                if self._decoder is not None and self._has_begun and not (self._is_left or self._decoder.is_whole):
                    raise cut_off()
                return b""
            self._came.clear()
            if not self._came.wait(self.timeout_s):
                self.end(ReplyTimeout())
        self._has_begun = True
        piece = self._unread.popleft()
        self._unread_bytes -= len(piece)
        if self._is_held and self._unread_bytes <= MAX_UNREAD_BYTES // 2:
            self._is_held = False
            self.on_flow(True)
        return piece

    def close(self) -> None:
        """Nobody reads any more."""
        if not self.is_over:
            self.is_over = self._is_left = True
            self.on_end(False)

    release = close
