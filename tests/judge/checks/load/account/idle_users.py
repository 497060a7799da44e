"""Users that keep running and do nothing, with a reason or without. Each class has four, and ADMITTED get in."""

import os
import time
from importlib import import_module

from locust import constant, task

from swarmproof import Feed

import_module("swarmproof.fleet.extension")
ADMITTED = int(os.environ["ADMITTED"])


class Base(import_module(os.environ["CLIENT"]).FastHttpUser):
    abstract = True
    fixed_count = 4
    wait_time = constant(0.5)
    is_in = False

    def get(self, action, number=0):
        return self.client.get(f"/{type(self).__name__}/{action}/{number}").status_code == 200


class Guarded(Base):
    def on_start(self):
        self.is_in = self.get("admit", ADMITTED)

    @task
    def browse(self):
        if self.is_in:
            self.get("page")

    def on_stop(self):
        self.get("logout")


class GoesHome(Guarded):
    def on_start(self):
        super().on_start()
        self.get("home")


class Sleeps(Guarded):
    def on_start(self):
        super().on_start()
        while not self.is_in:
            time.sleep(1)


class NeedsRow(Guarded):
    accounts = Feed(os.path.abspath("accounts.csv"))

    def on_start(self):
        self.is_in = bool(self.accounts.next())


class Redirected(Base):
    @task
    def read(self):
        self.get("private", self.fixed_count - ADMITTED)


class WorksOnce(Base):
    """Half of them fall silent after a failure, but would have anyway."""

    is_done = False

    @task
    def order(self):
        if not self.is_done:
            self.is_done = True
            self.get("flaky", 2)


class NeverEnds(Base):
    @task
    def stay(self):
        self.get("flaky", 2)
        time.sleep(3600)
