"""Decides where each task of a scheduled user begins and ends.

Every task set, however nested, runs its steps through `TaskSet.execute_next_task` and thinks in `TaskSet.wait`. Both
are wrapped while tasks are scheduled. Under `--rate` alone, each step is a task. Under a `Load` or `--iterations`, a
task is one pass through a sequence, or else one step; see `task_goes_on`. That is also an *iteration*,
under any load. Under a rate, a task that only calls `interrupt()` passes its arrival on to the next one.

The delay of a start is added to the requests that the task begins before any of them has ended. A wait for a
connection before them is part of that delay. The greenlets and executor jobs that a task starts are part of the task.
"""

from collections.abc import Callable, Collection
from time import monotonic_ns
from typing import Any

from gevent import GreenletExit, getcurrent
from locust import SequentialTaskSet, User
from locust.exception import InterruptTaskSet, RescheduleTask, RescheduleTaskImmediately, StopTest, StopUser
from locust.user.task import LOCUST_STATE_STOPPING, TaskSet
from locust.user.users import PytestUser

from swarmproof.load.locust_adapter.patches import unwrap, wrap
from swarmproof.load.locust_adapter.runtime.jobs import inherit_state
from swarmproof.load.locust_adapter.users import enclosing_sets, has_steps_left, run_pytest_user
from swarmproof.load.tracking.exception_state import exception_state
from swarmproof.load.tracking.greenlet_state import PoolGate, greenlet_state
from swarmproof.load.tracking.internal_errors import bookkeeping, internal_errors
from swarmproof.load.tracking.iterations import begin_iteration
from swarmproof.load.tracking.scheduled_tasks import GreenletSchedule

#: Returns None for a user that keeps its own pace.
Enrol = Callable[[Any], GreenletSchedule | None]


_enrol: Enrol | None = None
_fresh_classes: frozenset[str] = frozenset()
_follows_iterations = False
_hold: Callable[[Callable[[Any], None]], Callable[[Any], None]] | None = None


def schedule_tasks(enrol: Enrol | None, fresh_classes: Collection[str] = ()) -> None:
    """Call `enrol(user)` before each user's first task, and follow what it returns. None restores Locust's methods.

    Each task of the classes named in `fresh_classes` is a visit; see `visits.slots`.
    """
    global _enrol, _fresh_classes
    _enrol, _fresh_classes = enrol, frozenset(fresh_classes)
    _wrap_task_loop()


def follow_iterations() -> None:
    """From now on, note where each iteration begins, whether tasks are scheduled or not."""
    global _follows_iterations
    _follows_iterations = True
    _wrap_task_loop()


def hold_steps(hold: Callable[[Callable[[Any], None]], Callable[[Any], None]]) -> None:
    """From now on, run each step of a task set through `hold(execute)`, which may wait before it."""
    global _hold
    _hold = hold
    _wrap_task_loop()


def _wrap_task_loop() -> None:
    unwrap(TaskSet, "execute_next_task")
    unwrap(TaskSet, "wait")
    unwrap(PytestUser, "run")
    if _enrol is not None or _follows_iterations or _hold:
        inherit_state()
        wrap(TaskSet, "execute_next_task", _around_step)
        wrap(PytestUser, "run", _in_task_loop)
    if _enrol is not None:
        wrap(TaskSet, "wait", _unless_between)


def _around_step(execute: Callable[[Any], None]) -> Callable[[Any], None]:
    if _follows_iterations:
        execute = in_iteration(execute)
    if _enrol is not None:
        execute = _on_schedule(execute)
    return _hold(execute) if _hold else execute


def in_iteration(execute: Callable[[Any], None]) -> Callable[[Any], None]:
    """Wrap a function that runs the next step of a task set, so that it begins an iteration unless one goes on."""

    def execute_next_task(self: Any) -> None:
        state = greenlet_state(getcurrent())
        if not state.is_in_iteration:
            begin_iteration(state)
        try:
            execute(self)
        except InterruptTaskSet:
            raise  # as in `_on_schedule`
        except BaseException:
            state.is_in_iteration = task_goes_on(self)
            raise
        state.is_in_iteration = task_goes_on(self)

    return execute_next_task


def has_fresh_sessions(class_name: str) -> bool:
    return class_name in _fresh_classes


def current_gate(user: User) -> GreenletSchedule | None:
    """Return the gate of the current greenlet, which runs this user. The first call may wait for the load to start."""
    state = greenlet_state(getcurrent())
    if not state.is_enrolled:
        state.gate, state.is_enrolled = _enrol(user) if _enrol else None, True
    return state.gate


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
            is_stopped = isinstance(error, GreenletExit) or self.user._state == LOCUST_STATE_STOPPING
            gate.end_task(is_cut_off=is_stopped and not exception_state(error).has_ended_queue_wait)
            state = greenlet_state(getcurrent())
            state.gate = state.task_part = None  # the requests of `on_stop` belong to no task
            raise
        except InterruptTaskSet:
            raise  # the step ends in the enclosing task set, after this one's `on_stop`
        except BaseException as error:
            _end_step(gate, self, error)
            raise
        _end_step(gate, self)

    return execute_next_task


