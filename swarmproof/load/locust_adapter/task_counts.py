"""Counts the users' tasks, and how they end. Locust has no event for a task, and drops what a task returns."""

from collections.abc import Callable
from functools import partial
from time import monotonic_ns
from types import AsyncGeneratorType, CoroutineType, FunctionType
from typing import Any

from gevent import getcurrent, sleep
from locust import User
from locust.exception import InterruptTaskSet, StopUser
from locust.user.task import DefaultTaskSet, TaskSet

from swarmproof.load.locust_adapter import patches
from swarmproof.load.locust_adapter.listeners import ENDINGS
from swarmproof.load.locust_adapter.task_lists import LAMBDA, is_task_set, task_name
from swarmproof.load.locust_adapter.task_starts import can_pass_on, lateness_ns
from swarmproof.load.locust_adapter.users import note_stopped_users, paced_wait, pacing_s
from swarmproof.load.locust_adapter.visits.whole_runs import begin_step, end_step, is_cut_off, run_task_set
from swarmproof.load.tracking.exception_state import exception_state
from swarmproof.load.tracking.greenlet_state import GreenletState, greenlet_state
from swarmproof.load.tracking.internal_errors import bookkeeping
from swarmproof.load.tracking.own_lateness import LateWaking
from swarmproof.load.tracking.recorder import recorder
from swarmproof.load.tracking.stream_life import is_counted
from swarmproof.load.tracking.user_life import TaskLane, UserLife, count_diverted_block, fail_visit
from swarmproof.load.tracking.user_service import UserService
from swarmproof.records.measurements.task_times import TaskEnd, TaskScope
from swarmproof.records.service.control_counts import control_counts

UserCallback = Callable[[Any], None]


def _is_locusts_method(function: patches.Function) -> bool:
    """Decide by where it was defined: a plugin may be imported first, and functools.wraps copies the names."""
    return bool(getattr(function, "__globals__", {}).get("__name__") == TaskSet.__module__)


def count_tasks(on_first_task: UserCallback, on_stop_user: UserCallback) -> None:
    """Count tasks in each user's `UserLife`. `on_stop_user` is called while a task's `StopUser` is handled."""

    def counting(original: patches.Function) -> patches.Function:
        is_plain = _is_locusts_method(original)
        is_root = original is DefaultTaskSet.execute_task

        def execute_task(self: Any, task: Any) -> None:
            state = greenlet_state(getcurrent())
            if state.was_told_to_stop:
                sleep(0)  # a kill that was queued during the think time must arrive here, not inside the task
            life = state.life
            is_function = type(task) is FunctionType
            if life is None:
                original(self, task)
                return
            lane = state.lane or _begin_lane(state, life, self.user)
            if not is_function and is_task_set(task):
                run_task_set(partial(original, self), self, task, life, lane)
                return
            name = task.__qualname__ if is_function and task.__name__ != LAMBDA else task_name(task)
            if not life.tasks:
                life.first_task = life.first_task or name
                on_first_task(self.user)
            life.tasks += 1
            lane.task = name
            control_counts.tasks_begun += 1
            is_step = not is_root and begin_step(self, life, lane)
            if state.failed_request and not (lane.sequence and lane.sequence.has_failed):
                state.failed_request = None
            runs, service = life.task_runs[(TaskScope.STEP, name) if is_step else name], life.service
            lane.has_failed, served_ns, tried_ns = False, service.served_ns, service.tried_ns
            weight, began_ns = (0, 0) if runs.untimed > 0 else (runs.begin(), _begin_ns(state))
            try:
                if not (is_function and is_plain):
                    original(self, task)
                elif (result := task(self.user if is_root else self)) is not None:
                    _note_result(life, result)
            except BaseException as error:
                _note_task(error, name, lane)
                end = _end_by(error, self.user, partial(_end_of, lane, service, served_ns, tried_ns))
                has_time = not exception_state(error).has_ended_queue_wait
                runs.end(end, began_ns + state.row_wait_ns if has_time else None, weight)
                if end is TaskEnd.COMPLETED:
                    count_diverted_block(life, name, served_ns)
                elif end is TaskEnd.SENT_NOTHING and isinstance(error, InterruptTaskSet) and can_pass_on():
                    runs.count_passed_on()
                if isinstance(error, StopUser):
                    on_stop_user(self.user)
                if is_step:
                    end_step(self, life, lane, error)
                raise
            if life.detour and not lane.has_failed:
                count_diverted_block(life, name, served_ns)
            if weight or lane.has_failed or service.served_ns is served_ns:
                runs.end(_end_of(lane, service, served_ns, tried_ns), began_ns + state.row_wait_ns, weight)
            else:
                runs.untimed -= 1
            if is_step:
                end_step(self, life, lane)

        return execute_task

    note_stopped_users()
    for owner in (DefaultTaskSet, TaskSet):
        patches.unwrap(owner, "execute_task")
        patches.wrap(owner, "execute_task", counting)


@bookkeeping
def _begin_ns(state: GreenletState) -> int:
    """Return when a task was due, on a clock that stands still while its greenlet waits for rows."""
    return monotonic_ns() - lateness_ns() - state.row_wait_ns


@bookkeeping
def _begin_lane(state: GreenletState, life: UserLife, user: User) -> TaskLane:
    life.lanes += 1
    state.lane, state.runs_tasks = TaskLane(waking=LateWaking(life.class_name, pacing_s(user), paced_wait(user))), True
    return state.lane


@bookkeeping
def _note_task(error: BaseException, name: str, lane: TaskLane) -> None:
    exception_state(error).task = name, task_name(lane.sequence.task) if lane.sequence else ""


@bookkeeping
def _end_by(error: BaseException, user: User, ordinary_end: Callable[[], TaskEnd]) -> TaskEnd:
    """Return how an exception has ended a task. `ordinary_end` calls `_end_of`."""
    if is_cut_off(error, user):
        return TaskEnd.CUT_OFF
    end = ordinary_end()
    state = exception_state(error)
    if isinstance(error, ENDINGS) or state.has_ended_queue_wait:
        return end
    # One exception can end nested tasks. One that Locust does not catch ends the user, which has its own record.
    if state.has_ended_task or not isinstance(error, Exception) or is_counted(error):
        control_counts.tasks_failed_otherwise += 1
    elif not state.has_failed_request:
        control_counts.count_raised_task(error)
    state.has_ended_task = True
    fail_visit()
    return TaskEnd.FAILED


@bookkeeping
def _end_of(lane: TaskLane, service: UserService, served_ns: int, tried_ns: int) -> TaskEnd:
    """Return how a task has ended, given the service's two times at its start, and note one that sent nothing.

    The times are compared by identity, because a coarse clock can give two requests the same value.
    """
    if lane.has_failed:
        lane.has_failed = False
        return TaskEnd.FAILED
    if service.served_ns is not served_ns:
        return TaskEnd.COMPLETED
    if service.tried_ns is not tried_ns:
        if not service.is_disconnected:
            return TaskEnd.COMPLETED
        control_counts.tasks_failed_otherwise += 1
        fail_visit()
        return TaskEnd.FAILED
    if service.is_closed:  # another lane has stopped the user, so that its requests are no longer noted
        return TaskEnd.COMPLETED
    service.note_empty_task(monotonic_ns())
    return TaskEnd.SENT_NOTHING


@bookkeeping
def _note_result(life: UserLife, result: Any) -> None:
    """Notice an `async def` task behind a decorator, which only its result gives away."""
    if isinstance(result, CoroutineType | AsyncGeneratorType):
        recorder.evidence.load.classes[life.class_name].unrunnable.add(task_name(result))
