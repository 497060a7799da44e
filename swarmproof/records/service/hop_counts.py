"""The redirected requests whose last hop hung or failed, by the name of the script's request."""

from collections import Counter
from collections.abc import Collection, Iterable, Sequence
from enum import StrEnum
from typing import Any, Final, NamedTuple

from swarmproof.core.redaction import redact

#: A server can redirect to any number of pages. Further ones are not named.
_MAX_HOPS: Final = 200


class HopEnd(StrEnum):
    FAILED = "failed"
    HUNG = "got no reply"
    SLOW = "was slow"


class BadHop(NamedTuple):
    operation: str
    #: Its method and path, without secrets.
    request: str
    end: HopEnd


class HopCounts:
    """A part of `Evidence`."""

    def __init__(self) -> None:
        self._counts: Counter[BadHop] = Counter()

    def count(self, hop: BadHop, number: int = 1) -> None:
        if hop in self._counts or len(self._counts) < _MAX_HOPS:
            self._counts[hop] += number

    def most_common(self) -> list[tuple[BadHop, int]]:
        return self._counts.most_common()

    def to_blame(self, operations: Collection[str], attempts: int) -> str:
        """Return the hop in which most of so many attempts of these requests hung or failed, or ""."""
        counts = Counter[str]()
        for hop, number in self._counts.items():
            if hop.operation in operations and hop.end is not HopEnd.SLOW:
                counts[hop.request] += number
        return next((request for request, number in counts.items() if 2 * number > attempts), "")

    def take(self) -> list[list[Any]]:
        counts, self._counts = self._counts, Counter()
        return [[hop.operation, hop.request, hop.end.value, number] for hop, number in counts.items()]

    def add(self, taken: Iterable[Sequence[Any]]) -> None:
        """Errors: ValueError, TypeError."""
        for operation, request, end, number in taken:
            self.count(BadHop(redact(str(operation)), redact(str(request)), HopEnd(end)), int(number))
