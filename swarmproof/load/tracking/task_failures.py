"""Remembers the failed request of a running task, because an exception that ends the task may only repeat it."""

from time import monotonic_ns

from greenlet import getcurrent

from swarmproof.core.script_objects import without_locals
from swarmproof.core.units import NS_PER_S
from swarmproof.load.tracking.exception_state import exception_state
from swarmproof.load.tracking.greenlet_state import GreenletState, greenlet_state
from swarmproof.load.tracking.lineage import lineage
from swarmproof.load.tracking.recorder import recorder
from swarmproof.records.service.failure_places import FailurePlace, TaskFailure


def note_task_failure(operation: str | None) -> None:
    """Note a request that has just been recorded as failed. None stands for one that `fail_ratio` does not count."""
    failure = None if operation is None else (operation, monotonic_ns() // NS_PER_S)
    own = greenlet_state(getcurrent())
    if failure:
        _count_place(own, *failure)
    for state in map(greenlet_state, lineage(getcurrent())):
        if state.life is own.life and state.lane is own.lane:  # the other lanes of a user run other tasks
            state.failed_request = failure


def _count_place(state: GreenletState, operation: str, second: int) -> None:
    if state.life is None:
        return
    lane, groups = state.lane, tuple(clock.name for clock in state.group_clocks)
    names = lane.task if lane else "", lane.sequence.task.__qualname__ if lane and lane.sequence else ""
    failure = TaskFailure(operation, state.life.class_name, *map(without_locals, names))
    recorder.evidence.failure_places.count(FailurePlace(failure, groups), second)


def failure_behind(error: BaseException) -> tuple[TaskFailure, int] | None:
    """Return the last failed request of the current greenlet's task, which this exception ended, and its second."""
    state, task = greenlet_state(getcurrent()), exception_state(error).task
    if state.life is None or state.failed_request is None:
        return None
    # Only a visit includes `on_start`. Any other user is lost with an exception there.
    is_start_of_visit = state.slot is not None and not state.life.tasks
    if task is None and not is_start_of_visit:
        return None
    operation, at_s = state.failed_request
    return TaskFailure(operation, state.life.class_name, *task or ()), at_s
