"""Unbuffered file access that also works on Windows, where Locust's processes may run without a supervisor."""

import os
import zlib
from pathlib import Path
from typing import Final

_CHUNK_BYTES: Final = 1 << 20


def open_for_appending(path: Path) -> int:
    """A descriptor for `os.write`. Without O_BINARY, Windows would write each byte 10 as 13, 10."""
    return os.open(path, os.O_WRONLY | os.O_CREAT | os.O_APPEND | getattr(os, "O_BINARY", 0), 0o644)


def read_at(descriptor: int, size_bytes: int, offset: int) -> bytes:
    """As `os.pread`, which forked processes need: they share the file's position. Windows has neither."""
    if hasattr(os, "pread"):
        return os.pread(descriptor, size_bytes, offset)
    os.lseek(descriptor, offset, os.SEEK_SET)
    return os.read(descriptor, size_bytes)


def write_at(descriptor: int, data: bytes, offset: int) -> int:
    """As `os.pwrite`."""
    if hasattr(os, "pwrite"):
        return os.pwrite(descriptor, data, offset)
    os.lseek(descriptor, offset, os.SEEK_SET)
    return os.write(descriptor, data)


def checksum_of(path: Path, size_bytes: int) -> tuple[int, int]:
    """Return how many of its first `size_bytes` a file has, and their CRC-32."""
    crc32 = done_bytes = 0
    with path.open("rb", buffering=0) as file:
        while chunk := file.read(min(_CHUNK_BYTES, size_bytes - done_bytes)):
            crc32, done_bytes = zlib.crc32(chunk, crc32), done_bytes + len(chunk)
    return done_bytes, crc32
