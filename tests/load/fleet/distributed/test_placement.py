"""Random ramps and changes of workers. The truth is Locust's dispatcher for one process, and a model of the workers."""

from collections import Counter
from types import SimpleNamespace

from hypothesis import given, seed, settings
from hypothesis import strategies as st
from locust.dispatch import UsersDispatcher
from locust.runners import WorkerNode

from swarmproof.load.fleet.distributed.placement import UserPlacement
from swarmproof.load.locust_adapter.membership.dispatch import Dispatch

CLASSES = [
    type(name, (), {"weight": weight, "fixed_count": fixed})
    for name, weight, fixed in [("Admin", 1, 3), ("Buyer", 1, 0), ("Reader", 3, 0), ("Seeder", 1, 1)]
]
STAGES = st.tuples(
    st.integers(0, 40), st.integers(1, 40), st.none() | st.lists(st.sampled_from(CLASSES), min_size=1, unique=True)
)
CHANGES = st.tuples(st.sampled_from(["join", "leave", "cut", "back", "finish", "finish", "step"]), st.integers(0, 99))


def added(counts):
    return sum(map(Counter, counts), Counter())


class Fleet:
    def __init__(self, size):
        nodes = [WorkerNode(f"w{number}") for number in range(size)]
        self.placement, self.alone = UserPlacement({"Admin", "Seeder"}), UsersDispatcher([WorkerNode("alone")], CLASSES)
        self.locust = UsersDispatcher(nodes, CLASSES)
        self.dispatch = Dispatch(SimpleNamespace(_users_dispatcher=self.locust), self.placement.step)
        self.running = {node.id: Counter() for node in nodes}
        self.ended = {node.id: Counter() for node in nodes}
        self.heard, self.silent, self.asked = set(self.running), set(), Counter()

    def stage(self, *stage):
        for dispatcher in (self.alone, self.dispatch):
            dispatcher.new_dispatch(*stage)
        self.alone._wait_between_dispatch = self.locust._wait_between_dispatch = 0
        self.steps = zip(self.alone, self.dispatch, strict=True)
        self.step(0)

    def step(self, _):
        if step := next(self.steps, None):
            self.asked = added(step[0].values())
            for worker, ended in self.ended.items():  # as in Locust, a ramp replaces the users that have ended
                self.running[worker] += ended
                ended.clear()
            self.apply()

    def finish(self, choice):
        if users := sorted((worker, name) for worker in self.heard for name in self.running[worker]):
            worker, name = users[choice % len(users)]
            self.running[worker] -= Counter([name])
            self.ended[worker][name] += 1
            self.placement.note_ended(worker, self.ended[worker])

    def join(self, _):
        self.heard.add(new := f"w{len(self.running)}")
        self.running[new], self.ended[new] = Counter(), Counter()
        self.dispatch.add_worker(WorkerNode(new))
        self.change()
        before = dict(self.running)
        self.placement.level({new})
        started, stopped = self.run_jobs()
        assert started == stopped == self.running[new] - before[new]
        even = sum(self.running[worker].total() for worker in self.heard) // len(self.heard)
        assert self.running[new].total() == max(even, before[new].total())

    def leave(self, choice):
        if workers := sorted(self.heard | self.silent):
            gone = {workers[choice % len(workers)]}
            self.heard, self.silent = self.heard - gone, self.silent - gone
            self.dispatch.remove_worker(WorkerNode(*gone))
            self.change()

    def cut(self, choice):
        if workers := sorted(self.heard):
            self.silent.add(workers[choice % len(workers)])
            self.heard -= self.silent
            self.change()

    def back(self, choice):
        if workers := sorted(self.running.keys() - self.heard):
            self.heard.add(workers[choice % len(workers)])
            self.silent -= self.heard
            self.change()

    def change(self):
        self.placement.set_workers(set(self.heard), set(self.silent))
        self.apply()

    def run_jobs(self):
        """Return the users that the reachable workers start and stop."""
        started, stopped = Counter(), Counter()
        for worker in self.heard:
            users = self.placement.shares[worker].slots - self.ended[worker]
            started += users - self.running[worker]
            stopped += self.running[worker] - users
            self.running[worker] = users
        return started, stopped

    def apply(self):
        started, stopped = self.run_jobs()
        assert not started & stopped, "a user has moved needlessly"
        assert self.placement.asked == self.asked
        if self.heard:
            wanted = self.asked - added(self.ended.values()) - added(self.running[worker] for worker in self.silent)
            assert added(self.running[worker] for worker in self.heard) == wanted
        if self.heard and not self.silent:
            assert added(share.slots + share.inherited for share in self.placement.shares.values()) == self.asked


@seed(1)
@settings(max_examples=150, deadline=None)
@given(st.integers(1, 4), st.lists(st.tuples(STAGES, st.lists(CHANGES, max_size=20)), min_size=1, max_size=4))
def test_each_class_keeps_its_number_and_no_user_moves_needlessly(size, stages):
    fleet = Fleet(size)
    for stage, changes in stages:
        fleet.stage(*stage)
        for change, choice in changes:
            getattr(fleet, change)(choice)


def test_several_newcomers_get_even_parts_and_a_fixed_user_stays():
    placement = UserPlacement({"Admin"})
    placement.step({"a": {"Admin": 1, "Buyer": 3, "Reader": 7}})
    placement.set_workers(set("abcd"), set())
    placement.level(set("bcd"))
    assert [share.running.total() for share in placement.shares.values()] == [3, 3, 3, 2]
    assert placement.shares["a"].running["Admin"] == 1


def test_a_custom_dispatcher_chooses_the_workers_but_restarts_no_finished_user():
    class AllOnTheLast(UsersDispatcher):
        def _sort_workers(self):
            self._worker_nodes = [max(self._worker_nodes, key=lambda node: node.id)]

    placement, nodes = UserPlacement(), [WorkerNode("a"), WorkerNode("b")]
    dispatch = Dispatch(SimpleNamespace(_users_dispatcher=AllOnTheLast(nodes[:1], CLASSES[2:])), placement.step)
    dispatch.new_dispatch(5, 5)
    list(dispatch)
    placement.note_ended("a", {"Seeder": 1})
    placement.set_workers({"a", "b"}, set())
    placement.adopt(dispatch.deal_anew(nodes))
    assert dispatch.is_custom
    assert [share.running for share in placement.shares.values()] == [{}, {"Reader": 4}]
