"""Reads a JSON array of any length item by item. The standard library parses each item.

Messages never quote the text, which may have secrets.
"""

import json
import re
from collections.abc import Iterator
from typing import Any, Final

from swarmproof.records.storage.values import TOO_DEEP, LimitError, too_many_digits

#: An item is held in memory as a whole.
MAX_ITEM_CHARS: Final = 1 << 23
#: The size in which callers read their files.
CHUNK_CHARS: Final = 1 << 16

_parse: Final = json.JSONDecoder().raw_decode
_skip_blanks: Final = re.compile(r"[ \t\r\n]*").match
#: A comma, if the next item begins in the text that has been read.
_skip_comma: Final = re.compile(r"[ \t\r\n]*,[ \t\r\n]*(?=\{)").match
#: What the end of a chunk leaves of a number, a word or an escape.
_CUT_TOKEN: Final = re.compile(r"[\w.+\\-]{0,12}")
_SAVE_AGAIN: Final = "the file is incomplete, so save or copy it again"


class JsonArray:
    """Yields the value and the text of each item, once. Raises ValueError, and `place` then says where.

    The chunks must begin with the array's bracket, after any blanks.
    """

    def __init__(self, chunks: Iterator[str], *, allows_last_comma: bool = False) -> None:
        self._chunks, self._allows_last_comma = chunks, allows_last_comma
        self._text, self._at = "", 0
        #: The place of `_text[_counted]`.
        self._counted, self._line, self._column = 0, 1, 1
        #: Of the current item, from 1.
        self.number = 0

    def place(self) -> tuple[int, int]:
        """Return the line and the column of the current item, or of the mistake."""
        if breaks := self._text.count("\n", self._counted, self._at):
            self._line, self._column = self._line + breaks, self._at - self._text.rindex("\n", 0, self._at)
        else:
            self._column += self._at - self._counted
        self._counted = self._at
        return self._line, self._column

    def __iter__(self) -> Iterator[tuple[Any, str]]:
        self._peek()
        self._at += 1
        while self._find_item():
            self.number += 1
            value, end = self._parse_item()
            yield value, self._text[self._at : end]
            self._at = end
        self._at += 1
        if self._peek():
            raise ValueError("text follows the end of the array: write one array, or one object a line")

    def _find_item(self) -> bool:
        """Move to the next item, or else to the closing bracket."""
        if self.number and (comma := _skip_comma(self._text, self._at)):
            self._at = comma.end()
            return True
        first = self._peek()
        if self.number and first not in ("]", ""):
            if first != ",":
                raise ValueError(f"a comma or ] must follow item {self.number}")
            self._at += 1
            if (first := self._peek()) == "]" and not self._allows_last_comma:
                raise ValueError(f"the comma after the last item is not valid JSON: delete it after item {self.number}")
        if not first:
            raise ValueError(f"the array has no closing ]: {_SAVE_AGAIN}")
        return first != "]"

    def _parse_item(self) -> tuple[Any, int]:
        while True:
            try:
                value, end = _parse(self._text, self._at)
            except RecursionError:
                raise LimitError(f"item {self.number}: {TOO_DEEP}") from None
            except json.JSONDecodeError as error:
                if not (error.msg.startswith("Unterminated") or _CUT_TOKEN.fullmatch(self._text, error.pos)):
                    self._at = error.pos
                    why = error.msg.removesuffix(" at")
                    raise ValueError(f"item {self.number} is not valid JSON ({why})") from None
                end = len(self._text) + 1
            except ValueError:
                raise LimitError(f"item {self.number}: {too_many_digits()}") from None
            if end - self._at > MAX_ITEM_CHARS:
                raise LimitError(f"item {self.number} is longer than {MAX_ITEM_CHARS >> 20} MiB: shorten it")
            if end <= len(self._text):
                return value, end
            if not self._read_more():
                raise ValueError(f"item {self.number} has no end: {_SAVE_AGAIN}")

    def _peek(self) -> str:
        """Skip blanks, and return the next character, or "" at the end."""
        while True:
            if blanks := _skip_blanks(self._text, self._at):
                self._at = blanks.end()
            if self._at < len(self._text) or not self._read_more():
                return self._text[self._at : self._at + 1]

    def _read_more(self) -> bool:
        """Double the unparsed text, so that a long item is parsed only a few times."""
        self.place()
        parts = [self._text[self._at :]]
        wanted = min(len(parts[0]), MAX_ITEM_CHARS - len(parts[0]))
        for chunk in self._chunks:
            parts.append(chunk)
            if (wanted := wanted - len(chunk)) <= 0:
                break
        self._text, self._at, self._counted = "".join(parts), 0, 0
        return len(parts) > 1
