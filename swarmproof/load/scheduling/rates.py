"""The executors of open loads, in which each arrival is a request or starts a task.

Work counts from the time at which its arrival was due. If all users are busy then, the wait is part of the response
time.
"""

import logging
from collections import OrderedDict, defaultdict, deque
from collections.abc import Callable, Sequence
from time import monotonic_ns
from typing import TYPE_CHECKING, Any, Final

import gevent
from gevent import getcurrent

from swarmproof.core.units import NS_PER_S
from swarmproof.load import options
from swarmproof.load.locust_adapter.environment.parts import runner_of
from swarmproof.load.options.run_settings import RunSettings
from swarmproof.load.scheduling.executor import NEVER, Executor, wait_until
from swarmproof.load.scheduling.gate import Gate
from swarmproof.load.scheduling.messages import HANDOVER_S, LAST_ARRIVALS_S, GroupOrder, GroupStatus
from swarmproof.load.scheduling.timing.arrival_queue import MAX_PER_TURN, ArrivalQueue
from swarmproof.load.scheduling.timing.arrivals import Arrivals, ArrivalShare
from swarmproof.load.scheduling.timing.due_timer import DueTimer
from swarmproof.load.scheduling.timing.open_load import OpenPace, TaskPace, schedule_for
from swarmproof.load.scheduling.timing.pace import Pace
from swarmproof.load.tracking.own_lateness import own_lateness
from swarmproof.load.tracking.recorder import recorder
from swarmproof.records.loads.profile import LoadGroup
from swarmproof.records.measurements.evidence import (
    DROPPED_ARRIVALS,
    LATE_UNMEASURED,
)
from swarmproof.records.measurements.evidence.activity import REQUESTS_ISSUED

if TYPE_CHECKING:
    from locust import User
    from locust.env import Environment

logger = logging.getLogger(__name__)

#: Starts that wait for one class while another has free users, at 40 bytes each. Older ones are dropped.
MAX_BACKLOG: Final = 250_000
#: A later start than this has waited for a user, and not only for the event loop.
LATE_NS: Final = 250_000_000


