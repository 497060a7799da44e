"""The locustfile: twelve orders in each test, four of which the table "lossy" drops. Then the user only browses."""

import os
from pathlib import Path

from locust import HttpUser, constant, events, task

from swarmproof import Ledger, invariant

state = {}


def login(client):
    client.headers["Authorization"] = "reader"


def exists_in(table):
    return lambda client, key: client.get(f"/{table}/{key}").ok


if not os.environ.get("ONLY_INVARIANTS"):
    orders = Ledger("orders", read=lambda client: client.get("/orders").json(), login=login)
    lossy = Ledger("lossy", lookup=exists_in("lossy"), login=login)
    Ledger("slow", lookup=exists_in("slow"), login=login, follows=orders, within="30s")
    Ledger("broken", read=lambda client: client.get("/orders"), login=login, follows=orders)


@events.test_start.add_listener
def remember(**_):
    state["started"] = True


@invariant
def sees_state():
    assert state["started"]


@invariant("violated", login=login)
def _(client):
    assert client.get("/empty").json() == ["something"]


@invariant
def denied(client):
    assert client.get("/status/403").json() == ["something"]


@invariant(timeout="100ms")
def spins():
    while True:
        pass


class Customer(HttpUser):
    wait_time = constant(0.05)

    def on_start(self):
        for _ in range(0 if os.environ.get("ONLY_INVARIANTS") else 12):
            with orders.write() as ref:
                self.client.post(f"/orders/{ref}", name="order")
            self.client.post(f"/slow/{ref}", name="order")
            with lossy.write() as ref:
                self.client.post(f"/lossy/{ref}", name="order")
        Path(os.environ["WRITTEN"]).touch()

    @task
    def browse(self):
        self.client.post("/views/1", name="order")
