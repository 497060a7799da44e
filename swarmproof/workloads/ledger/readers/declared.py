"""What the readers know of a `Ledger`: the arguments with which it was declared."""

from collections.abc import Callable, Iterable
from typing import Any, Protocol


class DeclaredLedger(Protocol):
    name: str
    #: The function that was passed, by the name of its argument.
    readers: dict[str, Any]
    read: Callable[[Any], Iterable[Any]] | None
    lookup: Callable[[Any, Any], Any] | None
    login: Callable[[Any], Any] | None
    has_values: bool
    #: For a `Resource`: what proves its reader, and is told of each read.
    driver: Any
    host: str | None
    user: type | None
    complete: bool
    within_s: float | None
    refused: frozenset[int]
    acknowledged_codes: frozenset[str]
    refused_codes: frozenset[str]
    harmless: tuple[str, ...]

    @property
    def follows(self) -> DeclaredLedger | None: ...
