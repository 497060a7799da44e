"""Finds the metrics and the times that a PromQL query reads. Only the server decides whether the query is valid."""

import math
import re
from contextlib import suppress
from typing import Final, NamedTuple

_STRING: Final = r"""\"(?>[^"\\]|\\.)*+"|'(?>[^'\\]|\\.)*+'|`[^`]*`"""
_COMMENT: Final = r"\#[^\n]*"
_TOKEN: Final = re.compile(
    rf"""{_COMMENT}|{_STRING}|\{{(?>{_STRING}|{_COMMENT}|[^}}"'`])*+\}}|\[[^\]]*\]|[\w:.]+|\S""", re.DOTALL
)
_NAME: Final = re.compile(r"[a-zA-Z_:][\w:.]*")
_GROUPINGS: Final = ("by", "without")
#: A list of label names follows these.
_BEFORE_LABELS: Final = (*_GROUPINGS, "on", "ignoring", "group_left", "group_right")
_KEYWORDS: Final = ("and", "or", "unless", "atan2", "bool", "inf", "nan", "anchored", "smoothed", *_BEFORE_LABELS)
_UNITS_S: Final = {"ms": 0.001, "s": 1, "m": 60, "h": 3600, "d": 86_400, "w": 7 * 86_400, "y": 365 * 86_400}
_PART: Final = re.compile(rf"([0-9]+(?:\.[0-9]+)?)({'|'.join(_UNITS_S)})")


class Reach(NamedTuple):
    """The value of a query at one time rests on samples from `back_s` before it until `ahead_s` after it."""

    back_s: float = 0.0
    ahead_s: float = 0.0
    #: The part of the query that makes these times unknown, such as `@` or a computed range; otherwise "".
    unknown_by: str = ""


class _Read(NamedTuple):
    """A selector, and how long before the query's time its oldest and its newest sample may be."""

    selector: str
    oldest_s: float = 0.0
    newest_s: float = 0.0
    unknown_by: str = ""

    def modified(self, modifier: str) -> _Read:
        """Apply a range, a subquery, an `offset` or an `@`."""
        is_range = modifier.startswith("[")
        length_s = _duration_s(modifier[1:-1].partition(":")[0] if is_range else modifier.removeprefix("offset"))
        if length_s is None:
            return self._replace(unknown_by=modifier)
        return self._replace(oldest_s=self.oldest_s + length_s, newest_s=self.newest_s + (0 if is_range else length_s))


def selectors_of(query: str) -> list[str]:
    """Return its selectors, such as `up{job="app"}`; none if offsets move them all into the past."""
    reads = _reads(query)
    if all(read.newest_s > 0 for read in reads):
        return []
    return list(dict.fromkeys(read.selector for read in reads))


def reach_of(query: str) -> Reach:
    """Ranges and offsets add up through the subqueries around a selector."""
    reads = [_Read(""), *_reads(query)]
    unknown_by = next((read.unknown_by for read in reads if read.unknown_by), "")
    return Reach(max(read.oldest_s for read in reads), max(-read.newest_s for read in reads), unknown_by)


def _reads(query: str) -> list[_Read]:
    tokens = [token for token in reversed(_TOKEN.findall(query)) if not token.startswith("#")]
    reads: list[_Read] = []
    # These are positions in `reads`: where each open parenthesis began, and where the last operand did.
    opened, operand = list[int](), 0
    while tokens:
        token = tokens.pop()
        if token.lower() in _BEFORE_LABELS and _next(tokens) == "(":
            while tokens and tokens.pop() != ")":
                pass
        elif token == "(":
            opened.append(len(reads))
        elif token == ")":
            operand = opened.pop() if opened else 0
        elif modifier := _take_modifier(token, tokens):
            reads[operand:] = [read.modified(modifier) for read in reads[operand:]]
        elif _is_selector(token, _next(tokens)):
            operand = len(reads)
            reads.append(_Read(token + tokens.pop() if _next(tokens).startswith("{") else token))
    return reads


def _next(tokens: list[str]) -> str:
    return tokens[-1].lower() if tokens else ""


def _is_selector(token: str, following: str) -> bool:
    is_metric = _NAME.fullmatch(token) and token.lower() not in _KEYWORDS and following not in ("(", *_GROUPINGS)
    return bool(is_metric) or token.startswith("{")


def _take_modifier(token: str, tokens: list[str]) -> str:
    """Return the whole modifier that `token` begins, such as `offset -5m`; "" if it begins none."""
    if token.lower() != "offset":
        return token if token.startswith(("[", "@")) else ""
    sign = tokens.pop() if _next(tokens) in ("-", "+") else ""
    return f"offset {sign}{tokens.pop() if _next(tokens)[:1].isdecimal() else '(...)'}"


def _duration_s(text: str) -> float | None:
    """Return the seconds of `90`, `1m30s` or `-5m`, and None for anything else."""
    text = text.strip()
    with suppress(ValueError):
        return seconds if math.isfinite(seconds := float(text)) else None
    if _PART.sub("", text) not in ("", "+", "-"):
        return None
    seconds = sum(float(number) * _UNITS_S[unit] for number, unit in _PART.findall(text))
    return -seconds if text.startswith("-") else seconds
