"""Counts and times the tasks that consist of several functions: visits, and passes through a `SequentialTaskSet`.

A pass begins with the sequence's `on_start` or its first step. It ends where a scheduled task would, or when the user
leaves the sequence. It includes the think times between its steps.
"""

from collections.abc import Callable
from functools import lru_cache
from time import monotonic_ns
from typing import Any

from gevent import GreenletExit
from locust import SequentialTaskSet, User
from locust.exception import InterruptTaskSet, StopTest, StopUser

from swarmproof.load.locust_adapter.listeners import ENDINGS
from swarmproof.load.locust_adapter.task_lists import task_name, whole_tasks
from swarmproof.load.locust_adapter.task_starts import (
    can_pass_on,
    has_left_task_set,
    lateness_ns,
    task_goes_on,
    unused_arrival,
)
from swarmproof.load.locust_adapter.users import STOPPING, enclosing_sets
from swarmproof.load.tracking.exception_state import exception_state
from swarmproof.load.tracking.internal_errors import bookkeeping
from swarmproof.load.tracking.task_runs import WholeRun
from swarmproof.load.tracking.user_life import TaskLane, UserLife, count_diverted_block
from swarmproof.records.measurements.task_times import TaskEnd, TaskScope


def is_cut_off(error: BaseException | None, user: User) -> bool:
    """Whether this exception stops the user from outside, while it has work."""
    is_stopped = isinstance(error, GreenletExit) or (isinstance(error, StopUser) and user._state == STOPPING)
    return is_stopped and not exception_state(error).has_ended_queue_wait


@bookkeeping
def begin_run(life: UserLife, task: Any = None) -> WholeRun:
    return WholeRun(monotonic_ns() - lateness_ns(), life.service.served_ns, life.service.tried_ns, task)


def run_task_set(run: Callable[[Any], None], parent: Any, task_set: type, life: UserLife, lane: TaskLane) -> None:
    """Call `run(task_set)`, which returns or raises when the user leaves that task set."""
    is_step = begin_step(parent, life, lane)
    if not is_step and issubclass(task_set, SequentialTaskSet):
        life.first_task = life.first_task or task_name(task_set)
        lane.sequence = begin_run(life, task_set)
    error = None
    try:
        run(task_set)
    except BaseException as raised:
        error = raised
        raise
    finally:
        # An `interrupt()` in a task is the cause of the error. One in `on_start` is only its context.
        if error is not None and has_left_task_set(error) and error.__cause__ is None:
            _count_lost_arrival(task_set, life, lane)
        if lane.sequence is not None:
            # No function's run has noted an exception of the task set's `on_start` or `on_stop`.
            lane.sequence.has_failed |= isinstance(error, Exception) and not isinstance(error, ENDINGS)
            lane.sequence.lacks_row = exception_state(error).has_ended_queue_wait
            if has_left_task_set(error) and not (is_step and task_goes_on(parent)):
                lane.sequence.passes_on = can_pass_on()
            if is_step:
                end_step(parent, life, lane, error)
            else:
                _end_pass(life, lane, is_cut_off(error, parent.user))
        del error  # its traceback refers to this frame


@bookkeeping
def _count_lost_arrival(task_set: type, life: UserLife, lane: TaskLane) -> None:
    """A task set was left before its first task. If that has cost an arrival, it is a run that sent nothing."""
    if unused_arrival() and not can_pass_on():
        name = task_name(task_set)
        life.task_runs[(TaskScope.STEP, name) if lane.sequence else name].add_whole(TaskEnd.SENT_NOTHING, None)


@bookkeeping
def begin_step(task_set: Any, life: UserLife, lane: TaskLane) -> bool:
    """Return whether the next task of this task set is part of a pass. Begin the pass if it is its first step."""
    if lane.sequence is None:
        sequences = [one for one in enclosing_sets(task_set) if isinstance(one, SequentialTaskSet)]
        lane.sequence = begin_run(life, type(sequences[-1])) if sequences else None
    return lane.sequence is not None


@bookkeeping
def end_step(task_set: Any, life: UserLife, lane: TaskLane, error: BaseException | None = None) -> None:
    """End the pass if this was its last step. If the step leaves its task set, `run_task_set` decides."""
    if not isinstance(error, GreenletExit | StopUser | StopTest | InterruptTaskSet) and not task_goes_on(task_set):
        _end_pass(life, lane, False)


@bookkeeping
def _end_pass(life: UserLife, lane: TaskLane, was_cut_off: bool) -> None:
    if (run := lane.sequence) is not None:
        lane.sequence = None
        _record(run, life, (TaskScope.SEQUENCE, task_name(run.task)), was_cut_off)


@bookkeeping
def end_visit(run: WholeRun, life: UserLife, user_class: type, *, is_cut_off: bool) -> None:
    run.has_failed = not life.is_intact_visit
    run.began_ns += life.row_wait_ns
    _record(run, life, (TaskScope.VISIT, life.first_task or _only_task(user_class)), is_cut_off)


@lru_cache(maxsize=1024)
def _only_task(user_class: type) -> str:
    """Return the task that a visit would have run, had it not ended in `on_start`; "" if the class has several."""
    names = whole_tasks(user_class)
    return names.pop() if len(names) == 1 else ""


def _record(run: WholeRun, life: UserLife, key: tuple[TaskScope, str], was_cut_off: bool) -> None:
    service = life.service
    if run.has_failed:
        end = TaskEnd.FAILED
    elif was_cut_off:
        end = TaskEnd.CUT_OFF
    elif service.served_ns is run.served_ns and service.tried_ns is run.tried_ns:
        end = TaskEnd.SENT_NOTHING
        if run.passes_on:
            life.task_runs[key].count_passed_on()
    else:
        end = TaskEnd.COMPLETED
        if key[0] is TaskScope.SEQUENCE:  # a visit has the name of its task
            count_diverted_block(life, key[1], run.served_ns)
    life.task_runs[key].add_whole(end, None if run.lacks_row else run.began_ns)
