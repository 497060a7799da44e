"""Opens a history, which may be compressed with gzip, as a stream of UTF-8.

>>> with opened_as_utf8(Path("history.jsonl.gz")) as file:  # doctest: +SKIP
...     first_line = file.readline()
"""

import gzip
import io
import zlib
from collections.abc import Buffer, Generator, Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import BinaryIO, Final

from swarmproof.core.text_files import open_text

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


class UnreadableFileError(OSError):
    """A file is damaged or beyond a limit; `strerror` says why, and what to do."""

    def __init__(self, reason: str) -> None:
        super().__init__(None, reason)
        self.strerror = reason


class _ChunkStream(io.RawIOBase):
    """The chunks of a generator as a stream. It takes the first at once, so a file that cannot be opened fails here."""

    def __init__(self, chunks: Generator[bytes]) -> None:
        self._chunks = chunks
        self._rest = memoryview(next(chunks, b""))

    def readable(self) -> bool:
        return True

    def readinto(self, buffer: Buffer) -> int:
        self._rest = self._rest or memoryview(next(self._chunks, b""))
        target = memoryview(buffer)
        count = min(len(target), len(self._rest))
        target[:count], self._rest = self._rest[:count], self._rest[count:]
        return count

    def close(self) -> None:
        self._chunks.close()
        super().close()


def opened_as_utf8(path: Path) -> BinaryIO:
    """Return the file's text as UTF-8 with LF line ends. Raises OSError, also while reading."""
    return io.BufferedReader(_ChunkStream(_utf8_chunks(path)), _CHUNK_BYTES)


def _utf8_chunks(path: Path) -> Generator[bytes]:
    blank_bytes = 0
    try:
        with open_text(path, opener=_unpacked) as file:
            while chunk := file.read(_CHUNK_BYTES).encode():
                blank_bytes = blank_bytes + len(chunk) if chunk.isspace() else 0
                if blank_bytes > MAX_BLANK_BYTES:
                    raise UnreadableFileError(
                        f"it has more than {MAX_BLANK_BYTES >> 10} KiB of white space in a row: remove it"
                    )
                yield chunk
    except (EOFError, zlib.error, gzip.BadGzipFile) as error:
        raise UnreadableFileError(f"the compressed file is damaged or truncated: {error}") from error


@contextmanager
def _unpacked(path: Path, _mode: str) -> Iterator[io.BufferedIOBase]:
    with path.open("rb") as file:
        start = file.peek(8)
        for magic, command in _PACKED:
            if start.startswith(magic):
                raise UnreadableFileError(f"it is compressed; unpack it first: {command} {path.name}")
        if not start.startswith(_GZIP):
            yield file
            return
        if file.seekable():
            _check_ratio(file, path)
            file.seek(0)
        with gzip.open(file) as unpacked:
            yield unpacked


def _check_ratio(file: BinaryIO, path: Path) -> None:
    """Unpacks only while the ratio is suspicious: a few megabytes of an ordinary file."""
    size_bytes = 0
    with gzip.open(file) as unpacked:
        while (file.tell() - 4 * _CHUNK_BYTES) * MAX_RATIO < size_bytes and (chunk := unpacked.read(_CHUNK_BYTES)):
            size_bytes += len(chunk)
            if size_bytes > max(MAX_INFLATED_BYTES, file.tell() * MAX_RATIO):
                raise UnreadableFileError(
                    f"it unpacks to more than {MAX_INFLATED_BYTES >> 20} MiB at a ratio above {MAX_RATIO} to 1; "
                    f"if it really is a history, unpack it first: gunzip {path.name}"
                )
