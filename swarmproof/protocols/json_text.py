"""JSON in and out, exact and bounded, for every protocol here that speaks it.

orjson does the work; three things that it leaves open are closed here, each with a check that costs some tens
of nanoseconds when there is nothing to find:

- Depth. It reads 1,024 levels and writes 254: what was read could not be sent back. Both ends stop at
  MAX_DEPTH, long before any recursion limit.
- Numbers. An integer beyond 64 bits silently becomes a float: an id or an echo would come back altered.
  Such texts are read again, exactly. orjson refuses one beyond the range of a double, and so do our servers.
  Clients read those too, up to Python's limit on digits, which `allow_long_integers` raises.
- NaN. It is written as `null`: a payload would differ from what was meant. It is refused.

Invalid UTF-8, lone surrogates, NaN in the text, a byte order mark: refused by orjson as RFC 8259 has it.
"""

import json
import sys
from dataclasses import fields, is_dataclass
from enum import Enum
from typing import Any, Final

import orjson

# Deeper than any message of ours, well within what orjson can write (254) even when the value is wrapped in
# a reply, and within Python's recursion limit for the exact path.
MAX_DEPTH: Final = 128

# Converting an integer takes quadratic time, about 0.1 s at this length, during which no other user runs.
MAX_DIGITS: Final = 100_000
#: The limit is the client's, so exceeding it is no violation.
TOO_MANY_DIGITS: Final = "an integer has too many digits; raise the limit with PYTHONINTMAXSTRDIGITS"

# Each level takes two brackets: a text this short cannot be too deep.
_SHALLOW_BYTES = 2 * MAX_DEPTH
_TOO_DEEP = f"nested deeper than {MAX_DEPTH} levels"
# All digits look alike after this table, so that one substring search finds a long run of them. So do opening brackets.
_ALIKE = bytes.maketrans(b"123456789{", b"000000000[")
#: For a fast path that cannot afford a call: orjson is exact unless the translated text contains LONG_DIGITS.
DIGITS_ALIKE: Final = bytes.maketrans(b"-123456789", b"0" * 10)
LONG_DIGITS: Final = b"0" * 20
#: A cheaper first test: such a text also has SAMPLED_DIGITS in every fourth byte.
SAMPLE: Final = slice(3, None, 4)
SAMPLED_DIGITS: Final = LONG_DIGITS[SAMPLE]
# Everything that can precede a number looks alike after this table.
_SEPARATORS_ALIKE = bytes.maketrans(b"[:,\t\r\n", b"      ")
# The shortest decimal integer that may lie beyond 64 bits (-2**63 has 19 digits, 2**64 has 20).
_LONG_NUMBER = b"0" * 19
# The standard library reaches Python's recursion limit shortly before orjson's 1,024 levels. Wrapping a text in this
# many arrays makes orjson give up first, which is far cheaper than measuring the depth.
_MARGIN = 256
_SAFE_DEPTH = 1_024 - _MARGIN


class BadJson(ValueError):
    """A text that is not JSON within the limits above, or a value that cannot be written as such."""


class TooManyDigits(BadJson):
    """Valid JSON with an integer that Python refuses to convert."""


def allow_long_integers() -> None:
    """Let this process read, write and print integers of MAX_DIGITS, unless the user has chosen a limit."""
    if sys.get_int_max_str_digits() == sys.int_info.default_max_str_digits:
        sys.set_int_max_str_digits(MAX_DIGITS)


def read_integer(digits: str | bytes) -> int:
    """Convert decimal digits, also as `parse_int`. Raises TooManyDigits."""
    try:
        return int(digits)
    except ValueError:
        raise TooManyDigits(TOO_MANY_DIGITS) from None


def load_json(text: str | bytes, any_size: bool = False) -> object:
    """The value of a JSON text: dict, list, str, int, float, bool or None. Raises BadJson only.

    `any_size`: whether to accept integers beyond the range of a double.
    """
    try:
        data = text if isinstance(text, bytes) or not isinstance(text, str) else text.encode()  # a failing test is slow
        value: object = orjson.loads(data)
    except ValueError as error:  # JSONDecodeError and UnicodeEncodeError are ValueErrors
        if any_size and isinstance(error, orjson.JSONDecodeError) and _has_long_integer(data):
            return _load_beyond_double(data)
        raise BadJson(str(error)) from None
    if len(data) > _SHALLOW_BYTES and _too_deep(value, data):
        raise BadJson(_TOO_DEEP)
    if data[SAMPLE].translate(DIGITS_ALIKE).partition(SAMPLED_DIGITS)[1] and _has_long_integer(data):
        value = json.loads(data)
    return value


