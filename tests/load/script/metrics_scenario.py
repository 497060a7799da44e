"""Metrics and groups against tests/load/script/pages.py. Each process logs what it measured to truth-PID.jsonl."""

import json
import os
import random
import time

import gevent
import locust

from swarmproof import Metric, group

if os.environ.get("CLIENT") == "swarmproof":
    from swarmproof import FastHttpUser as Base
else:
    Base = getattr(locust, os.environ.get("CLIENT", "HttpUser"))

MARKUP = '<b id=markup>"a\\b"|</b>'
TOKENS = Metric("tokens per second")
SHARED = group("visit")


def log(name, value):
    with open(f"truth-{os.getpid()}.jsonl", "a") as file:
        file.write(json.dumps([name, value, time.monotonic_ns()]) + "\n")


def add(metric, value):
    metric.add(value)
    log(metric.name, value)


class Shopper(Base):
    wait_time = locust.constant(0.01)

    @locust.task
    def shop(self):
        add(TOKENS, random.lognormvariate(3.5, 0.3))
        add(Metric("balance", unit="EUR"), random.choice([-1, 0, 1]) * 10 ** random.uniform(-9, 12))
        add(Metric("queue wait", unit="ms"), random.randrange(10, 20))
        add(Metric(MARKUP), 1)
        with SHARED:
            begun = time.monotonic()
            with group("checkout"):
                self.client.get("/slow")
                with self.client.get("/expected", catch_response=True) as response:
                    response.success()
            log("checkout", time.monotonic() - begun)
            if random.random() < 0.5:
                with group("search"):
                    self.client.get("/missing")
                log("search failed", 1)
            else:
                with group("search"):
                    gevent.spawn(self.client.get, "/slow").join()
                log("search", 1)
