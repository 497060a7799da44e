"""Each request has the script's own random ids of its user and iteration, and the numbers that it has read."""

import os
import time
from concurrent.futures import ThreadPoolExecutor
from urllib.parse import urlencode
from uuid import uuid4

import gevent
from locust import HttpUser, SequentialTaskSet, TaskSet, constant, events, task
from locust.runners import MasterRunner

from swarmproof import FastHttpUser, Load, Metric, iteration_number, user_number


def send(user, iteration_id):
    fields = {
        "class": type(user).__name__,
        "process": os.getpid(),
        "user_id": user.id,
        "iteration_id": iteration_id,
        "user": user_number(),
        "iteration": iteration_number(),
        "user_in_class": user_number(per_class=True),
        "iteration_in_class": iteration_number(per_class=True),
    }
    Metric("every fourth").add(fields["iteration"] % 4 == 0)
    user.client.get(f"/?{urlencode(fields)}", name="/")


class Numbered:
    wait_time = constant(0.05)

    def on_start(self):
        self.id = uuid4().hex


class Stock(Numbered, HttpUser):
    def on_start(self):
        super().on_start()
        self.first_id = uuid4().hex
        send(self, self.first_id)

    @task
    def browse(self):
        iteration_id, self.first_id = self.first_id or uuid4().hex, None
        gevent.joinall([gevent.spawn(send, self, iteration_id) for _ in range(2)], raise_error=True)
        with ThreadPoolExecutor(1) as executor:
            executor.submit(send, self, iteration_id).result()


class Ours(Numbered, FastHttpUser):
    @task
    def browse(self):
        iteration_id = uuid4().hex
        send(self, iteration_id)
        send(self, iteration_id)


class Steps(SequentialTaskSet):
    @task
    def first(self):
        self.iteration_id = uuid4().hex
        send(self.user, self.iteration_id)

    @task
    def second(self):
        send(self.user, self.iteration_id)


class Choices(TaskSet):
    @task
    def only(self):
        send(self.user, uuid4().hex)


class Sequence(Numbered, HttpUser):
    tasks = (Steps,)


class Nested(Numbered, FastHttpUser):
    tasks = (Choices,)


class Outliving(Numbered, FastHttpUser):
    """Its greenlets read the numbers while a later task runs."""

    @task
    def browse(self):
        gevent.spawn_later(0.2, send, self, uuid4().hex)


class Stopping(Numbered, HttpUser):
    """It reads its numbers only while the test stops."""

    @task
    def browse(self):
        self.client.get("/waiting")
        while self.environment.runner.state != "cleanup":
            time.sleep(0.05)

    def on_stop(self):
        send(self, self.id)


class StoppingLate(Stopping):
    """It reads its numbers after a slow listener of the master has made the workers stop their users."""

    def on_stop(self):
        time.sleep(1)
        super().on_stop()


@events.test_stop.add_listener
def clean_up(environment, **_):
    if isinstance(environment.runner, MasterRunner) and environment.user_classes == [StoppingLate]:
        time.sleep(0.4)


class Constructing(HttpUser):
    def __init__(self, environment):
        super().__init__(environment)
        try:
            self.path = f"/{user_number()}"
        except RuntimeError:
            self.path = "/refused"

    @task
    def browse(self):
        self.client.get(self.path)


if os.environ.get("WITH_LOADS"):

    class Visitor(Stock):
        load = Load(rate="20 for 2s", fresh_session=True)

        def on_stop(self):
            send(self, self.visit_id)

        def on_start(self):
            super().on_start()
            self.visit_id = self.first_id

    class Counted(Sequence):
        load = Load(users=4, iterations=30)
