"""Scripts without guards, for a server whose `/flaky` fails now and then. `CLIENT` chooses the base class."""

import itertools
import os

import gevent
import locust

import swarmproof

Base = {"requests": locust.HttpUser, "fast": locust.FastHttpUser, "ours": swarmproof.FastHttpUser}[os.environ["CLIENT"]]


class Unguarded(Base):
    @locust.task
    def read(self):
        self.client.get("/flaky").json()["id"]


class Raising(Base):
    @locust.task
    def read(self):
        self.client.get("/flaky").raise_for_status()


class InBlock(Base):
    @locust.task
    def read(self):
        with self.client.get("/flaky", catch_response=True) as response:
            response.json()["id"]


class Later(Base):
    @locust.task
    def read(self):
        response = gevent.spawn(self.client.get, "/flaky").get()
        self.client.get("/steady")
        response.json()["id"]


class Steps(Base):
    @locust.task
    class Order(locust.SequentialTaskSet):
        @locust.task
        def create(self):
            self.response = self.client.get("/flaky")

        @locust.task
        def use(self):
            self.client.get("/steady")
            self.response.json()["id"]


class Visitor(Base):
    load = swarmproof.Load(rate=10, fresh_session=True)
    numbers = itertools.count()

    def on_start(self):
        if next(self.numbers) % 4 == 0:  # more failed visits would be missing load
            self.client.get("/flaky").json()["id"]

    @locust.task
    def read(self):
        self.client.get("/steady")


class Guarded(Base):
    @locust.task
    def read(self):
        if (response := self.client.get("/flaky")).ok:
            response.json()["id"]
        if (response := self.client.get("/flaky")).status_code == 200:
            response.json()["id"]


class Asserting(Base):
    @locust.task
    def read(self):
        assert self.client.get("/flaky").ok


class NextTask(Base):
    response = None

    @locust.task
    def read(self):
        earlier, self.response = self.response, None
        if earlier is not None:
            earlier.json()["id"]
        self.response = self.client.get("/flaky")


class Mistaken(Base):
    """Its exception fails the request, and not the other way round."""

    @locust.task
    def read(self):
        with self.client.get("/steady", catch_response=True) as response:
            response.json()["id" if response.json()["id"] % 10 else "misspelt"]
