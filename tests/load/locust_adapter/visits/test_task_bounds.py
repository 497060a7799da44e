"""Where a task or visit begins and ends. In the traces, "<" is a start, ">" an end, "!" a cut and "~" think time."""

import gc
import socket
import weakref
from collections.abc import Iterator
from time import monotonic_ns
from typing import Any

import gevent
import gevent.local
import pytest
from gevent.event import Event
from gevent.pool import Group
from locust import HttpUser, MarkovTaskSet, SequentialTaskSet, TaskSet, User, transition
from locust.env import Environment
from locust.exception import StopUser

import swarmproof
from swarmproof.client.tasks import Tasks
from swarmproof.load.locust_adapter.task_lists import (
    why_endless,
    why_no_visits,
    why_task_hides_method,
    why_unschedulable,
)
from swarmproof.load.locust_adapter.task_starts import schedule_tasks, take_lateness_ns
from swarmproof.load.locust_adapter.users import STOPPING, set_state, set_task_set
from swarmproof.load.locust_adapter.visits.slots import new_user
from swarmproof.load.scheduling.timing.pace import Pace
from swarmproof.load.script.feed_errors import FeedUsedUp
from swarmproof.load.tracking.scheduled_tasks import GreenletSchedule
from swarmproof.records.loads.load import LoadError
from swarmproof.records.loads.profile import TASKS
from swarmproof.records.loads.resolution import DeclaredClass, LoadOptions, resolve

LATE_NS = 10**12
trace: list[str] = []


@pytest.fixture(autouse=True)
def restored() -> Iterator[None]:
    trace.clear()
    yield
    schedule_tasks(None)


class Counted(GreenletSchedule):
    def __init__(self, user: Any, left: int, has_rate: bool) -> None:
        super().__init__(keeps_think_time=not has_rate)
        self.user, self.left, self.has_load, self.lateness_ns = user, left, True, LATE_NS

    def wait_for_start(self, is_begun: bool = False) -> None:
        trace.append("<")

    def note_end(self, is_cut_off: bool = False) -> None:
        trace.append("!" if is_cut_off else ">")
        self.left -= 1
        if not self.left:
            set_state(self.user, STOPPING)


def step(name: str, error: type[BaseException] | None = None) -> Any:
    def run(*_: Any) -> int:
        trace.append(name)
        if error:
            raise error
        return 0

    return run


def task_set(kind: type, *tasks: Any) -> type:
    return type("Steps", (kind,), {"tasks": list(tasks), "on_start": step("["), "on_stop": step("]")})


def sequence(*tasks: Any) -> type:
    return task_set(SequentialTaskSet, *tasks)


def start(task: Any, *, is_fresh: bool = True, has_rate: bool = False, count: int = 2, **members: Any) -> Any:
    members = {"tasks": [task], "on_start": step("("), "on_stop": step(")"), "wait_time": step("~")} | members
    schedule_tasks(lambda user: Counted(user, count, has_rate), ["Visitor"] * is_fresh)
    user = new_user(type("Visitor", (User,), members), Environment())
    user.start(Group())
    return user


def finish(user: Any) -> str:
    user.greenlet.get(timeout=60)
    return "".join(trace)


def leave(steps: Any) -> None:
    steps.interrupt()


def leave_second_time(steps: Any) -> None:
    trace.append("p")
    if vars(steps).setdefault("first", len(trace)) < len(trace):
        steps.interrupt()


class Chain(MarkovTaskSet):
    @transition("last")
    def first(self) -> None:
        trace.append("m")

    @transition("first")
    def last(self) -> None:
        self.interrupt()


