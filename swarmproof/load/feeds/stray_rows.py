"""Notices rows that may not be meant as they are read: short ones, units, totals, and data in place of a header.

Each could be intended, so it only leads to a warning.
"""

import math
import re
from collections.abc import Iterator
from typing import Final

from swarmproof.load.feeds.layouts import NumberedRow
from swarmproof.load.feeds.tables import IF_NO_HEADER

#: Fewer rows show no pattern: in a column of 1, 2 and 3, the last is the sum by chance.
_MIN_ROWS: Final = 4
#: Further short rows are only counted.
_NAMED_LINES: Final = 5
_DIGITS: Final = re.compile(r"\d+")


class StrayRows:
    """Takes all rows of a table, in order."""

    def __init__(self, header: NumberedRow | None, width: int) -> None:
        self._header, self._width = header, width
        self._first = self._last = NumberedRow(0, [])
        self._count = self._short_count = 0
        self._short_lines: list[int] = []
        #: The sums of the columns that have no text below the first row.
        self._sums = dict.fromkeys(range(width), 0.0)

    def add(self, row: NumberedRow) -> None:
        self._count, self._last = self._count + 1, row
        if row.is_short:
            self._short_count += 1
            if self._short_count <= _NAMED_LINES:
                self._short_lines.append(row.line)
        if self._count == 1:
            self._first = row
            return
        for place in tuple(self._sums):
            if (number := _number(row.cells[place])) is None:
                del self._sums[place]
            else:
                self._sums[place] += number

    def warnings(self) -> Iterator[str]:
        """They quote no cell, since it may be a secret."""
        if self._header and self._count and _are_alike(self._header, self._first):
            yield f"line {self._header.line} is read as the header, but resembles the row below; {IF_NO_HEADER}"
        if self._short_lines:
            yield self._describe_short_rows()
        if self._count >= _MIN_ROWS:
            yield from self._units_and_totals()

    def _describe_short_rows(self) -> str:
        first, *others = self._short_lines
        unnamed = self._short_count - len(self._short_lines)
        also = ", ".join(map(str, others)) + (f" and {unnamed:,} more" if unnamed else "")
        return (
            f"line {first}{f' (also {also})' if also else ''} has fewer than {self._width} cells, and the missing ones "
            "are read as empty; delete a comment or a cut-off row, and otherwise add the separators"
        )

    def _units_and_totals(self) -> Iterator[str]:
        firsts = {place: _number(self._first.cells[place]) for place, total in self._sums.items() if total}
        if None in firsts.values() and not any(firsts.values()):
            yield f"line {self._first.line} has text where all other rows have numbers; if it names units, delete it"
        are_sums = [
            math.isclose((first or 0) + self._sums[place] - last, last)
            for place, first in firsts.items()
            if (last := _number(self._last.cells[place]))
        ]
        if are_sums and all(are_sums):
            yield f"line {self._last.line} has the sums of the rows above it; if it is a row of totals, delete it"


def _are_alike(header: NumberedRow, row: NumberedRow) -> bool:
    """Whether a column's name and its first value differ at most in their digits, as `user1` and `user2` do."""
    pairs = zip(header.cells, row.cells, strict=False)
    return any(name.strip() and _DIGITS.sub("0", name) == _DIGITS.sub("0", cell) for name, cell in pairs)


def _number(cell: str) -> float | None:
    """Return 0 for an empty cell, and None for text."""
    try:
        return float(cell.replace(",", ".") or 0)
    except ValueError:
        return None
