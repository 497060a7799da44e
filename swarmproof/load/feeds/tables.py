"""The rows of a CSV file. Messages give lines and columns, and quote no cell: even the header may have a password."""

import csv
from collections.abc import Iterator, Sequence
from itertools import islice
from typing import Final, TextIO

from swarmproof.load.feeds.files import MAX_EMPTY_LINES, MAX_LINE_CHARS, bounded_lines
from swarmproof.load.feeds.layouts import MAIL_ADDRESS, SEPARATORS, NumberedRow, find_layout
from swarmproof.load.script.feed_errors import FeedError

#: As many as a spreadsheet has.
MAX_COLUMNS: Final = 16_384
IF_NO_HEADER: Final = 'if the file has no header, pass columns=["user", ...]'

_NAME_ALL: Final = "name every column in a header of one row"


class FeedTable:
    """Yields each row once, with at least a cell for each name. Raises FeedError.

    `delimiter` and `columns` are the user's, or empty. Without `columns`, the header names them.
    """

    def __init__(self, file: TextIO, name: str, delimiter: str, columns: Sequence[str]) -> None:
        if len(delimiter) > 1 or delimiter in ('"', "\r", "\n"):
            raise FeedError(f"{name}: {delimiter!r} cannot separate cells: give one character, such as delimiter=';'")
        csv.field_size_limit(max(csv.field_size_limit(), MAX_LINE_CHARS))
        self._name = name
        self._layout = find_layout(file, name, delimiter, has_header=not columns)
        self._rows = islice(self._read(file), self._layout.titles, None)
        self.header = None if columns else next(self._rows, None)
        #: An empty name is that of an empty column, or of an index.
        self.names = self._names_in(self.header) if self.header else list(columns)
        if not self.names:
            raise FeedError(f"{name} is empty")
        #: The number of columns up to the last one with a name.
        self.width = NumberedRow(0, self.names).width

    def __iter__(self) -> Iterator[NumberedRow]:
        names, header = self.names, self.header
        gaps = [place for place, column in enumerate(names) if not column]
        for number, row in enumerate(self._rows):
            cells = row.cells
            if len(cells) > len(names) and row.width > len(names):
                raise self._too_long(row)
            if not number and header and len(names) == 1 and row.line > header.line + 1:
                raise FeedError(
                    f"{self._name}: line {header.line}, above an empty one, may be a title or the header: "
                    "delete one of the two"
                )
            is_short = len(cells) < self.width
            if len(cells) < len(names):
                cells += [""] * (len(names) - len(cells))
            for place in gaps:
                is_index = place == 0 and cells[0].isdecimal()  # pandas and R number the rows in an unnamed column
                if cells[place].strip() and not is_index:
                    raise self._error(row, f": column {place + 1} has a value, but no name: {_NAME_ALL}")
            may_be_header = len(names) > 1 or not (number or header)  # a single cell may equal its name by chance
            if may_be_header and cells[0].strip() == names[0] and list(map(str.strip, cells[: len(names)])) == names:
                what = "repeats the header:" if header else "is a header: leave `columns` out, or"
                raise self._error(row, f" {what} delete that line")
            yield NumberedRow(row.line, cells, is_short=True) if is_short else row

    def _read(self, file: TextIO) -> Iterator[NumberedRow]:
        """Yield the rows that are not empty."""
        name, layout = self._name, self._layout
        lines = bounded_lines(file, name)
        reader = csv.reader(lines, delimiter=layout.delimiter, skipinitialspace=layout.has_blanks, strict=True)
        line = last = 1
        try:
            for cells in reader:
                if "".join(cells).strip():
                    yield NumberedRow(line, cells)
                    last = reader.line_num
                elif line - last > MAX_EMPTY_LINES:
                    raise FeedError(f"{name} has over {MAX_EMPTY_LINES:,} empty rows after line {last}: delete them")
                line = reader.line_num + 1
        except csv.Error as error:
            if "field limit" in str(error):
                raise FeedError(
                    f"{name}, line {line}: a cell is longer than {MAX_LINE_CHARS >> 20} MiB: shorten it, or close its "
                    "quotation mark"
                ) from None
            raise FeedError(
                f"{name}, line {line}: a quotation mark is not closed, or appears inside a cell ({error}): write the "
                'cell as "...", with each quotation mark in it doubled'
            ) from None

    def _names_in(self, header: NumberedRow) -> list[str]:
        names = [cell.strip().strip("\ufeff") for cell in header.cells]
        if len(names) > MAX_COLUMNS:
            raise self._error(header, f" has {len(names):,} columns: keep at most {MAX_COLUMNS:,}")
        numbers: dict[str, int] = {}
        for number, column in enumerate(names, 1):
            if MAIL_ADDRESS.fullmatch(column):
                raise self._error(header, f": column {number} has a mail address in place of a name; {IF_NO_HEADER}")
            if column and (first := numbers.setdefault(column, number)) != number:
                problem = f"columns {first} and {number} have the same name"
                raise self._error(header, f": {problem}: rename one, or, {IF_NO_HEADER}")
        return names

    def _too_long(self, row: NumberedRow) -> FeedError:
        separator = SEPARATORS.get(self._layout.delimiter, "the separator")
        if_title = f"; if line {self.header.line} is a title, not a header, delete it" if self.header else ""
        problem = f"has {row.width} cells, and there are {len(self.names)} columns"
        return self._error(row, f" {problem}: put a cell with {separator} in it in quotes{if_title}")

    def _error(self, row: NumberedRow, rest: str) -> FeedError:
        return FeedError(f"{self._name}, line {row.line}{rest}")
