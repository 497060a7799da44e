"""The master's side of one group: it turns the workers' statuses into orders. It does no I/O and reads no clock.

A worker is *heard*, *silent* or *gone*. A silent one may only be cut off from the master, so it keeps its work. One
that is *leaving* gets no further work, and the others take its seats as they become empty. Times are nanoseconds from
the group's start, and negative before it.
"""

import logging
from collections import Counter, defaultdict
from collections.abc import Collection, Iterable, Sequence
from itertools import pairwise
from typing import Final

from swarmproof.core.units import NS_PER_S
from swarmproof.load.scheduling.division import Iterations, Seats, deal_positions
from swarmproof.load.scheduling.messages import LAST_ARRIVALS_S, SHARED, GroupOrder, GroupStatus
from swarmproof.load.scheduling.timing.arrivals import ArrivalSchedule
from swarmproof.records.loads.outcome import Ending, GroupOutcome
from swarmproof.records.loads.profile import REQUESTS, LoadGroup, stored
from swarmproof.records.rates import changed_at

logger = logging.getLogger(__name__)

#: Longer than a message takes to or from a worker whose event loop is behind.
MESSAGE_NS: Final = NS_PER_S
#: The longest cycle of arrivals. Any number of workers up to ten divides it.
_CYCLE: Final = 5040


