"""The executor of closed loads, in which each user starts its next task after the last one and its think time.

Counted tasks come from a stock that the coordinator fills. The process asks for as many as it has finished in the last
few ticks. So a quick one never waits for the master, and one that slows down returns what the others can run sooner.
"""

from collections import defaultdict, deque
from collections.abc import Callable, Iterable
from functools import cached_property
from itertools import pairwise
from time import monotonic_ns
from typing import TYPE_CHECKING, Final

import gevent

from swarmproof.core.units import NS_PER_S
from swarmproof.load.locust_adapter.runtime.internal_errors import guarded
from swarmproof.load.scheduling.executor import NEVER, Executor, wait_until
from swarmproof.load.scheduling.gate import Gate
from swarmproof.load.scheduling.messages import SHARED, GroupOrder, GroupStatus
from swarmproof.records.loads.profile import LoadGroup

if TYPE_CHECKING:
    from locust import User
    from locust.env import Environment

#: A stock lasts for so many ticks: longer than a message to a busy master and back, and little to lose with a worker.
_STOCK_TICKS: Final = 3


class _Stock:
    """The iterations that this process has for one key."""

    def __init__(self) -> None:
        self.started = self.returned = self.available = 0
        #: Whether no more will be granted, and whether a request for more is under way.
        self.is_final = self.has_asked = False
        self.waiting: dict[Gate, None] = {}
        self.finished = 0
        self.finished_at_ticks = deque([0], maxlen=_STOCK_TICKS)

    @property
    def wanted(self) -> int:
        """A single task says nothing about the pace, so slow users ask for each iteration when they need it."""
        return len(self.waiting) + max(0, self.finished - self.finished_at_ticks[0] - 1)

    @property
    def is_used_up(self) -> bool:
        return self.is_final and not self.available

    def keep_only(self, count: int) -> bool:
        """Return the rest to the coordinator. The result is whether there was any."""
        surplus = max(0, self.available - count)
        self.available -= surplus
        self.returned += surplus
        return surplus > 0


