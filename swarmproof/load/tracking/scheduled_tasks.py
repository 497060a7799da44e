"""A scheduled task in progress: its gate, and how late its requests are. `locust_adapter.task_starts` has the rules."""

from dataclasses import dataclass
from time import monotonic_ns
from typing import Any, ClassVar, Final

from greenlet import getcurrent

from swarmproof.load.tracking.greenlet_state import greenlet_state
from swarmproof.load.tracking.internal_errors import internal_errors

#: Scripts round response times to milliseconds, so consecutive requests can seem to overlap by this much.
_ROUNDING_NS: Final = 1_000_000


class GreenletSchedule:
    """The gate that one greenlet passes before and after each task. Subclasses decide when its tasks start."""

    #: Whether its tasks start at the arrivals of a rate.
    has_rate: ClassVar[bool] = False

    def __init__(self, *, keeps_think_time: bool = False, has_load: bool = False) -> None:
        #: Whether `wait_time` applies between tasks. Within one it always does.
        self.keeps_think_time = keeps_think_time
        #: Whether a `Load` or `--iterations` applies, so that a sequence is one task.
        self.has_load = has_load
        #: How late the current task started.
        self.lateness_ns = 0
        #: The part of the next task's lateness that waits for rows have caused. It shrinks as the user catches up.
        self.excused_ns = 0
        #: Whether the user was added for an arrival that it has not started yet.
        self.holds_arrival = False
        self.is_in_task = False
        #: Whether the next `wait` is the one that follows a task.
        self.is_between_tasks = False
        #: Whether the next task is a later step of a sequence.
        self.is_in_sequence = False

    def begin_task(self) -> None:
        try:
            self.wait_for_start(self.is_in_sequence)
            if self.excused_ns:
                self.excused_ns = min(self.excused_ns, self.lateness_ns)
                self.lateness_ns -= self.excused_ns
            self.is_in_task, self.is_between_tasks = True, False
            greenlet_state(getcurrent()).task_part = TaskPart(ScheduledTask(self, self.lateness_ns))
        except Exception as error:
            internal_errors.add_and_log(error)
            raise

    def end_task(self, *, is_cut_off: bool = False) -> None:
        try:
            self.is_between_tasks = True
            if self.is_in_task:
                self.is_in_task = False
                if self.has_load and not is_cut_off:
                    greenlet_state(getcurrent()).task_ended_ns = monotonic_ns()
                self.note_end(is_cut_off)
        except Exception as error:
            internal_errors.add_and_log(error)
            raise

    def wait_for_start(self, is_begun: bool = False) -> None:
        """Return when the next task is to start, with `lateness_ns` set. Raises StopUser if there is none.

        `is_begun` marks a later step of a sequence, which should be served first.
        """

    def can_pass_on(self) -> bool:
        """Whether the current task has an arrival that the next one may use, if this one only leaves its task set."""
        return False

    def pass_on(self) -> bool:
        """The current task has only left its task set. Return whether the next one uses its arrival."""
        return False

    def skip_think_time(self, task_set: Any) -> None:
        """This task set would think now, but for `keeps_think_time`."""

    def note_request(self) -> None:
        """A task has made its first request."""

    def note_timed_request(self) -> None:
        """A task has made a request whose response time can show its lateness."""

    def note_end(self, is_cut_off: bool = False) -> None:
        """The current task has ended. It is cut off if its user was stopped from outside."""


@dataclass(slots=True)
class ScheduledTask:
    user: GreenletSchedule
    lateness_ns: int
    has_request: bool = False
    #: When the first of its timed requests ended; 0 until then.
    first_end_ns: int = 0

    def add_delay(self, since_ns: int) -> None:
        self.lateness_ns += monotonic_ns() - since_ns


@dataclass(slots=True)
class TaskPart:
    """One greenlet's part in a task."""

    task: ScheduledTask
    #: It was started before any request had ended. Its first one is late, even if a quicker one ends before it runs.
    is_early: bool = False
    has_ended_request: bool = False
    #: A wait for a connection after the task's first request, which the next request includes.
    waited_ns: int = 0
    #: Whether it has started a greenlet or job, which may yet send a request.
    has_children: bool = False

    def lateness_ns(self, began_ns: int) -> int:
        task = self.task
        if self.has_ended_request:
            began_ns += _ROUNDING_NS
        is_first = self.is_early and not self.has_ended_request
        return task.lateness_ns if is_first or not task.first_end_ns or began_ns < task.first_end_ns else 0

    def for_child(self) -> TaskPart:
        """Return the part of a greenlet or job that this one starts now."""
        self.has_children = True
        return TaskPart(self.task, is_early=bool(self.lateness_ns(monotonic_ns())))