def _load_beyond_double(data: bytes) -> object:
    try:
        value = json.loads(data.decode(), parse_int=read_integer)
    except (json.JSONDecodeError, UnicodeError, RecursionError) as error:
        raise BadJson(str(error)) from None
    _dump_exactly(value)  # refuses what the standard library has let pass: NaN, lone surrogates and depth
    return value


def load_as_stdlib(data: bytes) -> Any:
    """What `json.loads` returns for this UTF-8 text, without MAX_DEPTH.

    Raises ValueError if the text is invalid or needs the standard library (NaN, lone surrogates, extreme depth).
    """
    if data[SAMPLE].translate(DIGITS_ALIKE).partition(SAMPLED_DIGITS)[1] and _has_long_integer(data):
        return json.loads(data.decode())
    if len(data) <= 2 * _SAFE_DEPTH or data.translate(_ALIKE).count(b"[") <= _SAFE_DEPTH:
        return orjson.loads(data)
    value = orjson.loads(b"".join((b"[" * _MARGIN, data, b"]" * _MARGIN)))
    for _ in range(_MARGIN):
        (value,) = value  # fails for a text that only the wrapping made valid, such as `1,2`
    return value


def _has_long_integer(data: bytes) -> bool:
    """Whether an integer may exceed 64 bits. Nanosecond timestamps, quoted ids and long fractions do not."""
    shape = data.translate(_ALIKE)
    if shape.find(_LONG_NUMBER) < 0:
        return False
    spaced = b" " + shape.translate(_SEPARATORS_ALIKE)
    return spaced.find(b" 0" + _LONG_NUMBER) >= 0 or spaced.find(b" -" + _LONG_NUMBER) >= 0


def dump_json(value: object, nulls: int = 0) -> bytes:
    """`value` as compact UTF-8 JSON. Raises BadJson for what JSON cannot carry (NaN, bytes, depth, ...).

    `nulls`: how many of the nulls that will be written are known to be meant; more of them cost a second look
    for NaN.
    """
    try:
        data = orjson.dumps(value)
    except TypeError as error:
        problem = str(error)
        if "64-bit" not in problem:
            raise BadJson(_TOO_DEEP if "Recursion" in problem else problem) from None
        return _dump_exactly(value)
    if data.count(b"null") > nulls if nulls else data.partition(b"null")[1]:  # `partition` is faster
        _dump_exactly(value)
    if len(data) > _SHALLOW_BYTES and _too_deep(value, data):
        raise BadJson(_TOO_DEEP)
    return data


def as_plain_json(value: Any) -> Any:
    """For `default=`: lets the standard library write the types that orjson writes, such as UUID. Raises TypeError."""
    if is_dataclass(value) and not isinstance(value, type):
        return {field.name: getattr(value, field.name) for field in fields(value) if not field.name.startswith("_")}
    return value.value if isinstance(value, Enum) else orjson.loads(orjson.dumps(value))


def _dump_exactly(value: object) -> bytes:
    """What orjson refuses but JSON allows (integers beyond 64 bits), without what it lets pass (NaN)."""
    if _deeper_than(value, MAX_DEPTH):
        raise BadJson(_TOO_DEEP)
    try:
        return json.dumps(
            value, ensure_ascii=False, allow_nan=False, separators=(",", ":"), default=as_plain_json
        ).encode()
    except (TypeError, ValueError) as error:
        raise BadJson(str(error)) from None


def _too_deep(value: object, data: bytes) -> bool:
    """Whether `value`, whose text is `data`, nests deeper than MAX_DEPTH; few texts have the brackets for it."""
    brackets = len(data) - len(data.replace(b"[", b"").replace(b"{", b""))  # several times faster than `count`
    return brackets > MAX_DEPTH and _deeper_than(value, MAX_DEPTH)


def _deeper_than(value: object, limit: int) -> bool:
    """Whether containers nest deeper than `limit`: level by level, without recursion."""
    level: list[object] = [value]
    for _ in range(limit):
        inner: list[object] = []
        for item in level:
            if isinstance(item, dict):
                inner.extend(item.values())
            elif isinstance(item, list | tuple):
                inner.extend(item)
        if not inner:
            return False
        level = inner
    return any(isinstance(item, dict | list | tuple) for item in level)
