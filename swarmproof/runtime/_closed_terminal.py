"""Drops what is written to a terminal that has been closed.

Such a write fails, before SIGHUP arrives or during the cleanup that follows it. The error would replace the exit code,
and keep results from being written.
"""

import errno
import io
import sys
from typing import Any


class _Terminal(io.FileIO):
    def write(self, data: Any) -> int:
        try:
            return super().write(data)
        except OSError as error:
            if error.errno not in (errno.EIO, errno.ENXIO):
                raise
            return memoryview(data).nbytes


def tolerate_closed_terminal() -> None:
    """Replace those of `sys.stdout` and `sys.stderr` that are terminals."""
    for name in ("stdout", "stderr"):
        stream = getattr(sys, name)
        if isinstance(stream, io.TextIOWrapper) and stream.isatty():
            stream.flush()
            terminal = io.BufferedWriter(_Terminal(stream.fileno(), "w", closefd=False))
            setattr(sys, name, io.TextIOWrapper(terminal, stream.encoding, stream.errors, line_buffering=True))
