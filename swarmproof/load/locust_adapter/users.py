"""The state, task set and think time of a Locust user."""

import sys
from collections.abc import Callable, Iterator
from functools import cache, partial
from time import monotonic_ns
from traceback import walk_stack
from typing import Any, ClassVar, Final, Literal
from weakref import WeakSet

import gevent
from gevent import getcurrent
from gevent.pool import Group
from locust import SequentialTaskSet, User
from locust.exception import CatchResponseError
from locust.user import users as locust_users
from locust.user.task import LOCUST_STATE_RUNNING, LOCUST_STATE_STOPPING, LOCUST_STATE_WAITING, TaskSet
from locust.user.users import PytestUser
from requests import RequestException

from swarmproof.core.script_objects import attribute_of
from swarmproof.core.units import NS_PER_S
from swarmproof.load.locust_adapter import patches
from swarmproof.load.locust_adapter.frames import calls_tasks
from swarmproof.load.locust_adapter.runtime.internal_errors import guarded
from swarmproof.load.tracking.greenlet_state import greenlet_state
from swarmproof.load.tracking.own_lateness import PacedWait, own_lateness
from swarmproof.load.tracking.user_life import count_think_time, note_late_waking, note_pacing

#: `User.stop` kills a waiting user at once. A running one becomes stopping, and may finish its task.
RUNNING: Final = LOCUST_STATE_RUNNING
WAITING: Final = LOCUST_STATE_WAITING
STOPPING: Final = LOCUST_STATE_STOPPING

Sleep = Callable[[Any, float], None]


class SpikeGroup(Group):  # type: ignore[misc]
    """The `group` of the users that a spike adds."""

    instances: ClassVar[WeakSet[SpikeGroup]] = WeakSet()

    def __init__(self) -> None:
        super().__init__()
        self.instances.add(self)


def is_added_by_spike(user: User) -> bool:
    return isinstance(vars(user).get("_group"), SpikeGroup)


def state_of(user: User) -> str | None:
    state: str | None = user._state
    return state


def set_port(user_class: Any, port: int | str) -> None:
    """`port` is a convention of scripts, which Locust's `User` does not declare."""
    user_class.port = port


def set_state(user: User, state: str) -> None:
    user._state = state


@cache
def note_stopped_users() -> None:
    """Mark the greenlets of users that are stopped from outside, as in a ramp-down."""

    @patches.around(User, "stop")
    def noting_stop(stop: patches.Function, self: Any, force: bool = False) -> Any:
        if self._greenlet not in (None, getcurrent()):
            _mark_stopped(self._greenlet)
        if state_of(self) == STOPPING and not force:  # Locust raises an error if a stop overtakes another
            return False
        return stop(self, force)


@guarded
def _mark_stopped(greenlet: Any) -> None:
    greenlet_state(greenlet).was_told_to_stop = True


def was_told_to_stop(greenlet: Any) -> bool:
    return greenlet_state(greenlet).was_told_to_stop


def wait_interruptibly(user: User, source: Any) -> Any:
    """Return `source.wait()`. Meanwhile the user can be stopped at once, as during think time."""
    if user._state != RUNNING:
        return source.wait()
    user._state = WAITING
    result = source.wait()
    user._state = RUNNING
    return result


def set_task_set(user: User, task_set: TaskSet | None) -> None:
    """Replace the root task set, at the latest in `on_start`."""
    patches.replace(user, "_taskset_instance", task_set)


def set_greenlet(user: User, greenlet: Any) -> None:
    """Set `user.greenlet` of a user that Locust did not start."""
    user._greenlet = greenlet


def replace_run(user: User, run: Callable[[], None]) -> None:
    """Have the greenlet of a user that was just spawned call `run` instead of the user's method."""
    patches.replace(user, "run", run)


def wrap_on_stop(user: User, wrapper: Callable[[Callable[[], None]], None]) -> None:
    """Call `wrapper` with one user's `on_stop`, instead of that."""
    patches.replace(user, "on_stop", partial(wrapper, user.on_stop))


def unwrap_on_stop(user: User) -> None:
    vars(user).pop("on_stop", None)


def wrap_script_method(
    script_class: type,
    name: Literal["__init__", "on_start", "on_stop"],
    make: Callable[[patches.Function], patches.Function],
) -> None:
    """Replace a method of a script's user or task set class with `make(original)`."""
    patches.replace(script_class, name, make(getattr(script_class, name)))


def has_http_fixture(user_class: type) -> bool:
    """Whether Locust made the class from a pytest function that takes one of its HTTP sessions."""
    functions = user_class.functions if issubclass(user_class, PytestUser) else ()
    return any(name in ("session", "fastsession") for function in functions for name in function.fixturenames)


def run_pytest_user(user: Any) -> None:
    """Run a user that was made from a pytest function in the task loop, which its `run` replaces."""

    def run_functions(user: PytestUser) -> None:
        for function, fixture in zip(user.functions, user.fixtures, strict=True):
            try:
                function.obj(fixture)
            except (RequestException, CatchResponseError, vars(locust_users)["ConnectionError"]) as error:
                # As in Locust, `raise_for_status` only ends the function, but an invalid URL is the script's error.
                if isinstance(error, RequestException) and isinstance(error, ValueError):
                    raise

    run_functions.__qualname__ = type(user).__name__
    user.fixtures = [next(function.fixturedef.func(user)) for function in user.functions]
    user.tasks = [run_functions]
    User.run(user)


def enclosing_sets(task_set: Any) -> Iterator[Any]:
    """Yield a task set, and those that it is nested in."""
    while isinstance(task_set, TaskSet):
        yield task_set
        task_set = task_set.parent