A, B = step("a"), step("b")
#: A task, the trace of two iterations of a lasting user, and that of one visit under a rate.
SHAPES = {
    "function": (A, "(<a>~<a>)", "<(a)>"),
    "sequence": (sequence(A, B), "(<[a~b>~<a~b>])", "<([a~b])>"),
    "repeated step": (sequence(A, A), "(<[a~a>~<a~a>])", "<([a~a])>"),
    "interrupted": (sequence(A, leave, B), "(<[a~]><[a~]>)", "<([a~])>"),
    "failing steps": (sequence(step("x", OSError), step("y", OSError)), "(<[x~y>~<x~y>])", "<([x~y])>"),
    "plain set": (task_set(TaskSet, A), "(<[a>~<a>])", "<([a])>"),
    "sequence in a set": (task_set(TaskSet, sequence(A, B)), "(<[[a~b>~<a~b>]])", "<([[a~b]])>"),
    "set in a sequence": (sequence(task_set(TaskSet, leave_second_time)), "(<[[p~p]><[p~p]>])", "<([[p~p]])>"),
    "polling": (sequence(sequence(leave_second_time), B), "(<[[p~p]b>~<[p~p]b>])", "<([[p~p]b])>"),
    "last sequence": (sequence(A, sequence(B, B)), "(<[a~[b~b>~<b~b>]])", "<([a~[b~b]])>"),
    "chain in a sequence": (sequence(Chain, B), "(<[m~b>~<m~b>])", "<([m~b])>"),
    "queued": (task_set(TaskSet, lambda steps: steps.schedule_task(B)), "(<[~b>~<~b>])", "<([~b])>"),
}


@pytest.mark.parametrize("shape", SHAPES)
def test_an_iteration_of_a_lasting_user(shape: str) -> None:
    task, wanted, _ = SHAPES[shape]
    assert finish(start(task, is_fresh=False)) == wanted


@pytest.mark.parametrize("shape", SHAPES)
def test_a_visit(shape: str) -> None:
    task, _, wanted = SHAPES[shape]
    assert finish(start(task, has_rate=True)) == wanted * 2


@pytest.mark.parametrize(
    ("members", "wanted"),
    [
        ({"__init__": step("i", OSError)}, "<i><i>"),
        ({"on_start": step("(", OSError)}, "<(><(>"),
        ({"on_start": step("(", StopUser)}, "<()><()>"),
        ({"on_stop": step(")", OSError)}, "<(a)><(a)>"),
        ({"tasks": [sequence(step("s", StopUser), B)]}, "<([s])><([s])>"),
        ({"tasks": [lambda user: user.stop()]}, "<()><()>"),
        ({"on_start": step("(", FeedUsedUp)}, "<()><()>"),
    ],
)
def test_an_exception_ends_only_its_visit(members: dict[str, Any], wanted: str) -> None:
    assert finish(start(A, has_rate=True, **members)) == wanted


def test_the_end_of_a_feed_ends_a_closed_load() -> None:
    assert finish(start(A, on_start=step("(", FeedUsedUp), wait_time=lambda _: 0)) == "<()>"


def test_visitors_think_between_visits_but_not_after_the_last() -> None:
    times, began_ns = iter([0.05, 3600]), monotonic_ns()
    assert finish(start(A, wait_time=lambda _: next(times))) == "<(a)>" * 2
    assert monotonic_ns() - began_ns > 40_000_000


@pytest.mark.parametrize(("force", "wanted"), [(True, "<([a])!"), (False, "<([ab])>")])
def test_a_visit_is_stopped_in_its_think_time(force: bool, wanted: str) -> None:
    thinks = Event()
    user = start(sequence(A, B), has_rate=True, wait_time=lambda _: thinks.set() or (3600 if force else 0.01))
    thinks.wait()
    user.stop(force)
    assert finish(user) == wanted


def test_the_root_task_set_of_our_users_does_not_bypass_the_gate() -> None:
    def on_start(user: Any) -> None:
        set_task_set(user, Tasks(user))

    assert finish(start(step("s", StopUser), is_fresh=False, on_start=on_start, pace=Pace())) == "<s>)"


def test_the_login_is_the_late_request() -> None:
    def request(_: Any) -> None:
        trace.append("L" if take_lateness_ns(gevent.getcurrent(), 1, monotonic_ns()) >= LATE_NS else "0")

    assert finish(start(request, has_rate=True, on_start=request, on_stop=request)) == "<L00>" * 2


