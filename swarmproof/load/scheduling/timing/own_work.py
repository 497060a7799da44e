"""How long a task has computed, as opposed to how long its process was stopped.

Between being resumed and its next request a task has the event loop to itself, so that time is its own, unless the
process did not run. Only the CPU clock can show that. Reading it is a system call, so it is sampled at most once a
millisecond and consulted only for long intervals.
"""

from time import monotonic_ns, thread_time_ns
from typing import Final

#: Anything shorter may be the generator's own bookkeeping, which stays in the response time.
MIN_WORK_NS: Final = 200_000
_SAMPLE_EVERY_NS: Final = 1_000_000
# A task that computes on a busy machine gets a part of a core. With less than this the process was stopped or blocked.
_MIN_CPU_SHARE: Final = 0.1


class WorkClock:
    """Whoever resumes a task after `stale_ns` calls `sample` first."""

    __slots__ = ("_cpu_ns", "_sampled_ns", "stale_ns")

    def __init__(self) -> None:
        self._cpu_ns = self._sampled_ns = self.stale_ns = 0

    def sample(self) -> int:
        """Read the CPU clock. Returns the monotonic time."""
        self._cpu_ns = thread_time_ns()
        self._sampled_ns = now_ns = monotonic_ns()
        self.stale_ns = now_ns + _SAMPLE_EVERY_NS
        return now_ns

    def worked_ns(self, resumed_ns: int) -> int:
        """How long the task has computed that has been running since `resumed_ns`."""
        elapsed_ns = monotonic_ns() - resumed_ns
        if elapsed_ns < 2 * _SAMPLE_EVERY_NS:
            return elapsed_ns if elapsed_ns > MIN_WORK_NS else 0
        # A lower bound: other tasks may have used all the time between the sample and `resumed_ns`.
        cpu_ns = thread_time_ns() - self._cpu_ns - max(0, resumed_ns - self._sampled_ns)
        if cpu_ns >= elapsed_ns * _MIN_CPU_SHARE:
            return elapsed_ns
        return cpu_ns if cpu_ns > _SAMPLE_EVERY_NS else 0


work_clock: Final = WorkClock()
