"""Each client meets each failure of `server.py` in `on_start`, so that a slow machine changes no count."""

import os

import locust

import swarmproof
from swarmproof.load.process.processes import worker

if "REMOTE" in os.environ:
    worker.is_same_directory = lambda *_: False

logins = swarmproof.Ledger("logins", read=lambda _: [])


def visit(user):
    client, name = user.client, type(user).__name__
    client.get("/")
    headers = {"Authorization": "Bearer Canary7bearer"}
    login = {"password": "Canary7password"}
    with (
        logins.write(),
        client.post("/login", json=login, headers=headers, name=f"{name}/login", catch_response=True) as response,
    ):
        response.failure(response.text)
    for number in range(12):
        order = {"note": "Canary7body"} | ({"quantity": 1} if number == 9 else {})
        client.post("/checkout", json=order, name=f"{name}/checkout")
    client.get("/huge", name=f"{name}/huge")
    client.get("/page", name=f"{name}/page")
    with client.get("/", name=f"{name}/stock", catch_response=True) as response:
        response.failure("not in stock")
    with client.get("/", name=f"{name}/stream", stream=True, catch_response=True) as response:
        response.failure("unread")
    if isinstance(user, Stock):
        assert response.raw.read() == b"sold out"


class Visitor(locust.User):
    abstract = True
    wait_time = locust.constant(0.5)

    def on_start(self):
        visit(self)

    @locust.task
    def browse(self):
        self.client.get("/")


class Stock(Visitor, locust.HttpUser):
    pass


class Fast(Visitor, locust.FastHttpUser):
    pass


class Ours(Visitor, swarmproof.FastHttpUser):
    pass
