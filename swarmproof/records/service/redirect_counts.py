"""The redirected requests whose last step hung or failed, by the name of the script's request."""

from collections import Counter
from collections.abc import Collection, Iterable, Sequence
from enum import StrEnum
from typing import Any, Final, NamedTuple

from swarmproof.core.redaction import redact

#: A server can redirect to any number of pages. Further ones are not named.
_MAX_STEPS: Final = 200


class StepEnd(StrEnum):
    FAILED = "failed"
    HUNG = "got no reply"
    SLOW = "was slow"


class BadStep(NamedTuple):
    operation: str
    #: Its method and path, without secrets.
    request: str
    end: StepEnd


class StepCounts:
    """A part of `Evidence`."""

    def __init__(self) -> None:
        self._counts: Counter[BadStep] = Counter()

    def count(self, step: BadStep, number: int = 1) -> None:
        if step in self._counts or len(self._counts) < _MAX_STEPS:
            self._counts[step] += number

    def most_common(self) -> list[tuple[BadStep, int]]:
        return self._counts.most_common()

    def to_blame(self, operations: Collection[str], attempts: int) -> str:
        """Return the step in which most of so many attempts of these requests hung or failed, or ""."""
        counts = Counter[str]()
        for step, number in self._counts.items():
            if step.operation in operations and step.end is not StepEnd.SLOW:
                counts[step.request] += number
        return next((request for request, number in counts.items() if 2 * number > attempts), "")

    def take(self) -> list[list[Any]]:
        counts, self._counts = self._counts, Counter()
        return [[step.operation, step.request, step.end.value, number] for step, number in counts.items()]

    def add(self, taken: Iterable[Sequence[Any]]) -> None:
        """Errors: ValueError, TypeError."""
        for operation, request, end, number in taken:
            self.count(BadStep(redact(str(operation)), redact(str(request)), StepEnd(end)), int(number))
