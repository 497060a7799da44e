"""Finds the lines that a log gained in a period, from its size over time. The log needs no timestamps."""

from array import array
from bisect import bisect_left, bisect_right
from collections.abc import Sequence
from itertools import accumulate
from pathlib import Path
from typing import BinaryIO, Final

from swarmproof.core.redaction.logs import UNSEARCHED, read_redacted
from swarmproof.core.redaction.sent.folder import SENT_SECRETS
from swarmproof.records.plain_text import printable
from swarmproof.records.run.fault_logs import LogLine
from swarmproof.report.numbers import some

#: Beyond this, the older half of the marks is thinned out.
MAX_MARKS: Final = 20_000
#: Of a period, at most this many lines and bytes are taken from each end.
EDGE_LINES: Final = 25
EDGE_BYTES: Final = 8 * 1024
MAX_LINE_CHARS: Final = 400
#: Of a busy log, so many lines are taken on each side of a moment, and so many bytes are searched for a request's id.
NEAR_LINES: Final = 20
SEARCHED_BYTES: Final = 1 << 20
#: A stalled client dates its request late, so an id is also looked for this long before the period.
_STALL_NS: Final = 2_000_000_000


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

    def lines_near(self, at_ns: int, from_ns: int, to_ns: int, ids: Sequence[str] = ()) -> list[LogLine]:
        """The lines of a period, redacted. Of too many, those around the first of `ids`, or else around `at_ns`."""
        try:
            with self.path.open("rb") as log:
                start, end = self._offset_at(log, from_ns), self._offset_at(log, to_ns)
                middle = min(max(start, self._estimated_size(at_ns)), end)
                earliest = self._offset_at(log, from_ns - _STALL_NS)
                first = log.seek(max(earliest, middle - SEARCHED_BYTES))
                searched = log.read(max(0, min(self.size_bytes, middle + SEARCHED_BYTES) - first))
                places = [searched.find(value.encode(), max(0, start - first)) for value in ids]
                places += [searched.rfind(value.encode()) for value in ids]
                middle = next((first + place for place in places if place >= 0), middle)
                start = earliest if middle < start else start
                end = self.size_bytes if middle > end else end  # the id was logged late
                start, lines = _whole_lines(log, max(start, middle - EDGE_BYTES), min(end, middle + EDGE_BYTES))
                starts = list(accumulate(map(len, lines), initial=start))
                skipped = max(0, min(bisect_left(starts, middle), len(lines) - NEAR_LINES) - NEAR_LINES)
                return self._decoded(log, starts[skipped], lines[skipped : skipped + 2 * NEAR_LINES])
        except OSError:
            return []

    def _estimated_size(self, at_ns: int) -> int:
        """Assumes that the log grew steadily between two marks."""
        place = bisect_right(self._times_ns, at_ns)
        if not 0 < place < len(self._sizes):
            return self.size_bytes if place else 0
        (before_ns, after_ns), (low, high) = self._times_ns[place - 1 : place + 1], self._sizes[place - 1 : place + 1]
        return low + (high - low) * (at_ns - before_ns) // (after_ns - before_ns)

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
        times_ns = [self._times_ns[bisect_left(self._sizes, start + end)] for end in accumulate(map(len, lines))]
        count = bisect_right(times_ns, SENT_SECRETS.known_until_ns()) if lines else 0
        texts = read_redacted(log, start, start + sum(map(len, lines[:count]))).split("\n")[:count] if count else []
        quoted = [LogLine(at_ns, _shortened(text)) for at_ns, text in zip(times_ns, texts, strict=False)]
        if count < len(lines):
            quoted.append(LogLine(None, f"{some(len(lines) - count, 'line')} {UNSEARCHED}"))
        return quoted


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
