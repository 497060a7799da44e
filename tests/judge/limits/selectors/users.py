"""Five classes with different clients, which share the name /items. Each request says whose it is.

The script also logs the time from each user's previous reply to the next, which no correct response time exceeds.
"""

import json
import os
import random
import time
import uuid

import locust
from locust import SequentialTaskSet, constant, task

import swarmproof
from swarmproof import Load

draws = random.Random(int(os.environ.get("SEED", "1")))


class Client:
    wait_time = constant(0.01)

    def __init__(self, environment):
        #: The earliest time at which the previous reply can have arrived, so that the next request was due.
        self.replied_s = time.monotonic()
        super().__init__(environment)

    def get(self, path, ms, run, task_name, fails=0.0):
        ms *= draws.uniform(1, 1.5)
        query = f"class={type(self).__name__}&task={task_name}&run={run}&ms={ms}"
        status = 500 if draws.random() < fails else 200
        earliest_s, self.replied_s = self.replied_s, time.monotonic() + ms / 1000
        self.client.get(f"{path}?{query}&status={status}", name=path)
        entry = {"user_class": type(self).__name__, "took_s": time.monotonic() - earliest_s}
        with open("script.log", "ab", buffering=0) as log:
            log.write(json.dumps(entry).encode() + b"\n")


class Browser(Client, locust.FastHttpUser):
    load = Load(users=3, iterations=45)

    @task
    def look(self):
        self.get("/items", 4, uuid.uuid4(), "look")


class Slow(Browser):
    load = Load(users=3, iterations=12)

    def get(self, path, ms, *others):
        super().get(path, ms * 50, *others)


class Shopper(Client, swarmproof.FastHttpUser):
    load = Load(users=3, iterations=45)

    @task(2)
    def checkout(self):
        run = uuid.uuid4()
        self.get("/items", 30, run, "checkout", fails=0.15)
        self.get("/pay", 60, run, "checkout", fails=0.15)

    @task
    def idle(self):
        pass


class Journey(SequentialTaskSet):
    @task
    def search(self):
        self.run_id = uuid.uuid4()
        self.user.get("/search", 10, self.run_id, "Journey", fails=0.2)

    @task
    def book(self):
        self.user.get("/items", 80, self.run_id, "Journey", fails=0.2)


class Traveller(Client, locust.HttpUser):
    load = Load(users=3, iterations=18)
    tasks = (Journey,)


class Visitor(Client, locust.HttpUser):
    load = Load(users=3, iterations=21, fresh_session=True)

    def on_start(self):
        self.run_id = uuid.uuid4()
        self.get("/login", 100, self.run_id, "visit", fails=0.3)

    @task
    def visit(self):
        self.get("/items", 10, self.run_id, "visit", fails=0.1)
