"""Names of nodes and requests as they are shown. A request without `name=` has its whole URL as its name."""

from collections.abc import Iterable
from typing import Any, Final

#: With the figures beside it, a row of the table is then about as wide as the summary.
NAME_CHARS: Final = 48


def short_name(name: str, chars: int = NAME_CHARS) -> str:
    """Leave out the middle, because similar URLs mostly differ at their ends."""
    half = chars // 2
    return name if len(name) <= chars else f"{name[: half - 1]}…{name[-half:]}"


def with_short_names(text: str, names: Iterable[str]) -> str:
    """A name in braces stays whole: it is part of a threshold or a tolerance, which the user may copy."""
    for name in sorted(names, key=len, reverse=True):
        if f"{{{name}" not in text:
            text = text.replace(name, short_name(name))
    return text


def node(name: Any) -> str:
    """``n1`` for 1 and for "n1"; "" for none."""
    if name is None or name == "":
        return ""
    return f"n{name}" if isinstance(name, int) else str(name)
