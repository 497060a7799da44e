"""Unbuffered file access that also works on Windows, where Locust's processes may run without a supervisor."""

import os
from pathlib import Path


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
