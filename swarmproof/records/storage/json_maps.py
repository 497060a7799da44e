"""JSON objects of a file, however it is laid out: one a line, or in an array, with or without a comma too many."""

import codecs
import json
import re
from collections.abc import Iterator
from typing import Any, BinaryIO, Final

from swarmproof.records.storage.values import MAX_DEPTH, TOO_DEEP, LimitError, check_depth, read_json, read_json_slowly

#: One line may not be longer, unless it is a whole array: a line is one operation, with a value of at most 64 KiB.
MAX_LINE_BYTES: Final = 1 << 20

#: One entry of an array that is not laid out in lines.
MAX_ENTRY_CHARS: Final = 1 << 23
MAX_ARRAY_BYTES: Final = 1 << 28  # the limit of earlier releases, which read an array as a whole

_AFTER_ENTRY: Final = re.compile(r"\s*(?:,\s*|(?=\]))")


class JsonMaps:
    """The objects of a file, once. While they are iterated, `place` says where the last one stands.

    Errors, while reading: ValueError for what is no JSON, OSError.
    """

    def __init__(self, file: BinaryIO) -> None:
        self._file = file
        self._line = b""
        self._number = 0
        self._entry = 0

    @property
    def place(self) -> str:
        """To be put behind the file's name: the line, or the entry of an array."""
        return f": entry {self._entry}" if self._entry else f":{self._number}"

    @property
    def where(self) -> str:
        """The same in words."""
        return f"entry {self._entry}" if self._entry else f"line {self._number}"

    def exact(self) -> Any:
        """The last object again, with whole numbers of more than 64 bits as they are."""
        return _loads(self._line)

    def __iter__(self) -> Iterator[Any]:
        loads, readline = read_json, self._file.readline
        empty: list[bytes] = []  # lines before the first object: an opening bracket
        begun = False
        while line := readline(MAX_LINE_BYTES + 1):
            self._number += 1
            self._line = line
            try:
                value = loads(line)
            except ValueError:
                stripped = line.strip()
                if not stripped or stripped in (b"[", b"]", b"],"):
                    if stripped and not begun:
                        empty.append(line)
                        if len(empty) > MAX_DEPTH:
                            raise LimitError(TOO_DEEP) from None
                    continue
                whole = not begun and (len(line) > MAX_LINE_BYTES or stripped[-1:] in b"{[,:")
                value = _mended(stripped) if len(line) <= MAX_LINE_BYTES else None
                if value is None and whole and (empty or stripped[:1] == b"["):
                    yield from self._array(b"".join([*empty, line]))
                    return
                if value is None:
                    if len(line) > MAX_LINE_BYTES:
                        raise ValueError(f"the line is longer than {MAX_LINE_BYTES} bytes") from None
                    value = _loads(line)
            if begun or type(value) is not list:
                begun = True
                yield value
                continue
            begun = True
            for self._entry, one in enumerate(value, 1):
                self._line = b""
                yield one
            self._entry = 0

    def _array(self, start: bytes) -> Iterator[Any]:
        """The entries of an array that begins with `start`, with a bounded part of it in memory."""
        decode = codecs.getincrementaldecoder("utf-8")().decode
        parse = json.JSONDecoder().raw_decode
        text, at, data = decode(start).lstrip()[1:], 0, start
        self._line = b""
        while True:
            if data and len(text) - at < MAX_ENTRY_CHARS:
                data = self._file.read(MAX_ENTRY_CHARS)
                text, at = (text[at:] + decode(data, not data)).lstrip(), 0
                continue
            if text.startswith("]", at):
                break
            self._entry += 1
            try:
                value, end = parse(text, at)
            except (ValueError, RecursionError) as error:
                if not isinstance(error, json.JSONDecodeError):
                    _loads(text[at:].encode())  # names the limit
                too_long = f", or longer than {MAX_ENTRY_CHARS >> 20} MiB" if data else ""
                raise ValueError(f"not JSON{too_long}: {str(error).partition(': line')[0]}") from error
            if text.find("\\u", at, end) >= 0:
                value = _loads(text[at:end].encode())
            elif end - at > 2 * MAX_DEPTH and text.count("[", at, end) + text.count("{", at, end) > MAX_DEPTH:
                check_depth(value)
            if (after := _AFTER_ENTRY.match(text, end)) is None:
                raise ValueError("not JSON: neither a comma nor a bracket follows: is the file truncated?")
            at = after.end()
            yield value
        if text[at + 1 :].strip():
            raise ValueError("not JSON: something follows the array: write one array, or one object a line")
        self._entry = 0


def _mended(line: bytes) -> Any:
    """A line of an array: an object between brackets and commas. None when it is something else."""
    for left, right in ((b"", b","), (b"[", b","), (b"", b"]"), (b"", b",]")):
        text = line.removeprefix(left)
        text = text[: len(text) - len(right)].rstrip() if text.endswith(right) else text
        if text != line:
            try:
                return read_json(text)
            except ValueError:
                continue
    return None


def _loads(text: bytes) -> Any:
    """As the standard library reads it, which is slower and knows all numbers. Errors: ValueError."""
    try:
        return read_json_slowly(text)
    except LimitError:
        raise
    except ValueError as error:
        raise ValueError(f"not JSON: {error}") from error
