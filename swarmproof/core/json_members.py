"""The members of a JSON document, by their dotted paths."""

from collections.abc import Iterator
from typing import Any, Final

#: Deeper members are treated as one value.
MAX_DEPTH: Final = 6


def leaves(document: Any, prefix: str = "") -> Iterator[tuple[str, Any]]:
    """Yield the dotted path and the value of each member that is no object."""
    for name, value in document.items() if isinstance(document, dict) else ():
        if isinstance(value, dict) and prefix.count(".") < MAX_DEPTH:
            yield from leaves(value, f"{prefix}{name}.")
        else:
            yield f"{prefix}{name}", value
