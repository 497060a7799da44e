"""One user class for each way in which load goes missing, and for each that only looks like it.

ACCOUNT_CASE names the client, the number of users of each class, and how many of them the server admits.
"""

import itertools
import json
import logging
import os
import socket
from importlib import import_module

from locust import SequentialTaskSet, between, events, task
from locust.clients import HttpSession
from locust.exception import StopUser
from locust.runners import MasterRunner

CASE = json.loads(os.environ["ACCOUNT_CASE"])
ADMITTED = CASE["admitted"]
if not os.environ.get("ACCOUNT_UNRECORDED"):
    import_module("swarmproof.fleet.extension")
else:  # like a worker in another language; plain Locust would be refused before the load
    import_module("locust.runners").__version__ = -1
ids = itertools.count(os.getpid() * 1000)


@events.test_start.add_listener
@events.test_stop.add_listener
def clean_up(environment, **_):
    """These failures are no part of the load, but Locust counts them."""
    if CASE["cleans_up"] and not isinstance(environment.runner, MasterRunner):
        for _ in range(3):
            HttpSession(environment.host, environment.events.request, None).get("/listener/broken/0")


class Base(getattr(import_module(CASE["client"][0]), CASE["client"][1])):
    abstract = True
    fixed_count = CASE["users"]
    wait_time = between(0.3, 1.1)  # in step, 80 users would delay each other
    rounds = 0

    def get(self, action, number=0, **options):
        return self.client.get(f"/{type(self).__name__}/{action}/{number}", **options)


def browse(user):
    user.get("page", name="/page")


class Steady(Base):
    tasks = (browse,)


class BrokenCheckout(Base):
    @task
    def buy(self):
        browse(self)
        self.get("broken", name="/checkout")


class BrokenRoute(Base):
    @task
    def edit(self):
        browse(self)
        self.get("broken", next(ids))


class NeverServed(Base):
    @task
    def browse(self):
        self.get("broken", name="/page")


class OnlyLogsIn(NeverServed):
    def on_start(self):
        self.get("login")


class OnlyRaises(Base):
    @task
    def call(self):
        with socket.socket() as unused:
            unused.bind(("127.0.0.1", 0))
            socket.create_connection(unused.getsockname())


class DiesAtLogin(Steady):
    def on_start(self):
        self.token = {"ok": "token"}[self.get("soft", ADMITTED).text]


class RefusedLogin(Steady):
    def on_start(self):
        with self.get("admit", ADMITTED, catch_response=True) as response:
            if response.status_code != 200:
                response.failure("refused")
                raise StopUser

    def on_stop(self):
        self.get("logout")


class RefusedInBody(Steady):
    def on_start(self):
        if self.get("soft", ADMITTED).text != "ok":
            raise StopUser


class LogsAnError(Base):
    @task
    def browse(self):
        self.rounds += 1
        if self.rounds == 1 and self.get("soft", ADMITTED).text != "ok":
            logging.getLogger().error("not admitted")
            raise StopUser
        browse(self)


class Journey(SequentialTaskSet):
    is_admitted = False

    @task
    def log_in(self):
        self.is_admitted = self.is_admitted or self.user.get("admit", ADMITTED).status_code == 200

    @task
    def browse(self):
        if not self.is_admitted:
            raise StopUser
        browse(self.user)

    def on_stop(self):
        self.user.get("logout")


class StopsInNextTask(Base):
    tasks = (Journey,)


class LogsOutAndStops(Base):
    @task
    def browse(self):
        self.rounds += 1
        if self.rounds == 1 and self.get("admit", ADMITTED).status_code != 200:
            self.get("logout")
            raise StopUser
        browse(self)


class StopsItself(Steady):
    def on_start(self):
        if self.get("admit", ADMITTED).status_code != 200:
            self.stop()


class Coroutine(Steady):
    @task
    async def order(self):
        browse(self)


def timed(function):
    def wrapper(user):
        browse(user)
        return function(user)

    return wrapper


class DecoratedCoroutine(Base):
    @task
    @timed
    async def order(self):
        browse(self)


class Finishes(Base):
    """Some end right after a failure, but would have ended anyway."""

    @task
    def visit(self):
        browse(self)
        self.get("flaky", 2)
        raise StopUser


class FinishesAfterRetry(Base):
    @task
    def visit(self):
        self.get("broken", name="/page")
        browse(self)
        raise StopUser


class WorksInOnStart(Steady):
    def on_start(self):
        browse(self)
        raise StopUser


class Long(SequentialTaskSet):
    @task
    def first(self):
        browse(self.user)
        raise StopUser

    @task
    def rare(self):
        browse(self.user)


class RareTask(Base):
    tasks = (Long,)


class WithoutUsers(Steady):
    fixed_count = 0
