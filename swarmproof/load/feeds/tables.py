"""Where the columns of a CSV file are.

Spreadsheets separate by comma, semicolon or tab, depending on the language they were set to; people put a title above
the header, and leave empty columns. All of that shows in the first rows. What does not is asked for.
"""

import csv
import io
import re
from collections.abc import Iterator, Sequence
from itertools import takewhile
from typing import Final, NamedTuple, TextIO

from swarmproof.load.feeds.encodings import MAX_EMPTY_LINES, MAX_LINE_CHARS, bounded_lines
from swarmproof.load.feeds.errors import FeedError

#: What separates cells, with the names for people.
SEPARATORS: Final = {",": "commas", ";": "semicolons", "\t": "tabs", "|": "bars"}
# Enough rows to tell a separator from punctuation.
_SAMPLE_CHARS: Final = 65_536
# More lines than this above a header are no title.
_MAX_TITLE_ROWS: Final = 10
# Excel writes it into the first line, and reads it.
_EXCEL_MARK: Final = "sep="
#: As many as a spreadsheet has.
MAX_COLUMNS: Final = 16_384
_FENCE: Final = re.compile(r"```\w*\s*")
_NUMBER: Final = re.compile(r"[+-]?\d[\d.:/-]*")
_NAME: Final = re.compile(r"[^\W\d][\w .-]*")
# In the first line it tells that a list of accounts has no header.
_MAIL_ADDRESS: Final = re.compile(r"[^@\s]+@[^@\s.]+\.[^@\s]+")


class Row(NamedTuple):
    """Cells, and the line of the file that they begin in."""

    line: int
    cells: list[str]

    @property
    def filled(self) -> int:
        """Cells with something in them. The fence around a table that was pasted from a chat is nothing."""
        if _is_fence(self.cells):
            return 0
        return sum(not _is_blank(cell) for cell in self.cells)

    @property
    def width(self) -> int:
        """Without the empty cells at the end."""
        return max((place for place, cell in enumerate(self.cells, 1) if not _is_blank(cell)), default=0)


class Layout(NamedTuple):
    """How to read a file: its separator, whether a blank follows it, and the rows above the header."""

    delimiter: str
    has_blanks: bool
    titles: list[Row]
    is_fenced: bool = False


def read_table(file: TextIO, name: str, delimiter: str, columns: Sequence[str]) -> Iterator[tuple[list[str], Row]]:
    """Each row with the names of its columns, all as long as the header. Raises FeedError, UnicodeError.

    `delimiter` and `columns` are what the user says; without `columns` the first row names them.
    """
    csv.field_size_limit(max(csv.field_size_limit(), MAX_LINE_CHARS))
    first = file.readline(_SAMPLE_CHARS)
    skipped = 0
    if first.lower().startswith(_EXCEL_MARK):
        delimiter, skipped = delimiter or first[len(_EXCEL_MARK) :][:1], 1
        start = file.tell()
    else:
        start = 0
    if len(delimiter) > 1 or delimiter in ('"', "\r", "\n"):
        raise FeedError(f"{name}: {delimiter!r} cannot separate cells: give one character, such as delimiter=';'")
    file.seek(start)
    layout = _layout(file.read(_SAMPLE_CHARS), name, delimiter, has_header=not columns)
    file.seek(start)
    rows = _rows(file, layout, name, skipped)
    for _ in layout.titles:
        next(rows)
    names = list(columns)
    header, is_first = None, True
    if not names:
        header = next(rows, None)
        if header is None:
            raise FeedError(f"{name} is empty")
        names = [cell.strip().strip("\ufeff") for cell in header.cells]
        _check_names(names, f"{name}, line {header.line}")
    gaps = [place for place, column in enumerate(names) if not column]
    for row in rows:
        cells = row.cells
        if len(cells) > len(names) and row.width > len(names):
            a_title = f"; if line {header.line} is a title, not a header, delete it" if header else ""
            raise FeedError(
                f"{name}, line {row.line} has {row.width} cells, and there are {len(names)} columns: put a cell with "
                f"{SEPARATORS.get(layout.delimiter, 'the separator')} in it in quotes{a_title}"
            )
        if header and is_first and len(names) == 1 and row.line > header.line + 1:
            raise FeedError(
                f"{name}: line {header.line}, above an empty one, may be a title or the header: delete one of the two"
            )
        if len(cells) < len(names):
            cells += [""] * (len(names) - len(cells))
        for place in gaps:
            is_index = place == 0 and cells[0].isdecimal()  # pandas and R number the rows in an unnamed column
            if not _is_blank(cells[place]) and not is_index:
                what = cells[place][:40]
                raise FeedError(f"{name}, line {row.line}: the column of {what!r} has no name in the header: add one")
        may_be_header = len(names) > 1 or (is_first and not header)  # a single cell may equal its name by chance
        is_first = False
        if may_be_header and cells[0].strip() == names[0] and [cell.strip() for cell in cells[: len(names)]] == names:
            where = "repeats the header:" if header else "is a header: leave `columns` out, or"
            raise FeedError(f"{name}, line {row.line} {where} delete that line")
        yield names, row


