"""Chunked bodies.

Ordinary chunks are skipped by their size, so their bytes are neither scanned nor copied. At anything else (extensions,
trailers, errors, a size line split between reads) llhttp (`httptools`) takes over for the rest of the body.
"""

import re
from functools import partial
from types import SimpleNamespace
from typing import Any, Final

from httptools import HttpParserError, HttpResponseParser

from swarmproof.protocols.errors import RemoteProtocolError

Piece = bytes | memoryview

_HEAD: Final = b"HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n"
_END: Final = b"\r\n\r\n"
_LAST: Final = b"\r\n0\r\n\r\n"
# The size line of a chunk with data, or the end of a body without trailers.
_SIZE: Final = re.compile(rb"0{0,8}+([1-9A-Fa-f][0-9A-Fa-f]{0,7}+)\r\n|0\r\n\r\n").match
# Smaller chunks are cheaper to copy than to refer to, and llhttp is faster when there are many of them.
_SMALL_BYTES: Final = 1_024
_MAX_SMALL: Final = 8


def only_chunk(data: bytes, start: int) -> bytes | None:
    """The body if `data`, from `start` on, is exactly one chunk and the end of the body."""
    if data.endswith(_LAST) and (line := _SIZE(data, start)) and line[1]:
        start, end = line.end(), len(data) - len(_LAST)
        if int(line[1], 16) == end - start:
            return data[start:end]
    return None


class ChunkedBody:
    """One body. `size_bytes`: how much of it has been read."""

    __slots__ = ("_in_chunk", "_llhttp", "_missing", "_small", "is_complete", "size_bytes")

    def __init__(self) -> None:
        self.is_complete = False
        self.size_bytes = 0
        self._in_chunk = False  # between a size line and the CRLF after its data
        self._missing = 0
        self._small = 0
        self._llhttp: _Llhttp | None = None

    def feed(self, data: bytes, pieces: list[Piece]) -> bytes:
        """Append the body bytes in `data` to `pieces`; return what follows the body. Raises RemoteProtocolError."""
        if self._llhttp is None:
            data = data[self._read_ordinary(data, pieces) :]
            if self.is_complete or not data:
                return data
            self._llhttp = _Llhttp(after_data=self._in_chunk)
        piece, rest = self._llhttp.feed(data)
        if piece:
            pieces.append(piece)
            self.size_bytes += len(piece)
        self.is_complete = bool(self._llhttp.ended)
        return rest

    def whole_chunks(self, data: bytes) -> bytes | None:
        """The bytes in `data` if it is nothing but whole chunks, none the last. They are not added to `size_bytes`."""
        if self._in_chunk or self._llhttp is not None:
            return None
        size, _, rest = data.partition(b"\r\n")
        if len(rest) > 2 and size == b"%x" % (len(rest) - 2) and rest.endswith(b"\r\n"):
            return rest[:-2]
        at, pieces = 0, []
        while (line := _SIZE(data, at)) and line[1]:
            start = line.end()
            at = start + int(line[1], 16) + 2
            if data[at - 2 : at] != b"\r\n":
                break
            pieces.append(data[start : at - 2])
            if at == len(data):
                return b"".join(pieces)
        return None

    def _read_ordinary(self, data: bytes, pieces: list[Piece]) -> int:
        """Returns the number of bytes consumed."""
        at, missing = 0, self._missing
        while at < len(data):
            if missing:
                is_small = missing < _SMALL_BYTES or len(data) < _SMALL_BYTES
                piece = (data if is_small else memoryview(data))[at : at + missing]
                pieces.append(piece)
                taken = len(piece)
                self.size_bytes += taken
                at += taken
                missing -= taken
            if self._in_chunk:
                if data[at : at + 2] != b"\r\n":
                    break
                at += 2
                self._in_chunk = False
            line = _SIZE(data, at)
            if line is None or self._small > _MAX_SMALL:
                break
            at, digits = line.end(), line[1]
            if digits is None:
                self.is_complete = True
                break
            missing = int(digits, 16)
            self._in_chunk = True
            if missing < _SMALL_BYTES:
                self._small += 1
        self._missing = missing
        return at


class _Llhttp:
    """The rest of a body, from a size line or from the end of a chunk's data.

    llhttp does not report where a message ends. Every body ends with an empty line, so it is fed up to one at a time.
    """

    def __init__(self, *, after_data: bool) -> None:
        self.ended: list[None] = []  # a list, because a bound method as the callback would be a reference cycle
        self._pieces: list[bytes] = []
        self._before = b""  # the last bytes that it was given: an empty line may begin there
        calls: Any = SimpleNamespace(on_body=self._pieces.append, on_message_complete=partial(self.ended.append, None))
        self._parser = HttpResponseParser(calls)
        self._parser.feed_data(_HEAD + b"1\r\nx" if after_data else _HEAD)
        self._pieces.clear()

    def feed(self, data: bytes) -> tuple[bytes, bytes]:
        """What `data` adds to the body, and what follows its end."""
        seen, offset = self._before + data, len(self._before)
        fed, found = 0, -1
        try:
            while fed < len(data) and not self.ended:
                found = seen.find(_END, found + 1)
                cut = len(data) if found < 0 else found + len(_END) - offset
                self._parser.feed_data(data[fed:cut])
                fed = cut
        except HttpParserError as error:
            raise RemoteProtocolError("its chunks cannot be read", str(error)) from None
        self._before = seen[-len(_END) + 1 :]
        body = b"".join(self._pieces)
        self._pieces.clear()
        return body, data[fed:]
