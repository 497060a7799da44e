"""Keeps a user's wait for a row out of the measurements, because it does not wait for the server.

Response times skip the wait as they skip any pause of a task (see `pace`). The times of the task, its sequence or visit
and its groups leave it out here. Under a rate, a waiting user also starts its later work late, and only the rest of
that lateness is the server's.

Only the waiting greenlet's own task and groups are credited. Other greenlets of its user may be sending meanwhile.
"""

from time import monotonic_ns
from typing import TYPE_CHECKING, cast

from gevent import GreenletExit, getcurrent
from locust.exception import StopUser

from swarmproof.core.units import NS_PER_S
from swarmproof.load.locust_adapter.runtime.pauses import pause_watcher
from swarmproof.load.tracking.exception_state import exception_state
from swarmproof.load.tracking.greenlet_state import greenlet_state
from swarmproof.load.tracking.internal_errors import bookkeeping
from swarmproof.load.tracking.recorder import recorder
from swarmproof.records.service.queue_use import queue_waiters

if TYPE_CHECKING:  # its import wraps Locust's think time, which a script that has only feeds does not need
    from swarmproof.load.scheduling.timing.pace import Pace


class RowWait:
    """Surrounds one call for a row. With the name of a `queue`, it also counts how the call ends."""

    __slots__ = ("_began_ns", "_clocks", "_life", "_pace", "_queue", "_state")

    def __init__(self, queue: str = "") -> None:
        self._queue, self._began_ns = queue, monotonic_ns()
        self._state = state = greenlet_state(getcurrent())
        self._life = state.life
        self._clocks = [clock for clock in state.group_clocks if clock.belongs_to(state)]
        watcher = pause_watcher(getcurrent())
        self._pace = cast("Pace", watcher) if hasattr(watcher, "excuse") else None

    @bookkeeping
    def __enter__(self) -> None:
        for clock in self._clocks:
            clock.note_wait()
        if self._pace:
            self._pace.begin_row_wait()
        if self._queue and (life := self._life):
            life.service.begin_row_wait(self._began_ns)
            queue_waiters[life.class_name, self._queue] += 1

    @bookkeeping
    def __exit__(self, _: object, error: BaseException | None, __: object) -> None:
        state, now_ns = self._state, monotonic_ns()
        waited_ns = now_ns - self._began_ns
        for clock in self._clocks:
            clock.note_wait_end()
        if self._pace:
            self._pace.excuse(waited_ns)
        state.row_wait_ns += waited_ns
        if state.lane and state.lane.sequence and state.runs_tasks:
            state.lane.sequence.began_ns += waited_ns
        if state.task_part and state.is_enrolled:
            state.task_part.task.user.excused_ns += waited_ns
        if (life := self._life) is None:
            return
        if state.slot:
            life.row_wait_ns += waited_ns
        if not self._queue:
            return
        queue_waiters[life.class_name, self._queue] -= 1
        use = recorder.evidence.load.classes[life.class_name].queues[self._queue]
        life.service.end_row_wait(now_ns, has_row=error is None)
        if error is None:
            use.rows += 1
            return
        use.misses[now_ns // NS_PER_S] += 1
        if isinstance(error, StopUser | GreenletExit):
            use.stops += 1
            exception_state(error).has_ended_queue_wait = True
        else:
            use.timeouts += 1
