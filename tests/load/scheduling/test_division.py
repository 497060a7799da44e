"""The coordinator's division of work, against simulated workers."""

import math
from collections import Counter, deque
from dataclasses import replace
from fractions import Fraction
from random import Random

from hypothesis import given, settings
from hypothesis import strategies as st

from swarmproof.load.scheduling.group_coordinator import GroupCoordinator
from swarmproof.load.scheduling.messages import SHARED, GroupOrder, GroupStatus
from swarmproof.load.scheduling.timing.arrivals import KINDS, Arrivals, ArrivalSchedule, ArrivalShare
from swarmproof.records.loads.outcome import Ending
from swarmproof.records.loads.resolution import DeclaredClass, LoadOptions, resolve

S = 1_000_000_000
quick = settings(derandomize=True, deadline=None, max_examples=60)
randoms = st.integers(0, 1 << 30).map(Random)


def coordinator_of(kind: str = "constant", **load) -> GroupCoordinator:
    (group,) = resolve([DeclaredClass(name="A", load=load)], LoadOptions()).groups
    return GroupCoordinator(group, ArrivalSchedule(group.rate_stages, kind) if group.rate else None)


class Worker:
    """Runs shared iterations in its seats. Its messages take any time, but keep their order."""

    def __init__(self) -> None:
        self.inbox: deque[GroupOrder] = deque()
        self.outbox: deque[GroupStatus] = deque()
        self.order = GroupOrder()
        self.busy: set[int] = set()
        self.started = self.returned = 0

    def step(self, random: Random) -> None:
        while self.inbox and random.random() < 0.7:
            self.order = self.inbox.popleft()
        granted, is_final = self.order.grants.get(SHARED, (0, False))
        self.busy = {seat for seat in self.busy if random.random() < 0.6}
        for seat in set(self.order.seats) - self.busy:
            if granted > self.started + self.returned:
                self.busy.add(seat)
                self.started += 1
        if random.random() < 0.1:
            self.returned = granted - self.started
        status = GroupStatus(order=self.order.number, started=self.started, is_done=is_final and not self.busy)
        counts = self.started, self.returned, 3 * len(self.order.seats)
        leaving = list(self.busy.difference(self.order.seats))
        self.outbox.append(replace(status, iterations={SHARED: counts}, leaving_seats=leaving))


@quick
@given(randoms, st.integers(1, 9), st.integers(1, 200), st.booleans())
def test_no_seat_or_iteration_is_used_twice(random: Random, users: int, iterations: int, has_deaths: bool) -> None:
    coordinator = coordinator_of(users=users, iterations=iterations)
    alive, dead = {"first": Worker()}, []
    for step in range(5000):
        if len(alive) < 4 and random.random() < 0.1:
            alive[str(step)] = Worker()
        if has_deaths and alive and random.random() < 0.03:
            dead.append(alive.pop(random.choice(list(alive))))
        silent = {name for name in alive if random.random() < 0.1}
        for name, worker in alive.items():
            worker.step(random)
            while worker.outbox and name not in silent and random.random() < 0.8:
                coordinator.note(name, worker.outbox.popleft())
        coordinator.update(step, [name for name in alive if name not in silent], silent)
        for name, order in coordinator.take_orders().items():
            alive[name].inbox.append(order)
        seats = Counter(seat for worker in alive.values() for seat in worker.busy)
        assert seats.total() == len(seats) <= users
        if coordinator.done_ns is not None:
            break
    outcome = coordinator.outcome(step, is_stopped=False)
    started = sum(worker.started for worker in (*alive.values(), *dead))
    assert outcome.ending == Ending.COMPLETE
    assert outcome.started <= started <= outcome.started + outcome.lost == iterations
    assert dead or not outcome.lost


STAGES = st.lists(st.tuples(st.integers(1, 3000), st.integers(0, 3000), st.integers(1, 10)), min_size=1, max_size=3)


