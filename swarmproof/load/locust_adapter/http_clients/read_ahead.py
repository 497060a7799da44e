"""Reads the body of a stock client in a greenlet of its own, so that events are timed by their arrival."""

import zlib
from collections.abc import Callable, Iterator
from time import monotonic_ns
from typing import Any, Final

import gevent
from gevent.queue import Queue
from geventhttpclient.response import HTTPConnectionClosed

from swarmproof.load.tracking.stream_life import StreamLife
from swarmproof.protocols.errors import RemoteProtocolError

#: Up to 4 MiB wait for the script. Then the server is held up, as by any slow client.
_PIECE_BYTES: Final = 4_096
_MAX_PIECES: Final = 1_024


class ReadAhead:
    """An `EventSource`. `on_cut` and `on_reject` fail the request; they are called in the script's greenlet."""

    def __init__(
        self,
        body: Any,
        life: StreamLife | None,
        on_cut: Callable[[Exception], None],
        on_reject: Callable[[RemoteProtocolError], None],
    ) -> None:
        self.life = life
        self.timeout_s: float | None = None
        self._body, self._on_cut, self._on_reject = body, on_cut, on_reject
        self._queue: Queue[tuple[bytes | Exception, int]] = Queue(_MAX_PIECES)
        self._ended_ns = self._cut_ns = 0
        self._reader = gevent.spawn(self._read_all)

    @property
    def was_closed(self) -> bool:
        return not self._ended_ns

    def _read_all(self) -> None:
        body, life, held_ns = self._body, self.life, 0
        if life is not None:
            life.listen(monotonic_ns())
        try:
            for piece in _decoded(body) if hasattr(body, "feed") else _pieces_of_urllib3(body):
                now_ns, is_held = monotonic_ns(), self._queue.full()
                if life is not None:
                    life.progress(now_ns)
                self._queue.put((piece, now_ns - held_ns))
                if is_held and life is not None:
                    life.listen(monotonic_ns())
                    life.held_ns = held_ns = held_ns + monotonic_ns() - now_ns
        except Exception as error:
            self._cut_ns = monotonic_ns()
            self._queue.put((error, 0))
        else:
            self._ended_ns = monotonic_ns()
            self._queue.put((b"", 0))

    def read_timed(self) -> tuple[bytes, int]:
        life = self.life
        if life is not None:
            life.is_awaited = True
        try:
            piece, arrived_ns = self._queue.get()
        except BaseException as error:
            if life is not None:
                life.interrupt(error)
            raise
        if life is not None:
            life.is_awaited = False
        if isinstance(piece, Exception):
            self._on_cut(piece)
            raise piece
        if piece and life is not None and (ended_ns := self._ended_ns or self._cut_ns):
            life.take_old(ended_ns)
        elif piece and life is not None and life.held_ns:
            life.take_queued()
        return piece, arrived_ns

    def reject(self, error: RemoteProtocolError) -> Exception:
        self._on_reject(error)
        return error

    def stop(self) -> None:
        """End the reading. The script reaches the end after what has been read."""
        if not self._reader.dead and gevent.getcurrent() is not self._reader:
            self._reader.kill(block=gevent.getcurrent() is not gevent.get_hub())
            if self._queue.full():
                self._queue.get_nowait()
            self._queue.put_nowait((b"", 0))

    def close(self) -> None:
        """End the stream's life, and close the connection unless the body has ended."""
        if self.life is not None and self._ended_ns:
            self.life.complete(self._ended_ns)
        elif self.life is not None:
            self.life.leave()
        self.stop()
        if self._reader.dead:  # otherwise this is the event loop, and the body closes when it is collected
            if hasattr(self._body, "feed"):
                self._body.release()
            elif not self._ended_ns:
                self._body.close()
                self._body.release_conn()


def _pieces_of_urllib3(body: Any) -> Iterator[bytes]:
    read, size_bytes = (body.read1, _PIECE_BYTES) if hasattr(body, "read1") else (body.read, 1)  # before version 2.2
    while piece := read(size_bytes, decode_content=True):
        yield piece


def _pieces_of_geventhttpclient(body: Any) -> Iterator[bytes]:
    """Its `read` waits until it has as much as was asked for."""
    while body._body_buffer or not body.message_complete:
        if body._body_buffer:
            yield body.read(min(len(body._body_buffer), _PIECE_BYTES))
            continue
        data = b"" if body._sock is None else body._sock.recv(_PIECE_BYTES)
        body.feed(data)
        if body.message_complete:
            body.release()  # since version 2.7, `feed` does not return the connection to its pool
        elif not data:
            raise HTTPConnectionClosed("connection closed before the end of the body")


def _decoded(body: Any) -> Iterator[bytes]:
    """geventhttpclient does not decompress a streamed body."""
    encoding = str(body.get("content-encoding", "identity")).lower()
    if encoding == "identity":
        yield from _pieces_of_geventhttpclient(body)
        return
    if encoding not in ("gzip", "deflate"):
        raise RemoteProtocolError(f"Locust's FastHttpUser cannot read events with the encoding {encoding[:20]}")
    decoder = zlib.decompressobj(zlib.MAX_WBITS | 32)  # with the header of gzip or of zlib
    for data in _pieces_of_geventhttpclient(body):
        rest = data
        while piece := decoder.decompress(rest, _PIECE_BYTES):
            yield piece
            rest = decoder.unconsumed_tail
        if decoder.unused_data.strip():
            raise RemoteProtocolError("data follows the end of the compressed body")
    if not decoder.eof:
        raise HTTPConnectionClosed("the body ends in the middle of its compressed data")
