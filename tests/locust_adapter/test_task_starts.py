"""What the schedule of tasks assumes of Locust's task sets."""

from collections.abc import Iterator
from typing import Any

import gevent
import pytest
from locust import SequentialTaskSet, TaskSet, User
from locust.env import Environment
from locust.exception import StopUser
from locust.user.markov_taskset import MarkovTaskSet, transition

from swarmproof.locust_adapter._task_starts import GreenletSchedule, schedule_tasks, take_lateness_ns


@pytest.fixture(autouse=True)
def restored() -> Iterator[None]:
    before = TaskSet.execute_next_task, TaskSet.wait
    yield
    schedule_tasks(None)
    assert (TaskSet.execute_next_task, TaskSet.wait) == before


def run(seen: list[Any], starts: int, *chosen: Any) -> list[Any]:
    class Scheduled(GreenletSchedule):
        def wait_for_start(self) -> None:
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


def test_only_the_first_timed_request_is_late() -> None:
    seen: list[Any] = []

    def request(*, is_timed: bool = True) -> None:
        seen.append(take_lateness_ns(gevent.getcurrent(), is_timed=is_timed))

    def visit(_: Any) -> None:
        request(is_timed=False)
        gevent.spawn(request).get()
        request()

    assert run(seen, 1, visit) == ["start", 0, 7, 0]
