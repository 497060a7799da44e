"""Standard streams that cannot be written: a closed terminal, a pipe without a reader, a full disk.

Catching the error of a write is not enough. The text stays in the stream's buffer, Python fails to flush it at exit,
and replaces the exit code with 120.
"""

import contextlib
import io
import os
import sys
from typing import Any, Literal, TextIO

from swarmproof.core.portable.text import encodable


class _LossyFile(io.RawIOBase):
    def __init__(self, descriptor: int) -> None:
        # Unlike FileIO, `open` knows that a console of Windows takes UTF-16.
        self._file = open(descriptor, "wb", buffering=0, closefd=False)  # noqa: SIM115
        self.name = descriptor

    def fileno(self) -> int:
        return self._file.fileno()

    def isatty(self) -> bool:
        return self._file.isatty()

    def writable(self) -> bool:
        return True

    def write(self, data: Any) -> int:
        try:
            written: int | None = self._file.write(data)  # None: a non-blocking pipe is full
        except OSError:
            written = None
        return memoryview(data).nbytes if written is None else written


def ignore_write_errors(*names: Literal["stdout", "stderr"]) -> None:
    """Replace these streams of `sys` with line-buffered ones that drop what cannot be written."""
    for name in names:
        stream = getattr(sys, name)
        if stream is None:  # the descriptor was closed when Python started
            setattr(sys, name, io.TextIOWrapper(io.FileIO(os.devnull, "w"), "utf-8", errors="replace"))
        elif stream is getattr(sys, f"__{name}__"):
            flush_or_drop(stream)
            file = io.BufferedWriter(_LossyFile(stream.fileno()))
            setattr(sys, name, io.TextIOWrapper(file, stream.encoding, stream.errors, line_buffering=True))


def flush_or_drop(stream: TextIO | None) -> None:
    """Empty the buffer of a stream, even if it cannot be written."""
    if stream is None:
        return
    try:
        stream.flush()
    except ValueError:
        pass  # it is closed
    except OSError:
        descriptor = stream.fileno()
        with io.FileIO(os.dup(descriptor), "w") as original, io.FileIO(os.devnull, "w") as null:
            os.dup2(null.fileno(), descriptor)
            try:
                stream.flush()
            finally:
                os.dup2(original.fileno(), descriptor)


def write_or_drop(stream: TextIO | None, text: str) -> None:
    """Write and flush, ignoring errors. For code that may run in another program, such as plain Locust."""
    if stream is not None:
        with contextlib.suppress(OSError, ValueError):
            stream.write(encodable(text, stream))
        flush_or_drop(stream)
