"""Redacts the standard streams of a process: tracebacks, and what libraries and scripts print."""

import sys
from collections.abc import Iterable
from typing import Any, TextIO

from swarmproof.core.redaction.known import redact


class RedactedStream:
    """Each write is redacted by itself: nothing is held back, so nothing is lost when the process is killed."""

    def __init__(self, stream: TextIO) -> None:
        self._stream = stream

    def write(self, text: str) -> int:
        # click writes b"" to find out whether a stream is binary, and expects the stream's own error.
        self._stream.write(redact(text) if isinstance(text, str) else text)
        return len(text)

    def writelines(self, lines: Iterable[str]) -> None:
        self.write("".join(lines))

    def __getattr__(self, name: str) -> Any:
        return getattr(self._stream, name)


def redact_writes(*names: str) -> None:
    """Redact these streams of `sys`. Idempotent."""
    for name in names:
        stream = getattr(sys, name)
        if stream is not None and not isinstance(stream, RedactedStream):
            setattr(sys, name, RedactedStream(stream))
