"""Asserts fail in a task, a greenlet and an `on_stop`. The requests swallow exceptions, as careless scripts do."""

import contextlib
import logging
import os
import time

import gevent
import locust
from locust import constant, task

import swarmproof
from swarmproof import Load, group

ADDRESS = os.environ["PLANTED_SERVER"]


def check_in_task():
    assert 1 + 1 == 3


def check_in_greenlet():
    assert 1 + 1 == 3


def raise_in_block(client):
    for is_streamed in (False, True):
        with contextlib.suppress(Exception), client.get("/stock", catch_response=True, stream=is_streamed):
            raise KeyError


class Stock(locust.HttpUser):
    host = f"http://{ADDRESS}"
    load = Load(users=1, iterations=3)
    wait_time = constant(0.4)

    @task
    def browse(self):
        with contextlib.suppress(Exception):
            self.client.get("/stock")
            self.client.post("/stock")  # the server has no such method
        raise_in_block(self.client)
        check_in_task()


class Visitor(swarmproof.FastHttpUser):
    host = f"http://{ADDRESS}"
    load = Load(rate="2 for 1s", fresh_session=True)

    @task
    def visit(self):
        with contextlib.suppress(Exception), group("visit"):
            self.client.get("/ours")
            self.client.post("/ours")
        raise_in_block(self.client)
        gevent.spawn(check_in_greenlet).join()


class Leaving(locust.TaskSet):
    tasks = (lambda self: self.client.get("/stock"), lambda self: self.interrupt())

    def on_start(self):
        for step in self.tasks:
            self.schedule_task(step)


class Leaver(locust.HttpUser):
    host = f"http://{ADDRESS}"
    load, tasks = Load(users=1, iterations=2), (Leaving,)


class HttpCodec:
    """Lets one of our socket clients use the same server."""

    error, matches_by_id = None, False

    def encode(self, request_id, payload):
        return b"GET /%s HTTP/1.1\r\n\r\n" % payload

    def receive_data(self, data):
        return [swarmproof.Reply(None, b"ok")] * data.count(b"k")


class Framed(swarmproof.FramedUser):
    load = Load(users=1, iterations=2)
    codec = HttpCodec
    host = f"tcp://{ADDRESS}"

    def check(self, sent, received):
        if sent != received:
            raise swarmproof.ServerError("unknown item 7", 404)

    @task
    def ask(self):
        for payload in (b"ok", b"other"):
            with contextlib.suppress(Exception):
                self.client.request(payload)


class Custom(locust.User):
    load = Load(users=1, iterations=1)

    @task
    def call(self):
        with contextlib.suppress(Exception):
            self.environment.events.request.fire(request_type="RPC", name="call", response_time=1, response_length=0)
            self.environment.stats.log_request("RPC", "direct", 1, 0)
            self.environment.stats.log_error("RPC", "direct", "refused")
            logging.getLogger(__name__).error("the call was refused")
        time.sleep(1.2)

    def on_stop(self):
        assert 1 + 1 == 3
