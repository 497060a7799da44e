"""EDN, the notation of Clojure, as far as histories need it: each map of a file, one after another.

Keywords and symbols become texts (``:ok`` is "ok"), vectors, lists and sets become lists, tags are left out.
The elements of a set are sorted, so that equal sets are equal lists.
"""

import re
from collections.abc import Iterable, Iterator
from decimal import Decimal
from math import isinf
from typing import Any, Final

from swarmproof.records.histories.operations import HistoryError
from swarmproof.records.storage.values import MAX_DEPTH, TOO_DEEP, canonical, integer, read_json

_TOKEN: Final = re.compile(
    r"""(?: [\s,] | ;[^\n]*                     # between tokens, and comments
    | (?P<open> \#?\{ | \[ | \( ) | (?P<close> [\]})] )
    | "(?P<text> [^"\\]*+ (?> \\. [^"\\]*+ )*+ )"
    | \\(?P<character> \w+ | . )
    | (?P<skip> \#_ )
    | \# [A-Za-z] [^\s,\[\]{}()";]*             # a tag: what follows it counts
    | (?P<atom> [^\s,\[\]{}()";\\]+ ) ) [\s,]*""",
    re.VERBOSE | re.DOTALL,
)
_CLOSES: Final = {"{": "}", "#{": "}", "[": "]", "(": ")"}
_WORDS: Final = {"nil": None, "true": True, "false": False}
_ESCAPE: Final = re.compile(r"\\(u[0-9a-fA-F]{4}|.)", re.DOTALL)
_ESCAPED: Final = {"n": "\n", "t": "\t", "r": "\r", "b": "\b", "f": "\f"}
_NUMBER: Final = re.compile(r"[+-]?\d+(\.\d*)?([eE][+-]?\d+)?[NM]?")

#: One entry may be a read of a large set. Both limits are reached within a few seconds.
MAX_ENTRY_CHARS: Final = 1 << 23
MAX_ENTRY_TOKENS: Final = 1_000_000

#: A line of plain EDN becomes JSON by these. A map becomes a list, nested ones begin with "{".
_KEYWORD: Final = re.compile(r":([^\s,\[\]{}()\";\\]+)")
_NIL: Final = re.compile(r"nil(?<=[,\[]nil)(?=[,\]])")
#: What is not plain: texts, characters, comments, tags, lists, empty maps.
_NOT_PLAIN: Final = re.compile(r'["\\;#()]|\{\s*\}')


def maps_of_lines(lines: Iterable[str]) -> Iterator[dict[Any, Any]]:
    """The same as `maps`, many times faster where each map has a line of its own. Errors: HistoryError.

    A line of MAX_ENTRY_CHARS continues in the next one, as `readline` with that limit returns it.
    """
    parser = _Parser()
    for line in lines:
        is_partial = len(line) == MAX_ENTRY_CHARS
        if parser.is_between_entries and not is_partial and (found := _quickly(line.strip())):
            parser.skip_line()
            yield found[0]
        else:
            yield from parser.feed(line, is_partial=is_partial)
    yield from parser.close()


def _quickly(line: str) -> list[dict[Any, Any]] | None:
    """The map of a line by way of JSON; None when it is not that plain."""
    if not line.startswith("{") or _NOT_PLAIN.search(line):
        return None
    text = '"'.join(_KEYWORD.split(line))
    text = text.replace(", ", ",").replace(" ", ",").replace("{", '["{",').replace("}", "]")
    try:
        found = read_json(_NIL.sub("null", text).strip(",").encode())
        if line.count("{") > 1:
            found = _with_maps(found)
        return [found if type(found) is dict else dict(zip(found[1::2], found[2::2], strict=True))]
    except ValueError, TypeError:
        return None


def _with_maps(form: Any) -> Any:
    """Lists that stand for maps as such."""
    if type(form) is not list:
        return form
    if form and form[0] == "{":
        return {key: _with_maps(value) for key, value in zip(form[1::2], form[2::2], strict=True)}
    return [_with_maps(one) if type(one) is list else one for one in form]


def maps(text: str) -> Iterator[dict[Any, Any]]:
    """The maps of a text: one after another, or in one vector or list. Errors: HistoryError with the line."""
    parser = _Parser()
    yield from parser.feed(text)
    yield from parser.close()


