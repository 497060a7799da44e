"""What ended in each second of a run, in bounded memory.

Rows stay packed as the recorders wrote them, in pages of one operation and half a minute. Pages beyond a budget go to
an unnamed temporary file, which the system removes however the process ends. A short run never creates it.
"""

import logging
import tempfile
import weakref
from collections import OrderedDict
from collections.abc import Iterable, Iterator, Sequence
from typing import IO, Final

import msgpack

from swarmproof.core.yielding import give_way, interruptible
from swarmproof.records.measurements.histogram import Histogram, HistogramSum, Packed
from swarmproof.records.measurements.latency_recorder import RESPONSE, SERVICE
from swarmproof.records.storage.files import read_at, write_at

logger = logging.getLogger(__name__)

PAGE_S: Final = 32
#: For rows that are not in the file yet, and as much again for those that were read from it.
BUDGET_BYTES: Final = 24_000_000
#: What Python's objects add to the buckets of a row.
_ROW_BYTES: Final = 700

#: What one process recorded of one operation in one second: [ok, failed, unknown, cancelled], response, service,
#: and its bursts if it has any.
Row = tuple[Sequence[int], Packed, Packed, *tuple[bytes, ...]]
#: Tuples, because the garbage collector stops visiting them. Its passes over a long run's rows block the users.
_Rows = dict[int, tuple[Row, ...]]


def histogram_of(rows: Iterable[Row], kind: str) -> Histogram:
    is_service = {RESPONSE: False, SERVICE: True}[kind]
    return HistogramSum(row[2] if is_service else row[1] for row in rows).histogram()


def outcomes_of(counts: Iterable[Sequence[int]]) -> tuple[int, int, int, int]:
    """The sums of ok, failed, unknown and cancelled."""
    ok = failed = unknown = cancelled = 0
    for one in counts:
        ok += one[0]
        failed += one[1]
        unknown += one[2]
        cancelled += one[3]
    return ok, failed, unknown, cancelled


class Total:
    """The sum of rows."""

    __slots__ = ("_response", "_service", "outcomes")

    def __init__(self) -> None:
        self.outcomes = (0, 0, 0, 0)
        self._response, self._service = HistogramSum(), HistogramSum()

    def add(self, row: Row) -> None:
        self.outcomes = outcomes_of((self.outcomes, row[0]))
        self._response.add(row[1])
        self._service.add(row[2])

    def histogram(self, kind: str) -> Histogram:
        give_way()
        # Both: otherwise a load generator would merge the service times of all operations in one pause.
        return {RESPONSE: self._response.histogram(), SERVICE: self._service.histogram()}[kind]


class _Page:
    __slots__ = ("extents", "filled", "size_bytes", "unwritten", "unwritten_bytes")

    def __init__(self) -> None:
        self.filled = 0  # a bit for each second with rows
        self.size_bytes = self.unwritten_bytes = 0
        self.unwritten: _Rows = {}
        self.extents: tuple[tuple[int, int], ...] = ()  # length and offset in the file


class Pages:
    """Rows by operation and second, added in any order."""

    def __init__(self) -> None:
        self._pages: dict[str, dict[int, _Page]] = {}
        self._unwritten: OrderedDict[_Page, None] = OrderedDict()
        self._cached: OrderedDict[_Page, _Rows] = OrderedDict()
        self._unwritten_bytes = self._cached_bytes = self._file_bytes = 0
        self._file: IO[bytes] | None = None
        self._can_write = True

    def add(self, operation: str, second: int, row: Row) -> None:
        pages = self._pages.setdefault(operation, {})
        number, place = divmod(second, PAGE_S)
        page = pages.get(number) or pages.setdefault(number, _Page())
        if self._cached.pop(page, None) is not None:
            self._cached_bytes -= page.size_bytes
        size_bytes = (
            _ROW_BYTES
            + 3 * (len(row[1][0]) + len(row[2][0]))
            + sum(len(part) for part in row[3:] if isinstance(part, bytes))
        )
        page.filled |= 1 << place
        page.unwritten[second] = (*page.unwritten.get(second, ()), row)
        page.size_bytes += size_bytes
        page.unwritten_bytes += size_bytes
        self._unwritten[page] = None
        self._unwritten_bytes += size_bytes
        while self._unwritten_bytes > BUDGET_BYTES and self._can_write:
            try:
                self._write(next(iter(self._unwritten)))
            except OSError as error:
                logger.warning("latencies stay in memory: cannot write a temporary file (%s)", error)
                self._can_write = False

    def seconds(self, operations: Sequence[str]) -> list[int]:
        """Those with rows, in order."""
        filled: dict[int, int] = {}
        for operation in interruptible(operations):
            for number, page in self._pages.get(operation, {}).items():
                filled[number] = filled.get(number, 0) | page.filled
        return [
            number * PAGE_S + place
            for number, bits in interruptible(sorted(filled.items()))
            for place in range(PAGE_S)
            if bits >> place & 1
        ]

    def by_second(
        self, operations: Sequence[str], start_s: int | None, end_s: int | None
    ) -> Iterator[tuple[int, list[Row]]]:
        """The rows of each second with ``start_s <= second < end_s`` that has any, in order."""
        chosen = [self._pages[operation] for operation in operations if operation in self._pages]
        numbers: Sequence[int]
        if start_s is not None and end_s is not None and (end_s - start_s) // PAGE_S < sum(map(len, chosen)):
            numbers = range(start_s // PAGE_S, end_s // PAGE_S + 1)
        else:
            numbers = sorted(set().union(*chosen))
        for number in numbers:
            first, stop = number * PAGE_S, (number + 1) * PAGE_S
            seconds = range(
                first if start_s is None else max(first, start_s), stop if end_s is None else min(stop, end_s)
            )
            if seconds:
                found = [self._read(pages[number]) for pages in interruptible(chosen) if number in pages]
                for second in interruptible(seconds):
                    if rows := [row for page in found for row in page.get(second, ())]:
                        yield second, rows

    def _write(self, page: _Page) -> None:
        if self._file is None:
            self._file = tempfile.TemporaryFile(buffering=0)  # noqa: SIM115
            weakref.finalize(self, self._file.close)
        data = msgpack.packb(page.unwritten)
        done = 0
        while done < len(data):
            done += write_at(self._file.fileno(), data[done:], self._file_bytes + done)
        page.extents += ((done, self._file_bytes),)
        self._file_bytes += done
        self._unwritten_bytes -= page.unwritten_bytes
        page.unwritten, page.unwritten_bytes = {}, 0
        del self._unwritten[page]

    def _read(self, page: _Page) -> _Rows:
        if self._file is None or not page.extents:
            return page.unwritten
        if page in self._cached:
            self._cached.move_to_end(page)
            return self._cached[page]
        found = dict(page.unwritten)
        for extent in page.extents:
            data = read_at(self._file.fileno(), *extent)
            for second, rows in msgpack.unpackb(data, use_list=False, strict_map_key=False).items():
                found[second] = found.get(second, ()) + rows
        self._cached[page] = found
        self._cached_bytes += page.size_bytes
        while self._cached_bytes > BUDGET_BYTES:
            self._cached_bytes -= self._cached.popitem(last=False)[0].size_bytes
        return found
