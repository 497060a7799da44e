"""Standard streams that cannot be written: a closed terminal, a pipe without a reader, a full disk.

Catching the error of a write is not enough. The text stays in the stream's buffer, Python fails to flush it at exit,
and replaces the exit code with 120.
"""

import contextlib
import io
import os
import sys
from typing import Any, Literal, TextIO


class _LossyFile(io.FileIO):
    def write(self, data: Any) -> int:
        try:
            written: int | None = super().write(data)  # None: a non-blocking pipe is full
        except OSError:
            written = None
        return memoryview(data).nbytes if written is None else written


def ignore_write_errors(*names: Literal["stdout", "stderr"]) -> None:
    """Replace these streams of `sys` with line-buffered ones that drop what cannot be written."""
    for name in names:
        stream = getattr(sys, name)
        if stream is None:  # the descriptor was closed when Python started
            setattr(sys, name, io.TextIOWrapper(io.FileIO(os.devnull, "w"), errors="replace"))
        elif stream is getattr(sys, f"__{name}__"):
            flush_or_drop(stream)
            file = io.BufferedWriter(_LossyFile(stream.fileno(), "w", closefd=False))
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
            stream.write(text)
        flush_or_drop(stream)
