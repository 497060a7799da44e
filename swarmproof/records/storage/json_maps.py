"""JSON objects of a file, however it is laid out: one a line, or in an array, with or without a comma too many."""

import codecs
from collections.abc import Iterator
from functools import partial
from itertools import chain
from typing import Any, BinaryIO, Final

from swarmproof.records.storage.json_arrays import CHUNK_CHARS, JsonArray
from swarmproof.records.storage.values import MAX_DEPTH, TOO_DEEP, LimitError, read_json, read_json_slowly

#: One line may not be longer, unless it is a whole array: a line is one operation, with a value of at most 64 KiB.
MAX_LINE_BYTES: Final = 1 << 20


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
        chunks = chain([start], iter(partial(self._file.read, CHUNK_CHARS), b""))
        array = JsonArray(codecs.iterdecode(chunks, "utf-8"), allows_last_comma=True)
        self._line = b""
        try:
            for value, text in array:
                self._entry = array.number
                if "\\u" in text or (len(text) > 2 * MAX_DEPTH and text.count("[") + text.count("{") > MAX_DEPTH):
                    _loads(text.encode())  # refuses deep nesting and half of a surrogate pair
                yield value
        except ValueError:
            self._entry = array.number
            raise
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
