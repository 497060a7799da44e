"""Decides where each task of a scheduled user begins and ends.

Every task set, however nested, runs its steps through `TaskSet.execute_next_task` and thinks in `TaskSet.wait`. Both
are wrapped while tasks are scheduled. Under `--rate` alone, each step is a task. Under a `Load` or `--iterations`, a
task is one pass through a sequence, or else one step; see `_task_goes_on`.

The delay of a start is added to the requests that the task begins before any of them has ended. A wait for a
connection before them is part of that delay. The greenlets and executor jobs that a task starts are part of the task.
"""

from collections.abc import Callable, Collection
from dataclasses import dataclass
from time import monotonic_ns
from typing import Any, Final

from gevent import GreenletExit, getcurrent
from locust import SequentialTaskSet
from locust.exception import InterruptTaskSet, StopTest, StopUser
from locust.user.task import LOCUST_STATE_STOPPING, TaskSet
from locust.user.users import PytestUser

from swarmproof.load.locust_adapter.patches import unwrap, wrap
from swarmproof.load.locust_adapter.runtime.jobs import inherit
from swarmproof.load.locust_adapter.users import enclosing_sets, has_steps_left, run_pytest_user

#: The attribute of a user's greenlet that holds its `GreenletSchedule`, or None if it keeps its own pace.
GATE: Final = "scheduled_user"
#: An attribute that only the greenlets of scheduled tasks have. The requests of all others are never late.
TASK_PART: Final = "task_part"
#: The attribute that holds the `GreenletSchedule` of a user that a `Load` has started, already before its first task.
POOL_GATE: Final = "scheduler_gate"
_TASK_ENDED_NS: Final = "task_ended_ns"
#: Scripts round response times to milliseconds, so consecutive requests can seem to overlap by this much.
_ROUNDING_NS: Final = 1_000_000


class GreenletSchedule:
    """The gate that one greenlet passes before and after each task. Subclasses decide when its tasks start."""

    def __init__(self, *, keeps_think_time: bool = False, has_load: bool = False) -> None:
        #: Whether `wait_time` applies between tasks. Within one it always does.
        self.keeps_think_time = keeps_think_time
        #: Whether a `Load` or `--iterations` applies, so that a sequence is one task.
        self.has_load = has_load
        #: How late the current task started.
        self.lateness_ns = 0
        #: Whether the user was added for an arrival that it has not started yet.
        self.holds_arrival = False
        self.is_in_task = False
        #: Whether the next `wait` is the one that follows a task.
        self.is_between_tasks = False
        #: Whether the next task is a later step of a sequence.
        self.is_in_sequence = False

    def begin_task(self) -> None:
        self.wait_for_start(self.is_in_sequence)
        self.is_in_task, self.is_between_tasks = True, False
        setattr(getcurrent(), TASK_PART, _Part(_Task(self, self.lateness_ns)))

    def end_task(self, *, is_cut_off: bool = False) -> None:
        self.is_between_tasks = True
        if self.is_in_task:
            self.is_in_task = False
            if self.has_load and not is_cut_off:
                setattr(getcurrent(), _TASK_ENDED_NS, monotonic_ns())
            self.note_end(is_cut_off)

    def wait_for_start(self, is_begun: bool = False) -> None:
        """Return when the next task is to start, with `lateness_ns` set. Raises StopUser if there is none.

        `is_begun` marks a later step of a sequence, which should be served first.
        """

    def skip_think_time(self, task_set: Any) -> None:
        """This task set would think now, but for `keeps_think_time`."""

    def note_request(self) -> None:
        """A task has made its first request."""

    def note_timed_request(self) -> None:
        """A task has made a request whose response time can show its lateness."""

    def note_end(self, is_cut_off: bool = False) -> None:
        """The current task has ended. It is cut off if its user was stopped from outside."""


@dataclass(slots=True)
class _Task:
    user: GreenletSchedule
    lateness_ns: int
    has_request: bool = False
    #: When the first of its timed requests ended; 0 until then.
    first_end_ns: int = 0

    def add_delay(self, since_ns: int) -> None:
        self.lateness_ns += monotonic_ns() - since_ns


@dataclass(slots=True)
class _Part:
    """One greenlet's part in a task."""

    task: _Task
    #: It was started before any request had ended. Its first one is late, even if a quicker one ends before it runs.
    is_early: bool = False
    has_ended_request: bool = False
    #: A wait for a connection after the task's first request, which the next request includes.
    waited_ns: int = 0

    def lateness_ns(self, began_ns: int) -> int:
        task = self.task
        if self.has_ended_request:
            began_ns += _ROUNDING_NS
        is_first = self.is_early and not self.has_ended_request
        return task.lateness_ns if is_first or not task.first_end_ns or began_ns < task.first_end_ns else 0


#: Returns None for a user that keeps its own pace.
Enrol = Callable[[Any], GreenletSchedule | None]


_enrol: Enrol | None = None
_fresh_classes: frozenset[str] = frozenset()


def schedule_tasks(enrol: Enrol | None, fresh_classes: Collection[str] = ()) -> None:
    """Call `enrol(user)` before each user's first task, and follow what it returns. None restores Locust's methods.

    Each task of the classes named in `fresh_classes` is a visit; see `visits.slots`.
    """
    global _enrol, _fresh_classes
    _enrol, _fresh_classes = enrol, frozenset(fresh_classes)
    unwrap(TaskSet, "execute_next_task")
    unwrap(TaskSet, "wait")
    unwrap(PytestUser, "run")
    if enrol is not None:
        inherit(TASK_PART, lambda part: _Part(part.task, is_early=bool(part.lateness_ns(monotonic_ns()))))
        wrap(TaskSet, "execute_next_task", _on_schedule)
        wrap(TaskSet, "wait", _unless_between)
        wrap(PytestUser, "run", _in_task_loop)


