"""The state, task set and think time of a Locust user."""

import functools
from collections.abc import Callable
from typing import Any, Final

from gevent import getcurrent
from locust import User
from locust.user.task import LOCUST_STATE_RUNNING, LOCUST_STATE_STOPPING, LOCUST_STATE_WAITING, TaskSet

#: `User.stop` kills a waiting user at once. A running one becomes stopping, and may finish its task.
RUNNING: Final = LOCUST_STATE_RUNNING
WAITING: Final = LOCUST_STATE_WAITING
STOPPING: Final = LOCUST_STATE_STOPPING

Sleep = Callable[[Any, float], None]


def state_of(user: Any) -> str | None:
    state: str | None = user._state
    return state


def set_state(user: Any, state: str) -> None:
    user._state = state


def note_stopped_users() -> None:
    """Mark the greenlets of users that are stopped from outside, as in a ramp-down. Call it once in a process."""
    stop = User.stop

    @functools.wraps(stop)
    def noting_stop(self: Any, force: bool = False) -> Any:
        if self._greenlet not in (None, getcurrent()):
            self._greenlet.was_told_to_stop = True
        return stop(self, force)

    User.stop = noting_stop  # type: ignore[method-assign]


def was_told_to_stop(greenlet: Any) -> bool:
    return getattr(greenlet, "was_told_to_stop", False)


def wait_interruptibly(user: Any, source: Any) -> Any:
    """Return `source.wait()`. Meanwhile the user can be stopped at once, as during think time."""
    if user._state != RUNNING:
        return source.wait()
    user._state = WAITING
    result = source.wait()
    user._state = RUNNING
    return result


def set_task_set(user: Any, task_set: TaskSet) -> None:
    """Replace the root task set, at the latest in `on_start`."""
    user._taskset_instance = task_set


def set_greenlet(user: Any, greenlet: Any) -> None:
    """Set `user.greenlet` of a user that Locust did not start."""
    user._greenlet = greenlet


def never_thinks(user_class: Any) -> bool:
    """Whether it has no `wait_time` or Locust's `constant(0)`: the number is in the closure of what `constant` made."""
    wait_time = getattr(user_class, "wait_time", None)
    if wait_time is None:
        return True
    if not getattr(wait_time, "__qualname__", "").startswith("constant.<locals>"):
        return False
    return [cell.cell_contents for cell in wait_time.__closure__ or ()] == [0]


def wrap_sleep(wrap: Callable[[Sleep], Sleep]) -> None:
    """Replace the method in which all think time passes with `wrap(original)`; Locust has no event for it."""
    original = getattr(TaskSet._sleep, "locust_sleep", TaskSet._sleep)
    sleep: Any = wrap(original)
    sleep.locust_sleep = original
    TaskSet._sleep = sleep  # type: ignore[method-assign]