@quick
@given(randoms, STAGES, st.integers(1, 40), st.sampled_from(KINDS), st.none() | st.integers(1, 1500))
def test_joining_and_silent_workers_issue_each_arrival_once(
    random: Random, stages: list[tuple[int, int, int]], users: int, kind: str, iterations: int | None
) -> None:
    rate = ", ".join(f"{first / 10}..{last / 10} in {seconds}s" for first, last, seconds in stages)
    coordinator = coordinator_of(kind, rate=rate, users=users, iterations=iterations)
    schedule, issued = ArrivalSchedule(coordinator.group.rate_stages, kind), []
    workers: dict[str, Arrivals] = {}
    for now_ns in range(0, round(coordinator.group.end_s + 1) * S, S // 2):
        silent = {name for name in workers if random.random() < 0.2}
        if not workers or (len(workers) < 5 and random.random() < 0.2):
            workers[str(now_ns)] = Arrivals(schedule, 100 * S)
            coordinator.note(str(now_ns), GroupStatus())
        coordinator.update(now_ns, [name for name in workers if name not in silent], silent)
        for name, order in coordinator.take_orders().items():
            workers[name].end_at(order.end_ns)
            workers[name].share(ArrivalShare(order.share_from_ns, tuple(order.positions), order.cycle))
            coordinator.note(name, GroupStatus(order=order.number))
        issued += [due_ns for arrivals in workers.values() for due_ns in arrivals.take(now_ns, 10**6)]
    assert len(set(issued)) == len(issued) == coordinator.due(now_ns)
    if kind == "constant":
        area = sum(Fraction(first + last, 20) * seconds for first, last, seconds in stages)
        assert len(issued) == min(math.ceil(area), iterations or math.inf)


@quick
@given(randoms, st.integers(1, 12), st.sampled_from(KINDS))
def test_workers_that_leave_hand_over_every_arrival_and_seat(random: Random, users: int, kind: str) -> None:
    coordinator = coordinator_of(kind, rate="50 for 20s", users=users)
    schedule, issued = ArrivalSchedule(coordinator.group.rate_stages, kind), []
    workers, orders, leaving = dict[str, Arrivals](), dict[str, GroupOrder](), set[str]()
    for now_ns in range(0, 21 * S, S // 4):
        if not workers or (len(workers) < 5 and random.random() < 0.2):
            workers[str(now_ns)], orders[str(now_ns)] = Arrivals(schedule, 100 * S), GroupOrder()
        if (staying := sorted(workers.keys() - leaving))[1:] and random.random() < 0.2:
            leaving.add(random.choice(staying))
        for name, order in list(orders.items()):
            is_over = order.leave_ns is not None and now_ns > order.leave_ns + S // 4
            status = GroupStatus(
                order=order.number, is_leaving=name in leaving, has_given_up_seats=is_over, is_done=is_over
            )
            coordinator.note(name, status)
            if is_over and random.random() < 0.5:
                del workers[name], orders[name]
        coordinator.update(now_ns, list(workers), ())
        for name, order in coordinator.take_orders().items():
            orders[name] = order
            workers[name].end_at(order.end_ns if order.leave_ns is None else min(order.end_ns, order.leave_ns))
            workers[name].share(ArrivalShare(order.share_from_ns, tuple(order.positions), order.cycle))
        seated = [name for name in workers if not coordinator.statuses[name].has_given_up_seats]
        seats = [seat for name in seated for seat in orders[name].seats]
        assert len(set(seats)) == len(seats)
        issued += [due_ns for arrivals in workers.values() for due_ns in arrivals.take(now_ns, 10**6)]
    assert len(set(issued)) == len(issued) == schedule.due_before(20 * S)
    assert coordinator.outcome(now_ns, is_stopped=False).lost == 0


def test_another_worker_runs_the_rest_of_a_lost_user() -> None:
    coordinator = coordinator_of(iterations_per_user=10)
    coordinator.note("lost", GroupStatus(iterations={0: (0, 0, 3)}))
    coordinator.note("other", GroupStatus())
    coordinator.update(0, ["lost", "other"], ())
    assert coordinator.take_orders()["lost"].grants == {0: (3, False)}
    coordinator.update(1, ["other"], ["lost"])
    assert not coordinator.take_orders()
    coordinator.update(2, ["other"], ())
    assert coordinator.take_orders()["other"].seats == [0]
    coordinator.note("other", GroupStatus(iterations={0: (0, 0, 100)}))
    assert coordinator.take_orders()["other"].grants == {0: (7, True)}
    assert coordinator.outcome(3, is_stopped=False).lost == 3


def test_an_order_is_repeated_after_two_reports_without_it() -> None:
    coordinator = coordinator_of(users=1)
    coordinator.note("worker", GroupStatus())
    coordinator.update(0, ["worker"], ())
    sent = []
    for _ in range(3):
        sent.append([order.seats for order in coordinator.take_orders().values()])
        coordinator.repeat_if_missed("worker")
    assert sent == [[[0]], [], [[0]]]


def test_the_last_worker_with_users_keeps_the_arrivals_when_they_have_ended() -> None:
    (group,) = resolve([DeclaredClass(name="A")], LoadOptions(rate="10")).groups
    coordinator, shares = GroupCoordinator(group, ArrivalSchedule(group.rate_stages, "constant")), {}
    for second, with_users in enumerate((["first", "last"], ["last"], [])):
        for worker in ("first", "last"):
            coordinator.note(worker, GroupStatus(has_users=worker in with_users, is_ready=True))
        coordinator.update(2 * second * S, ["first", "last"], ())
        shares |= {worker: len(order.positions) / order.cycle for worker, order in coordinator.take_orders().items()}
    assert shares == {"first": 0, "last": 1}
    assert coordinator.due(8 * S) == 80
