"""The gate that a scheduled user passes before and after each task."""

from collections.abc import Callable
from dataclasses import dataclass
from time import monotonic_ns
from types import SimpleNamespace
from typing import Any, Final, Protocol

from gevent import get_hub, getcurrent
from locust.exception import StopUser

from swarmproof.load.locust_adapter.users import STOPPING, set_state, wait_interruptibly
from swarmproof.load.scheduling.messages import SHARED
from swarmproof.load.tracking.internal_errors import bookkeeping
from swarmproof.load.tracking.scheduled_tasks import GreenletSchedule

#: So many tasks in a row may pass an arrival on. If nine of ten do, that is too few for one arrival in 40,000.
MAX_PASSES: Final = 100


class TaskSource(Protocol):
    """An executor that decides when tasks start."""

    def next_task(self, gate: Gate, is_begun: bool) -> bool:
        """Wait until the user may start a task, and set its lateness. Returns False if it was woken without one."""

    def note_start(self, gate: Gate) -> None: ...

    def note_end(self, gate: Gate, is_cut_off: bool) -> None: ...


@dataclass(slots=True)
class ClassTally:
    """What the tasks of one class have done since the executor last recorded it. The recorder is too slow for each."""

    started: int = 0
    with_request: int = 0
    ended: int = 0
    task_ns: int = 0
    #: Whether any task of the test has made a request whose response time can show its lateness.
    has_timed_requests: bool = False
    #: Whether an arrival was passed on `MAX_PASSES` times, and no task has made a request since.
    only_interrupts: bool = False


class Gate(GreenletSchedule):
    """The scheduler's view of one greenlet that runs tasks."""

    def __init__(
        self, source: TaskSource, class_name: str, tally: ClassTally, *, keeps_think_time: bool, has_load: bool
    ) -> None:
        super().__init__(keeps_think_time=keeps_think_time)
        self._source, self.class_name, self.tally, self.has_load = source, class_name, tally, has_load
        self.user: Any = None
        self.seat = SHARED
        #: When the current task started; 0 between tasks.
        self.started_ns = 0
        self.has_run_task = False
        #: Whether it is to end instead of starting another task, and whether it has begun to end.
        self.is_retiring = self.is_leaving = False
        #: Whether it waits for work, or was woken only to end.
        self.lacks_work = False
        self._resume: Callable[[int], None] | None = None
        self._event_loop = SimpleNamespace(wait=get_hub().switch)

    @property
    def is_asleep(self) -> bool:
        return self._resume is not None

    def wait_for_start(self, is_begun: bool = False) -> None:
        while not self.holds_arrival:
            if self.is_retiring:
                self.is_leaving = True
                raise StopUser
            self.lacks_work = True
            if self._source.next_task(self, is_begun):
                break
        self.lacks_work = False
        self.holds_arrival, self.has_run_task, self.started_ns = False, True, monotonic_ns()
        self._source.note_start(self)

    def note_request(self) -> None:
        self.tally.with_request += 1

    def note_timed_request(self) -> None:
        self.tally.has_timed_requests = True

    def note_end(self, is_cut_off: bool = False) -> None:
        if self.started_ns:
            self._source.note_end(self, is_cut_off)
            self.started_ns = 0
            if self.is_retiring:
                self.is_leaving = True
                set_state(self.user, STOPPING)  # so that no think time follows

    def sleep(self) -> int:
        """Wait for `wake`, and return its argument. Meanwhile Locust can stop the user at once."""
        self._resume = getcurrent().switch
        try:
            due_ns: int = wait_interruptibly(self.user, self._event_loop)
        finally:
            self._resume = None
        return due_ns

    def wake(self, due_ns: int = 0) -> None:
        """Only the event loop may call this."""
        if self._resume is not None:
            self._resume(due_ns)

    def wake_soon(self) -> None:
        get_hub().loop.run_callback(self.wake)


class RateGate(Gate):
    """Under a rate, a task that only leaves its task set passes its arrival on to the user's next task."""

    has_rate = True
    #: The start of the latest arrival that was passed on, and how often it was.
    _passed_ns = _passes = 0

    def can_pass_on(self) -> bool:
        is_used_up = self._passed_ns == self.started_ns and self._passes >= MAX_PASSES
        return not is_used_up and (self.tally.with_request > 0 or not self.tally.only_interrupts)

    @bookkeeping
    def pass_on(self) -> bool:
        if not self.can_pass_on():
            self.tally.only_interrupts = True
            return False
        self._passes = self._passes + 1 if self._passed_ns == self.started_ns else 1
        self._passed_ns = self.started_ns
        return True
