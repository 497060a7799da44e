"""Makes Locust's task sets wait for a scheduled start before each task, instead of thinking after it.

Every task set, however nested, runs its tasks through `TaskSet.execute_next_task` and thinks in `TaskSet.wait`.
Both are replaced while a rate counts tasks. The delay of a start stays on the greenlet until a request takes it.
"""

from collections.abc import Callable
from typing import Any, Final

from gevent import GreenletExit, getcurrent
from locust.exception import StopTest, StopUser
from locust.user.task import LOCUST_STATE_STOPPING, TaskSet

#: How far the chain of spawning greenlets is followed from a request to its task.
_ANCESTORS: Final = 4


class GreenletSchedule:
    """One user's greenlet on a schedule. Subclasses decide when its tasks start."""

    def __init__(self) -> None:
        #: How late the current task started, until a request has taken that.
        self.lateness_ns = 0
        #: It has entered a task set, whose first task belongs to the same start.
        self.holds_start = False
        self.is_between_tasks = False

    def wait_for_start(self) -> None:
        """Return when the next task is to start, with `lateness_ns` set."""
        raise NotImplementedError

    def note_request(self) -> None:
        """The current task has made a request."""

    def note_end(self) -> None:
        """The current task has ended."""


#: Returns None for a user that keeps its own pace.
Enrol = Callable[[Any], GreenletSchedule | None]

#: Locust's methods, or a plugin's, while they are replaced.
_replaced: dict[str, Any] = {}


def schedule_tasks(enrol: Enrol | None) -> None:
    """Call `enrol(user)` before each user's first task, and follow what it returns. None restores Locust's methods."""
    owner: Any = TaskSet
    if _replaced:
        owner.execute_next_task, owner.wait = _replaced.pop("execute"), _replaced.pop("wait")
    if enrol is not None:
        _replaced.update(execute=owner.execute_next_task, wait=owner.wait)
        owner.execute_next_task, owner.wait = _on_schedule(owner.execute_next_task, enrol), _unless_between(owner.wait)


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
            # A task set waits too: its `on_start` may send requests, and leave it before any task.
            user.holds_start = isinstance(task, type) and issubclass(task, TaskSet)
            user.is_between_tasks = False
            execute(self)
        except (GreenletExit, StopUser, StopTest):
            state["scheduled_user"] = None  # the requests of `on_stop` belong to no task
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


def _user_of(greenlet: Any) -> GreenletSchedule | None:
    for _ in range(_ANCESTORS if _replaced else 0):
        user: GreenletSchedule | None = getattr(greenlet, "scheduled_user", None)
        spawner = getattr(greenlet, "spawning_greenlet", None)
        if user is not None or spawner is None or (greenlet := spawner()) is None:
            return user
    return None


def lateness_ns() -> int:
    """Return what `take_lateness_ns` would, without taking it."""
    user = _user_of(getcurrent())
    return 0 if user is None else user.lateness_ns


def take_lateness_ns(greenlet: Any, *, is_timed: bool = True) -> int:
    """Note a request of this greenlet. Return how late its task started if it is the first timed request, or else 0."""
    if (user := _user_of(greenlet)) is None:
        return 0
    user.note_request()
    if not is_timed:
        return 0
    late_ns, user.lateness_ns = user.lateness_ns, 0
    return late_ns
