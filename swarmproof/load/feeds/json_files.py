"""The rows of a JSON file: one array of objects, or one object on each line.

An array is read item by item, so it may have any length, also on a single line. Messages give places and never quote
the file, whose rows may be secret.
"""

import json
import re
from collections.abc import Iterator
from pathlib import Path
from typing import Any, Final, TextIO

from swarmproof.load.feeds.encodings import MAX_LINE_CHARS, bounded_lines
from swarmproof.load.feeds.errors import FeedError
from swarmproof.load.startup.script_output import announce_warning
from swarmproof.records.storage.values import TOO_DEEP, LimitError, read_json

JSON_SUFFIXES: Final = (".jsonl", ".ndjson", ".json")

#: The least that is read at once. A longer item doubles it, up to `MAX_LINE_CHARS`.
_CHUNK_CHARS: Final = 1 << 16
#: It only finds where an item ends, so it need not convert numbers.
_SCANNER: Final = json.JSONDecoder(parse_int=len, parse_float=len)
_BLANKS: Final = re.compile(r"[ \t\r\n]*")
#: What a cut leaves of a number, a word or an escape.
_CUT_TOKEN: Final = re.compile(r"[\w.+\\-]{0,12}")
#: What the decoders of UTF-8, and of UTF-16 and UTF-32, say of a file that ends within a character.
_CUT_CHARACTER: Final = ("unexpected end of data", "truncated data")
#: By their first character.
_OTHER_VALUES: Final = {'"': "a string", "[": "an array", "t": "a boolean", "f": "a boolean", "n": "null"}
_UNWRAP: Final = "if it wraps the rows, save only their array, as with `jq .KEY FILE`"
_SAVE_AGAIN: Final = "the file is incomplete, so save or copy it again"


def json_rows(file: TextIO, path: Path) -> Iterator[tuple[int, bytes]]:
    """Yield the line on which each row begins, and its text. Raises FeedError."""
    cursor = _Cursor(file, path)
    if _may_be_array(path) and cursor.peek() == "[":
        yield from _items(cursor)
    else:
        file.seek(0)
        yield from _lines(file, path)


def _may_be_array(path: Path) -> bool:
    return path.suffix.lower() == ".json"


def _items(cursor: _Cursor) -> Iterator[tuple[int, bytes]]:
    cursor.advance(1)
    number = 0
    while (first := cursor.peek()) != "]":
        if number and first:
            if first != ",":
                raise cursor.error(f"a comma or ] must follow item {number}")
            cursor.advance(1)
            if (first := cursor.peek()) == "]":
                raise cursor.error(f"the comma after the last item is not valid JSON: delete it after item {number}")
        if not first:
            raise cursor.error(f"the array has no closing ]: {_SAVE_AGAIN}")
        number += 1
        if first != "{":
            kind = "a number" if first in "-0123456789" else _OTHER_VALUES.get(first, "not valid JSON")
            raise cursor.error(f'item {number} is {kind}: each row must be an object, as in [{{"user": "ann"}}]')
        yield cursor.line, cursor.take_object(f"item {number}")
    cursor.advance(1)
    if cursor.peek():
        raise cursor.error("text follows the end of the array: put all rows into one array")


class _Cursor:
    """A place in a file, with the text that has been read beyond it."""

    def __init__(self, file: TextIO, path: Path) -> None:
        self._file, self._path = file, path
        self._text, self._at = "", 0
        self.line = self._column = 1

    def error(self, problem: str) -> FeedError:
        return FeedError(f"{self._path}, line {self.line}, column {self._column}: {problem}")

    def advance(self, count: int) -> None:
        end = self._at + count
        if breaks := self._text.count("\n", self._at, end):
            self.line, self._column = self.line + breaks, end - self._text.rindex("\n", self._at, end)
        else:
            self._column += count
        self._at = end

    def peek(self) -> str:
        """Skip blanks, and return the next character, or "" at the end of the file."""
        while True:
            if blanks := _BLANKS.match(self._text, self._at):
                self.advance(blanks.end() - self._at)
            if self._at < len(self._text) or not self._read_more():
                return self._text[self._at : self._at + 1]

    def take_object(self, name: str) -> bytes:
        """Return the object that begins here, after the same checks as for a line."""
        length = self._object_length(name)
        data = self._text[self._at : self._at + length].encode()
        try:
            read_json(data)
        except LimitError as error:
            raise self.error(f"{name}: {error}") from None
        except ValueError:
            raise self.error(f"{name} has NaN, an infinite number or half of a surrogate pair: replace it") from None
        self.advance(length)
        return data

    def _object_length(self, name: str) -> int:
        while True:
            try:
                return _SCANNER.raw_decode(self._text, self._at)[1] - self._at
            except RecursionError:
                raise self.error(f"{name}: {TOO_DEEP}") from None
            except json.JSONDecodeError as error:
                is_cut = error.msg.startswith("Unterminated") or _CUT_TOKEN.fullmatch(self._text, error.pos)
                if not is_cut:
                    self.advance(error.pos - self._at)
                    raise self.error(f"{name} is not valid JSON ({error.msg.removesuffix(' at')})") from None
            if len(self._text) - self._at >= MAX_LINE_CHARS:
                raise self.error(f"{name} is longer than {MAX_LINE_CHARS >> 20} MiB: shorten it")
            if not self._read_more():
                raise self.error(f"{name} has no end: {_SAVE_AGAIN}")

    def _read_more(self) -> bool:
        rest = self._text[self._at :]
        try:
            more = self._file.read(min(max(_CHUNK_CHARS, len(rest)), MAX_LINE_CHARS - len(rest)))
        except UnicodeDecodeError as error:
            if error.reason in _CUT_CHARACTER:
                raise FeedError(f"{self._path} ends within a character: {_SAVE_AGAIN}") from None
            raise
        self._text, self._at = rest + more, 0
        return bool(more)


def _lines(file: TextIO, path: Path) -> Iterator[tuple[int, bytes]]:
    count, row = 0, None
    for number, line in enumerate(bounded_lines(file, str(path)), 1):
        if line.isspace():
            continue
        data, where = line.encode(), f"{path}, line {number}"
        try:
            row = read_json(data)
        except LimitError as error:
            raise FeedError(f"{where}: {error}") from None
        except ValueError as error:
            raise _not_a_row(where, line, str(error)) from None
        if not isinstance(row, dict):
            raise _not_a_row(where, line, f"it is a {type(row).__name__}")
        count += 1
        yield number, data
    # A single row may have a list of its own, so this is no error.
    if count == 1 and row and _may_be_array(path) and any(map(_is_list_of_rows, row.values())):
        announce_warning(f"{path.name} is one object, and so one row: {_UNWRAP}; otherwise name the file .jsonl")


def _is_list_of_rows(value: Any) -> bool:
    return isinstance(value, list) and bool(value) and all(isinstance(item, dict) for item in value)


def _not_a_row(where: str, line: str, why: str) -> FeedError:
    rule = f"{where}: each line must be one JSON object, unless a .json file is one array"
    opens_object = line.lstrip().startswith("{") and line.rstrip().endswith(("{", "[", ",", ":"))
    if opens_object:
        return FeedError(
            f"{rule}, but this object does not end on its line: {_UNWRAP}; if it is a row, use `jq -c . FILE`"
        )
    return FeedError(f"{rule} ({why})")
