"""Copies a container's output into its log, without secrets."""

from collections import defaultdict
from collections.abc import Iterable
from contextlib import suppress
from pathlib import Path
from typing import Final

from swarmproof.core.redaction import redact

_MAX_LINE_BYTES: Final = 1024 * 1024


def copy_redacted(chunks: Iterable[tuple[int, bytes]], path: Path) -> None:
    """`chunks`: (stream, data). Only whole lines are written, since a secret may be split between two chunks."""
    rests: defaultdict[int, bytes] = defaultdict(bytes)
    for stream, data in chunks:
        lines, newline, rests[stream] = (rests[stream] + data).rpartition(b"\n")
        if newline:
            _append(path, lines)
        if len(rests[stream]) > _MAX_LINE_BYTES:
            _append(path, rests.pop(stream))
    for rest in filter(None, rests.values()):
        _append(path, rest)


def _append(path: Path, lines: bytes) -> None:
    with suppress(OSError), path.open("a", encoding="utf-8") as log:  # a full disk must not block the container
        log.write(redact(lines.decode("utf-8", "replace")) + "\n")
