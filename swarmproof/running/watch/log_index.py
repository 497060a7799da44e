"""Finds the lines that a log gained in a period, from its size over time. The log needs no timestamps."""

from array import array
from bisect import bisect_left, bisect_right
from itertools import accumulate
from pathlib import Path
from typing import BinaryIO, Final

from swarmproof.core.redaction.logs import read_redacted
from swarmproof.records.plain_text import printable
from swarmproof.records.run.fault_logs import LogLine
from swarmproof.report.numbers import some

#: Beyond this, the older half of the marks is thinned out.
MAX_MARKS: Final = 20_000
#: Of a period, at most this many lines and bytes are taken from each end.
EDGE_LINES: Final = 25
EDGE_BYTES: Final = 8 * 1024
MAX_LINE_CHARS: Final = 400


class LogIndex:
    def __init__(self, path: Path) -> None:
        self.path = path
        self._times_ns = array("q")
        self._sizes = array("q")

    @property
    def size_bytes(self) -> int:
        return self._sizes[-1] if self._sizes else 0

    def mark(self, now_ns: int) -> None:
        """Record the present size."""
        try:
            size = self.path.stat().st_size
        except OSError:
            return
        if size < self.size_bytes:  # truncated, as by `> /dev/stdout`
            del self._times_ns[:], self._sizes[:]
        if size > self.size_bytes:
            self._times_ns.append(now_ns)
            self._sizes.append(size)
        if len(self._sizes) > MAX_MARKS:
            del self._times_ns[: MAX_MARKS // 2 : 2], self._sizes[: MAX_MARKS // 2 : 2]

    def lines(self, from_ns: int | None, to_ns: int) -> list[LogLine]:
        """The first and last lines completed in the period, redacted. Without `from_ns`, only the last ones."""
        try:
            with self.path.open("rb") as log:
                return self._lines(log, from_ns, to_ns)
        except OSError as error:
            return [LogLine(None, f"the log cannot be read: {error.strerror}")]

    def _lines(self, log: BinaryIO, from_ns: int | None, to_ns: int) -> list[LogLine]:
        start = 0 if from_ns is None else self._offset_at(log, from_ns)
        end = self._offset_at(log, to_ns)
        head_start, head = _whole_lines(log, start, start if from_ns is None else min(end, start + EDGE_BYTES))
        head = head[:EDGE_LINES]
        head_end = head_start + sum(map(len, head))
        tail_start, tail = _whole_lines(log, max(head_end, end - EDGE_BYTES), end)
        tail_start += sum(map(len, tail[:-EDGE_LINES]))
        tail = tail[-EDGE_LINES:]
        omitted = end - start - sum(map(len, head + tail))
        if omitted <= 0:
            return self._decoded(log, start, head + tail)
        note = LogLine(None, f"{some(omitted, 'byte')} omitted")
        return [*self._decoded(log, head_start, head), note, *self._decoded(log, tail_start, tail)]

    def _offset_at(self, log: BinaryIO, at_ns: int) -> int:
        """The end of the last line that was complete then."""
        place = bisect_right(self._times_ns, at_ns)
        size = self._sizes[place - 1] if place else 0
        start = log.seek(max(0, size - EDGE_BYTES))
        newline = log.read(size - start).rfind(b"\n")
        return size if newline < 0 and start else start + newline + 1

    def _decoded(self, log: BinaryIO, start: int, lines: list[bytes]) -> list[LogLine]:
        text = read_redacted(log, start, start + sum(map(len, lines))) if lines else ""
        return [
            LogLine(self._times_ns[bisect_left(self._sizes, start + end)], _shortened(line))
            for end, line in zip(accumulate(map(len, lines)), text.split("\n"), strict=False)
        ]


def _whole_lines(log: BinaryIO, start: int, end: int) -> tuple[int, list[bytes]]:
    """The lines between two offsets, and where they begin."""
    if end <= start:
        return start, []
    log.seek(max(0, start - 1))
    if start:
        log.readline(end - start + 1)
    start = log.tell()
    return start, [line + b"\n" for line in log.read(end - start).split(b"\n")[:-1]]


def _shortened(line: str) -> str:
    text = printable(line.rstrip("\r")[: MAX_LINE_CHARS + 1].expandtabs(4))
    return text if len(text) <= MAX_LINE_CHARS else text[: MAX_LINE_CHARS - 1] + "…"