def has_steps_left(task_set: Any) -> bool:
    """Whether this task set, or one that it is nested in, is a sequence in the middle of a pass."""
    while isinstance(task_set, TaskSet):
        if getattr(task_set, "swarmproof_step", 0):
            return True
        task_set = task_set.parent
    return False


def _counting_steps(choose: patches.Function) -> patches.Function:
    def get_next_task(self: Any) -> Any:
        task = choose(self)
        self.swarmproof_step = (getattr(self, "swarmproof_step", 0) + 1) % len(self.tasks)
        return task

    return get_next_task


patches.wrap(SequentialTaskSet, "get_next_task", _counting_steps)


def _is_called_by_task() -> bool:
    """In `_sleep`: whether the script has called `wait`, and not the task loop."""
    frame: Any = sys._getframe(2)
    while frame.f_code.co_name == "wait" and frame.f_back:
        frame = frame.f_back
    return not calls_tasks(frame)


def is_between_tasks(greenlet: Any) -> bool:
    """Whether a user's greenlet is in the think time after a task, as opposed to any wait within a task."""
    frames = [frame for frame, _ in walk_stack(greenlet.gr_frame)] if greenlet.gr_frame else []
    sleeps = [place for place, frame in enumerate(frames) if frame.f_code.co_name == "_sleep"]
    modules = (frame.f_globals.get("__name__", "") for frame in frames[max(sleeps, default=0) :])
    return bool(sleeps) and all(name.startswith(("locust.", "swarmproof.load.", "gevent.")) for name in modules)


def never_thinks(user_class: Any) -> bool:
    """Whether it has no `wait_time` or Locust's `constant(0)`."""
    wait_time = getattr(user_class, "wait_time", None)
    return wait_time is None or _argument_of("constant", wait_time) == 0


def pacing_s(user: User) -> float:
    """Return the period of a user with `constant_pacing` or `constant_throughput`, and 0 for any other."""
    return _argument_of("constant_pacing", attribute_of(user, "wait_time")) or 0.0


def _note_pacing(task_set: Any) -> bool:
    """A `wait_time` of a task set leaves its traces there, and not on the user."""
    own, paced = paced_wait(task_set), paced_wait(task_set.user)
    previous = getattr(task_set, "swarmproof_paced_wait", None)
    if own.seconds > 0 or previous not in (None, own):  # otherwise it may only show when the task set was created
        paced = max(own, paced)
    is_paced = note_pacing(paced)
    task_set.swarmproof_paced_wait, task_set.swarmproof_may_be_paced = own, is_paced or previous is None
    return is_paced


def paced_wait(owner: User | TaskSet) -> PacedWait:
    """Return what `constant_pacing` or `constant_throughput` has last noted on the object that it was called with."""
    return PacedWait(getattr(owner, "_cp_last_run", 0.0), getattr(owner, "_cp_last_wait_time", 0.0))


def postpone_pacing(task_set: Any, seconds: float) -> None:
    """Keep `constant_pacing` from making up for a wait that was no part of a task."""
    for owner in (task_set.user, *enclosing_sets(task_set)):
        if "_cp_last_run" in vars(owner):
            owner._cp_last_run += seconds


def _argument_of(factory: str, wait_time: Any) -> float | None:
    """Return the number from which this function of Locust has made `wait_time`. It is in the closure."""
    if str(attribute_of(wait_time, "__qualname__")).startswith(f"{factory}.<locals>"):
        match [cell.cell_contents for cell in wait_time.__closure__ or ()]:
            case [int() | float() as seconds]:
                return float(seconds)
    return None


def wrap_sleep(wrap: Callable[[Sleep], Sleep]) -> None:
    """Replace the method in which all think time passes with `wrap(original)`; Locust has no event for it."""
    patches.unwrap(TaskSet, "_sleep")
    patches.wrap(TaskSet, "_sleep", wrap)


def _paced(locust_sleep: Sleep, pace_class: type[Any]) -> Sleep:
    def _sleep(self: Any, seconds: float) -> None:
        if seconds > 0:
            count_think_time(seconds)
        # Tasks without any think time are spared the call, once that is known.
        may_be_paced = seconds > 0 or (own_lateness.is_saturated and getattr(self, "swarmproof_may_be_paced", True))
        user, has_pacing = self.user, may_be_paced and _note_pacing(self)
        try:
            pace: Any = getattr(user, "pace", None)
        except Exception:  # as `attribute_of`, without a call for each task
            pace = None
        if not isinstance(pace, pace_class):  # a user class of somebody else's may have a `pace` of its own
            began_ns = monotonic_ns()
            locust_sleep(self, seconds)
            if own_lateness.is_saturated and (seconds > 0 or has_pacing):
                note_late_waking(getcurrent(), monotonic_ns() - began_ns - int(seconds * NS_PER_S))
            return
        if type(pace) is not pace_class and pace.wait_for_turn(has_steps_left(self) or _is_called_by_task()):
            pass
        elif seconds > 0 or not pace.has_yielded:
            pace.think(seconds)
            if getattr(user, "is_being_killed", False):
                gevent.sleep(0)  # the kill is queued: it must arrive here, not in the middle of the next request
        else:
            # "No think time" is a turn for the others, which the last request has given them; a second one
            # would cost a tenth of a round trip and take this caller's request out of the common send.
            pace.has_yielded = False

    return _sleep


def think_by_pace(pace_class: type[Any]) -> None:
    """Leave the think time of each user whose `pace` is of this class to that."""
    wrap_sleep(lambda original: _paced(original, pace_class))
