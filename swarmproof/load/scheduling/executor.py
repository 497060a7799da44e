"""The base of the executors, each of which runs one group of the load profile in one process."""

from collections import defaultdict
from collections.abc import Callable
from dataclasses import replace
from time import monotonic_ns
from typing import TYPE_CHECKING, Final

import gevent
from gevent.event import Event
from gevent.pool import Group

from swarmproof.core.units import NS_PER_S
from swarmproof.load.locust_adapter.environment.parts import runner_of
from swarmproof.load.locust_adapter.runtime.internal_errors import guarded
from swarmproof.load.locust_adapter.users import wait_interruptibly
from swarmproof.load.scheduling.gate import ClassTally, Gate, RateGate
from swarmproof.load.scheduling.messages import GroupOrder, GroupStatus
from swarmproof.load.scheduling.timing.pace import Pace
from swarmproof.load.scheduling.user_pool import UserPool
from swarmproof.load.tracking.recorder import recorder
from swarmproof.records.loads.load import DEFAULT_STOP_TIMEOUT_S
from swarmproof.records.loads.profile import LoadGroup
from swarmproof.records.measurements.evidence import TASK_US, TASKS_ENDED, TASKS_STARTED, TASKS_WITH_REQUEST

if TYPE_CHECKING:
    from locust import User
    from locust.env import Environment

#: How often an executor looks whether its last work is done.
_LOOK_EVERY_S: Final = 0.005
#: In place of a time that is not known: later than any other.
NEVER: Final = 1 << 62


