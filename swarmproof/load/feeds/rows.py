"""The rows of a file, each as a JSON object.

They are read and checked once, when the run begins, and stand in a temporary file then: a million of them cost eight
megabytes of memory, and any is there in microseconds. The file has no name, so nothing is left of it.
"""

import logging
import tempfile
from array import array
from collections.abc import Iterator, Sequence
from pathlib import Path
from typing import Any, NamedTuple

import orjson

from swarmproof.core.portable import system
from swarmproof.load.feeds.files import open_feed
from swarmproof.load.feeds.json_files import JSON_SUFFIXES, json_rows
from swarmproof.load.feeds.stray_rows import StrayRows
from swarmproof.load.feeds.tables import IF_NO_HEADER, FeedTable
from swarmproof.load.rehearsal.hooks import Rehearsal
from swarmproof.load.script.feed_errors import FeedError
from swarmproof.load.setups.values import encode
from swarmproof.load.startup.script_output import announce_warning
from swarmproof.records.storage.temporary import temporary_file_of
from swarmproof.records.storage.values import read_json

logger = logging.getLogger(__name__)


class FileFormat(NamedTuple):
    """What the user says of a file that does not say it itself."""

    encoding: str = ""
    delimiter: str = ""
    columns: Sequence[str] = ()


class Rows:
    """All rows of a file that has some. Raises FeedError."""

    def __init__(self, path: Path, given: FileFormat) -> None:
        self._file = temporary_file_of(self)
        self._ends = array("Q", [0])
        #: The line of each row, only in `swarmproof try`.
        self._lines = array("Q")
        self._name = path.name
        end = 0
        try:
            for line, data in _objects(path, given):
                if Rehearsal.journal:
                    self._lines.append(line)
                self._file.write(data)
                end += len(data)
                self._ends.append(end)
            self._file.flush()
        except OSError as error:
            raise FeedError(f"{path}: its rows cannot be kept in {tempfile.gettempdir()}: {error.strerror}") from None
        if Rehearsal.journal:
            Rehearsal.feed_files[tuple(read_json(self._read(0)))] = path.name

    def __len__(self) -> int:
        return len(self._ends) - 1

    def read(self, place: int) -> bytes:
        """One row, as the text of a JSON object."""
        if self._lines and Rehearsal.journal:
            Rehearsal.journal.current.add_feed_line(self._name, self._lines[place])
        return self._read(place)

    def _read(self, place: int) -> bytes:
        start = self._ends[place]
        return system.read_at(self._file.fileno(), self._ends[place + 1] - start, start)


class SetupRows:
    """The items of a setup's value, encoded as that is."""

    def __init__(self, items: Sequence[Any]) -> None:
        self._items = items

    def __len__(self) -> int:
        return len(self._items)

    def read(self, place: int) -> bytes:
        return encode(self._items[place])


def _objects(path: Path, given: FileFormat) -> Iterator[tuple[int, bytes]]:
    """Yield each row with its line. Nothing here shows a column's name: a file's first row may have a password."""
    count, header = 0, None
    with open_feed(path, given.encoding) as file:
        if path.suffix.lower() in JSON_SUFFIXES:
            rows = json_rows(file, path)
        else:
            table = FeedTable(file, str(path), given.delimiter, given.columns)
            rows, header = _table_objects(table, path), table.header
        for row in rows:
            count += 1
            yield row
    if not count:
        raise FeedError(f"{path} has no rows" + (f" below line {header.line}; {IF_NO_HEADER}" if header else ""))
    below = f" below the header in line {header.line} (without a header, pass `columns`)" if header else ""
    logger.info("%s: %d %s%s", path, count, "row" if count == 1 else "rows", below)


def _table_objects(table: FeedTable, path: Path) -> Iterator[tuple[int, bytes]]:
    stray = StrayRows(table.header, table.width)
    for row in table:
        stray.add(row)
        cells = dict(zip(table.names, row.cells, strict=False))
        cells.pop("", None)  # empty columns, and the index
        yield row.line, orjson.dumps(cells)
    for warning in stray.warnings():
        announce_warning(f"{path.name}, {warning}")
