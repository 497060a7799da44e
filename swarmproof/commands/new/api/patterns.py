"""Tests texts against a schema's `pattern`, and makes a text for one.

A pattern may backtrack for ever, so it is matched by `regex`, which has a timeout. Texts follow the parse tree of `re`.
"""

import importlib
import re
import string
import warnings
from collections.abc import Iterator
from functools import lru_cache
from typing import Any, Final

import regex

#: An ordinary match takes microseconds.
_MATCH_WITHIN_S: Final = 0.02
#: Compiling has no timeout, and writes repetitions out, at about 300 bytes an item.
_MAX_UNROLLED_ITEMS: Final = 5_000
_CACHED: Final = 4096
#: How often an open repetition is taken, in the order of trying.
_REPEATS: Final = (12, 1, 0, 2, 3, 4, 6, 8, 16, 24, 32, 64)
#: A class contributes its members from the first of these that it has any of.
_ALPHABETS: Final = (string.ascii_lowercase + string.digits + string.ascii_uppercase, "-_", " ", string.punctuation)
_CATEGORIES: Final = {"DIGIT": r"\d", "WORD": r"\w", "SPACE": r"\s"}
#: The ASCII members of Unicode's and Java's classes, which `re` does not know.
_PROPERTIES: Final = {
    **dict.fromkeys(("L", "Letter", "Alpha"), "a-zA-Z"),
    **dict.fromkeys(("Ll", "Lower"), "a-z"),
    **dict.fromkeys(("Lu", "Upper"), "A-Z"),
    **dict.fromkeys(("N", "Nd", "Digit"), "0-9"),
    **dict.fromkeys(("Print", "ASCII"), " -~"),
    "Alnum": "a-zA-Z0-9",
}
_PROPERTY: Final = re.compile(r"\\p\{(\w+)\}")
_CLASS_OR_PROPERTY: Final = re.compile(r"\\p\{\w+\}|\\.|\[(?:\\.|[^\\\]])*\]")


class _Unsupported(Exception):
    pass


@lru_cache(_CACHED)
def allows(pattern: str, text: str) -> bool:
    """A pattern that is not understood allows everything: the server will say what it refuses."""
    try:
        if _unrolled_size(_parse(pattern)) > _MAX_UNROLLED_ITEMS:
            return True
        return bool(regex.search(_without_slashes(pattern), text, timeout=_MATCH_WITHIN_S))
    except _Unsupported, RecursionError, TimeoutError, regex.error:
        return True


@lru_cache(_CACHED)
def shapes(pattern: str, max_chars: int) -> list[list[str]]:
    """Return outlines of texts, each with the characters for each position. They disregard look-arounds."""
    found = []
    for repeats in _REPEATS:
        try:
            shape = list(_outline(_parse(pattern), repeats, iter(range(10 * max_chars))))
        except _Unsupported, RecursionError:
            continue
        if 0 < len(shape) <= max_chars and all(shape) and shape not in found:
            found.append(shape)
    return found


def _without_slashes(pattern: str) -> str:
    """Some descriptions have a literal of JavaScript."""
    return re.sub(r"^/(\^.*|.*\$)/[a-z]*$", r"\1", pattern)


def _spell_out(found: re.Match[str]) -> str:
    spelled = _PROPERTY.sub(lambda name: _PROPERTIES.get(name[1], "\xa0"), found[0])
    return f"[{spelled}]" if _PROPERTY.match(found[0]) else spelled


@lru_cache(_CACHED)
def _parse(pattern: str) -> Any:
    pattern = _CLASS_OR_PROPERTY.sub(_spell_out, re.sub(r"\(\?<\w+>", "(", _without_slashes(pattern)))
    with warnings.catch_warnings(action="ignore"):
        try:
            return importlib.import_module("re._parser").parse(pattern)
        except re.error, OverflowError, ValueError:
            raise _Unsupported from None


def _accepts(kind: str, argument: Any, char: str) -> bool:
    match kind:
        case "LITERAL" | "NOT_LITERAL":
            return (char == chr(argument)) == (kind == "LITERAL")
        case "RANGE":
            return bool(argument[0] <= ord(char) <= argument[1])
        case "CATEGORY":
            return bool(re.match(_CATEGORIES[argument.name.rpartition("_")[2]], char)) != ("NOT" in argument.name)
        case "IN":
            is_negated = argument[0][0].name == "NEGATE"
            return bool(any(_accepts(code.name, inner, char) for code, inner in argument[is_negated:]) != is_negated)
        case "ANY":
            return True
    raise _Unsupported


def _outline(tree: Any, repeats: int, steps: Iterator[int]) -> Iterator[str]:
    if next(steps, None) is None:
        raise _Unsupported
    for code, argument in tree:
        if next(steps, None) is None:
            raise _Unsupported
        if code.name == "LITERAL":
            yield chr(argument)
        elif code.name == "SUBPATTERN":
            yield from _outline(argument[-1], repeats, steps)
        elif code.name == "BRANCH":
            yield from _outline(next((one for one in argument[1] if one.getwidth()[1]), []), repeats, steps)
        elif code.name.endswith("REPEAT"):
            least, most, inner = argument
            wanted = repeats if inner.getwidth()[1] == 1 and most > 1 else int(repeats == 1)
            yield from [
                chars for _ in range(min(max(wanted, least), most)) for chars in _outline(inner, repeats, steps)
            ]
        elif code.name not in ("AT", "ASSERT", "ASSERT_NOT"):
            members = ("".join(char for char in chars if _accepts(code.name, argument, char)) for chars in _ALPHABETS)
            yield next(filter(None, members), "")


def _unrolled_size(tree: Any) -> int:
    """Return the number of items if each repetition is written out as often as it must occur, and once more."""
    size = 0
    for code, argument in tree:
        parts = argument[1] if code.name == "BRANCH" else argument if isinstance(argument, tuple) else [argument]
        inner = sum(_unrolled_size(part) for part in parts if isinstance(part, type(tree)))
        size += 1 + inner * (argument[0] + 1 if code.name.endswith("REPEAT") else 1)
    return size
