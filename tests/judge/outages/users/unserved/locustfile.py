"""Users with names and think times. case.json chooses their client, and whether they work or only listen."""

import json
import os
import random
import time
from pathlib import Path

import locust

import swarmproof

CASE = json.loads(Path("case.json").read_text())
ACCOUNTS = swarmproof.Feed("accounts.csv")
HTTP_USERS = {"requests": locust.HttpUser, "stock": locust.FastHttpUser}


class Http(HTTP_USERS.get(CASE["client"], swarmproof.FastHttpUser)):
    abstract = True

    def send(self, step):
        return self.client.post(f"/{step}", headers={"X-User": self.name}).status_code

    def listen(self):
        options = {"headers": {"X-User": self.name}, "stream": True, "catch_response": True}
        with self.client.get("/subscribe", **options) as response:
            for _ in response.iter_events():
                pass


class Rpc(swarmproof.JsonRpcUser):
    abstract = True

    def on_connect(self):
        if CASE["way"] == "no-pushes":
            self.send("subscribe")

    def send(self, step):
        return 200 if self.client.call(step, [self.name]) else getattr(self.client.last_failure, "code", 0)

    def listen(self):
        self.client.listen(2)


class Member(Rpc if CASE["client"] == "rpc" else Http):
    wait_time = locust.between(1, 2)

    def on_start(self):
        self.name = os.environ.get("HOST_NAME") or next(ACCOUNTS)["name"]
        self.is_logged_in = self.send("login") == 200 or CASE["way"] == "broken-worker"

    @locust.task
    def work(self):
        if CASE["way"] == "no-pushes":
            self.listen()
        elif self.is_logged_in:
            self.send("browse")
            if CASE["way"] == "cut-off" and self.name in CASE["victims"]:
                time.sleep(3600)
            if self.send(f"save/{random.getrandbits(30)}" if CASE["way"] == "broken-route" else "save") == 401:
                self.is_logged_in = self.send("login") == 200
