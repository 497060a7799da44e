"""Brings a reply of server.py into the results by each way that a script has."""

import os
from itertools import cycle

from locust import HttpUser, constant, task

from swarmproof import JsonRpcUser

ITEM = "/items/0b9f6c1e-52d7-4a83-9c41-7e2d5f8a6b30"
PAGES = cycle(["/example", "/failure", "/assert", "/raise", "/token", ITEM])


class Visitor(HttpUser):
    wait_time = constant(0.05)

    @task
    def visit(self):
        path = next(PAGES)
        with self.client.get(path, catch_response=True) as response:
            if path == "/failure":
                response.failure(response.text)
        assert path != "/assert", response.text
        if path == "/raise":
            raise ValueError(response.text)
        if path == "/token":
            self.client.get(f"/invite/{response.text}")


class Caller(JsonRpcUser):
    host = os.environ["CALLS"]
    wait_time = constant(0.1)
    methods = cycle(["refused", "wrong"])

    @task
    def call(self):
        self.client.call(next(self.methods), [], expect="right")
