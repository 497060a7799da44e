"""How tasks ended and how long they took, by name and by the second of their end.

A delta has them under "tasks", as rows of [name, second, the count of each `TaskEnd`, packed durations].
"""

from collections import defaultdict
from collections.abc import Iterable, Iterator, Sequence
from enum import IntEnum
from typing import Any, NamedTuple

from swarmproof.records.measurements.histogram import NO_TIMES, Histogram, HistogramSum, checked
from swarmproof.records.measurements.latency_pages import Pages, outcomes_of
from swarmproof.records.measurements.quick_failures import QuickFailures


class TaskEnd(IntEnum):
    COMPLETED = 0
    #: One of its requests failed, or it raised an exception.
    FAILED = 1
    SENT_NOTHING = 2
    #: Its user was stopped from outside.
    CUT_OFF = 3


class TaskEnds(NamedTuple):
    completed: int = 0
    failed: int = 0
    sent_nothing: int = 0
    cut_off: int = 0


class TaskTimes:
    """The tasks of a run. Periods are ``start_s <= second < end_s``."""

    def __init__(self) -> None:
        self._names: set[str] = set()
        self._pages = Pages()
        self._quick_failures = QuickFailures()

    def add(self, rows: Iterable[Sequence[Any]], shift_s: int = 0) -> None:
        """Add the rows of a delta. Errors: ValueError, TypeError."""
        for name, second, (completed, failed, sent_nothing, cut_off), durations in rows:
            self._names.add(str(name))
            row = (int(completed), int(failed), int(sent_nothing), int(cut_off)), checked(durations), NO_TIMES
            self._pages.add(str(name), int(second) + shift_s, row)
            self._quick_failures.add(str(name), row)

    def names(self) -> list[str]:
        return sorted(self._names)

    def ends(self, name: str, start_s: int | None = None, end_s: int | None = None) -> TaskEnds:
        seconds = self._pages.by_second([name], start_s, end_s)
        return TaskEnds(*outcomes_of(row[0] for _, rows in seconds for row in rows))

    def durations(self, name: str, start_s: int | None = None, end_s: int | None = None) -> Histogram:
        """Return those of the completed and failed tasks. At high rates they are a weighted sample."""
        seconds = self._pages.by_second([name], start_s, end_s)
        return HistogramSum(row[1] for _, rows in seconds for row in rows).histogram()

    def waited(self, name: str, start_s: int | None = None, end_s: int | None = None) -> Histogram:
        """Return the `durations` without those of quick failures, as `LatencyStore.waited` does."""
        rows = (row for _, rows in self._pages.by_second([name], start_s, end_s) for row in rows)
        times = (self._quick_failures.removed_from(name, row) if row[0][TaskEnd.FAILED] else row[1] for row in rows)
        return HistogramSum(times).histogram()

    def ends_by_second(self, name: str) -> Iterator[tuple[int, TaskEnds]]:
        for at_s, rows in self._pages.by_second([name], None, None):
            yield at_s, TaskEnds(*outcomes_of(row[0] for row in rows))


def summed_tasks(parts: Iterable[tuple[Iterable[Sequence[Any]], int]]) -> list[list[Any]]:
    """Add up the rows of several deltas, each of which comes with the shift of its clock in seconds."""
    alike: dict[tuple[str, int], list[Sequence[Any]]] = defaultdict(list)
    for rows, shift_s in parts:
        for row in rows:
            alike[row[0], row[1] + shift_s].append(row)
    return [
        [*key, outcomes_of(row[2] for row in rows), HistogramSum(row[3] for row in rows).histogram().pack()]
        for key, rows in alike.items()
    ]
