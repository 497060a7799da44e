"""How swarmproof's clients follow a rate: the clocks of their lanes, and the options of an open load.

A request is meant to be sent when its arrival is due. If all users are busy then, the time until one is free counts, as
it would for a person who came at that moment. `swarmproof.load.scheduling` provides the arrivals.
"""

import zlib
from time import monotonic_ns
from typing import TYPE_CHECKING, Any, Final

import gevent
from gevent import getcurrent

from swarmproof.load import options
from swarmproof.load.control.environment_state import SCHEDULER
from swarmproof.load.locust_adapter.task_starts import (
    add_wait,
    lateness_ns,
    note_request,
    note_request_end,
    take_wait_ns,
)
from swarmproof.load.locust_adapter.users import never_thinks, wait_interruptibly
from swarmproof.load.scheduling.timing.arrival_queue import ARRIVAL_QUEUE, ArrivalQueue
from swarmproof.load.scheduling.timing.arrivals import ArrivalSchedule
from swarmproof.load.scheduling.timing.own_work import MIN_WORK_NS
from swarmproof.load.scheduling.timing.pace import Pace
from swarmproof.load.scheduling.timing.row_shortage import ExtraWork
from swarmproof.load.tracking.group_blocks import current_clocks
from swarmproof.load.tracking.recorder import recorder
from swarmproof.records.loads.profile import LoadGroup

if TYPE_CHECKING:
    from locust import User
    from locust.env import Environment

_OPTIONS: Final = ("rate", "rate_counts", "arrivals", "max_lateness", "arrivals_seed", "iterations")
options.offer(*_OPTIONS)

#: A task is served first for so many requests. One that loops for ever would otherwise take all arrivals.
MAX_PREFERRED_REQUESTS: Final = 100

#: Empty unless a script's group is running, so that other requests pay nothing for groups.
_open_blocks: Final = recorder.metrics.open_blocks


class OpenPace(Pace):
    """A lane's clock under a rate of requests.

    Begun tasks are served first. Otherwise all users would send their first request before any sent its second, and a
    short test would never reach the end of a task.
    """

    __slots__ = ("_excused_ns", "_extra_work", "_held_ns", "_is_first_turn", "_load", "_task_requests", "_user")

    def __init__(self, load: ArrivalQueue, user: User) -> None:
        super().__init__(follows_replies=True)
        self._load = load
        self._user = user
        self._extra_work: ExtraWork | None = None
        self._held_ns = self._task_requests = self._excused_ns = 0
        self._is_first_turn = False

    def intended(self) -> int:
        if monotonic_ns() - self._resumed_ns > MIN_WORK_NS:
            self._end_work()
        due_ns = self._held_ns or self._next()
        if self._load.row_shortage.has_occurred:
            self._extra_work = self._extra_work or ExtraWork(self._load.row_shortage)
            self._excused_ns += self._extra_work.next_request(monotonic_ns(), self.returned_ns)
            self._excused_ns = min(self._excused_ns, max(monotonic_ns() - due_ns, 0))
            due_ns += self._excused_ns
        self._held_ns, self._is_first_turn = 0, False
        self._task_requests += 1
        if _open_blocks:
            for clock in current_clocks():
                clock.note_request(due_ns)
        return due_ns

    def returned(self, return_ns: int, greenlet: Any = None) -> None:
        if _open_blocks:
            for clock in current_clocks():
                clock.note_reply()
        Pace.returned(self, return_ns, greenlet)

    def pauses(self) -> None:
        if self._is_first_turn:  # this user may only listen, and would keep the arrival for ever
            self._is_first_turn = False
            self.release()
        elif self._held_ns:  # without an arrival there is nothing that a pause could change
            super().pauses()

    def _postpone(self, worked_ns: int) -> None:
        # Only work for an arrival that this lane holds. One that falls due while all lanes are busy is late.
        if self._held_ns:
            self._held_ns += worked_ns

    def add_wait(self, waited_ns: int) -> None:
        """Arrivals that are due meanwhile are late by themselves."""

    def refused(self) -> None:
        self.has_yielded = False  # its arrival is used up; with the next one the others have their turn

    def release(self) -> None:
        if self._held_ns:
            self._load.pass_on(self._held_ns)
            self._held_ns = 0

    def begin_row_wait(self) -> None:
        self.release()
        self._load.row_shortage.add_waiting(1, monotonic_ns())

    def excuse(self, waited_ns: int) -> None:
        self._load.row_shortage.add_waiting(-1, monotonic_ns())
        self._excused_ns += waited_ns

    def wait_for_first_turn(self) -> None:
        """Take an arrival before the first task too, so that only tasks that can send are begun and counted."""
        self.wait_for_turn(is_begun=True)  # a user that has just logged in goes on
        self._task_requests, self._is_first_turn = 1, True
        self.watch(getcurrent())

    def wait_for_turn(self, is_begun: bool = False) -> bool:
        """In place of think time, take the next arrival. Returns False if the last one has not been used yet."""
        if not is_begun:
            self._task_requests = 0
        if self._held_ns:
            return False
        self._held_ns = self._next()
        self._begin_work()
        return True

    def _next(self) -> int:
        if not self.has_yielded:
            gevent.sleep(0)  # a lane that is never made to wait must not keep the others from theirs
        self.has_yielded = False
        taken = self._load.take()
        if taken:
            return taken[0]
        clocks = current_clocks() if _open_blocks else ()
        for clock in clocks:
            clock.note_wait()
        line = self._load.front if 0 < self._task_requests < MAX_PREFERRED_REQUESTS else self._load
        try:
            due_ns: int = wait_interruptibly(self._user, line)
        finally:
            for clock in clocks:
                clock.note_wait_end()
        return due_ns


