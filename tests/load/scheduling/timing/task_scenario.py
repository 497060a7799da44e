"""User classes of every kind for a rate of tasks. Tests choose them by name; TASK_QUERY instructs the server."""

import os
import urllib.request

import gevent
from locust import FastHttpUser, HttpUser, SequentialTaskSet, TaskSet, User, constant, task
from locust.exception import StopUser

import swarmproof
from swarmproof.load.process import always_record  # noqa: F401

QUERY = os.environ.get("TASK_QUERY", "")


def visit(user):
    with swarmproof.group("visit"):
        user.client.get(f"/first?{QUERY}", name="first")
        user.client.get("/second", name="second")


class Visitor:
    wait_time = constant(60)

    def on_start(self):
        self.client.get("/login", name="login")


class Stock(Visitor, HttpUser):
    tasks = (visit,)


class Fast(Visitor, FastHttpUser):
    tasks = (visit,)


class Ours(Visitor, swarmproof.FastHttpUser):
    tasks = (visit,)


class Client:
    def __init__(self, user):
        self.user = user

    def get(self, path, name):
        with self.user.environment.events.request.measure("GET", name):
            urllib.request.urlopen(self.user.host + path, timeout=30).close()


class Plain(Visitor, User):
    tasks = (visit,)

    def __init__(self, environment):
        super().__init__(environment)
        self.client = Client(self)


class Spawning(Visitor, FastHttpUser):
    @task
    def in_the_background(self):
        gevent.spawn(visit, self).get()


class Inner(TaskSet):
    wait_time = constant(60)

    def on_start(self):
        self.client.get("/enter")

    @task
    def leave(self):
        self.client.get("/inner")
        self.interrupt(reschedule=False)


class OnlyEntered(TaskSet):
    tasks = (visit,)

    def on_start(self):
        self.client.get("/entered")
        self.interrupt()


class Steps(SequentialTaskSet):
    tasks = [lambda self: self.client.get("/step"), Inner, OnlyEntered, lambda self: self.interrupt()]  # noqa: RUF012


class Nested(FastHttpUser):
    wait_time = constant(60)
    tasks = (Steps,)


class StepsThatNeverHaveAToken(SequentialTaskSet):
    token = None
    tasks = [  # noqa: RUF012
        lambda self: self.client.get("/step"),
        lambda self: self.client.get("/private") if self.token else self.interrupt(),
    ]


class NeverLoggedIn(FastHttpUser):
    wait_time = constant(60)
    tasks = (StepsThatNeverHaveAToken,)


class Quick(FastHttpUser):
    weight = 3

    @task
    def quick(self):
        self.client.get("/quick")


class Slow(FastHttpUser):
    fixed_count = 1

    @task
    def slow(self):
        self.client.get("/slow?sleep=0.5", name="slow")


class Exempt(FastHttpUser):
    fixed_count = 1
    follows_rate = False
    wait_time = constant(60)

    @task
    def once(self):
        self.client.get("/exempt")


class Idle(Visitor, FastHttpUser):
    @task
    def nothing(self):
        pass


class Unreported(User):
    @task
    def wait_for_long(self):
        gevent.sleep(0.15)


class Quitting(FastHttpUser):
    @task
    def once(self):
        self.client.get("/first")
        raise StopUser


class Raising(Visitor, FastHttpUser):
    @task
    def fail(self):
        visit(self)
        raise ValueError("broken")
