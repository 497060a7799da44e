"""Makes Locust's task sets wait for a scheduled start before each task, instead of thinking after it.

Every task set, however nested, runs its tasks through `TaskSet.execute_next_task` and thinks in `TaskSet.wait`.
Both are replaced while a rate counts tasks. The delay of a start is added to the requests that the task begins before
any of them has ended. The greenlets and executor jobs that a task starts are part of it.
"""

from collections.abc import Callable
from dataclasses import dataclass
from time import monotonic_ns
from typing import Any, Final

from gevent import GreenletExit, getcurrent
from locust.exception import StopTest, StopUser
from locust.user.task import LOCUST_STATE_STOPPING, TaskSet

from swarmproof.load.locust_adapter.patches import unwrap, wrap
from swarmproof.load.locust_adapter.runtime.jobs import inherit

#: An attribute that only the greenlets of scheduled tasks have. The requests of all others are never late.
TASK_PART: Final = "task_part"
#: Scripts round response times to milliseconds, so consecutive requests can seem to overlap by this much.
_ROUNDING_NS: Final = 1_000_000


class GreenletSchedule:
    """One user's greenlet on a schedule. Subclasses decide when its tasks start."""

    def __init__(self) -> None:
        #: How late the current task started.
        self.lateness_ns = 0
        #: It has entered a task set, whose first task belongs to the same start.
        self.holds_start = False
        self.is_between_tasks = False

    def wait_for_start(self) -> None:
        """Return when the next task is to start, with `lateness_ns` set."""
        raise NotImplementedError

    def note_request(self) -> None:
        """A task has made its first request."""

    def note_timed_request(self) -> None:
        """A task has made a request whose response time can show its lateness."""

    def note_end(self) -> None:
        """The current task has ended."""


@dataclass(slots=True)
class _Task:
    user: GreenletSchedule
    lateness_ns: int
    has_request: bool = False
    #: When the first of its timed requests ended; 0 until then.
    first_end_ns: int = 0


@dataclass(slots=True)
class _Part:
    """One greenlet's part in a task."""

    task: _Task
    #: It was started before any request had ended. Its first one is late, even if a quicker one ends before it runs.
    is_early: bool = False
    has_ended_request: bool = False

    def lateness_ns(self, began_ns: int) -> int:
        task = self.task
        if self.has_ended_request:
            began_ns += _ROUNDING_NS
        is_first = self.is_early and not self.has_ended_request
        return task.lateness_ns if is_first or not task.first_end_ns or began_ns < task.first_end_ns else 0


#: Returns None for a user that keeps its own pace.
Enrol = Callable[[Any], GreenletSchedule | None]


def schedule_tasks(enrol: Enrol | None) -> None:
    """Call `enrol(user)` before each user's first task, and follow what it returns. None restores Locust's methods."""
    unwrap(TaskSet, "execute_next_task")
    unwrap(TaskSet, "wait")
    if enrol is not None:
        inherit(TASK_PART, lambda part: _Part(part.task, is_early=bool(part.lateness_ns(monotonic_ns()))))
        wrap(TaskSet, "execute_next_task", lambda execute: _on_schedule(execute, enrol))
        wrap(TaskSet, "wait", _unless_between)


def _on_schedule(execute: Callable[[Any], None], enrol: Enrol) -> Callable[[Any], None]:
    def execute_next_task(self: Any) -> None:
        state = vars(getcurrent())
        if "scheduled_user" not in state:
            state["scheduled_user"] = enrol(self.user)
        if (user := state["scheduled_user"]) is None:
            execute(self)
            return
        task = self._task_queue[0]
        try:
            if not user.holds_start:
                user.wait_for_start()
                state[TASK_PART] = _Part(_Task(user, user.lateness_ns))
            # A task set waits too: its `on_start` may send requests, and leave it before any task.
            user.holds_start = isinstance(task, type) and issubclass(task, TaskSet)
            user.is_between_tasks = False
            execute(self)
        except (GreenletExit, StopUser, StopTest):
            state["scheduled_user"] = state[TASK_PART] = None  # the requests of `on_stop` belong to no task
            raise
        finally:
            user.holds_start, user.is_between_tasks = False, True
            user.note_end()

    return execute_next_task


def _unless_between(think: Callable[[Any], None]) -> Callable[[Any], None]:
    """A `self.wait()` inside a task remains: a task that polls in a loop would otherwise flood the server."""

    def wait(self: Any) -> None:
        user = getattr(getcurrent(), "scheduled_user", None)
        if user is None or not user.is_between_tasks:
            think(self)
            return
        user.is_between_tasks = False  # only once: a task set that fails to choose a task must not spin
        if self.user._state == LOCUST_STATE_STOPPING:
            raise StopUser

    return wait


def lateness_ns(began_ns: int = 0) -> int:
    """Return how late a request of the current greenlet is that began at this time, by default now."""
    part: _Part | None = getattr(getcurrent(), TASK_PART, None)
    return 0 if part is None else part.lateness_ns(began_ns or monotonic_ns())


def note_request(greenlet: Any, began_ns: int | None) -> int:
    """Note a request of this greenlet, and return how late it is. `began_ns` is None if it has no response time."""
    part: _Part | None = getattr(greenlet, TASK_PART, None)
    if part is None:
        return 0
    if not part.task.has_request:
        part.task.has_request = True
        part.task.user.note_request()
    if began_ns is None:
        return 0
    part.task.user.note_timed_request()
    return part.lateness_ns(began_ns)


def note_request_end(greenlet: Any, ended_ns: int) -> None:
    """A timed request of this greenlet has ended, so those that its task begins afterwards are not late."""
    part: _Part | None = getattr(greenlet, TASK_PART, None)
    if part is not None and part.task.has_request:
        part.has_ended_request = True
        part.task.first_end_ns = min(ended_ns, part.task.first_end_ns or ended_ns)


def take_lateness_ns(greenlet: Any, took_ns: int | None, ended_ns: int) -> int:
    """Note a request that is reported after its end, and return how late it was."""
    late_ns = note_request(greenlet, ended_ns - took_ns if took_ns else None)
    if took_ns:
        note_request_end(greenlet, ended_ns)
    return late_ns
