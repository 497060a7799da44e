"""The rows of a run by name and sender. Each is kept once, for the figures of the run and of a class."""

from collections.abc import Iterable, Iterator, Sequence
from dataclasses import dataclass, field
from typing import Self

from swarmproof.records.measurements.latency_pages import Pages, Row, Total
from swarmproof.records.measurements.senders import NO_SENDER

#: A sender and a name.
Source = tuple[str, str]


class SenderPages:
    """As `Pages`. A query for a name covers all its senders."""

    def __init__(self, pages: Pages | None = None) -> None:
        self._pages = pages or Pages()
        #: By name and sender, the key in `_pages`.
        self._keys: dict[str, dict[str, str]] = {}

    def add(self, operation: str, second: int, row: Row, sender: str = NO_SENDER) -> None:
        keys = self._keys.get(operation) or self._keys.setdefault(operation, {})
        self._pages.add(keys.get(sender) or keys.setdefault(sender, f"{sender}\0{operation}"), second, row)

    def only(self, sources: Iterable[Source]) -> Self:
        """Return a view for reading, without the rows of other sources."""
        view = type(self)(self._pages)
        for sender, operation in sources:
            if key := self._keys.get(operation, {}).get(sender):
                view._keys.setdefault(operation, {})[sender] = key
        return view

    def seconds(self, operations: Sequence[str]) -> list[int]:
        return self._pages.seconds(self._keys_of(operations))

    def by_second(
        self, operations: Sequence[str], start_s: int | None, end_s: int | None
    ) -> Iterator[tuple[int, list[Row]]]:
        return self._pages.by_second(self._keys_of(operations), start_s, end_s)

    def _keys_of(self, operations: Sequence[str]) -> list[str]:
        return [key for name in operations if name in self._keys for key in self._keys[name].values()]


@dataclass(slots=True)
class SourceSums:
    """The sums over all seconds of one source, as `LatencyStore` keeps them for each name."""

    total: Total = field(default_factory=Total)
    untimed: int = 0
    without_response: int = 0
    #: The second and the row of the requests that went unanswered.
    unanswered: list[tuple[int, Row]] = field(default_factory=list)
