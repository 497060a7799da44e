"""How tasks ended and how long they took, by name and by the second of their end.

A delta has them under "tasks", as rows of [name, second, the count of each `TaskEnd`, packed durations, user class,
`TaskScope`, packed times of those cut off, whether some were not timed]. Releases up to 0.5.0 wrote the first four.
"""

from collections import defaultdict
from collections.abc import Iterable, Iterator, Sequence
from enum import IntEnum, StrEnum
from itertools import zip_longest
from typing import Any, NamedTuple

from swarmproof.records.measurements.histogram import NO_TIMES, Histogram, HistogramSum, Packed, checked
from swarmproof.records.measurements.latency_pages import Pages, outcomes_of
from swarmproof.records.measurements.quick_failures import QuickFailures
from swarmproof.records.measurements.sender_pages import Source
from swarmproof.records.measurements.senders import NO_SENDER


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


class TaskScope(StrEnum):
    """What a row counts. Sequences and visits consist of the runs of functions, which have their rows too."""

    FUNCTION = "function"
    #: A function within a sequence.
    STEP = "step"
    #: One pass through a `SequentialTaskSet` that is not part of another.
    SEQUENCE = "sequence"
    #: A fresh session, named after its function or sequence. The name is empty if it ended before one was chosen.
    VISIT = "visit"

    @property
    def is_of_function(self) -> bool:
        return self in (TaskScope.FUNCTION, TaskScope.STEP)


class TaskRow(NamedTuple):
    name: str
    second: int
    ends: TaskEnds
    durations: Packed
    sender: str = NO_SENDER
    scope: TaskScope = TaskScope.FUNCTION
    waits: Packed = NO_TIMES
    is_sampled: bool = True
    #: Of the runs that sent nothing, those that only called `interrupt()` under a rate, and so used no arrival.
    passed_on: int = 0

    @property
    def operation(self) -> str:
        """Its name in `LatencyStore.task_runs`."""
        return f"{self.scope}:{self.name}"


def split_operation(operation: str) -> tuple[TaskScope, str]:
    """The inverse of `TaskRow.operation`."""
    scope, _, name = operation.partition(":")
    return TaskScope(scope), name


def whole_tasks(sources: list[Source]) -> list[Source]:
    """Return a class's visits, or else its tasks without the steps of sequences."""
    visits = [source for source in sources if split_operation(source[1])[0] is TaskScope.VISIT]
    return visits or [source for source in sources if split_operation(source[1])[0] is not TaskScope.STEP]


def task_rows(rows: Iterable[Sequence[Any]], shift_s: int = 0) -> Iterator[TaskRow]:
    """Read the rows of a delta. Errors: ValueError, TypeError."""
    for name, second, (completed, failed, sent_nothing, cut_off), durations, *rest in rows:
        ends = TaskEnds(int(completed), int(failed), int(sent_nothing), int(cut_off))
        head = str(name), int(second) + shift_s, ends, checked(durations)
        if rest:
            sender, scope, waits, is_sampled, *passed_on = rest
            yield TaskRow(*head, str(sender), TaskScope(scope), checked(waits), bool(is_sampled), sum(passed_on))
        else:
            yield TaskRow(*head)


class TaskTimes:
    """The task functions of a run. Periods are ``start_s <= second < end_s``."""

    def __init__(self) -> None:
        self._names: set[str] = set()
        #: The names of which some runs were not timed. Their times are estimates.
        self.sampled: set[str] = set()
        self._pages = Pages()
        self._quick_failures = QuickFailures()

    def add(self, task: TaskRow) -> None:
        if task.scope.is_of_function:
            self._names.add(task.name)
            if task.is_sampled:
                self.sampled.add(task.name)
            row = task.ends, task.durations, NO_TIMES
            self._pages.add(task.name, task.second, row)
            self._quick_failures.add(task.name, row)

    def names(self) -> list[str]:
        return sorted(self._names)

    def ends(self, name: str, start_s: int | None = None, end_s: int | None = None) -> TaskEnds:
        seconds = self._pages.by_second([name], start_s, end_s)
        return TaskEnds(*outcomes_of(row[0] for _, rows in seconds for row in rows))

    def durations(self, name: str, start_s: int | None = None, end_s: int | None = None) -> Histogram:
        """Return those of the completed and failed tasks. They are a weighted sample if the name is `sampled`."""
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
    """Add up this release's rows of several deltas, each of which comes with the shift of its clock in seconds."""
    alike: dict[tuple[str, int, str, str], list[Sequence[Any]]] = defaultdict(list)
    for rows, shift_s in parts:
        for row in rows:
            name, second, _, _, sender, scope = row[:6]
            alike[name, second + shift_s, sender, scope].append(row)
    sums = []
    for (name, second, sender, scope), rows in alike.items():
        _, _, ends, durations, _, _, waits, are_sampled, *passed_on = zip_longest(*rows, fillvalue=0)
        head = name, second, outcomes_of(ends), HistogramSum(durations).histogram().pack(), sender, scope
        sums.append([*head, HistogramSum(waits).histogram().pack(), any(are_sampled), *map(sum, passed_on)])
    return sums