class RateExecutor(Executor):
    """Keeps this process's share of the arrivals, and counts what becomes of them."""

    def __init__(
        self, environment: Environment, group: LoadGroup, notify: Callable[[], None], *, has_neighbors: bool
    ) -> None:
        super().__init__(environment, group, notify, has_neighbors=has_neighbors)
        schedule = schedule_for(group, environment.parsed_options)
        assert schedule is not None
        self._arrivals = Arrivals(schedule, int(options.value(environment.parsed_options, "max_lateness") * NS_PER_S))
        self._share: ArrivalShare | None = None
        self._planned = schedule
        self._spikes: Sequence[tuple[int, int, int]] = []
        self._rate: Sequence[tuple[float, float, float]] = ()
        self._steered_ns = self._withdrawn_ns = 0

    @property
    def started(self) -> int:
        """How many arrivals have found a user."""
        return self._arrivals.issued - self._backlog() - self.state.failed_starts

    def follow(self, start_ns: int, order: GroupOrder) -> None:
        super().follow(start_ns, order)
        self._arrivals.start(self.start_ns)
        if self.leave_ns != NEVER:
            self._arrivals.end_at(self.leave_ns - self.start_ns)
        if order.end_ns is not None:
            self._arrivals.end_at(order.end_ns)
        self._steered_ns = order.steered_ns
        if is_steered := bool(order.rate) and order.rate != self._rate:
            self._rate, self._planned = order.rate, self._planned.with_stages(LoadGroup(rate=order.rate).rate_stages)
        if is_steered or (order.spikes and order.spikes != self._spikes):
            self._spikes = order.spikes
            self._arrivals.reschedule(self._planned.with_spikes(order.spikes))
            if self._share:
                self._take_share(self._share)  # the next arrival may be due earlier now
        share = ArrivalShare(order.share_from_ns, tuple(order.positions), order.cycle)
        if self._share is None or (share.index, share.count) != (self._share.index, self._share.count):
            if self._share and (late_ns := monotonic_ns() - self.start_ns - share.from_ns) > 0:
                logger.warning(
                    "arrivals were redistributed %.1f s before this worker was notified: some in that period were "
                    "issued twice or not at all",
                    late_ns / NS_PER_S,
                )
            self._share = share
            self._take_share(share)

    def await_handover(self) -> None:
        """Without an answer from the master, the later arrivals of this process are not started."""
        state = self.state
        wait_until(lambda: self.leave_ns != NEVER or state.is_stopped or monotonic_ns() >= self.end_ns, HANDOVER_S)
        if self.leave_ns == NEVER and self.start_ns != NEVER:
            self._arrivals.end_at(monotonic_ns() - self.start_ns)

    def status(self, *, is_complete: bool) -> GroupStatus:
        self.state.dropped, self.state.unissued = self._arrivals.dropped, self._arrivals.unissued
        return super().status(is_complete=is_complete)

    def tick(self) -> None:
        super().tick()
        if self._withdrawn_ns < self._steered_ns <= monotonic_ns() - self.start_ns:
            self._withdrawn_ns = self._steered_ns
            self.state.withdrawn += self._withdraw(self.start_ns + self._steered_ns)
        self._arrivals.expire(monotonic_ns())
        self._report()

    def stop(self) -> None:
        super().stop()
        self._close()

    def _take_share(self, share: ArrivalShare) -> None:
        raise NotImplementedError

    def _close(self) -> None:
        """Hand out nothing more, and count what was due. It may be called again."""
        raise NotImplementedError

    def _withdraw(self, before_ns: int) -> int:
        """Give up the waiting arrivals that were due before this time, and return their number."""
        return self._arrivals.withdraw(before_ns)

    def _backlog(self) -> int:
        """Return how many arrivals were taken from the schedule, but still wait for a user."""
        return 0

    def _has_issued_all(self) -> bool:
        return self._arrivals.next_due_ns() is None and not self._backlog()

    def _count_users(self) -> int:
        running = runner_of(self.environment).user_classes_count
        return sum(running.get(name, 0) for name in self.scheduled)

    def _report(self) -> None:
        arrivals = self._arrivals
        if self.pool is None:
            recorder.offered.set(arrivals.issued - self._backlog(), arrivals.dropped, arrivals.unissued)
        if arrivals.dropped_by_second:
            recorder.evidence.activity[DROPPED_ARRIVALS].update(arrivals.dropped_by_second)
            arrivals.dropped_by_second.clear()


