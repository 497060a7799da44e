"""Which characters a file's bytes are.

A byte-order mark decides, and so do the zero bytes that UTF-16 puts between ASCII characters. Everything else is
UTF-8 or has to be named: a legacy code page marks nothing, and a wrong guess would give users wrong names.
"""

import codecs
from collections.abc import Iterator
from functools import partial
from pathlib import Path
from typing import Final, TextIO

from swarmproof.load.feeds.errors import FeedError

# UTF-32 first: its little-endian mark begins with that of UTF-16.
_MARKS: Final = (
    (codecs.BOM_UTF32_LE, "utf-32"),
    (codecs.BOM_UTF32_BE, "utf-32"),
    (codecs.BOM_UTF8, "utf-8-sig"),
    (codecs.BOM_UTF16_LE, "utf-16"),
    (codecs.BOM_UTF16_BE, "utf-16"),
)
_AS_TEXT: Final = 'save it as UTF-8 (spreadsheets call it "CSV UTF-8")'
_NO_TEXT: Final = (
    (b"PK\x03\x04", f"is a workbook or an archive: {_AS_TEXT}"),
    (b"\xd0\xcf\x11\xe0", f"is a workbook: {_AS_TEXT}"),
    (b"\x1f\x8b", "is compressed: unpack it"),
)
_HEAD_BYTES: Final = 4_096

#: A row travels to its worker in one message.
MAX_LINE_CHARS: Final = 1 << 23
#: As many rows as a spreadsheet has.
MAX_EMPTY_LINES: Final = 1 << 20


def open_text(path: Path, encoding: str) -> TextIO:
    """The file as text; `encoding` is what it is in if it does not say so itself. Raises FeedError."""
    if encoding:
        try:
            codecs.lookup(encoding)
        except LookupError:
            raise FeedError(f"{path}: unknown encoding {encoding!r}; examples are cp1252 and utf-8") from None
    try:
        if path.is_fifo() or path.is_char_device() or path.is_block_device():
            raise FeedError(f"{path} is a pipe or a device: save the rows to a file first")
        with path.open("rb") as file:
            head = file.read(_HEAD_BYTES)
        return path.open(encoding=_marked(path, head) or encoding or "utf-8", newline="")
    except OSError as error:
        raise FeedError(f"{path} cannot be read: {error.strerror}") from None


def bounded_lines(file: TextIO, name: str) -> Iterator[str]:
    """The remaining lines of a file. Raises FeedError."""
    last = 0
    for number, line in enumerate(iter(partial(file.readline, MAX_LINE_CHARS), ""), 1):
        if len(line) == MAX_LINE_CHARS:
            raise FeedError(f"{name}, line {number} is longer than {MAX_LINE_CHARS >> 20} MiB: write one row per line")
        if not line.isspace():
            last = number
        elif number - last > MAX_EMPTY_LINES:
            raise FeedError(f"{name} has more than {MAX_EMPTY_LINES:,} empty lines after line {last}: delete them")
        yield line


def _marked(path: Path, head: bytes) -> str:
    for start, what in _NO_TEXT:
        if head.startswith(start):
            raise FeedError(f"{path} {what}")
    for mark, encoding in _MARKS:
        if head.startswith(mark):
            return encoding
    if 0 not in head:
        return ""
    if head[0] and not any(head[1:4:2]):
        return "utf-16-le"
    if not any(head[0:4:2]):
        return "utf-16-be"
    raise FeedError(f"{path} contains zero bytes: it is not a text file")


def undecodable(path: Path, error: UnicodeError) -> FeedError:
    """Where a file is not in its encoding, and what to do."""
    encoding = getattr(error, "encoding", "utf-8")
    if not encoding.startswith("utf-8"):
        return FeedError(f"{path} is not valid {encoding}: {_AS_TEXT}")
    with path.open("rb") as file:
        for number, line in enumerate(iter(partial(file.readline, 4 * MAX_LINE_CHARS), b""), 1):
            try:
                line.decode("utf-8")
            except UnicodeDecodeError as fault:
                return FeedError(
                    f"{path}, line {number}: byte 0x{line[fault.start]:02x} is not UTF-8, so the file is in an older "
                    f'code page: {_AS_TEXT}, or specify the encoding, such as encoding="cp1252" (Western Europe)'
                )
    return FeedError(f"{path} is not in UTF-8: {_AS_TEXT}")