def has_fresh_sessions(class_name: str) -> bool:
    return class_name in _fresh_classes


def task_ended_ns(greenlet: Any) -> int:
    """Return when a greenlet last finished a task or visit under a `Load` or `--iterations`; 0 if it has not."""
    return getattr(greenlet, _TASK_ENDED_NS, 0)


def current_gate(user: Any) -> GreenletSchedule | None:
    """Return the gate of the current greenlet, which runs this user. The first call may wait for the load to start."""
    state = vars(getcurrent())
    if GATE not in state:
        state[GATE] = _enrol(user) if _enrol else None
    gate: GreenletSchedule | None = state[GATE]
    return gate


def _on_schedule(execute: Callable[[Any], None]) -> Callable[[Any], None]:
    def execute_next_task(self: Any) -> None:
        if (gate := current_gate(self.user)) is None:
            execute(self)
            return
        try:
            # Entering a task set begins the task: its `on_start` may send requests, and leave it before any step.
            if not gate.is_in_task:
                gate.begin_task()
            execute(self)
        except (GreenletExit, StopUser, StopTest) as error:
            gate.end_task(is_cut_off=isinstance(error, GreenletExit) or self.user._state == LOCUST_STATE_STOPPING)
            vars(getcurrent()).update({GATE: None, TASK_PART: None})  # the requests of `on_stop` belong to no task
            raise
        except InterruptTaskSet:
            raise  # the step ends in the enclosing task set, after this one's `on_stop`
        except BaseException:
            _end_step(gate, self)
            raise
        _end_step(gate, self)

    return execute_next_task


def _end_step(gate: GreenletSchedule, task_set: Any) -> None:
    if not gate.has_load:
        gate.is_in_sequence = has_steps_left(task_set)
    elif _task_goes_on(task_set):
        return
    gate.end_task()


def _task_goes_on(task_set: Any) -> bool:
    """A task includes the rest of its sequences, and what it has queued with `schedule_task`.

    Another kind of task set within a sequence is one step of it, which lasts until `interrupt`.
    """
    if task_set._task_queue or has_steps_left(task_set):
        return True
    has_other_kind = False
    for enclosing in enclosing_sets(task_set):
        if not isinstance(enclosing, SequentialTaskSet):
            has_other_kind = True
        elif has_other_kind:
            return True
    return False


def _unless_between(think: Callable[[Any], None]) -> Callable[[Any], None]:
    """A `self.wait()` inside a task remains: a task that polls in a loop would otherwise flood the server."""

    def wait(self: Any) -> None:
        gate = getattr(getcurrent(), GATE, None)
        if gate is None or not gate.is_between_tasks:
            think(self)
            return
        gate.is_between_tasks = False  # only once: a task set that fails to choose a task must not spin
        if self.user._state == LOCUST_STATE_STOPPING:
            return  # Locust stops it before the next step. After an exception, 2.47 would skip `on_stop` from here.
        if gate.keeps_think_time:
            think(self)
        else:
            gate.skip_think_time(self)

    return wait


def _in_task_loop(original: Callable[[Any], None]) -> Callable[[Any], None]:
    def run(self: Any) -> None:
        (original if current_gate(self) is None else run_pytest_user)(self)

    return run


def lateness_ns(began_ns: int = 0) -> int:
    """Return how late a request of the current greenlet is that began at this time, by default now."""
    part: _Part | None = getattr(getcurrent(), TASK_PART, None)
    return 0 if part is None else part.lateness_ns(began_ns or monotonic_ns())


def _held_arrival() -> GreenletSchedule | None:
    gate: GreenletSchedule | None = getattr(getcurrent(), POOL_GATE, None)
    return gate if gate is not None and gate.holds_arrival else None


def start_delay_ns() -> int:
    """As `lateness_ns`, but also for a new user whose first task is already due."""
    return gate.lateness_ns if (gate := _held_arrival()) else lateness_ns()


def add_wait(waited_ns: int) -> None:
    """Add a wait outside any request to the next request of the task that is running or due."""
    part: _Part | None = getattr(getcurrent(), TASK_PART, None)
    if gate := _held_arrival():
        gate.lateness_ns += waited_ns
    elif part is not None and part.task.first_end_ns:
        part.waited_ns += waited_ns
    elif part is not None:
        part.task.lateness_ns += waited_ns


def take_wait_ns() -> int:
    """Return what `add_wait` has left for the next request only, and remove it."""
    part: _Part | None = getattr(getcurrent(), TASK_PART, None)
    if part is None:
        return 0
    waited_ns, part.waited_ns = part.waited_ns, 0
    return waited_ns


def is_in_late_task() -> bool:
    """Whether a request of the current greenlet can be late at all. Without a rate, none is."""
    part: _Part | None = getattr(getcurrent(), TASK_PART, None)
    return part is not None and part.task.lateness_ns != 0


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
    if waited_ns := part.waited_ns:
        part.waited_ns = 0
        return waited_ns
    return part.task.lateness_ns and part.lateness_ns(began_ns)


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
