"""What the schedule of tasks assumes of Locust's task sets."""

from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from time import monotonic_ns
from typing import Any

import gevent
import gevent.event
import pytest
from locust import SequentialTaskSet, TaskSet, User
from locust.env import Environment
from locust.exception import StopUser
from locust.user.markov_taskset import MarkovTaskSet, transition

from swarmproof.load.locust_adapter.task_starts import schedule_tasks, take_lateness_ns
from swarmproof.load.tracking.scheduled_tasks import GreenletSchedule


@pytest.fixture(autouse=True)
def restored() -> Iterator[None]:
    before = TaskSet.execute_next_task, TaskSet.wait
    yield
    schedule_tasks(None)
    assert (TaskSet.execute_next_task, TaskSet.wait) == before


def run(seen: list[Any], starts: int, *chosen: Any) -> list[Any]:
    class Scheduled(GreenletSchedule):
        def wait_for_start(self, is_begun: bool = False) -> None:
            if seen.count("start") == starts:
                raise StopUser
            seen.append("start")
            self.lateness_ns = 7

    class Visitor(User):
        tasks = chosen

        def wait_time(self) -> float:
            seen.append("think")
            return 0

    schedule_tasks(lambda _: Scheduled())
    gevent.spawn(Visitor(Environment()).run).get(timeout=10)
    return seen


def test_each_task_of_nested_sets_waits_once_and_nobody_thinks() -> None:
    seen: list[Any] = []

    class Inner(TaskSet):
        tasks = (lambda self: (seen.append("inner"), self.interrupt(reschedule=False)),)

        def on_start(self) -> None:
            seen.append("enter")

    class Outer(SequentialTaskSet):
        tasks = [lambda _: seen.append("step"), Inner, lambda self: self.interrupt()]  # noqa: RUF012

    assert run(seen, 4, Outer) == ["start", "step", "start", "enter", "inner", "start", "start", "step"]


def test_a_markov_set_follows_the_schedule() -> None:
    seen: list[Any] = []

    class Chain(MarkovTaskSet):
        @transition("again")
        def again(self) -> None:
            seen.append("task")

    assert run(seen, 2, Chain) == ["start", "task"] * 2


def test_a_wait_inside_a_task_remains() -> None:
    assert run([], 2, lambda user: user.wait()) == ["start", "think"] * 2


def request(seen: list[Any], name: str, seconds: float = 0.002) -> None:
    began_ns = monotonic_ns()
    if seconds:
        gevent.sleep(seconds)
    ended_ns = monotonic_ns()
    seen.append((name, take_lateness_ns(gevent.getcurrent(), ended_ns - began_ns, ended_ns)))


def test_requests_that_begin_before_any_has_ended_are_late() -> None:
    seen: list[Any] = []

    def visit(_: Any) -> None:
        seen.append(("untimed", take_lateness_ns(gevent.getcurrent(), 0, monotonic_ns())))
        spawned = [gevent.spawn(request, seen, "instant", 0), gevent.spawn(request, seen, "slow", 0.02)]
        request(seen, "own")
        gevent.joinall(spawned)
        request(seen, "next")
        gevent.spawn(request, seen, "spawned next").get()

    wanted = {"untimed": 0, "instant": 7, "slow": 7, "own": 7, "next": 0, "spawned next": 0}
    assert dict(run(seen, 1, visit)[1:]) == wanted


def test_a_greenlet_of_an_earlier_task_takes_no_lateness() -> None:
    seen: list[Any] = []
    go, beats = gevent.event.Event(), []

    def visit(_: Any) -> None:
        if beats:
            go.set()
            beats[0].get()
        request(seen, "visit")
        beats.append(gevent.spawn(lambda: (go.wait(), request(seen, "beat"))))

    assert run(seen, 2, visit)[:5] == ["start", ("visit", 7), "start", ("beat", 0), ("visit", 7)]
    gevent.joinall(beats)


def test_a_job_belongs_to_the_task_that_submitted_it() -> None:
    seen: list[Any] = []
    with ThreadPoolExecutor(1) as executor:
        run(seen, 2, lambda _: [executor.submit(request, seen, name).result() for name in ("first", "second")])
    assert seen == ["start", ("first", 7), ("second", 0)] * 2