def test_a_visitor_leaves_nothing_but_what_is_shared() -> None:
    local, visitors, peers, beats = gevent.local.local(), weakref.WeakSet[Any](), [], []
    shared, other_end = socket.socketpair()

    def on_start(user: Any) -> None:
        trace.append(getattr(local, "mark", "new"))
        local.mark, user.shared = "old", shared
        user.connection, peer = socket.socketpair()
        peers.append(peer)
        visitors.add(user)
        beats.append(gevent.spawn(lambda: gevent.sleep(3600) or user))

    with shared, other_end, pytest.warns(ResourceWarning):
        assert (finish(start(A, has_rate=True, on_start=on_start)), shared.send(b"x")) == ("<newa)>" * 2, 1)
    for peer in peers:
        with peer:
            peer.setblocking(False)
            assert peer.recv(1) == b""
    assert all(beat.dead for beat in beats)
    beats.clear()
    gc.collect()
    assert not visitors


def test_classes_that_cannot_be_scheduled_are_recognized() -> None:
    class Extending(User):
        def run(self) -> None:
            User.run(self)

    class Looping(User):
        def run(self) -> None:
            self.client.run()

    class Inheriting(Looping):
        def run(self) -> None:
            super().run()

    nested = type("Nested", (User,), {"tasks": [type("Steps", (TaskSet,), {"run": A})]})
    assert all(map(why_unschedulable, (Looping, Inheriting, nested)))
    assert not any(map(why_unschedulable, (Extending, HttpUser, swarmproof.JsonRpcUser, swarmproof.GrpcUser)))


@pytest.mark.parametrize(
    ("members", "is_refused"),
    [({"tasks": [Chain]}, True), ({"tasks": [sequence(Chain)]}, False), ({"pool_manager": object()}, True)],
)
def test_classes_that_cannot_have_visits_are_recognized(members: dict[str, Any], is_refused: bool) -> None:
    assert bool(why_no_visits(type("Visitor", (HttpUser,), members))) == is_refused


def test_a_step_that_never_ends_is_recognized() -> None:
    def is_endless(task: Any) -> bool:
        return bool(why_endless(type("Visitor", (User,), {"tasks": [task]})))

    assert all(map(is_endless, [sequence(A, task_set(TaskSet, B)), sequence(sequence(A), B)]))
    assert not any(is_endless(task) for task, *_ in SHAPES.values())


@pytest.mark.parametrize(
    ("obstacle", "wanted"),
    [
        ("why_unschedulable", {"rate", "iterations", "users", "visits"}),
        ("why_endless", {"iterations", "visits"}),
        ("why_no_visits", {"visits"}),
    ],
)
def test_an_obstacle_rules_out_only_the_loads_that_it_would_falsify(obstacle: str, wanted: set[str]) -> None:
    refused = set()
    for name, options in {
        "plain": LoadOptions(),
        "rate": LoadOptions(rate="5"),
        "iterations": LoadOptions(iterations=5),
        "users": LoadOptions(overrides={"A": {"users": 5}}),
        "visits": LoadOptions(overrides={"A": {"fresh_session": True}}),
    }.items():
        try:
            resolve([DeclaredClass(name="A", **{obstacle: "a reason"})], options)
        except LoadError:
            refused.add(name)
    assert refused == wanted


def test_a_rate_counts_visits_and_not_their_requests() -> None:
    ours = DeclaredClass(name="A", schedules_requests=True, load={"fresh_session": True})
    assert resolve([ours], LoadOptions(rate="5")).common.rate_counts == TASKS


def test_a_rate_of_requests_learns_which_waits_are_within_a_task() -> None:
    class Turns(Pace):
        def wait_for_turn(self, is_begun: bool = False) -> bool:
            trace.append("+" if is_begun else "-")
            return True

    user = start(sequence(A, lambda steps: steps.wait()), is_fresh=False, pace=Turns(), wait_time=lambda _: 0)
    assert finish(user) == "(<[a++>-<a++>])"


@pytest.mark.parametrize(
    ("name", "is_task", "is_refused"),
    [("start", True, True), ("stop", True, True), ("start", False, False), ("begin", True, False)],
)
def test_a_task_must_not_replace_a_method_of_locust(name: str, is_task: bool, is_refused: bool) -> None:
    def method(self: User) -> None: ...

    user_class = type("Shop", (User,), {name: method, "tasks": [method] * is_task})
    assert bool(why_task_hides_method(user_class)) == is_refused
