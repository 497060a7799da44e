"""Finds a CSV file's separator, and the titles above its header, by reading its first rows with each separator.

`csv.Sniffer` cannot do this: it gives up on a title or a short row, and splits a single column at a bar in its values.
"""

import csv
import io
import re
from contextlib import suppress
from itertools import takewhile
from typing import Final, NamedTuple, TextIO

from swarmproof.load.script.feed_errors import FeedError

#: What separates cells, with the names for people.
SEPARATORS: Final = {",": "commas", ";": "semicolons", "\t": "tabs", "|": "bars"}
#: A row with one is no header.
MAIL_ADDRESS: Final = re.compile(r"[^@\s]+@[^@\s.]+\.[^@\s]+")
#: Enough rows to tell a separator from punctuation.
_SAMPLE_CHARS: Final = 65_536
#: More lines than this above a header are no title.
_MAX_TITLE_ROWS: Final = 10
#: Excel writes it into the first line, and reads it.
_EXCEL_MARK: Final = re.compile(r'sep=([^"\r\n])[^\r\n]*', re.IGNORECASE)
_NUMBER: Final = re.compile(r"[+-]?\d[\d.:/-]*")
_NAME: Final = re.compile(r"[^\W\d][\w .-]*")


class NumberedRow(NamedTuple):
    """Cells, and the line of the file that they begin in."""

    line: int
    cells: list[str]
    #: Whether the file lacks the cells of its last columns.
    is_short: bool = False

    @property
    def filled(self) -> int:
        return sum(1 for cell in self.cells if cell.strip())

    @property
    def width(self) -> int:
        """Without the empty cells at the end."""
        return max((place for place, cell in enumerate(self.cells, 1) if cell.strip()), default=0)


class TableLayout(NamedTuple):
    delimiter: str
    #: Whether a blank follows each separator, as in `user, password`.
    has_blanks: bool
    #: The number of rows above the header, without the empty ones.
    titles: int


def find_layout(file: TextIO, name: str, delimiter: str, *, has_header: bool) -> TableLayout:
    """`delimiter` is the user's, or empty. Raises FeedError if the file can be read in two ways."""
    text = file.read(_SAMPLE_CHARS)
    file.seek(0)
    if text.lstrip().startswith("```") and has_header:
        raise FeedError(f"{name} begins with Markdown's ```: delete that line, and the one below the table")
    if mark := _EXCEL_MARK.match(text):
        layout = _Reading(text[mark.end() :], delimiter or mark[1], has_header).layout()
        return layout._replace(titles=layout.titles + 1)
    if delimiter:
        return _Reading(text, delimiter, has_header).layout()
    readings = [_Reading(text, separator, has_header) for separator in SEPARATORS]
    fitting = [reading for reading in readings if reading.fits]
    if not fitting:  # there is one column, or a row that the table's reader will refuse
        likeliest = max(readings, key=lambda reading: reading.rows[reading.comments].width if reading.rows else 0)
        return likeliest.layout()._replace(titles=likeliest.comments)
    rank = {reading: (reading.titles, not reading.is_even) for reading in fitting}
    best, *others = (reading for reading in fitting if rank[reading] == min(rank.values()))
    if others:
        kinds = " or ".join(SEPARATORS[reading.delimiter] for reading in (best, *others))
        raise FeedError(f"{name} can be read as separated by {kinds}: choose one, such as delimiter={best.delimiter!r}")
    if best.has_doubtful_title():
        unused = next((reading.delimiter for reading in readings if all(row.width == 1 for row in reading.rows)), None)
        raise FeedError(
            f"{name}: line {best.rows[best.titles - 1].line} may be a title above a table, or belong to a single "
            f"column with {SEPARATORS[best.delimiter]} in its values: use delimiter={best.delimiter!r} for the table, "
            f"or {f'delimiter={unused!r}' if unused else 'quote the values'} for one column"
        )
    return best.layout()


class _Reading:
    """The first rows that are not empty, read with one separator."""

    def __init__(self, text: str, delimiter: str, has_header: bool) -> None:
        self.delimiter, self.has_blanks = delimiter, False
        self.rows = self._read(text)
        self.comments = self._count_comments()
        self.titles = self._count_titles() if has_header else 0
        header, *below = self.rows[self.titles :] or [NumberedRow(0, [])]
        if len(header.cells) > 1 and all(cell.startswith(" ") for cell in header.cells[1:]):
            self.has_blanks = True
            header, *below = [row for row in self._read(text) if row.line >= header.line] or [header]
        self.is_even = all(len(row.cells) == len(header.cells) for row in below)
        width = header.width
        self.fits = width > 1 and all(row.width <= width for row in below)
        if self.titles > self.comments and not self._is_set_off(self.titles):
            self.fits = self.fits and self.is_even

    def layout(self) -> TableLayout:
        return TableLayout(self.delimiter, self.has_blanks, self.titles)

    def _read(self, text: str) -> list[NumberedRow]:
        reader = csv.reader(io.StringIO(text, newline=""), delimiter=self.delimiter, skipinitialspace=self.has_blanks)
        rows, line = [], 1
        with suppress(csv.Error):  # reported when the whole file is read
            for cells in reader:
                rows.append(NumberedRow(line, cells))
                line = reader.line_num + 1
        if len(text) == _SAMPLE_CHARS and len(rows) > 1:
            rows.pop()  # cut off
        return [row for row in rows if row.filled]

    def _count_comments(self) -> int:
        """Count the rows at the top such as `# exported on Monday`."""
        count = len(list(takewhile(lambda row: row.filled == 1 and row.cells[0].startswith("# "), self.rows[:-1])))
        is_header = count and self.rows[count].filled == 1 and _NUMBER.fullmatch(self.rows[count].cells[0])
        return count - 1 if is_header else count  # "# of items"

    def _count_titles(self) -> int:
        """Count the rows above the header, which have one cell where the table has more."""
        count = len(list(takewhile(lambda row: row.filled == 1, self.rows[:_MAX_TITLE_ROWS])))
        if not 0 < count < len(self.rows) - 1 or self.rows[count].filled == 1:
            return self.comments
        if self._is_apart(count):
            return count
        is_index = not self.rows[count - 1].cells[0].strip() and self.rows[count].cells[0].strip()
        return self.comments if is_index or self._is_data(count) else count

    def _is_apart(self, place: int) -> bool:
        """Whether an empty row is above this one."""
        above = self.rows[place - 1]
        return self.rows[place].line > above.line + 1 + "".join(above.cells).count("\n")

    def _is_set_off(self, place: int) -> bool:
        """Whether the rows above this one show that they are titles, by an empty row or by a spreadsheet's padding."""
        return self._is_apart(place) or len(self.rows[0].cells) > 1

    def _is_data(self, place: int) -> bool:
        """Whether a row cannot be the header: it has a number, an address, or a cell that recurs in its column."""
        cells = self.rows[place].cells
        if any(_NUMBER.fullmatch(cell.strip()) or MAIL_ADDRESS.fullmatch(cell.strip()) for cell in cells):
            return True
        below = self.rows[place + 1 :]
        return any(cell and cell == other for row in below for cell, other in zip(cells, row.cells, strict=False))

    def has_doubtful_title(self) -> bool:
        """Whether the title could as well be the header of one column whose values contain the separator."""
        if self.titles == self.comments or self._is_set_off(self.titles):
            return False
        if self.delimiter != ",":  # a program that writes one column quotes only commas
            return True
        names = filter(None, map(str.strip, self.rows[self.titles].cells))
        return len(self.rows[0].cells[0].split()) == 1 or not all(map(_NAME.fullmatch, names))
