"""Counts and times the runs of one task in one process."""

from collections import Counter
from dataclasses import dataclass, field
from time import monotonic_ns
from typing import Any, ClassVar, Final

import numpy as np

from swarmproof.core.units import NS_PER_S
from swarmproof.load.tracking.internal_errors import bookkeeping, internal_errors
from swarmproof.load.tracking.recorder import recorder
from swarmproof.records.measurements.histogram import GrowingHistogram, Histogram
from swarmproof.records.measurements.task_times import TaskEnd, TaskScope

#: About so many runs are timed between two reports. Timing each would add a tenth to the cost of a short task.
_TIMED_RUNS: Final = 64

#: The qualified name of a function outside any sequence, or else a scope and a name.
TaskKey = str | tuple[TaskScope, str]


@dataclass(slots=True)
class TaskSecond:
    """The runs that ended in one second."""

    ends: list[int] = field(default_factory=lambda: [0] * len(TaskEnd))
    durations_us: Counter[int] = field(default_factory=Counter)
    #: How long the runs that were cut off had lasted.
    waits_us: Counter[int] = field(default_factory=Counter)
    #: The runs whose duration represents no other run.
    timed_singly: int = 0
    #: As in `TaskRow`.
    passed_on: int = 0

    def pack(self, name: str, second: int, sender: str, scope: TaskScope) -> list[object]:
        """Return the row for a delta."""
        durations, waits = _packed(self.durations_us), _packed(self.waits_us)
        row = [name, second, self.ends, durations, sender, scope.value, waits, self.timed_singly < sum(self.ends)]
        return [*row, self.passed_on] if self.passed_on else row


def _packed(times_us: Counter[int]) -> list[object]:
    if times_us.total() > _TIMED_RUNS:
        return Histogram.of(np.array(list(times_us)), np.array(list(times_us.values()))).pack()
    few = GrowingHistogram()
    for time_us in times_us.elements():
        few.add(time_us)
    return few.pack()


@dataclass(slots=True)
class WholeRun:
    """A visit, or a pass through a sequence, that is going on."""

    #: When it was due, plus its waits for rows.
    began_ns: int
    #: The times of its user's service then; see `task_counts._end_of`.
    served_ns: int
    tried_ns: int
    #: The class of the sequence.
    task: Any = None
    has_failed: bool = False
    #: Whether a queue had no row for the rest of it, so that its time says nothing.
    lacks_row: bool = False
    #: Whether it has ended with `interrupt()`, so that the next task gets its arrival if it has sent nothing.
    passes_on: bool = False


class TaskRuns:
    """The users of a class share it.

    While `untimed` is positive, a run need not call `begin`, and is counted when it ends. If it has completed, it may
    decrement `untimed` instead of calling `end`.
    """

    __slots__ = ("_count", "_count_before", "_granted", "_seconds", "_weighed", "untimed")

    #: Whether no run goes untimed, because a limit needs their times.
    times_all: ClassVar[bool] = False

    def __init__(self) -> None:
        #: Their difference is the completed runs that are in no second yet.
        try:
            self.untimed = self._granted = 0
            #: The runs since the latest report, those of them that a timed one represents, and those of that report.
            self._count = self._weighed = self._count_before = 0
            self._seconds: dict[int, TaskSecond] = {}
        except Exception as error:
            internal_errors.add_and_log(error)
            raise

    def begin(self) -> int:
        """Count a run that is to be timed, and return the number of runs that its duration represents."""
        try:
            self._collect()
            self._count += 1
            weight, self._weighed = self._count - self._weighed, self._count
            if not self.times_all:
                self.untimed = self._granted = max(self._count, self._count_before) // _TIMED_RUNS
            return weight
        except Exception as error:
            internal_errors.add_and_log(error)
            raise

    def end(self, end: TaskEnd, began_ns: int | None = 0, weight: int = 0) -> None:
        """`weight` is the result of `begin`, if that was called. `began_ns` is None for a run without a time."""
        try:
            now_ns = monotonic_ns()
            second = self._second_at(now_ns)
            second.ends[end] += 1
            second.timed_singly += weight == 1
            if not weight:
                self._count, self.untimed, self._granted = self._count + 1, self.untimed - 1, self._granted - 1
            elif began_ns is None:
                return
            elif end <= TaskEnd.FAILED:
                second.durations_us[(now_ns - began_ns) // 1000] += weight
            elif end is TaskEnd.CUT_OFF:  # the time that it takes to stop the users is not the server's
                second.waits_us[(min(now_ns, recorder.latency.stopped_ns or now_ns) - began_ns) // 1000] += 1
        except Exception as error:
            internal_errors.add_and_log(error)
            raise

    def add_whole(self, end: TaskEnd, began_ns: int | None) -> None:
        """Count and time a visit or a pass. Beside the cost of one of these, timing each costs little."""
        self.end(end, began_ns, 1)

    @bookkeeping
    def count_passed_on(self) -> None:
        """A run that sent nothing has left its arrival to the next task."""
        self._second_at(monotonic_ns()).passed_on += 1

    def take(self) -> tuple[int, dict[int, TaskSecond]]:
        """Return the number of runs since the last call, and their ends by second."""
        self._collect()
        self._count_before, seconds, self._seconds = self._count, self._seconds, {}
        self._count = self._weighed = self.untimed = self._granted = 0
        return self._count_before, seconds

    def _collect(self) -> None:
        if completed := self._granted - self.untimed:
            self._second_at(monotonic_ns()).ends[TaskEnd.COMPLETED] += completed
            self._count, self._granted = self._count + completed, self.untimed

    def _second_at(self, now_ns: int) -> TaskSecond:
        number = now_ns // NS_PER_S
        return self._seconds.get(number) or self._seconds.setdefault(number, TaskSecond())
