"""Opens a feed's file, and reads its lines within the limits."""

import codecs
from collections.abc import Iterator
from contextlib import contextmanager
from functools import partial
from pathlib import Path
from typing import Final, TextIO

from swarmproof.core.text_files import NotTextError, open_text
from swarmproof.load.script.feed_errors import FeedError

#: A row travels to its worker in one message.
MAX_LINE_CHARS: Final = 1 << 23
#: As many rows as a spreadsheet has.
MAX_EMPTY_LINES: Final = 1 << 20


@contextmanager
def open_feed(path: Path, encoding: str) -> Iterator[TextIO]:
    """Raises FeedError, also for what goes wrong while the file is read."""
    try:
        codecs.lookup(encoding or "utf-8")
    except LookupError:
        raise FeedError(f"{path}: unknown encoding {encoding!r}; examples are cp1252 and utf-8") from None
    try:
        if path.is_fifo() or path.is_char_device() or path.is_block_device():
            raise FeedError(f"{path} is a pipe or a device: save the rows to a file first")
        with open_text(path, encoding, newline="") as file:
            yield file
    except NotTextError as error:
        raise FeedError(
            f'{error} ("CSV UTF-8" in a spreadsheet), or name its code page, as in encoding="cp1252"'
        ) from None
    except OSError as error:
        raise FeedError(f"{path} cannot be read: {error.strerror}") from None


def bounded_lines(file: TextIO, name: str) -> Iterator[str]:
    """The remaining lines of a file. Raises FeedError."""
    last = 0
    for number, line in enumerate(iter(partial(file.readline, MAX_LINE_CHARS), ""), 1):
        if len(line) == MAX_LINE_CHARS:
            raise FeedError(f"{name}, line {number} is longer than {MAX_LINE_CHARS >> 20} MiB: write one row per line")
        if number <= 2 and "\0" in line:  # a binary file, or UTF-16 whose first bytes do not show it
            raise FeedError(f"{name}, line {number} has zero bytes, so it is not text: save it as UTF-8")
        if not line.isspace():
            last = number
        elif number - last > MAX_EMPTY_LINES:
            raise FeedError(f"{name} has more than {MAX_EMPTY_LINES:,} empty lines after line {last}: delete them")
        yield line