class RequestRate(RateExecutor):
    """The clients of swarmproof's users, and the engine, take an arrival from `queue` for each request."""

    def __init__(
        self, environment: Environment, group: LoadGroup, notify: Callable[[], None], *, has_neighbors: bool
    ) -> None:
        super().__init__(environment, group, notify, has_neighbors=has_neighbors)
        self.queue = ArrivalQueue(self._arrivals)
        self.queue.on_give_back = self._report
        self._recorded = 0

    def tick(self) -> None:
        super().tick()
        if (count := self.started - self._recorded) > 0:
            recorder.evidence.activity[REQUESTS_ISSUED][monotonic_ns() // NS_PER_S] += count
            self._recorded += count

    def new_pace(self, user: User) -> Pace:
        return OpenPace(self.queue, user) if self.schedules(user) else Pace()

    def status(self, *, is_complete: bool) -> GroupStatus:
        self.state.started = self._arrivals.issued
        return super().status(is_complete=is_complete)

    def finish(self) -> None:
        lanes = self._count_users() * options.value(self.environment.parsed_options, "depth")
        wait_until(lambda: not lanes or (self._has_issued_all() and self.queue.waiting >= lanes), LAST_ARRIVALS_S)
        self._close()

    def _take_share(self, share: ArrivalShare) -> None:
        self.queue.share(share)

    def _close(self) -> None:
        self.queue.close()
        self._report()


class _UserClass:
    """The users of one class in this process."""

    def __init__(self) -> None:
        self.users = 0
        self.free: OrderedDict[Gate, None] = OrderedDict()
        self.backlog: deque[int] = deque()
        #: Grows by `users` with each arrival; the class with the most gets it (smooth weighted round robin).
        self.credit = 0
        self.late_starts = 0


class TaskRate(RateExecutor):
    """Each arrival starts a task of a free user. A class with a `Load` adds a user if none is free.

    The classes of the common group divide the arrivals in proportion to their running users. If any free user could
    take them, quick classes would absorb the starts of a stalled one, and nothing would be late.
    """

    def __init__(
        self, environment: Environment, group: LoadGroup, notify: Callable[[], None], *, has_neighbors: bool
    ) -> None:
        super().__init__(environment, group, notify, has_neighbors=has_neighbors)
        self._classes: defaultdict[str, _UserClass] = defaultdict(_UserClass)
        self._only_class = self._classes[min(self.scheduled)] if len(self.scheduled) == 1 else None
        self._free_users = 0
        self._timer = DueTimer(self._hand_out)
        self._armed_ns = 0
        self._is_handing_out = self._is_at_limit = False
        self._limit_left_ns = self._given_up = 0
        self._spawned_ns = self._first_ready_ns = 0

    def follow(self, start_ns: int, order: GroupOrder) -> None:
        super().follow(start_ns, order)
        if self.pool:
            self.pool.set_seats(order.seats)
            self._arm()

    def tick(self) -> None:
        for user_class in self._classes.values():
            self._expire_backlog(user_class)
        super().tick()

    def new_pace(self, user: User) -> Pace:
        return TaskPace() if self.schedules(user) else Pace()

    def enrol(self, user: User) -> Gate | None:
        if not self.schedules(user):
            return super().enrol(user)
        gate = self.gate_for(user)
        user_class = self._classes[gate.class_name]
        user_class.users += 1
        self._first_ready_ns = self._first_ready_ns or monotonic_ns()

        def leave(_: Any) -> None:
            user_class.users -= 1

        getcurrent().rawlink(leave)
        return gate

    def is_ready(self) -> bool:
        """Tasks that fell due during the logins would be late, so wait until the users have passed `on_start`.

        Some never do, and a ramp keeps adding more. So the others get twice as long as the first one took.
        """
        self._spawned_ns = self._spawned_ns or monotonic_ns()
        waited_ns = monotonic_ns() - self._spawned_ns
        if not self._first_ready_ns:
            return waited_ns >= RunSettings.of(self.environment.parsed_options).ready_within_s * NS_PER_S
        enrolled = sum(user_class.users for user_class in self._classes.values())
        return waited_ns >= 2 * (self._first_ready_ns - self._spawned_ns) or enrolled >= self._count_users()

    def next_task(self, gate: Gate, is_begun: bool) -> bool:
        user_class, free_ns = self._classes[gate.class_name], monotonic_ns()
        if user_class.backlog:
            gevent.sleep(0)  # tasks that never wait must not hold up the event loop
            self._expire_backlog(user_class)
        if user_class.backlog:
            due_ns = user_class.backlog.popleft()
        else:
            user_class.free[gate] = None
            if is_begun:
                user_class.free.move_to_end(gate, last=False)
            self._free_users += 1
            if self._free_users == 1:
                self._arm()
            try:
                due_ns = gate.sleep()
            finally:
                del user_class.free[gate]
                self._free_users -= 1
        if not due_ns:
            return False
        gate.lateness_ns = monotonic_ns() - due_ns
        if due_ns < free_ns:
            own_lateness.note_wait(due_ns, free_ns)
        user_class.late_starts += gate.lateness_ns > LATE_NS
        return True

    def has_started_all(self) -> bool:
        return self.start_ns != NEVER and self._has_issued_all()

    def expects_users(self) -> bool:
        has_room = self.start_ns != NEVER and self.pool is not None and bool(self.pool.empty)
        return super().expects_users() or (has_room and not self.has_started_all())

    def on_leave(self, gate: Gate) -> None:
        super().on_leave(gate)
        if gate.holds_arrival and self.state.is_stopped:
            self._arrivals.give_back()
        elif gate.holds_arrival:
            self.state.failed_starts += 1
        self._arm()

    def _take_share(self, share: ArrivalShare) -> None:
        self._arrivals.share(share)
        self._arm()

    def _arm(self) -> None:
        """Set the timer for the next arrival, if it could start. Otherwise it stays in the schedule, and may expire."""
        if self._is_handing_out:
            return
        if not (self._free_users or (self.pool and self.pool.empty)):
            self._is_at_limit = self.pool is not None and bool(self.pool.seats)
            return
        if self._is_at_limit:
            self._is_at_limit, self._limit_left_ns = False, monotonic_ns()
        due_ns = self._arrivals.next_due_ns()
        if due_ns is not None and due_ns != self._armed_ns:
            self._armed_ns = due_ns
            self._timer.set(due_ns)

    def _hand_out(self) -> None:
        self._armed_ns, self._is_handing_out = 0, True
        now_ns, room = monotonic_ns(), self._free_users + (len(self.pool.empty) if self.pool else 0)
        try:
            for due_ns in self._arrivals.take(now_ns, min(room, MAX_PER_TURN)):
                self._start(due_ns)
            # With several classes, those arrivals may have joined a backlog, and later ones may be for a free user.
            for _ in () if self._only_class else range(MAX_PER_TURN):
                if not (self._free_users and (later := self._arrivals.take(now_ns, 1))):
                    break
                self._start(later[0])
        finally:
            self._is_handing_out = False
            self._arm()

    def _start(self, due_ns: int) -> None:
        user_class = self._only_class or self._next_class()
        if due_ns < self._limit_left_ns:
            self.state.waited_at_limit += 1
        if user_class.free:
            next(iter(user_class.free)).wake(due_ns)
        elif self.pool:
            gate = self.new_gate(self.group.name)
            gate.holds_arrival, gate.lateness_ns = True, monotonic_ns() - due_ns
            self.pool.add(self.pool.empty.pop(), gate)
        else:
            user_class.backlog.append(due_ns)
            if len(user_class.backlog) > MAX_BACKLOG:
                self._arrivals.drop(user_class.backlog.popleft())

    def _next_class(self) -> _UserClass:
        running = [user_class for user_class in self._classes.values() if user_class.users]
        for user_class in running:
            user_class.credit += user_class.users
        chosen = max(running, key=lambda user_class: user_class.credit)
        chosen.credit -= sum(user_class.users for user_class in running)
        return chosen

    def _expire_backlog(self, user_class: _UserClass) -> None:
        before_ns = monotonic_ns() - self._arrivals.max_lateness_ns
        while user_class.backlog and user_class.backlog[0] < before_ns:
            self._arrivals.drop(user_class.backlog.popleft())

    def _withdraw(self, before_ns: int) -> int:
        taken = 0
        for user_class in self._classes.values():
            while user_class.backlog and user_class.backlog[0] < before_ns:
                user_class.backlog.popleft()
                taken += 1
        self._arrivals.issued -= taken
        return taken + super()._withdraw(before_ns)

    def _backlog(self) -> int:
        return sum(len(user_class.backlog) for user_class in self._classes.values())

    def _report(self) -> None:
        given_up = self._arrivals.dropped + self._arrivals.unissued
        if self._is_at_limit:
            self.state.waited_at_limit += given_up - self._given_up
        self._given_up = given_up
        super()._report()

    def finish(self) -> None:
        if self.has_load:  # arrivals that wait for a user still get one, unless they expire
            wait_until(lambda: self._has_issued_all() or monotonic_ns() >= self.cap_ns)
        wait_until(self._has_issued_all, LAST_ARRIVALS_S)
        self._close()
        if self.pool is None:  # Locust will interrupt the tasks. Counted ones may finish, and others at least send.
            if self.has_load:
                wait_until(lambda: not self.running_tasks or monotonic_ns() >= self.cap_ns)
            wait_until(lambda: not self.running_tasks or monotonic_ns() >= self.last_start_ns + LATE_NS)

    def _close(self) -> None:
        for name, user_class in self._classes.items():
            self._arrivals.give_back(len(user_class.backlog))
            user_class.backlog.clear()
            if self.state.is_stopped and not self.tallies[name].has_timed_requests:
                recorder.evidence.count_activity(LATE_UNMEASURED, user_class.late_starts)
        self._timer.close()
        self._arrivals.close(monotonic_ns())
        self._report()
