"""Users for test_recovery.py. `SCRIPT` selects what they do, and `CLIENT` their client."""

import contextlib
import os
import random
import string
import time
from typing import Any

import locust
from locust.exception import StopUser

import swarmproof

SLUGS = [f"{first}-{second}" for first in string.ascii_lowercase[:8] for second in ("red", "green", "blue", "grey")]
PHASE_REQUESTS = 25
PAUSE_S = 4


class Scripts(locust.User):
    abstract = True
    client: Any
    rounds = 0

    def wait_time(self) -> float:
        return PAUSE_S if (os.environ["SCRIPT"], self.rounds) == ("waits_between_phases", PHASE_REQUESTS) else 0.1

    @locust.task
    def run_script(self) -> None:
        self.rounds += 1
        getattr(self, os.environ["SCRIPT"])()

    def steady(self) -> None:
        self.client.get("/")

    def slugs(self) -> None:
        self.client.get(f"/posts/{random.choice(SLUGS)}")

    def stops(self) -> None:
        if self.client.get("/").status_code != 200 or self.rounds == PHASE_REQUESTS:
            raise StopUser

    def stops_in_block(self) -> None:
        with self.client.get("/", catch_response=True) as response:
            if response.status_code != 200 or self.rounds == PHASE_REQUESTS:
                raise StopUser

    def phases(self) -> None:
        self.client.get("/")
        if self.rounds == PHASE_REQUESTS:
            time.sleep(PAUSE_S)

    waits_between_phases = steady

    def hides_errors(self) -> None:
        with contextlib.suppress(ValueError), self.client.get("/", catch_response=True) as response:
            if response.status_code != 200:
                raise ValueError

    def accepts_all(self) -> None:
        with self.client.get("/", catch_response=True) as response:
            response.success()

    def two_pages(self) -> None:
        self.client.get("/other" if self.rounds % 2 == 0 else "/")

    def one_goes_astray(self) -> None:
        is_first = vars(self.environment).setdefault("first_user", self) is self
        self.client.get("/other" if is_first else "/")

    def streams(self) -> None:
        self.client.get("/")
        with self.client.get("/stream", stream=True, catch_response=True) as response:
            for _ in response.iter_content(2):
                pass

    def measures_stream(self) -> None:
        with self.environment.events.request.measure("SSE", "answer"):
            for _ in self.client.get("/stream", stream=True).iter_content(2):
                pass


CLIENTS = {"Requests": locust.HttpUser, "Fast": locust.FastHttpUser, "Ours": swarmproof.FastHttpUser}


class Client(Scripts, CLIENTS[os.environ["CLIENT"]]):
    pass