class ClosedLoop(Executor):
    """Follows the stages of users, and counts iterations. The common group has only the latter."""

    def __init__(
        self, environment: Environment, group: LoadGroup, notify: Callable[[], None], *, has_neighbors: bool
    ) -> None:
        super().__init__(environment, group, notify, has_neighbors=has_neighbors)
        self._is_counted, self._is_per_user = group.iterations > 0, group.iterations_per_user > 0
        self._stocks: defaultdict[int, _Stock] = defaultdict(_Stock)
        self._changed: set[int] = set()  # since the last status
        self._active: set[int] = set()  # the stocks that a tick may change
        self._level = 0  # the number of users that the stages ask of the whole fleet
        self._ended_seats: set[int] = set()

    def follow(self, start_ns: int, order: GroupOrder) -> None:
        if self.pool and self.start_ns == NEVER:
            self.greenlets.spawn(self._follow_stages, start_ns)
        super().follow(start_ns, order)
        for key, (granted, is_final) in order.grants.items():
            self._receive(key, granted, is_final=is_final)
        if self.pool:
            self._fill(self.pool.set_seats(order.seats))

    def status(self, *, is_complete: bool) -> GroupStatus:
        stocks = {key: self._stocks[key] for key in (self._stocks if is_complete else self._changed)}
        is_open = monotonic_ns() < self.end_ns
        self.state.iterations = {
            key: (stock.started, stock.returned, stock.wanted if is_open and self._has_user(key) else 0)
            for key, stock in stocks.items()
        }
        self.state.ended_seats = list(self._ended_seats)
        self._changed.clear()
        return super().status(is_complete=is_complete)

    def tick(self) -> None:
        super().tick()
        for key in list(self._active):
            stock = self._stocks[key]
            stock.finished_at_ticks.append(stock.finished)
            # Twice what it wants, so that iterations do not travel back and forth with each change of pace.
            if key == SHARED and stock.keep_only(2 * stock.wanted):
                self._report(key)
            if stock.finished == stock.finished_at_ticks[0] and not (key == SHARED and stock.available):
                self._active.remove(key)

    def stop(self) -> None:
        super().stop()
        for stock in self._stocks.values():
            stock.keep_only(0)

    def await_handover(self) -> None:
        """The others can run the unused iterations at once."""
        for key, stock in self._stocks.items():
            stock.keep_only(0)
            self._report(key)

    def finish(self) -> None:
        if self.pool is None and self.state.is_leaving:  # Locust will interrupt the tasks
            wait_until(lambda: not self.running_tasks or monotonic_ns() >= self.cap_ns)

    # Users.

    @guarded
    def _follow_stages(self, start_ns: int) -> None:
        assert self.pool is not None
        for at_s, level in self.group.started_at(0.0).user_steps():
            while (left_s := at_s - (monotonic_ns() - start_ns) / NS_PER_S) > 0:  # gevent may wake early
                gevent.sleep(left_s)
            before, self._level = self._level, level
            self._fill(range(before, level))
            for seat in range(level, before):
                self.pool.retire(seat)

    def _fill(self, seats: Iterable[int]) -> None:
        """Give a user to those of these seats that should have one now."""
        pool = self.pool
        if pool is None or monotonic_ns() >= self.end_ns or self.is_out_of_work():
            return
        for seat in seats:
            if seat < self._level and seat in pool.seats and seat not in self._ended_seats:
                if seat in pool.empty:
                    pool.add(seat, self.new_gate(self.group.name))
                else:
                    pool.keep(seat)

    def on_leave(self, gate: Gate) -> None:
        """As in Locust, a user that ends by itself is not replaced."""
        super().on_leave(gate)
        if self.state.is_stopped:
            return
        if not gate.is_retiring or (self._is_per_user and self._stocks[gate.seat].is_used_up):
            self._ended_seats.add(gate.seat)
            self.notify()
        if self._is_per_user:
            self._stocks[gate.seat].keep_only(0)
            self._report(gate.seat)
        self._fill([gate.seat])

    # Tasks.

    def enrol(self, user: User) -> Gate:
        if self.pool is None:
            super().enrol(user)
        return self.gate_for(user)

    def next_task(self, gate: Gate, is_begun: bool) -> bool:
        if monotonic_ns() >= self.end_ns:
            gate.sleep()
            return False
        if not self._is_counted:
            return True
        key = gate.seat if self._is_per_user else SHARED
        stock = self._stocks[key]
        if not stock.available:
            stock.waiting[gate] = None
            self._report(key)
            try:
                gate.sleep()
            finally:
                del stock.waiting[gate]
                if stock.available and stock.waiting:  # each one wakes the next, also if it is being stopped
                    next(iter(stock.waiting)).wake_soon()
            return False
        stock.available -= 1
        stock.started += 1
        self._changed.add(key)
        if not stock.available or (not stock.has_asked and 2 * stock.available < stock.wanted):
            stock.has_asked = True
            self.notify()
        return True

    def note_end(self, gate: Gate, is_cut_off: bool) -> None:
        super().note_end(gate, is_cut_off)
        if self._is_counted:
            key = gate.seat if self._is_per_user else SHARED
            stock = self._stocks[key]
            stock.finished += 1
            self._active.add(key)
            if stock.is_used_up and self.pool:
                self.pool.retire(gate.seat)

    def _receive(self, key: int, granted: int, *, is_final: bool) -> None:
        stock = self._stocks[key]
        stock.available, stock.is_final, stock.has_asked = granted - stock.started - stock.returned, is_final, False
        self._active.add(key)
        if not self._has_user(key) and stock.keep_only(0):
            self._report(key)
        if stock.available and stock.waiting:
            next(iter(stock.waiting)).wake_soon()
        if stock.is_used_up and self.pool:
            for seat in self.pool.occupied if key == SHARED else [key]:
                self.pool.dismiss(seat)

    def _has_user(self, key: int) -> bool:
        """Whether anybody here can still use the iterations of this key."""
        if self.state.is_leaving:
            return False
        return key == SHARED or (self.pool is not None and key in self.pool.seats and key not in self._ended_seats)

    def _report(self, key: int) -> None:
        self._changed.add(key)
        self.notify()

    def expects_users(self) -> bool:
        will_rise = self.start_ns != NEVER and monotonic_ns() < self.start_ns + self._last_rise_s * NS_PER_S
        return super().expects_users() or (will_rise and not self.has_started_all())

    @cached_property
    def _last_rise_s(self) -> float:
        """When the stages add a user for the last time."""
        steps = pairwise(self.group.started_at(0.0).user_steps() if self.pool else ())
        return max((at_s for (_, before), (at_s, level) in steps if before < level), default=0.0)

    def is_out_of_work(self) -> bool:
        return SHARED in self._stocks and self._stocks[SHARED].is_used_up
