"""Counts and times the runs of one task in one process."""

from collections import Counter
from dataclasses import dataclass, field
from time import monotonic_ns
from typing import Final

import numpy as np

from swarmproof.core.units import NS_PER_S
from swarmproof.records.internal_errors import internal_errors
from swarmproof.records.measurements.histogram import GrowingHistogram, Histogram
from swarmproof.records.service.task_times import TaskEnd

#: About so many runs are timed between two reports. Timing each would add a tenth to the cost of a short task.
_TIMED_RUNS: Final = 64


@dataclass(slots=True)
class TaskSecond:
    """The runs that ended in one second."""

    ends: list[int] = field(default_factory=lambda: [0] * len(TaskEnd))
    durations_us: Counter[int] = field(default_factory=Counter)

    def packed_durations(self) -> list[object]:
        durations_us = self.durations_us
        if durations_us.total() > _TIMED_RUNS:
            return Histogram.of(np.array(list(durations_us)), np.array(list(durations_us.values()))).pack()
        few = GrowingHistogram()
        for duration_us in durations_us.elements():
            few.add(duration_us)
        return few.pack()


class TaskRuns:
    """The users of a class share it.

    While `untimed` is positive, a run need not call `begin`, and is counted when it ends. If it has completed, it may
    decrement `untimed` instead of calling `end`.
    """

    __slots__ = ("_count", "_count_before", "_granted", "_seconds", "_weighed", "untimed")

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
            self.untimed = self._granted = max(self._count, self._count_before) // _TIMED_RUNS
            return weight
        except Exception as error:
            internal_errors.add_and_log(error)
            raise

    def end(self, end: TaskEnd, began_ns: int = 0, weight: int = 0) -> None:
        """`weight` is the result of `begin`, if that was called."""
        try:
            now_ns = monotonic_ns()
            second = self._second_at(now_ns)
            second.ends[end] += 1
            if not weight:
                self._count, self.untimed, self._granted = self._count + 1, self.untimed - 1, self._granted - 1
            elif end <= TaskEnd.FAILED:
                second.durations_us[(now_ns - began_ns) // 1000] += weight
        except Exception as error:
            internal_errors.add_and_log(error)
            raise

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