def _rows(file: TextIO, layout: Layout, name: str, skipped: int) -> Iterator[Row]:
    """All rows that are not blank."""
    lines = bounded_lines(file, name)
    reader = csv.reader(lines, delimiter=layout.delimiter, skipinitialspace=layout.has_blanks, strict=True)
    line = last = 1
    try:
        for cells in reader:
            text = "".join(cells)  # one look for all cells: there may be millions of rows
            if text and not text.isspace() and not (layout.is_fenced and _is_fence(cells)):
                yield Row(line + skipped, cells)
                last = reader.line_num
            elif line - last > MAX_EMPTY_LINES:
                raise FeedError(f"{name} has more than {MAX_EMPTY_LINES:,} empty rows after line {last}: delete them")
            line = reader.line_num + 1
    except csv.Error as error:
        if "field limit" in str(error):
            raise FeedError(
                f"{name}, line {line + skipped}: a cell is longer than {MAX_LINE_CHARS >> 20} MiB: shorten it, or "
                "close its quotation mark"
            ) from None
        raise FeedError(
            f"{name}, line {line + skipped}: a quotation mark is not closed, or appears inside a cell ({error}): write "
            'the cell as "...", with each quotation mark in it doubled'
        ) from None


def _check_names(names: list[str], where: str) -> None:
    if len(names) > MAX_COLUMNS:
        raise FeedError(f"{where} has {len(names):,} columns: keep at most {MAX_COLUMNS:,}")
    seen: set[str] = set()
    for column in names:
        if _MAIL_ADDRESS.fullmatch(column):
            raise FeedError(
                f"{where}: {column[:40]!r} is a value, not a column name: put a line with names above it, or give "
                'columns=["user", ...]'
            )
        if column and column in seen:
            raise FeedError(f"{where}: two columns are called {column!r}: rename one")
        seen.add(column)


def _is_fence(cells: list[str]) -> bool:
    return len(cells) == 1 and _FENCE.fullmatch(cells[0]) is not None


def _is_blank(cell: str) -> bool:
    return not cell or cell.isspace()


# -- the separator and the titles ----------------------------------------------------------------------------------


def _layout(text: str, name: str, delimiter: str, *, has_header: bool) -> Layout:
    if delimiter:
        return _Reading(text, delimiter, has_header).layout()
    readings = [_Reading(text, separator, has_header) for separator in SEPARATORS]
    fitting = [reading for reading in readings if reading.fits]
    fewest = min((len(reading.titles) for reading in fitting), default=0)
    best = [reading for reading in fitting if len(reading.titles) == fewest]
    if len(best) > 1:
        best = [reading for reading in best if reading.is_even] or best
    if len(best) > 1:
        kinds = " or ".join(SEPARATORS[reading.delimiter] for reading in best)
        raise FeedError(
            f"{name} can be read as separated by {kinds}: choose one, such as delimiter={best[0].delimiter!r}"
        )
    if best:
        if best[0].has_doubtful_title():
            separator = best[0].delimiter
            unused = next((reading.delimiter for reading in readings if reading.width == 1), None)
            raise FeedError(
                f"{name}: line {best[0].titles[-1].line} may be a title above a table, or belong to a single column "
                f"with {SEPARATORS[separator]} in its values: use delimiter={separator!r} for the table, or "
                f"{f'delimiter={unused!r}' if unused else 'quote the values'} for one column"
            )
        return best[0].layout()
    # There is one column, or none fits all rows: then the row that does not fit the likeliest is reported.
    likeliest = max(readings, key=lambda reading: reading.rows[len(reading.comments)].width if reading.rows else 0)
    return likeliest.layout()._replace(titles=likeliest.comments)