class GroupCoordinator:
    """Call `note` with each status and `update` regularly, and send the result of `take_orders` after both.

    A process that `is_alone` has all arrivals even while it has no users, and counts them as dropped.
    """

    def __init__(self, group: LoadGroup, schedule: ArrivalSchedule | None, *, is_alone: bool = False) -> None:
        self.group, self._schedule, self._is_alone = group, schedule, is_alone
        self._planned = schedule
        self._spikes: dict[int, tuple[int, int, int]] = {}  # by their begin
        self._steered_ns = 0
        self.start_ns = round(group.start_s * NS_PER_S)
        #: Until `start_at`, it must not be updated, and `start_ns` is only an estimate.
        self.is_waiting = group.is_waiting
        self.statuses: dict[str, GroupStatus] = {}
        self.end_ns = None if group.end_s is None else round(group.end_s * NS_PER_S) - self.start_ns
        self._cap_ns: int | None = None
        self.done_ns: int | None = None
        self.ending = Ending.COMPLETE
        self._heard: dict[str, None] = {}
        self._silent: set[str] = set()
        self._gone: set[str] = set()
        self._leave_ns: dict[str, int] = {}  # from when the others have the arrivals of a worker that is leaving
        self._seats = Seats(group.max_users)
        self._is_per_user = group.iterations_per_user > 0
        self._is_shared = group.iterations > 0 and not (schedule or self._is_per_user)
        self._iterations = Iterations(group.iterations_per_user or group.iterations)
        self._is_exhausted = False
        self._cycle = 1 if is_alone else min(group.max_users or _CYCLE, _CYCLE)
        self._weights: dict[str, int] = {}
        self._positions: dict[str, list[int]] = {}
        self._kept: set[str] = set()  # silent at the last change of the positions
        self._periods: list[tuple[int, bool]] = []  # from when the positions hold, and whether arrivals are due
        self._numbers: Counter[str] = Counter()
        self._withdrawals: Counter[str] = Counter()  # the number of the last order that withdrew seats
        self._reported: Counter[str] = Counter()  # the number of orders at the last periodic report
        self._unsent: defaultdict[str, set[int]] = defaultdict(set)  # who needs an order, and for which keys
        if schedule and group.iterations and (last_ns := schedule.offset_ns(group.iterations - 1)) is not None:
            self.end_at(last_ns + 1, Ending.COMPLETE)

    def start_at(self, start_ns: int) -> None:
        """End the wait for another group. This time counts from the origin."""
        self.start_ns, self.is_waiting = start_ns, False

    def give_up(self, ending: Ending) -> None:
        """End a waiting group, which now never starts."""
        self.end_ns = self.done_ns = 0
        self.ending = ending

    def end_at(self, at_ns: int, ending: Ending) -> None:
        """Let no work be due from then on, unless the group ends earlier."""
        if self.done_ns is not None:
            return
        if self.end_ns is None or at_ns < self.end_ns:
            self.end_ns, self.ending = at_ns, ending
        if ending is not Ending.COMPLETE and (self._cap_ns is None or at_ns < self._cap_ns):
            self._cap_ns = at_ns
        self._tell(self.statuses)

    def multiply(self, begin_ns: int, end_ns: int, factor: int) -> int:
        """Add a spike to a rate without iterations, or move its end. Returns how many arrivals are due in it."""
        if self._planned is None or self.group.iterations:
            return 0
        self._spikes[begin_ns] = begin_ns, end_ns, factor
        self._schedule = self._planned.with_spikes(list(self._spikes.values()))
        self._tell(self.statuses)
        return self.due(end_ns) - self.due(begin_ns)

    def steer(self, at_ns: int, per_s: float, most_users: int) -> None:
        """Change a constant rate from then on, and raise the limit of a `Load`. Call `update` before `take_orders`."""
        assert self._planned is not None
        group = self.group
        self.group |= LoadGroup(rate=stored(changed_at(group.rate_stages, at_ns / NS_PER_S, per_s)))
        if not group.is_common and most_users > group.max_users:
            self.group |= LoadGroup(max_users=most_users)
            self._seats.add(range(group.max_users, most_users))
            self._cycle = 1 if self._is_alone else min(most_users, _CYCLE)
        self._planned, self._steered_ns = self._planned.with_stages(self.group.rate_stages), at_ns
        self._schedule = self._planned.with_spikes(list(self._spikes.values()))
        self._tell(self.statuses)

    def note(self, worker: str, status: GroupStatus) -> None:
        self.statuses[worker] = status
        self._seats.ended.update(status.ended_seats)
        if status.has_given_up_seats:
            self._seats.withdraw_all(worker)
        if status.has_given_up_seats or status.order >= self._withdrawals[worker]:
            self._seats.release(worker, status.leaving_seats)
        for key, counts in status.iterations.items():
            self._iterations.note(worker, key, *counts)
            self._grant(key)

    def repeat_if_missed(self, worker: str) -> None:
        """Call it after each periodic report. An order can cross one of them; after two, it was lost."""
        status = self.statuses[worker]
        if status.order < self._reported[worker]:
            self._tell([worker])
        self._reported[worker] = self._numbers[worker]
        if waiting := [key for key, (_, _, wanted) in status.iterations.items() if wanted]:
            self._tell([worker], waiting)  # a later order does not repeat the grants of other keys

    def update(self, now_ns: int, heard: Sequence[str], silent: Collection[str]) -> None:
        """Follow the workers. The first of `heard` gets the first seat."""
        if self.done_ns is not None:
            return
        running = {worker for worker, status in self.statuses.items() if not status.is_stopped}
        before, self._heard = self._heard, dict.fromkeys(worker for worker in heard if worker in running)
        self._silent = running.intersection(silent)
        self._gone = self.statuses.keys() - self._heard.keys() - self._silent
        for worker in self._heard.keys() - before.keys():
            self._tell([worker], keys := self._iterations.keys_of(worker))
            for key in keys:
                self._grant(key)
        self._move_seats()
        if self._schedule:
            self._release_leavers(now_ns)
            self._share_arrivals(now_ns)
        elif self._is_shared:
            self._grant(SHARED)
        if self._is_done(now_ns):
            self.end_at(now_ns, Ending.COMPLETE if self._has_begun_all() else Ending.NO_USERS)
            self.done_ns = now_ns

    def take_orders(self) -> dict[str, GroupOrder]:
        """Return the orders for the workers whose work has changed."""
        return {worker: self._order_for(worker) for worker in list(self._unsent) if worker in self._heard}

    @property
    def has_workers(self) -> bool:
        return bool(self._heard or self._silent)

    @property
    def has_users(self) -> bool:
        """Whether any worker runs users of this group, or could start them."""
        return bool(self._silent) or any(self.statuses[worker].has_users for worker in self._heard)

    def _staying(self) -> list[str]:
        return [worker for worker in self._heard if not self.statuses[worker].is_leaving]

    def _tell(self, workers: Iterable[str], keys: Collection[int] = ()) -> None:
        for worker in workers:
            self._unsent[worker].update(keys)

    def _order_for(self, worker: str) -> GroupOrder:
        keys = self._unsent.pop(worker) | ({SHARED} if self._is_shared else set())
        self._numbers[worker] += 1
        return GroupOrder(
            number=self._numbers[worker],
            end_ns=self.end_ns,
            cap_ns=self._cap_ns,
            leave_ns=self._leave_ns.get(worker),
            seats=list(self._seats.held.get(worker, ())),
            share_from_ns=self._periods[-1][0] if self._periods else 0,
            positions=self._positions.get(worker, []),
            cycle=self._cycle,
            spikes=list(self._spikes.values()),
            rate=self.group.rate if self._steered_ns else (),
            steered_ns=self._steered_ns,
            grants={key: (self._iterations.granted(worker, key), self._is_last_grant(key)) for key in keys},
        )

    def _is_last_grant(self, key: int) -> bool:
        return self._is_exhausted if key == SHARED else not self._iterations.remaining(key)

    def _grant(self, key: int) -> None:
        iterations = self._iterations
        if self._is_exhausted:
            return
        self._tell(iterations.grant(key, self._heard), [key])
        # Until all have started, a slow worker may return some, so the users of the others must stay.
        if key == SHARED and not iterations.remaining(key) and not iterations.in_stock({*self._heard, *self._silent}):
            self._is_exhausted = True
            self._tell(self.statuses)

    def _move_seats(self) -> None:
        seats, workers = self._seats, self._staying()
        for worker in self._gone:
            freed = seats.remove(worker)
            if self._is_per_user:
                seats.ended.update(seat for seat in freed if not self._iterations.remaining(seat))
        self._tell(seats.deal(workers))
        if not self._is_per_user:  # otherwise a user's iterations would be split between two sessions
            for worker in seats.level(workers):
                self._withdrawals[worker] = self._numbers[worker] + 1
                self._tell([worker])

    def _release_leavers(self, now_ns: int) -> None:
        """Users of the common group may first have to start on another worker, so a leaving one waits for that."""
        staying = self._staying()
        if self.group.is_common and staying and not any(map(self._weight, staying)):
            return
        for worker in self._heard:
            if self.statuses[worker].is_leaving and worker not in self._leave_ns:
                self._leave_ns[worker] = now_ns + MESSAGE_NS if self._periods else min(now_ns, 0)
                self._tell([worker])

    def _share_arrivals(self, now_ns: int) -> None:
        """All workers change over at the same arrival, which lies far enough ahead for the orders to reach them."""
        weights = {worker: weight for worker in (*self._heard, *self._silent) if (weight := self._weight(worker))}
        if not (weights or self.group.is_common) and self._leave_ns:
            weights = dict.fromkeys(self._staying()[:1], 1)  # it gets the first seat that a leaving worker frees
        if not weights and self.group.is_common:
            # The last workers that had users go on counting what nobody starts, as a single process does.
            weights = {worker: self._weights[worker] for worker in self._staying() if worker in self._weights}
        if self._periods and weights == self._weights and self._kept <= self._silent:
            return
        if self._periods and len(weights) != len(self._weights):
            logger.info("arrivals are shared by %d workers now (%d before)", len(weights), len(self._weights))
        self._weights, self._kept = weights, set(self._silent)
        kept = {worker: self._positions.get(worker, []) for worker in self._kept}
        reachable = {worker: weight for worker, weight in weights.items() if worker not in kept}
        self._positions = deal_positions(self._cycle, reachable, kept)
        # Requests are due while all workers are gone, but not if the remaining ones have neither users nor a share.
        had_users = self._is_alone or any(status.has_users for status in self.statuses.values())
        from_ns = max(0, now_ns + MESSAGE_NS) if self._periods else 0
        self._periods.append((from_ns, had_users or self.group.rate_counts != REQUESTS))
        self._tell(self.statuses)

    def _weight(self, worker: str) -> int:
        status = self.statuses[worker]
        if worker in self._leave_ns:
            return 0
        if self.group.is_common:
            return int(self._is_alone or (status.has_users and status.is_ready))
        return len(self._seats.held.get(worker, ()))

    def _has_begun_all(self) -> bool:
        if self._is_per_user:
            return not any(map(self._iterations.remaining, range(self.group.max_users)))
        return self._is_exhausted

    def _is_done(self, now_ns: int) -> bool:
        group = self.group
        busy = {worker for worker in (*self._heard, *self._silent) if not self.statuses[worker].is_done}
        if self.end_ns is None or now_ns < self.end_ns:
            return (self._is_exhausted and not busy) or 0 < group.max_users == len(self._seats.ended)
        if not busy or (busy <= self._silent and now_ns > self.end_ns + group.stop_timeout_s * NS_PER_S):
            return True
        # Locust stops the common users anyway, so a worker that is behind must not prolong the test.
        last_ns = self._cap_ns if group.iterations else self.end_ns
        return group.is_common and last_ns is not None and now_ns > last_ns + LAST_ARRIVALS_S * NS_PER_S + MESSAGE_NS

    def due(self, now_ns: int) -> int:
        """Return how many arrivals have been due."""
        if self._schedule is None:
            return 0
        before, end_ns = self._schedule.due_before, now_ns if self.end_ns is None else min(now_ns, self.end_ns)
        scheduled = sum(
            before(min(to_ns, end_ns)) - before(min(from_ns, end_ns))
            for (from_ns, is_due), (to_ns, _) in pairwise([*self._periods, (end_ns, False)])
            if is_due
        )
        return scheduled - sum(status.withdrawn for status in self.statuses.values())

    def due_tolerance(self) -> int:
        """Return by how much the workers' counts may differ from `due`, since they hear of a stop a little late."""
        if self._schedule is None or self.end_ns is None:
            return 0
        before = self._schedule.due_before
        return before(self.end_ns + MESSAGE_NS // 2) - before(self.end_ns) + len(self.statuses)

    def outcome(self, now_ns: int, *, is_stopped: bool) -> GroupOutcome:
        """A worker that is gone, or whose test `is_stopped`, counts as lost until its last status arrives."""
        group, statuses = self.group, self.statuses.values()
        is_over = is_stopped or self.done_ns is not None
        lost_workers = {
            worker
            for worker, status in self.statuses.items()
            if not (status.is_done or status.is_stopped) and (is_over or worker in self._gone)
        }
        started, finished = sum(status.started for status in statuses), sum(status.finished for status in statuses)
        failed, dropped = sum(status.failed_starts for status in statuses), sum(status.dropped for status in statuses)
        handled, lost = started + failed + dropped, self._iterations.in_stock(lost_workers)
        asked = group.iterations or None
        if self._schedule:
            known = handled + sum(status.unissued for status in statuses)
            due = max(known, self.due(now_ns))
            asked, lost = asked or due, due - known if lost_workers else 0
        began_ns = min((status.began_ns for status in statuses if status.began_ns is not None), default=None)
        return GroupOutcome(
            asked=asked,
            started=started,
            finished=finished,
            cut_off=started - finished if is_over and group.rate_counts != REQUESTS else 0,
            failed_starts=failed,
            dropped=dropped,
            not_started=max(0, asked - handled - lost) if asked and is_over else 0,
            lost=lost,
            waited_at_limit=sum(status.waited_at_limit for status in statuses),
            peak_users=min(group.max_users, sum(status.peak_users for status in statuses)),
            began_s=None if began_ns is None else (self.start_ns + began_ns) / NS_PER_S,
            done_s=None if self.done_ns is None or self.is_waiting else (self.start_ns + self.done_ns) / NS_PER_S,
            ending=self.ending.value if is_over else "",
        )
