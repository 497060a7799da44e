"""Shortens a list in a message to its first items and the number of the others."""

from collections.abc import Callable, Sequence


def and_more(omitted: int, *, before: str = "", after: str = "", number: Callable[[int], str] = str) -> str:
    """Return `and 2 more` between `before` and `after`, or "" unless `omitted` is positive. `number` formats it."""
    return f"{before}and {number(omitted)} more{after}" if omitted > 0 else ""


def name_some(names: Sequence[str], at_most: int = 3) -> str:
    """Return `a, b, c and 2 more`."""
    return ", ".join(names[:at_most]) + and_more(len(names) - at_most, before=" ")


def some_clauses(clauses: Sequence[str], at_most: int) -> str:
    """Return `a; b; c; and 2 more`, for items that may contain commas."""
    return "; ".join(clauses[:at_most]) + and_more(len(clauses) - at_most, before="; ")
