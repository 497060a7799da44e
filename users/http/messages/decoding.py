"""Compressed bodies: gzip, deflate, brotli, zstd; whole ones, and in pieces while they come."""

import zlib
from collections.abc import Iterator
from compression import zstd
from itertools import chain
from typing import Any, Final, Protocol

import brotli

from swarmproof.users.http.failures import TooLarge, Undecodable

# A few bytes may be compressed from gigabytes of zeros: so many are unpacked at a time.
_STEP_BYTES: Final = 1_048_576
# Up to this compressed size a gzip body is first tried in one call; beyond it the decoder's overhead does not matter.
_SMALL_BYTES: Final = 16_384
_GZIP_BITS: Final = 16 + zlib.MAX_WBITS
# The first two bytes of a member, by format. Bare deflate has none.
_MEMBER_STARTS: Final = {_GZIP_BITS: (b"\x1f\x8b",), zlib.MAX_WBITS: (b"x\x01", b"x\x5e", b"x\x9c", b"x\xda")}


class Decoder(Protocol):
    """Takes what came, gives what it means."""

    def feed(self, data: bytes) -> bytes:
        """The next bytes of the plain body, not many more than _STEP_BYTES; b"" takes on with what is left of `data`.

        Raises Undecodable.
        """
        ...

    @property
    def is_whole(self) -> bool:
        """Whether the body may end here."""
        ...


class _Zlib:
    """Several members in a row are one body. Other bytes after a complete member are ignored, as in Locust."""

    def __init__(self, window_bits: int) -> None:
        self._unpacker = zlib.decompressobj(window_bits)
        self._window_bits = window_bits
        self._rest = b""  # received, but not yet unpacked
        self._ignores_rest = False

    def feed(self, data: bytes) -> bytes:
        if self._ignores_rest:
            return b""
        self._rest += data
        while not self._unpacker.eof or self._begin_member():
            unpacker = self._unpacker
            piece = unpacker.decompress(self._rest, _STEP_BYTES)
            self._rest = unpacker.unused_data if unpacker.eof else unpacker.unconsumed_tail
            if piece or not unpacker.eof:
                return piece
        return b""

    def _begin_member(self) -> bool:
        """Whether another member follows; if so, it is unpacked next."""
        self._rest = self._rest.lstrip(b"\0")  # padding
        if len(self._rest) < 2:
            return False
        if self._rest[:2] not in _MEMBER_STARTS.get(self._window_bits, ()):
            self._rest, self._ignores_rest = b"", True
            return False
        self._unpacker = zlib.decompressobj(self._window_bits)
        return True

    @property
    def is_whole(self) -> bool:
        return self._unpacker.eof


class _Deflate:
    """zlib's format by the standard, bare deflate from some servers: the first byte tells."""

    def __init__(self) -> None:
        self._zlib: _Zlib | None = None

    def feed(self, data: bytes) -> bytes:
        if self._zlib is None:
            if not data:
                return b""
            self._zlib = _Zlib(zlib.MAX_WBITS if data[0] & 0x0F == 8 else -zlib.MAX_WBITS)
        return self._zlib.feed(data)

    @property
    def is_whole(self) -> bool:
        return self._zlib is not None and self._zlib.is_whole


class _Brotli:
    def __init__(self) -> None:
        self._unpacker = brotli.Decompressor()

    def feed(self, data: bytes) -> bytes:
        piece: bytes = self._unpacker.process(data, output_buffer_limit=_STEP_BYTES)
        return piece

    @property
    def is_whole(self) -> bool:
        return bool(self._unpacker.is_finished())


class _Zstd:
    def __init__(self) -> None:
        self._unpacker: Any = zstd.ZstdDecompressor()

    def feed(self, data: bytes) -> bytes:
        if self._unpacker.eof:
            data = self._unpacker.unused_data + data
            if not data:
                return b""
            self._unpacker = zstd.ZstdDecompressor()
        piece: bytes = self._unpacker.decompress(data, _STEP_BYTES)
        return piece

    @property
    def is_whole(self) -> bool:
        return bool(self._unpacker.eof)


class _Several:
    """One upon the other: `Content-Encoding: gzip, br` was packed by gzip first."""

    def __init__(self, encodings: list[str]) -> None:
        self._decoders = [decoder_of(encoding) for encoding in reversed(encodings)]
        self._pieces: Iterator[bytes] = iter(())

    def feed(self, data: bytes) -> bytes:
        if data:
            found: Iterator[bytes] = iter((data,))
            for decoder in self._decoders:
                found = _unpacked(decoder, found)
            self._pieces = chain(self._pieces, found)
        return next(self._pieces, b"")

    @property
    def is_whole(self) -> bool:
        return all(decoder.is_whole for decoder in self._decoders)


def decoder_of(encoding: str) -> Decoder:
    """For the value of a Content-Encoding header. Raises Undecodable for what nobody here can unpack."""
    names = [name.strip() for name in encoding.lower().split(",") if name.strip() not in ("", "identity")]
    if len(names) > 1:
        return _Several(names)
    match names:
        case ["gzip" | "x-gzip"]:
            return _Zlib(_GZIP_BITS)
        case ["deflate"]:
            return _Deflate()
        case ["br"]:
            return _Brotli()
        case ["zstd"]:
            return _Zstd()
    raise Undecodable(f"the body's Content-Encoding is not gzip, deflate, br or zstd: {encoding[:40]!r}")


def _unpacked(decoder: Decoder, packed: Iterator[bytes]) -> Iterator[bytes]:
    for data in packed:
        yield from pieces(decoder, data)


def pieces(decoder: Decoder, data: bytes) -> Iterator[bytes]:
    """What `data` brings, piece by piece. Raises Undecodable."""
    try:
        piece = decoder.feed(data)
        while piece:
            yield piece
            piece = decoder.feed(b"")
    except zlib.error, brotli.error, zstd.ZstdError, EOFError:
        raise Undecodable("the body is not compressed as its Content-Encoding says") from None


def decode(body: bytes, encoding: str, most_bytes: int) -> bytes:
    """The whole plain body. Raises Undecodable, TooLarge."""
    if encoding == "gzip" and len(body) <= _SMALL_BYTES:
        unpacker = zlib.decompressobj(_GZIP_BITS)
        try:
            plain = unpacker.decompress(body, _STEP_BYTES)
            if unpacker.eof and not unpacker.unused_data and len(plain) <= most_bytes:
                return plain
        except zlib.error:
            pass  # reported below
    found: list[bytes] = []
    size_bytes = 0
    if body:
        decoder = decoder_of(encoding)
        for piece in pieces(decoder, body):
            found.append(piece)
            size_bytes += len(piece)
            if size_bytes > most_bytes:
                raise too_large(most_bytes)
        if not decoder.is_whole:
            raise cut_off()
    return found[0] if len(found) == 1 else b"".join(found)


def cut_off() -> Undecodable:
    return Undecodable("the body ends in the middle of its compressed data")


def too_large(most_bytes: int) -> TooLarge:
    return TooLarge(
        f"the response's body is longer than {most_bytes:,} bytes: raise max_body_bytes of the user class, "
        "or read it with stream=True"
    )
