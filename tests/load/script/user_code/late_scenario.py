"""A user whose threads and greenlets outlive the load. `CASE` names what it starts."""

import os
import threading
import time
from collections.abc import Callable
from typing import Any

import gevent
import locust
from gevent.event import Event

import swarmproof

CASE = os.environ["CASE"]
STOPPED, QUITTING, READING = Event(), Event(), Event()
locust.events.test_stop.add_listener(lambda **_: STOPPED.set())
locust.events.quitting.add_listener(lambda **_: QUITTING.set())


def verify(client: Any) -> None:
    assert client.get("/").status_code == (500 if CASE == "failing" else 200)


def after_the_load(client: Any) -> None:
    STOPPED.wait()
    time.sleep(0.3)
    verify(client)


def much_later() -> None:
    time.sleep(600)
    assert CASE != "unfinished"


def poll() -> None:
    time.sleep(0.1)
    assert CASE


def monitor() -> None:
    while True:
        poll()


def monitor_by_timer() -> None:
    assert CASE
    in_thread(threading.Timer(0.1, monitor_by_timer))


def at_exit() -> None:
    QUITTING.wait()
    assert CASE


def during_the_final_reads() -> None:
    while True:
        READING.wait()
        assert not CASE


def in_thread(thread: threading.Thread) -> None:
    thread.daemon = True
    thread.start()


def start(function: Callable[..., None], *arguments: Any) -> None:
    in_thread(threading.Thread(target=function, args=arguments))


@swarmproof.invariant
def slow() -> None:
    READING.set()
    time.sleep(0.05)


class Late(swarmproof.FastHttpUser):
    wait_time = locust.constant(0.1)

    def on_start(self) -> None:
        if CASE in ("failing", "healthy"):
            start(after_the_load, self.client)
            gevent.spawn(after_the_load, self.client)
        if CASE == "healthy":
            start(monitor)
            start(time.sleep, 600)
            gevent.spawn(monitor)
            gevent.spawn_later(600, much_later).kill()
            monitor_by_timer()
        elif CASE == "unfinished":
            start(much_later)
            in_thread(threading.Timer(600, much_later))
            gevent.spawn_later(600, lambda: verify(self.client))
        elif CASE == "reading":
            start(during_the_final_reads)
        elif CASE == "quitting":
            start(at_exit)

    @locust.task
    def get(self) -> None:
        self.client.get("/")
