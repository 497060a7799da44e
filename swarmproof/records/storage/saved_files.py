"""Files as people save them: compressed, in the UTF-16 of a Windows shell, with a byte order mark. Read as UTF-8.

>>> with opened_as_utf8(Path("history.jsonl.gz")) as file:  # doctest: +SKIP
...     first_line = file.readline()
"""

import codecs
import gzip
import io
import zlib
from collections.abc import Callable
from pathlib import Path
from typing import BinaryIO, Final, cast

#: How much is converted at a time.
_CHUNK_BYTES: Final = 1 << 16

#: A longer run of blanks and empty lines is not layout.
MAX_BLANK_BYTES: Final = 1 << 18
#: Histories compress 10 to 40 times. An archive beyond both of these limits is refused before it is parsed.
MAX_RATIO: Final = 100
MAX_INFLATED_BYTES: Final = 1 << 26

_GZIP: Final = b"\x1f\x8b"
#: Other compressed files: how each begins, and what unpacks it.
_PACKED: Final = (
    (b"\x28\xb5\x2f\xfd", "zstd -d"),
    (b"PK\x03\x04", "unzip"),
    (b"BZh", "bunzip2"),
    (b"\xfd7zXZ\x00", "unxz"),
)
#: Text without a byte order mark whose first two characters are ASCII.
_WIDE: Final = (("utf-16-le", (1, 3)), ("utf-16-be", (0, 2)))


class UnreadableFileError(OSError):
    """A file whose bytes are no text; ``strerror`` says why, and what to do."""

    def __init__(self, reason: str) -> None:
        super().__init__(None, reason)
        self.strerror = reason


class _Converted(io.RawIOBase):
    """A stream made of what a function gives, chunk after chunk, until it gives None."""

    def __init__(self, convert: Callable[[], bytes | None], source: BinaryIO) -> None:
        self._convert = convert
        self._source = source
        self._rest = b""

    def readable(self) -> bool:
        return True

    def readinto(self, buffer: memoryview) -> int:  # type: ignore[override]
        while not self._rest:
            chunk = self._convert()
            if chunk is None:
                return 0
            self._rest = chunk
        count = min(len(buffer), len(self._rest))
        buffer[:count] = self._rest[:count]
        self._rest = self._rest[count:]
        return count

    def close(self) -> None:
        self._source.close()
        super().close()


def opened_as_utf8(path: Path) -> BinaryIO:
    """The file's text as a stream of UTF-8 with LF line ends, whatever it was saved as.

    Errors: OSError, also while reading (a cut-off archive); UnreadableFileError for what cannot be converted.
    """
    file: io.BufferedReader = path.open("rb")
    try:
        start = _start(file)
        if start.startswith(_GZIP):
            _check_ratio(file, path)
            file = io.BufferedReader(_Converted(_unpacking(file), cast(BinaryIO, file)), _CHUNK_BYTES)
            start = _start(file)
        for magic, command in _PACKED:
            if start.startswith(magic):
                raise UnreadableFileError(f"it is compressed; unpack it first: {command} {path.name}")
        if start.startswith(codecs.BOM_UTF8):
            file.read(len(codecs.BOM_UTF8))
        elif encoding := _wide(start):
            file = io.BufferedReader(_Converted(_decoding(file, encoding), cast(BinaryIO, file)), _CHUNK_BYTES)
    except BaseException:
        file.close()
        raise
    return cast(BinaryIO, io.BufferedReader(_Converted(_with_line_feeds(file), cast(BinaryIO, file)), _CHUNK_BYTES))


def _check_ratio(file: BinaryIO, path: Path) -> None:
    """Unpacks only while the ratio is suspicious: a few megabytes of an ordinary file."""
    if not file.seekable():
        return
    unpack, size_bytes = _unpacking(file), 0
    while (file.tell() - 4 * _CHUNK_BYTES) * MAX_RATIO < size_bytes and (chunk := unpack()):
        size_bytes += len(chunk)
        if size_bytes > max(MAX_INFLATED_BYTES, file.tell() * MAX_RATIO):
            raise UnreadableFileError(
                f"it unpacks to more than {MAX_INFLATED_BYTES >> 20} MiB at a ratio above {MAX_RATIO} to 1; "
                f"if it really is a history, unpack it first: gunzip {path.name}"
            )
    file.seek(0)


def _with_line_feeds(file: io.BufferedReader) -> Callable[[], bytes | None]:
    blank_bytes = 0

    def convert() -> bytes | None:
        nonlocal blank_bytes
        chunk = file.read(_CHUNK_BYTES)
        blank_bytes = blank_bytes + len(chunk) if chunk.isspace() else 0
        if blank_bytes > MAX_BLANK_BYTES:
            raise UnreadableFileError(
                f"it has more than {MAX_BLANK_BYTES >> 10} KiB of white space in a row: remove it"
            )
        if b"\r" in chunk:
            if chunk.endswith(b"\r") and file.peek(1).startswith(b"\n"):
                chunk += file.read(1)
            chunk = chunk.replace(b"\r\n", b"\n").replace(b"\r", b"\n")
        return chunk or None

    return convert


def _start(file: io.BufferedReader) -> bytes:
    """The first bytes, which are read again afterwards."""
    return file.peek(8)[:8]


def _wide(start: bytes) -> str | None:
    if start.startswith((codecs.BOM_UTF16_LE, codecs.BOM_UTF16_BE)):
        return "utf-16"
    for encoding, zeros in _WIDE:
        if len(start) >= 4 and all((start[place] == 0) == (place in zeros) for place in range(4)):
            return encoding
    return None


def _unpacking(file: BinaryIO) -> Callable[[], bytes | None]:
    unpacked = gzip.GzipFile(fileobj=file)

    def convert() -> bytes | None:
        try:
            return unpacked.read(_CHUNK_BYTES) or None
        except (EOFError, zlib.error, gzip.BadGzipFile) as error:
            raise UnreadableFileError(f"the compressed file is damaged or truncated: {error}") from error

    return convert


def _decoding(file: BinaryIO, encoding: str) -> Callable[[], bytes | None]:
    decoder = codecs.getincrementaldecoder(encoding)()

    def convert() -> bytes | None:
        data = file.read(_CHUNK_BYTES)
        try:
            return (
                decoder.decode(data, final=not data).encode()
                if data
                else decoder.decode(b"", final=True).encode() or None
            )
        except UnicodeError as error:
            raise UnreadableFileError(f"it is not a text file: {error}") from error

    return convert