def _end_step(gate: GreenletSchedule, task_set: Any, error: BaseException | None = None) -> None:
    if not gate.has_load:
        gate.is_in_sequence = has_steps_left(task_set)
    elif task_goes_on(task_set):
        return
    if error is not None and has_left_task_set(error) and (owner := unused_arrival()) and owner.pass_on():
        gate.is_between_tasks = isinstance(error, RescheduleTask)  # only then does Locust think first
    else:
        gate.end_task()


@bookkeeping
def has_left_task_set(error: BaseException | None) -> bool:
    """Whether this is what `interrupt()` becomes in the enclosing task set."""
    is_rescheduled = isinstance(error, RescheduleTask | RescheduleTaskImmediately)
    return error is not None and is_rescheduled and isinstance(error.__context__, InterruptTaskSet)


@bookkeeping
def can_pass_on() -> bool:
    """Whether the current greenlet's arrival is still free for another task, if this one has only interrupted."""
    part = greenlet_state(getcurrent()).task_part
    return part is not None and part.task.user.can_pass_on()


@bookkeeping
def unused_arrival() -> GreenletSchedule | None:
    """Return the gate of the current greenlet's task, if that has an arrival and has sent nothing for it."""
    part = greenlet_state(getcurrent()).task_part
    if part is None or part.task.has_request or part.has_children:
        return None
    return part.task.user if part.task.user.has_rate else None


def task_goes_on(task_set: Any) -> bool:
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
        gate = greenlet_state(getcurrent()).gate
        if gate is None or not gate.is_between_tasks:
            think(self)
            return
        gate.is_between_tasks = False  # only once: a task set that fails to choose a task must not spin
        if self.user._state == LOCUST_STATE_STOPPING:
            return  # Locust stops it before the next step.
        if gate.keeps_think_time:
            think(self)
        else:
            gate.skip_think_time(self)

    return wait


def _in_task_loop(original: Callable[[Any], None]) -> Callable[[Any], None]:
    def run(self: Any) -> None:
        (original if current_gate(self) is None and not (_follows_iterations or _hold) else run_pytest_user)(self)

    return run


def lateness_ns(began_ns: int = 0) -> int:
    """Return how late a request of the current greenlet is that began at this time, by default now."""
    part = greenlet_state(getcurrent()).task_part
    return 0 if part is None else part.lateness_ns(began_ns or monotonic_ns())


def _held_arrival() -> PoolGate | None:
    gate = greenlet_state(getcurrent()).pool_gate
    return gate if gate is not None and gate.holds_arrival else None


def start_delay_ns() -> int:
    """As `lateness_ns`, but also for a new user whose first task is already due."""
    return gate.lateness_ns if (gate := _held_arrival()) else lateness_ns()


def add_wait(waited_ns: int) -> None:
    """Add a wait outside any request to the next request of the task that is running or due."""
    part = greenlet_state(getcurrent()).task_part
    if gate := _held_arrival():
        gate.lateness_ns += waited_ns
    elif part is not None and part.task.first_end_ns:
        part.waited_ns += waited_ns
    elif part is not None:
        part.task.lateness_ns += waited_ns


def take_wait_ns() -> int:
    """Return what `add_wait` has left for the next request only, and remove it."""
    part = greenlet_state(getcurrent()).task_part
    if part is None:
        return 0
    waited_ns, part.waited_ns = part.waited_ns, 0
    return waited_ns


def is_in_late_task() -> bool:
    """Whether a request of the current greenlet can be late at all. Without a rate, none is."""
    part = greenlet_state(getcurrent()).task_part
    return part is not None and part.task.lateness_ns != 0


def note_request(greenlet: Any, began_ns: int | None) -> int:
    """Note a request of this greenlet, and return how late it is. `began_ns` is None if it has no response time."""
    try:
        part = greenlet_state(greenlet).task_part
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
    except Exception as error:
        internal_errors.add_and_log(error)
        raise


def note_request_end(greenlet: Any, ended_ns: int) -> None:
    """A timed request of this greenlet has ended, so those that its task begins afterwards are not late."""
    try:
        part = greenlet_state(greenlet).task_part
        if part is not None and part.task.has_request:
            part.has_ended_request = True
            part.task.first_end_ns = min(ended_ns, part.task.first_end_ns or ended_ns)
    except Exception as error:
        internal_errors.add_and_log(error)
        raise


def take_lateness_ns(greenlet: Any, took_ns: int | None, ended_ns: int) -> int:
    """Note a request that is reported after its end, and return how late it was."""
    late_ns = note_request(greenlet, ended_ns - took_ns if took_ns else None)
    if took_ns:
        note_request_end(greenlet, ended_ns)
    return late_ns