class _Parser:
    """Reads a text piece by piece, and keeps no more than one entry."""

    def __init__(self) -> None:
        self.is_between_entries = True
        self._stack: list[tuple[list[Any], str]] = []
        self._forms: list[Any] = []
        self._ignored: list[int] = []  # depths at which the next form is discarded
        self._line = 1
        self._chars = self._tokens = 0  # since the last entry
        self._pending: list[str] = []  # begins with an incomplete token
        self._awaited_chars = 0

    def skip_line(self) -> None:
        """Account for a line with an entry that was read elsewhere."""
        self._line += 1
        self._chars = self._tokens = 0

    def feed(self, text: str, *, is_partial: bool = False) -> Iterator[dict[Any, Any]]:
        """`is_partial`: the last token may continue in the next piece."""
        self._pending.append(text)
        self._awaited_chars -= len(text)
        if self._awaited_chars <= 0:
            yield from self._parse(is_partial=is_partial)

    def close(self) -> Iterator[dict[Any, Any]]:
        yield from self._parse(is_partial=False)
        if self._pending:
            raise HistoryError(f"line {self._line}: invalid EDN: unterminated string")
        if self._stack:
            missing = _CLOSES[self._stack[-1][1]]
            raise HistoryError(f"line {self._line}: invalid EDN: the file ends before its {missing}: it is truncated")

    def _parse(self, *, is_partial: bool) -> Iterator[dict[Any, Any]]:
        text = "".join(self._pending)
        self._tokens += 1  # a line end
        at, entry_at, cut_at = 0, -self._chars, len(text) if is_partial else -1
        try:
            while (match := _TOKEN.match(text, at)) and (end := match.end()) != cut_at:
                self._tokens += 1
                if self._tokens > MAX_ENTRY_TOKENS:
                    raise ValueError(f"an entry has more than {MAX_ENTRY_TOKENS:,} tokens: is a bracket missing?")
                kind = match.lastgroup
                if kind and (entry := self._take(kind, match[kind])) is not None:
                    entry_at, self._tokens = end, 0
                    yield entry
                at = end
            if len(text) - entry_at > MAX_ENTRY_CHARS:
                raise ValueError(f"an entry is longer than {MAX_ENTRY_CHARS >> 20} MiB: is a quote or bracket missing?")
        except ValueError as error:
            raise HistoryError(f"line {self._line + text.count(chr(10), 0, at)}: invalid EDN: {error}") from error
        self._line += text.count("\n", 0, at)
        self._chars = at - entry_at
        self._pending = [text[at:]] if at < len(text) else []
        self._awaited_chars = len(text) - at  # doubling keeps a string of many lines from taking quadratic time
        self.is_between_entries = not self._pending and self._is_outermost()

    def _is_outermost(self) -> bool:
        stack = self._stack
        return (not stack or (len(stack) == 1 and stack[0][1] in "[(")) and not self._ignored

    def _take(self, kind: str, token: str) -> dict[Any, Any] | None:
        """The entry that this token completes, if any. Errors: ValueError."""
        stack = self._stack
        if kind == "atom":
            form = _atom(token)
        elif kind == "open":
            if len(stack) == MAX_DEPTH:
                raise ValueError(TOO_DEEP)
            stack.append((self._forms, token))
            self._forms = []
            return None
        elif kind == "close":
            if not stack or _CLOSES[stack[-1][1]] != token:
                raise ValueError(f"{token} closes nothing")
            forms, (self._forms, opened) = self._forms, stack.pop()
            form = _as_map(forms) if opened == "{" else _as_set(forms) if opened == "#{" else forms
        elif kind == "skip":
            self._ignored.append(len(stack))
            return None
        else:
            form = _unescaped(token) if kind == "text" else token
        if self._ignored and self._ignored[-1] == len(stack):
            self._ignored.pop()
        elif (stack and stack[-1][1] == "{") or not self._is_outermost():
            self._forms.append(form)
        elif type(form) is dict:
            return form
        elif token.startswith(":") or (kind == "close" and form):  # might be operations, unlike a stray word
            raise ValueError(f"{token[:40]} is outside any entry: write one map for each, in at most one vector")
        return None


def _as_map(forms: list[Any]) -> dict[Any, Any]:
    if len(forms) % 2:
        raise ValueError("a map with a key that has no value")
    try:
        return dict(zip(forms[::2], forms[1::2], strict=True))
    except TypeError:
        return dict(zip(map(_hashable, forms[::2]), forms[1::2], strict=True))


def _hashable(key: Any) -> Any:
    if isinstance(key, dict):
        raise ValueError("a map cannot be the key of a map: write that key as a vector or a string")
    return tuple(map(_hashable, key)) if isinstance(key, list) else key


def _as_set(forms: list[Any]) -> list[Any]:
    try:
        return sorted(forms)
    except TypeError:
        return sorted(forms, key=canonical)


def _atom(token: str) -> Any:
    if token[0] == ":":
        return token[1:]
    if token in _WORDS:
        return _WORDS[token]
    if _NUMBER.fullmatch(token):
        digits = token.rstrip("NM")
        if digits.lstrip("+-").isdigit():
            return integer(digits)
        number = float(digits)
        if isinf(number) or (token[-1] == "M" and Decimal(repr(number)) != Decimal(digits)):
            raise ValueError(f"{token[:40]} cannot be read without rounding: write it in quotes")
        return number
    return token


def _unescaped(text: str) -> str:
    if "\\" not in text:
        return text
    text = _ESCAPE.sub(_character, text)
    # Characters beyond 16 bits are written as two halves.
    return text.encode("utf-16", "surrogatepass").decode("utf-16", errors="replace")


def _character(escaped: re.Match[str]) -> str:
    code = escaped[1]
    return chr(int(code[1:], 16)) if len(code) > 1 else _ESCAPED.get(code, code)