class Executor:
    """By itself, it runs a closed load of `-u` beside other groups: its users only begin and end with the clock.

    `notify` makes the participant send a status soon. With `has_neighbors`, the test may outlast this group.
    """

    def __init__(
        self, environment: Environment, group: LoadGroup, notify: Callable[[], None], *, has_neighbors: bool
    ) -> None:
        self.environment, self.group, self.notify, self._has_neighbors = environment, group, notify, has_neighbors
        self.scheduled = frozenset(group.classes) - frozenset(group.unscheduled)
        self.pool = None if group.is_common else UserPool(environment, group, self.on_leave)
        self.state = GroupStatus(has_users=not group.is_common)
        self._has_rate, self.has_load = bool(group.rate), bool(group.iterations) or not group.is_common
        #: As in `GroupOrder`, but monotonic.
        self.start_ns = self.end_ns = self.cap_ns = self.leave_ns = NEVER
        self.running_tasks = self.last_start_ns = 0
        self.tallies: defaultdict[str, ClassTally] = defaultdict(ClassTally)
        self._second_end_ns = 0  # of the second to which the tallies belong
        self._is_open, self._has_order = Event(), Event()
        self.greenlets = Group()

    def follow(self, start_ns: int, order: GroupOrder) -> None:
        """Carry out an order. `start_ns` is the group's start (monotonic)."""
        if self.start_ns == NEVER:
            self.start_ns = start_ns
            self.greenlets.spawn(self._run)
        self.state.order = order.number
        self.end_ns = NEVER if order.end_ns is None else self.start_ns + order.end_ns
        self.cap_ns = NEVER if order.cap_ns is None else self.start_ns + order.cap_ns
        self._has_order.set()
        if (leave_ns := self.leave_ns if order.leave_ns is None else self.start_ns + order.leave_ns) != NEVER:
            self.leave_at(leave_ns)

    def leave(self) -> None:
        """End this process's part in the group, whose test goes on. Returns when its begun tasks have ended."""
        state = self.state
        state.is_leaving = True
        self.notify()
        self.await_handover()
        if self.leave_ns == NEVER:
            self.leave_at(monotonic_ns())
        wait_until(lambda: self.start_ns == NEVER or state.is_done or state.is_stopped)

    def leave_at(self, at_ns: int) -> None:
        """Let the group end here at this time. Work that was due earlier can start within the stop timeout."""
        self.leave_ns = min(self.leave_ns, at_ns)
        self.end_ns = min(self.end_ns, self.leave_ns)
        timeout_s = self.group.stop_timeout_s if self.pool else self.environment.stop_timeout or DEFAULT_STOP_TIMEOUT_S
        self.cap_ns = min(self.cap_ns, self.leave_ns + round(timeout_s * NS_PER_S))
        self._has_order.set()

    def status(self, *, is_complete: bool) -> GroupStatus:
        """Return the next status to send. Unless it `is_complete`, it may leave out what has not changed."""
        self._record_tallies(monotonic_ns())
        if pool := self.pool:
            self.state.users, self.state.peak_users = len(pool.occupied), pool.peak
            self.state.leaving_seats = list(set(pool.occupied) - pool.seats)
        return replace(self.state)

    def tick(self) -> None:
        """Is called several times a second, once Locust has started its first users."""
        status, runner = self.state, runner_of(self.environment)
        if (now_ns := monotonic_ns()) >= self._second_end_ns:  # a search reads each second soon after its end
            self._record_tallies(now_ns)
        if self.pool is None:
            users = (greenlet.args[0] for greenlet in runner.user_greenlets if greenlet.args)
            has_users = any(map(self.schedules, users))
            have_all_ended = runner.target_user_count > 0 and not runner.user_count
            is_ready = status.is_ready or (self.is_ready() if has_users else have_all_ended)
            if (has_users, is_ready) != (status.has_users, status.is_ready):
                status.has_users, status.is_ready = has_users, is_ready
                self.notify()

    def stop(self) -> None:
        """The test is stopping, so no task may start any more."""
        self.state.is_stopped, self.end_ns = True, min(self.end_ns, monotonic_ns())
        self.greenlets.kill(block=False)
        if self.pool:
            self.pool.close()

    # What users call.

    def schedules(self, user: User) -> bool:
        return type(user).__name__ in self.scheduled

    def enrol(self, user: User) -> Gate | None:
        """Return the gate of the current greenlet, or None if its tasks need none."""
        wait_interruptibly(user, self._is_open)
        return None

    def new_pace(self, user: User) -> Pace:
        """Return the clock for a lane of one of swarmproof's users."""
        return Pace()

    def next_task(self, gate: Gate, is_begun: bool) -> bool:
        raise NotImplementedError

    def note_start(self, gate: Gate) -> None:
        now_ns = gate.started_ns
        if now_ns >= self._second_end_ns:
            self._record_tallies(now_ns)
        if not self.last_start_ns:
            self.state.began_ns = now_ns - self.start_ns
        self.last_start_ns = now_ns
        self.running_tasks += 1
        gate.tally.started += 1

    def note_end(self, gate: Gate, is_cut_off: bool) -> None:
        now_ns, tally = monotonic_ns(), gate.tally
        if now_ns >= self._second_end_ns:
            self._record_tallies(now_ns)
        tally.ended += 1
        tally.task_ns += now_ns - gate.started_ns
        self.running_tasks -= 1
        self.state.finished += not is_cut_off

    def _record_tallies(self, now_ns: int) -> None:
        evidence, second = recorder.evidence, self._second_end_ns // NS_PER_S - 1
        for name, tally in self.tallies.items():
            if tally.started:
                self.state.started += tally.started
                evidence.load.classes[name].task_starts[second] += tally.started
            counts = tally.started, tally.with_request, tally.ended, tally.task_ns // 1000
            for key, count in zip((TASKS_STARTED, TASKS_WITH_REQUEST, TASKS_ENDED, TASK_US), counts, strict=True):
                if count and self._has_rate:
                    evidence.activity[key][second] += count
            tally.only_interrupts &= not tally.with_request
            tally.started = tally.with_request = tally.ended = tally.task_ns = 0
        self._second_end_ns = (now_ns // NS_PER_S + 1) * NS_PER_S

    # Hooks for subclasses.

    def is_ready(self) -> bool:
        return True

    def is_out_of_work(self) -> bool:
        """Whether no task will start any more, although the end has not come."""
        return False

    def has_started_all(self) -> bool:
        """Whether a user that waits for a task will get none."""
        return monotonic_ns() >= self.end_ns or self.is_out_of_work()

    def expects_users(self) -> bool:
        """Whether the orders so far will start more users, even if no running one ends."""
        is_yet_to_start = self.start_ns != NEVER and monotonic_ns() < self.start_ns < self.end_ns
        return is_yet_to_start or (self.pool is not None and self.pool.is_starting)

    def await_handover(self) -> None:
        """Before leaving, wait until the others can take over."""

    def finish(self) -> None:
        """Complete what was due before the end. It may wait."""

    def on_leave(self, gate: Gate) -> None:
        """A user of the pool has ended."""
        if self.pool and gate.seat not in self.pool.seats:
            self.notify()

    def new_gate(self, class_name: str) -> Gate:
        return (RateGate if self._has_rate else Gate)(
            self, class_name, self.tallies[class_name], keeps_think_time=not self._has_rate, has_load=self.has_load
        )

    def gate_for(self, user: User) -> Gate:
        gate = (self.pool and self.pool.current_gate()) or self.new_gate(type(user).__name__)
        gate.user = user
        return gate

    # The life of the group.

    @guarded
    def _run(self) -> None:
        self._sleep_until(self.start_ns)
        self._is_open.set()
        self._sleep_until(NEVER)
        wait_until(lambda: not self.running_tasks or monotonic_ns() >= self.end_ns)
        self._is_open.clear()
        self.finish()
        if pool := self.pool:
            if self.state.is_leaving:
                pool.give_up_seats()
                self.state.has_given_up_seats = True
                self.notify()
            for seat in pool.occupied:
                pool.retire(seat)
            wait_until(lambda: not pool.occupied)
        elif self._has_neighbors and not self.state.is_leaving:  # a worker that leaves stops these users itself
            self._stop_common_users()
        self.state.is_done = True
        self.notify()

    def _sleep_until(self, due_ns: int) -> None:
        """Return early at the group's end, which an order can bring forward."""
        while (left_ns := min(due_ns, self.end_ns) - monotonic_ns()) > 0 and not self.is_out_of_work():
            self._has_order.clear()
            self._has_order.wait(min(left_ns / NS_PER_S, 1.0))

    def _stop_common_users(self) -> None:
        runner = runner_of(self.environment)
        running = runner.user_classes_count
        runner.stop_users({name: running[name] for name in self.group.classes})


def wait_until(condition: Callable[[], object], within_s: float = NEVER) -> None:
    latest_ns = monotonic_ns() + within_s * NS_PER_S
    while not condition() and monotonic_ns() < latest_ns:
        gevent.sleep(_LOOK_EVERY_S)
