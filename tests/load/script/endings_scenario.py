"""Stock users that hang, stop the run, or report in unusual ways. A test selects classes by name."""

import os
import time
from typing import Any
from urllib.request import urlopen

import gevent
from locust import FastHttpUser, HttpUser, User, constant, events, task
from locust.exception import StopUser

from swarmproof.load.process import always_record  # noqa: F401


class Plain(HttpUser):
    @task
    def hang(self) -> None:
        self.client.get("/hang/plain", params={"a": "b c"})


class Catching(FastHttpUser):
    @task
    def hang(self) -> None:
        with self.client.get("/hang/7", name="named", catch_response=True):
            pass


class Spawning(FastHttpUser):
    @task
    def hang(self) -> None:
        gevent.spawn(self.client.get, "/hang/child").join()


class Measuring(User):
    @task
    def hang(self) -> None:
        with self.environment.events.request.measure("RPC", "measured"):
            urlopen(f"{self.host}/hang/measured")


class Silent(User):
    @task
    def hang(self) -> None:
        urlopen(f"{self.host}/hang/silent")


class Thinking(HttpUser):
    @task
    def think(self) -> None:
        self.client.get("/once")
        time.sleep(60)


class Unreporting(User):
    @task
    def work(self) -> None:
        time.sleep(0.05)


class Logging(User):
    wait_time = constant(60)

    @task
    def log(self) -> None:
        stats = self.environment.stats
        stats.log_error("JOB", "logged", "failed")
        for _ in range(3):
            stats.log_request("JOB", "logged", 500, 0)


class Raising(HttpUser):
    wait_time = constant(60)

    @task
    def parse(self) -> None:
        with self.client.get("/broken", catch_response=True) as response:
            response.json()


class Ending(FastHttpUser):
    @task
    def end(self) -> None:
        for path in ["/good"] * 20 + ["/broken"] * 5:
            self.client.get(path)
        if os.environ["ENDING"] == "StopUser":
            raise StopUser
        self.environment.runner.quit()


def audit(**_: Any) -> None:
    gevent.sleep(0.01)
    raise AssertionError("orders are lost")


for name in os.environ.get("FAILING_LISTENERS", "").split():
    getattr(events, name).add_listener(audit)
