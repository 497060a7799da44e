"""Users for test_scripts.py. Each does its work `ROUNDS` times, so that the true counts are known."""

import asyncio
import contextlib
import logging
import os
import signal
import socket
import sys
import threading
import time
from concurrent.futures import ThreadPoolExecutor, wait
from typing import Any

import gevent
import gevent.pool
import locust
from gevent import monkey
from locust import events, task
from locust.env import Environment
from locust.exception import StopUser
from locust.runners import MasterRunner
from requests.adapters import HTTPAdapter
from urllib3 import Retry

import swarmproof
from swarmproof.load.process import always_record  # noqa: F401
from swarmproof.load.tracking.recorder import recorder

ROUNDS = 4
CASE = os.environ["CASE"]
KEPT: list[Any] = []


def fail(where: str) -> None:
    raise type(where, (AssertionError if CASE == "assert" else RuntimeError,), {})(where)


async def fail_async(where: str) -> None:
    fail(where)


async def abandon_tasks() -> None:
    KEPT.append(asyncio.create_task(fail_async("kept_task")))
    await asyncio.wait([asyncio.create_task(fail_async("dropped_task"))])


async def handle_tasks() -> None:
    await asyncio.gather(fail_async("gathered"), return_exceptions=True)
    (done,), _ = await asyncio.wait([asyncio.create_task(fail_async("asked"))])
    done.exception()
    with contextlib.suppress(RuntimeError):
        await asyncio.create_task(fail_async("awaited"))


class Finalized:
    def __del__(self) -> None:
        fail("finalizer")


def stop_user() -> None:
    raise StopUser


def abandon() -> None:
    pool = gevent.pool.Pool()
    pool.spawn(fail, "pool")
    pool.join()
    KEPT.append(gevent.spawn(fail, "kept_greenlet"))
    gevent.spawn(lambda: gevent.spawn(fail, "nested").get()).join()
    gevent.get_hub().loop.run_callback(fail, "callback")
    gevent.get_hub().threadpool.spawn(fail, "gevent_thread").wait()
    monkey.get_original("_thread", "start_new_thread")(fail, ("native_thread",))
    for thread in (threading.Thread(target=fail, args=["thread"]), threading.Timer(0, fail, ["timer"])):
        thread.start()
        thread.join()
    with ThreadPoolExecutor(1) as executor:
        wait([executor.submit(fail, "future")], return_when="FIRST_EXCEPTION")
        executor.submit(int).add_done_callback(lambda _: fail("future_callback"))
    Finalized()
    asyncio.run(abandon_tasks())
    gevent.spawn(fail, "fetched_by_task").get()


def handle() -> None:
    with ThreadPoolExecutor(1) as executor:
        executor.submit(fail, "asked").exception()
        for fetch in (
            gevent.spawn(fail, "got").get,
            executor.submit(fail, "result").result,
            lambda: gevent.pool.Pool().map(fail, ["mapped"]),
            lambda: gevent.joinall([gevent.spawn(fail, "joined")], raise_error=True),
            lambda: gevent.get_hub().threadpool.apply(fail, ["applied"]),
        ):
            with contextlib.suppress(RuntimeError):
                fetch()
    asyncio.run(handle_tasks())
    gevent.spawn(gevent.sleep, 60).kill()
    gevent.spawn(stop_user).join()


class Rounds(locust.User):
    abstract = True
    rounds = 0

    def work(self) -> None:
        raise NotImplementedError

    @task
    def once(self) -> None:
        self.rounds += 1
        if self.rounds > ROUNDS:
            time.sleep(60)
        self.work()


class Background(Rounds, locust.HttpUser):
    def work(self) -> None:
        self.client.get("/")
        if CASE == "internal":
            gevent.get_hub().loop.run_callback(recorder.evidence.add, None)
        elif CASE == "handled":
            handle()
            if self.rounds == ROUNDS:  # the user is stopped before it can fetch this one, as it did the others
                greenlet = gevent.spawn(fail, "got")
                time.sleep(60)
                greenlet.get()
        else:
            abandon()


@events.test_start.add_listener
def fail_in_master(environment: Environment, **_: Any) -> None:
    if isinstance(environment.runner, MasterRunner):
        gevent.spawn_later(0.1, fail, "master")


class Http(Rounds):
    abstract = True
    client: Any

    def work(self) -> None:
        self.client.get("/")  # so that the next request reuses a connection
        for path in os.environ["PATHS"].split():
            url = f"{path}?{type(self).__name__}"
            if not path.startswith("/stream"):
                self.client.get(url)
                time.sleep(0.12 if path == "/idle" else 0)
                continue
            self.read(self.client.get(url, stream=True))
            with self.client.get(url, stream=True, catch_response=True) as response:
                self.read(response)

    def read(self, response: Any) -> None:
        try:
            list(response.iter_content(1024))
        except Exception:
            print("noticed by", type(self).__name__, file=sys.stderr)


class Ours(Http, swarmproof.FastHttpUser):
    pass


class Fast(Http, locust.FastHttpUser):
    pass


class Requests(Http, locust.HttpUser):
    def on_start(self) -> None:
        self.client.mount("http://", HTTPAdapter(max_retries=Retry(2)))


class Spawning(swarmproof.FastHttpUser):
    """Its greenlet is in the middle of a stream when the user is stopped."""

    def read(self) -> None:
        assert list(self.client.get("/endless", stream=True).iter_lines()) == [b"abcd"]

    @task
    def spawn(self) -> None:
        gevent.spawn(self.read).join()


class Ending(Rounds, locust.HttpUser):
    def work(self) -> None:
        self.client.get("/")
        if self.rounds == ROUNDS:
            endings: dict[str, Any] = {"quit": self.environment.runner.quit, "exit": sys.exit, "stop": stop_user}
            endings["ctrl-c"] = lambda: os.kill(os.getpid(), signal.SIGINT)
            endings.get(CASE, str)()


class GivingUp(Rounds, locust.HttpUser):
    def work(self) -> None:
        self.client.get("/")
        if self.rounds == ROUNDS:
            sign, ending = os.environ["ABORT"].split()
            try:
                raise ConnectionRefusedError if sign == "handled" else StopIteration
            except OSError, StopIteration:
                logging.getLogger("script").log(logging.ERROR if sign == "logged" else logging.INFO, "stopping")
                endings: dict[str, Any] = {"quit": self.environment.runner.quit, "exit": sys.exit, "stop": stop_user}
                endings[ending]()


class Fed(locust.HttpUser):
    @task
    def get(self) -> None:
        swarmproof.Feed(os.environ["FEED"]).next()
        self.client.get("/")


class Blocked(Rounds, locust.HttpUser):
    def work(self) -> None:
        self.client.get("/")
        if self.rounds == ROUNDS:
            ours, _silent = socket.socketpair()
            ours.recv(1)


if CASE == "shape":

    class Shape(locust.LoadTestShape):
        use_common_options = True

        def tick(self) -> tuple[int, float] | None:
            return (1, 1) if self.get_run_time() < 0.9 else None
