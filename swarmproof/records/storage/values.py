"""Values in files that other programs wrote: read without rounding, and compared by value and type."""

import json
import re
import sys
from typing import Any, Final

import orjson

#: Values are compared and printed recursively.
MAX_DEPTH: Final = 64
TOO_DEEP: Final = f"nested too deeply: at most {MAX_DEPTH} levels are read"

#: Searching a translated copy is ten times faster than a regular expression.
_CLASSES: Final = bytes.maketrans(b"-123456789{", b"0000000000[")
#: orjson rounds integers beyond 64 bits, which have at least this many characters.
_LONG_NUMBER: Final = b"0" * 20
#: Texts that `as_text` can also produce from another type.
LIKE_JSON: Final = re.compile(r"[\[{]|(?:true|false|-?\d[\d.]*(?:e[+-]\d+)?)$")


class LimitError(ValueError):
    """Well-formed input that exceeds a limit."""


def read_json(data: bytes) -> Any:
    """Integers keep all their digits. Errors: ValueError, LimitError."""
    classes = data.translate(_CLASSES)
    value = orjson.loads(data) if classes.find(_LONG_NUMBER) < 0 else read_json_slowly(data)
    if len(data) > 2 * MAX_DEPTH and classes.count(b"[") > MAX_DEPTH:
        check_depth(value)
    return value


def read_json_slowly(data: bytes) -> Any:
    """With the standard library, which reads all numbers, including NaN. Errors: ValueError, LimitError."""
    try:
        value = json.loads(data, parse_int=integer)
    except RecursionError:
        raise LimitError(TOO_DEEP) from None
    check_depth(value)
    if b"\\u" in data:
        json.dumps(value, ensure_ascii=False).encode()  # half of a surrogate pair could not be printed
    return value


def integer(digits: str) -> int:
    """Errors: LimitError."""
    try:
        return int(digits)
    except ValueError:
        raise LimitError(too_many_digits()) from None


def too_many_digits() -> str:
    return f"a number has more than {sys.get_int_max_str_digits()} digits: write it in quotes"


def check_depth(value: Any) -> None:
    """Errors: LimitError."""
    level = [[value]]
    for _ in range(MAX_DEPTH + 1):
        level = [
            one.values() if type(one) is dict else one  # type: ignore[misc]
            for parent in level
            for one in parent
            if type(one) is list or type(one) is dict
        ]
        if not level:
            return
    raise LimitError(TOO_DEEP)


def canonical(value: Any) -> str:
    """A JSON-like text that is the same exactly for equal values: 1.0 is 1, and a map has no order."""
    if type(value) is int:
        return str(value)
    if type(value) is float and value.is_integer() and abs(value) < 1 << 63:
        return str(int(value))
    if isinstance(value, list | tuple):
        return f"[{','.join(map(canonical, value))}]"
    if isinstance(value, dict):
        return "{" + ",".join(sorted(f"{canonical(key)}:{canonical(one)}" for key, one in value.items())) + "}"
    return json.dumps(value)


def as_text(value: Any) -> str | None:
    """A value as the checker of keys stores it. `TypedTexts` keeps 4 and "4" from becoming one."""
    return value if value is None or isinstance(value, str) else canonical(value)


class Distinct(str):
    """The canonical text of a boolean or a map: hashable, and equal to neither a number nor an ordinary text."""

    __slots__ = ()
    __hash__ = str.__hash__
    __repr__ = str.__str__

    def __eq__(self, other: object) -> bool:
        return type(other) is Distinct and str.__eq__(self, other)

    def __ne__(self, other: object) -> bool:
        return not self == other


class TypedTexts:
    """Converts values to text, and refuses a history in which two different ones would become equal."""

    def __init__(self) -> None:
        self._is_text: dict[tuple[str | None, str], bool] = {}

    def text(self, value: Any, key: str | None = None) -> str | None:
        """`key`: the key that holds the value; None if the value is itself a key. Errors: ValueError."""
        text = as_text(value)
        is_text = text is value
        if text is None or (is_text and not LIKE_JSON.match(text)):
            return text
        if self._is_text.setdefault((key, text), is_text) != is_text:
            where = "the keys include" if key is None else f"the key {key!r} has"
            raise ValueError(
                f"{where} both {text[:60]} and the string {text[:60]!r}: either the store changed the type, or the "
                "recorder must write numbers as numbers everywhere, or as strings"
            )
        return text