class _Reading:
    """The first rows, read with one separator."""

    def __init__(self, text: str, delimiter: str, has_header: bool) -> None:
        self.delimiter = delimiter
        self.has_blanks = self._is_title_marked = False
        self._read(text)
        if self._header_has_blanks():
            self.has_blanks = True
            self._read(text)
        self.titles = self._titles() if has_header else []
        self.width = max((row.width for row in self.rows), default=0)
        rest = self.rows[len(self.titles) :]
        header_width = rest[0].width if rest else 0
        below = rest[1:]
        #: Every row has as many cells as the header.
        self.is_even = all(len(row.cells) == len(rest[0].cells) for row in below)
        self.fits = header_width > 1 and all(row.width <= header_width for row in below)
        if len(self.titles) > len(self.comments):
            self.fits = self.fits and self.is_even

    def _read(self, text: str) -> None:
        self.rows: list[Row] = []
        reader = csv.reader(
            io.StringIO(text, newline=""), delimiter=self.delimiter, skipinitialspace=self.has_blanks, strict=False
        )
        line = 1
        try:
            for cells in reader:
                self.rows.append(Row(line, cells))
                line = reader.line_num + 1
        except csv.Error:  # told when the whole file is read
            pass
        if len(text) == _SAMPLE_CHARS and len(self.rows) > 1:
            self.rows.pop()  # cut off
        fence = next((row for row in self.rows if _is_fence(row.cells)), None)
        self.rows = [row for row in self.rows if row.filled]
        #: Below the header of a single column, backticks are a value.
        self.is_fenced = fence is not None and (
            not self.rows or fence.line < self.rows[0].line or any(len(row.cells) > 1 for row in self.rows)
        )

    def _header_has_blanks(self) -> bool:
        """`user, password`: who types so does it in every row."""
        cells = self.rows[0].cells if self.rows else []
        return len(cells) > 1 and all(cell.startswith(" ") for cell in cells[1:])

    @property
    def comments(self) -> list[Row]:
        """Rows at the top that say themselves that they are none: `# exported on Monday`."""
        rows = list(takewhile(lambda row: row.filled == 1 and row.cells[0].startswith("# "), self.rows[:-1]))
        is_header = rows and self.rows[len(rows)].filled == 1 and _NUMBER.fullmatch(self.rows[len(rows)].cells[0])
        return rows[:-1] if is_header else rows  # "# of items"

    def _titles(self) -> list[Row]:
        """Rows above the header: one cell only, where the table has more."""
        count = 0
        while count < min(_MAX_TITLE_ROWS, len(self.rows) - 1) and self.rows[count].filled == 1:
            count += 1
        if not 0 < count < len(self.rows) - 1 or self.rows[count].filled == 1:
            return self.comments
        is_apart = self.rows[count].line > self.rows[count - 1].line + 1 + "".join(self.rows[count - 1].cells).count(
            "\n"
        )
        self._is_title_marked = is_apart or len(self.rows[0].cells) > 1 or count == len(self.comments)
        if _is_blank(self.rows[count - 1].cells[0]) and not _is_blank(self.rows[count].cells[0]) and not is_apart:
            return self.comments  # the header of an index and one column
        if not is_apart and self._is_data(count):
            return self.comments
        return self.rows[:count]

    def _is_data(self, place: int) -> bool:
        """Whether a row cannot be the header: it has a number, an address, or a cell that recurs in its column."""
        cells = self.rows[place].cells
        if any(_NUMBER.fullmatch(cell.strip()) or _MAIL_ADDRESS.fullmatch(cell.strip()) for cell in cells):
            return True
        below = self.rows[place + 1 :]
        return any(cell and cell == other for row in below for cell, other in zip(cells, row.cells, strict=False))

    def has_doubtful_title(self) -> bool:
        """Whether the title could as well be the header of one column whose values contain the separator."""
        if len(self.titles) == len(self.comments) or self._is_title_marked:
            return False
        if self.delimiter != ",":  # a program that writes one column quotes only commas
            return True
        names = filter(None, self.rows[len(self.titles)].cells)
        return len(self.titles[0].cells[0].split()) == 1 or not all(map(_NAME.fullmatch, names))

    def layout(self) -> Layout:
        return Layout(self.delimiter, self.has_blanks, self.titles, self.is_fenced)
