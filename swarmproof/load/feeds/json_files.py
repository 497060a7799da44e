"""The rows of a JSON file: one array of objects, or one object on each line.

An array is read item by item, so it may have any length, also on a single line. Messages give places and never quote
the file, whose rows may be secret.
"""

import re
from collections.abc import Iterator
from functools import partial
from pathlib import Path
from typing import Any, Final, TextIO

from swarmproof.load.feeds.files import bounded_lines
from swarmproof.load.script.feed_errors import FeedError
from swarmproof.load.startup.script_output import announce_warning
from swarmproof.records.storage.json_arrays import CHUNK_CHARS, JsonArray
from swarmproof.records.storage.values import LimitError, read_json

JSON_SUFFIXES: Final = (".jsonl", ".ndjson", ".json")

#: By their first character.
_OTHER_VALUES: Final = {'"': "a string", "[": "an array", "t": "a boolean", "f": "a boolean", "n": "null"}
#: What people put into a line, and the parser calls only an unexpected character.
_NOT_JSON: Final = (
    (re.compile(r"\A\s*```"), "it is Markdown's ```: delete it"),
    (re.compile(r"\A\s*(//|/\*|#)"), "it is a comment: delete it"),
    (re.compile(r"\A\s*\["), "it begins an array: if that holds all rows, name the file .json"),
    (re.compile(r'":\s*(NaN|-?Infinity)\b'), "it has NaN or an infinite number: replace it"),
)
_UNWRAP: Final = "if it wraps the rows, save only their array, as with `jq .KEY FILE`"


def json_rows(file: TextIO, path: Path) -> Iterator[tuple[int, bytes]]:
    """Yield the line on which each row begins, and its text. Raises FeedError."""
    is_array = _may_be_array(path) and next(filter(None, map(str.lstrip, _chunks(file))), "").startswith("[")
    file.seek(0)
    return _items(file, path) if is_array else _lines(file, path)


def _may_be_array(path: Path) -> bool:
    return path.suffix.lower() == ".json"


def _chunks(file: TextIO) -> Iterator[str]:
    return iter(partial(file.read, CHUNK_CHARS), "")


def _items(file: TextIO, path: Path) -> Iterator[tuple[int, bytes]]:
    array = JsonArray(_chunks(file))
    try:
        for _, text in array:
            yield array.place()[0], _checked_item(text, array.number)
    except UnicodeError:
        raise
    except ValueError as error:
        line, column = array.place()
        raise FeedError(f"{path}, line {line}, column {column}: {error}") from None


def _checked_item(text: str, number: int) -> bytes:
    """Apply the same checks as to a line. Raises ValueError."""
    if text[0] != "{":
        kind = _OTHER_VALUES.get(text[0], "a number")
        raise ValueError(f'item {number} is {kind}: each row must be an object, as in [{{"user": "ann"}}]')
    try:
        read_json(data := text.encode())
    except LimitError as error:
        raise ValueError(f"item {number}: {error}") from None
    except ValueError:
        raise ValueError(f"item {number} has NaN, an infinite number or half of a surrogate pair: replace it") from None
    return data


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
    why = next((cause for pattern, cause in _NOT_JSON if pattern.search(line)), why)
    return FeedError(f"{rule} ({why})")
