"""Counts and times the runs of one task in one process."""

from collections import Counter
from dataclasses import dataclass, field
from time import monotonic_ns
from typing import Final

import numpy as np

from swarmproof.core.units import NS_PER_S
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

    While `untimed` is positive, a task loop may decrement it instead of calling `begin`. If that run completes, the
    loop may increment `completed` instead of calling `end`.
    """

    __slots__ = ("_begun", "_begun_before", "_seconds", "_weighed", "completed", "untimed")

    def __init__(self) -> None:
        self.untimed = self.completed = 0
        self._begun = 0  # includes `untimed`
        #: The runs before the latest report, and those of `_begun` that a timed one represents.
        self._begun_before = self._weighed = 0
        self._seconds: dict[int, TaskSecond] = {}

    def begin(self) -> int:
        """Count a run. Returns the number of runs that its duration represents, or 0 if it need not be timed."""
        if self.untimed:
            self.untimed -= 1
            return 0
        weight, self._weighed = self._begun + 1 - self._weighed, self._begun + 1
        self.untimed = max(self._begun, self._begun_before) // _TIMED_RUNS
        self._begun += self.untimed + 1
        return weight

    def end(self, end: TaskEnd, began_ns: int = 0, weight: int = 0) -> None:
        now_ns = monotonic_ns()
        second = self._second_at(now_ns)
        second.ends[end] += 1
        if weight and end <= TaskEnd.FAILED:
            second.durations_us[(now_ns - began_ns) // 1000] += weight

    def take(self) -> tuple[int, dict[int, TaskSecond]]:
        """Return how many runs have begun since the last call, and those that have ended."""
        if self.completed:
            self._second_at(monotonic_ns())
        self._begun_before, seconds, self._seconds = self._begun - self.untimed, self._seconds, {}
        self._begun = self.untimed = self._weighed = 0
        return self._begun_before, seconds

    def _second_at(self, now_ns: int) -> TaskSecond:
        """Return the current second, after moving `completed` into it."""
        number = now_ns // NS_PER_S
        second = self._seconds.get(number) or self._seconds.setdefault(number, TaskSecond())
        second.ends[TaskEnd.COMPLETED] += self.completed
        self.completed = 0
        return second
