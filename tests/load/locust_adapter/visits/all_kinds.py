"""Visitors of every kind of user. All pause after a third of their visits and at the last, to measure the process."""

import gc
import json
import os
import sys
import time
from collections import Counter
from pathlib import Path
from threading import Barrier

import gevent
import locust
import psutil

import swarmproof
from swarmproof.users.store.by_scheme import SchemeStoreUser

HOSTS, VISITS = json.loads(Path("settings.json").read_text())
begun = Counter()


def measure():
    gevent.sleep(2)  # until the records are written
    descriptors = psutil.Process().num_fds()
    gc.collect()
    objects = Counter(type(one).__name__ for one in gc.get_objects())
    with Path("sizes.jsonl").open("a") as file:
        sizes = {"descriptors": descriptors, "blocks": sys.getallocatedblocks(), "objects": objects}
        print(json.dumps(sizes | {"at_s": time.monotonic()}), file=file)


everyone = Barrier(len(HOSTS), measure)


class Visiting:
    load = swarmproof.Load(iterations=VISITS, fresh_session=True)

    def __init_subclass__(cls):
        cls.host = HOSTS[cls.__name__]
        super().__init_subclass__()

    def on_start(self):
        begun[type(self)] += 1
        if begun[type(self)] in (VISITS // 3, VISITS):
            everyone.wait()


def browse(user):
    user.client.get("/in", headers={"Authorization": f"Bearer {os.urandom(16).hex()}"})
    user.client.get("/again")


class Stock(Visiting, locust.HttpUser):
    tasks = (browse,)


class Fast(Visiting, locust.FastHttpUser):
    tasks = (browse,)


class Ours(Visiting, swarmproof.FastHttpUser):
    tasks = (browse,)


class Envelope(Visiting, swarmproof.EnvelopeUser):
    tasks = (lambda user: user.client.echo(b"hello"),)


class Device(Visiting, swarmproof.F00DUser):
    tasks = (lambda user: user.toggle(),)


class Rpc(Visiting, swarmproof.WebSocketRpcUser):
    tasks = (lambda user: user.client.add(1, 2),)


class Library(Visiting, swarmproof.WebSocketClientUser):
    @locust.task
    def chat(self):
        self.socket = self.client.connect()
        self.socket.send("hello")
        self.socket.recv()


class Grpc(Visiting, swarmproof.GrpcUser):
    tasks = (lambda user: user.channel.unary_unary("/sample.Sample/Echo")(b""),)


class Keys(Visiting, SchemeStoreUser):
    tasks = (lambda user: user.put_register(),)
