"""Tasks whose replies were read together go on one after the other, whatever becomes of one of them."""

import gevent
import pytest
from gevent import get_hub

from swarmproof.load.scheduling.timing.departures import Departures, departures_of_this_thread
from swarmproof.users.http import FastHttpUser
from tests.load.in_process import in_process
from tests.users.http.servers import Scripted, ok


def test_each_goes_on_once_in_the_order_of_the_replies_also_behind_one_that_raises() -> None:
    departures, went = Departures(get_hub().loop), []

    def task(number: int) -> None:
        get_hub().switch()
        went.append(number)
        if number == 1:
            raise ZeroDivisionError

    tasks = [gevent.spawn(task, number) for number in range(4)]
    gevent.sleep(0)
    get_hub().exception_stream = None  # the one that raises is told there
    try:
        departures.woken += tasks
        departures.soon()
        gevent.joinall(tasks, timeout=10)
    finally:
        del get_hub().exception_stream
    assert went == [0, 1, 2, 3]
    assert not departures.is_due


def test_tasks_that_give_way_take_each_step_together_before_the_loop_runs() -> None:
    departures, steps = Departures(get_hub().loop), []

    def task(name: str) -> None:
        get_hub().switch()
        gevent.getcurrent().kill(block=False)
        for step in "123":
            steps.append(name + step)
            if name == "b" and step == "2":
                gevent.sleep(60)
            departures.give_way()

    tasks = [gevent.spawn(task, name) for name in "abc"]
    gevent.sleep(0)
    departures.woken += tasks
    gevent.spawn(departures.give_way).get(timeout=10)
    assert steps == []  # outside a round, it does nothing
    departures.soon()
    gevent.joinall(tasks, timeout=10)
    assert steps == ["a1", "b1", "c1", "a2", "b2", "c2", "a3", "c3"]
    assert not departures.woken


def test_a_task_that_is_interrupted_when_its_response_was_read_is_not_woken_by_it(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    departures = departures_of_this_thread()
    soon, found = departures.soon, []

    class Enough(Exception):
        pass

    def ask() -> None:
        try:
            while True:
                user.client.get("/")
        except Enough:
            found.append(len(departures.woken))
            gevent.sleep(0.02)
            found.append("slept")

    with Scripted(ok(b"fine")) as server, in_process(FastHttpUser, server.url) as (user, _):
        task = gevent.spawn(ask)

        def interrupt() -> None:
            if task in departures.woken and not found:
                task.kill(Enough, block=False)
                monkeypatch.undo()
            soon()

        monkeypatch.setattr(departures, "soon", interrupt)
        task.get(timeout=10)
        assert found == [0, "slept"]
        assert user.client.get("/").text == "fine"
