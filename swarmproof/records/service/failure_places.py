"""The tasks and groups in which requests failed. A `fail_ratio` limit on one of those covers these requests."""

from collections import Counter
from typing import Any, Final, NamedTuple

from swarmproof.core.redaction import redact
from swarmproof.records.second_counts import add_counts

#: Classes, tasks and names have limits of their own, but their combinations do not. No limit covers further ones.
_MAX_PLACES: Final = 10_000


class TaskFailure(NamedTuple):
    """A failed request, with everything by which a limit can select it."""

    operation: str
    class_name: str
    #: The task's function, and the sequence of which that is a step. Both are empty in a visitor's `on_start`.
    task: str = ""
    sequence: str = ""


class FailurePlace(NamedTuple):
    failure: TaskFailure
    #: Those with an open block.
    groups: tuple[str, ...]


class FailurePlaces:
    """One process's, or all of a run's. Releases up to 0.7.0 did not record them."""

    def __init__(self) -> None:
        #: The number of failed requests in each monotonic second.
        self.seconds: dict[FailurePlace, Counter[int]] = {}

    def count(self, place: FailurePlace, second: int) -> None:
        self._seconds_of(place)[second] += 1

    def _seconds_of(self, place: FailurePlace) -> Counter[int]:
        if place not in self.seconds and len(self.seconds) < _MAX_PLACES:
            self.seconds[place] = Counter()
        return self.seconds.get(place, Counter())

    def take(self) -> list[Any]:
        taken, self.seconds = self.seconds, {}
        return [[*place.failure, list(place.groups), dict(seconds)] for place, seconds in taken.items()]

    def add(self, taken: list[Any], shift_s: int) -> None:
        """Errors: ValueError, TypeError."""
        for operation, class_name, task, sequence, groups, seconds in taken:
            failure = TaskFailure(redact(str(operation)), str(class_name), str(task), str(sequence))
            place = FailurePlace(failure, tuple(redact(str(group)) for group in groups))
            add_counts(self._seconds_of(place), seconds, shift_s)
