"""Notices a spreadsheet's row of units or of totals. Either could be data, so it only leads to a warning."""

import math
from collections.abc import Iterator
from typing import Final

from swarmproof.load.feeds.tables import Row

#: Fewer rows show no pattern: in a column of 1, 2 and 3, the last is the sum by chance.
_MIN_ROWS: Final = 4


class StrayRows:
    """Takes all rows of a table, in order."""

    def __init__(self) -> None:
        self._first = self._last = Row(0, [])
        self._count = 0
        #: The sums of the columns that have no text below the first row.
        self._sums: dict[int, float] = {}

    def add(self, row: Row, width: int) -> None:
        self._count, self._last = self._count + 1, row
        if self._count == 1:
            self._first, self._sums = row, dict.fromkeys(range(width), 0.0)
            return
        for place in tuple(self._sums):
            if (number := _number(row.cells[place])) is None:
                del self._sums[place]
            else:
                self._sums[place] += number

    def warnings(self) -> Iterator[str]:
        """They quote no cell, since it may be a secret."""
        if self._count < _MIN_ROWS:
            return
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


def _number(cell: str) -> float | None:
    """Return 0 for an empty cell, and None for text."""
    try:
        return float(cell.replace(",", ".") or 0)
    except ValueError:
        return None