class TaskPace(Pace):
    """Under a rate of tasks, a task's first requests are as late as the task, and later ones follow replies."""

    __slots__ = ()

    def __init__(self) -> None:
        super().__init__(follows_replies=True)

    def intended(self) -> int:
        ready_ns, now_ns = super().intended(), monotonic_ns()
        late_ns = note_request(getcurrent(), now_ns)
        return now_ns - late_ns if late_ns else ready_ns

    def returned(self, return_ns: int, greenlet: Any = None) -> None:
        note_request_end(getcurrent(), return_ns)
        super().returned(return_ns, greenlet)

    def add_wait(self, waited_ns: int) -> None:
        add_wait(waited_ns)

    def take_wait_ns(self) -> int:
        return lateness_ns() + take_wait_ns()

    def refused(self) -> None:
        gevent.sleep(0)  # the usual pause would keep the user from its next start
        self.returned(monotonic_ns())
        self.returned_ns = 0


def _executor_of(user: User) -> Any:
    scheduler = SCHEDULER.get(user.environment)
    return scheduler.executor_of(user) if scheduler else None


def new_pace(user: User) -> Pace:
    """Return the clock for a lane of this user."""
    pace: Pace = executor.new_pace(user) if (executor := _executor_of(user)) else Pace()
    pace.follows_replies |= never_thinks(type(user))
    return pace


def has_rate(user: User) -> bool:
    """Whether this user's class is under `--rate`, or has a `Load` with a rate."""
    return bool((executor := _executor_of(user)) and executor.group.rate_stages)


def of(environment: Environment) -> ArrivalQueue | None:
    """Return this process's arrivals during a test with a rate of requests, and otherwise None."""
    return ARRIVAL_QUEUE.get(environment)


def check_options(parsed_options: Any) -> None:
    """Raises OptionMistake for a schedule that cannot be: a number typed into the web form is not checked there."""
    for name in _OPTIONS:
        options.value(parsed_options, name)


def schedule_for(group: LoadGroup, parsed_options: Any) -> ArrivalSchedule | None:
    """Return the arrivals of a group, if it has a rate. Random arrivals differ between groups."""
    if not group.rate_stages:
        return None
    seed = options.value(parsed_options, "arrivals_seed") + zlib.crc32(group.name.encode())
    return ArrivalSchedule(group.rate_stages, options.value(parsed_options, "arrivals"), seed)
