"""An ordinary locustfile. The environment chooses the client class, the task and the pace (see tools.py)."""

import importlib
import os
import random
import time
from pathlib import Path
from typing import Any

import gevent
from locust import constant, constant_throughput, events
from locust.runners import Runner

_module, _, _name = os.environ["TRAFFIC_CLIENT"].partition(".")
Client: Any = getattr(importlib.import_module(_module), _name)
if os.environ["TRAFFIC_TIMED"] == "True":
    from swarmproof.fleet import extension  # noqa: F401  (adds --run-dir, which stores the histograms)
TASK = os.environ["TRAFFIC_TASK"]
if TASK == "ledger":
    from swarmproof import Ledger

    # nginx stores nothing. A reader that found no write would be tried again and again, unlike one that works.
    first_refs: list[str] = []
    orders = Ledger("orders", read=lambda client: list(first_refs))
STEPS = range(1, int(os.environ["TRAFFIC_VISIT_REQUESTS"]) + 1)
if STEPS:
    from swarmproof import Load
FOLDER = Path(os.environ["TRAFFIC_FOLDER"])
BUNDLE = os.environ["TRAFFIC_VERIFIED"] == "True" and str(FOLDER / "bundle.pem")
THINK_S = float(os.environ["TRAFFIC_THINK_S"])
# Stock Locust has no open loop; pacing each user is the closest to it.
USER_RATE = int(os.environ["TRAFFIC_RATE"]) / int(os.environ["TRAFFIC_USERS"]) if _module == "locust" else 0


def get(user: Shopper) -> None:
    number = random.getrandbits(30)
    with user.client.get(
        f"/api/items/{number}?page={number % 97}",
        headers={"Authorization": user.token},
        name="/api/items/:id",
        catch_response=True,
    ) as response:
        if response.status_code != 200 or response.json()["id"] != number:
            response.failure("wrong item")


def last_get(user: Shopper) -> None:
    """The user stays connected but idle, so that thousands of users do not starve those that have yet to start."""
    get(user)
    time.sleep(int(os.environ["TRAFFIC_LIMIT_S"]))


def post(user: Shopper, ref: str = "") -> None:
    number = random.getrandbits(30)
    key = ref or f"order-{number}"
    with user.client.post(
        f"/api/carts/{number}",
        json={"cart": number, "lines": [{"sku": number % 9973, "quantity": 2}], "note": "x" * (number % 200)},
        headers={"Authorization": user.token, "Idempotency-Key": key, "Accept-Encoding": "gzip"},
        name="/api/carts/:id",
        catch_response=True,
    ) as response:
        cart = response.json() if response.status_code == 200 else None
        if cart is None or cart["id"] != number or cart["key"] != key or cart["session"] != user.cookie:
            response.failure("wrong cart")
        else:
            user.cookie = cart["trace"]


def ledger(user: Shopper) -> None:
    with orders.write() as ref:
        post(user, ref)
    if len(first_refs) < 2_000:
        first_refs.append(str(ref))


def session(user: Shopper) -> None:
    number = random.getrandbits(30)
    with user.client.request(
        "POST" if number % 2 else "GET",
        "/api/search",
        params={"id": number, "q": f"oak table {number % 89}", "page": number % 97},
        json={"filters": [{"sku": number % 9973}], "note": "x" * (number % 200)} if number % 2 else None,
        name="/api/search",
        catch_response=True,
    ) as response:
        found = response.json() if response.status_code == 200 else None
        if found is None or found["id"] != number or found["session"] != user.cookie:
            response.failure("wrong result")


def repeated(user: Shopper) -> None:
    number = random.getrandbits(30)
    with user.client.get(f"/api/pages/{number}", name="/api/pages/:id", catch_response=True) as response:
        if response.headers.get("Vary") != "Origin, Cookie" or response.json()["id"] != number:
            response.failure("wrong page")


def auth(user: Shopper) -> None:
    number, name = random.getrandbits(30), user.token[-8:]
    with user.client.get(
        f"/api/accounts/{number}", auth=(name, user.token[-24:]), name="/api/accounts/:id", catch_response=True
    ) as response:
        account = response.json() if response.status_code == 200 else None
        if account is None or account["id"] != number or account["user"] != name:
            response.failure("wrong account")


def download(user: Shopper) -> None:
    number = random.getrandbits(30)
    with user.client.get(
        f"/api/exports/{number}", headers={"Authorization": user.token}, name="/api/exports/:id", catch_response=True
    ) as response:
        if response.status_code != 200 or response.content[100_000:] != b"%d" % number:
            response.failure("wrong export")


def large(user: Shopper) -> None:
    number = random.getrandbits(30)
    with user.client.get(
        f"/api/files/{number}", headers={"Authorization": user.token}, name="/api/files/:id", catch_response=True
    ) as response:
        if response.status_code != 200 or response.content[995_000 + number % 10 * 1_000 :] != b"%d" % (number % 10):
            response.failure("wrong file")


def redirect(user: Shopper) -> None:
    number = random.getrandbits(30)
    with user.client.get(
        f"/api/links/{number}", headers={"Authorization": user.token}, name="/api/links/:id", catch_response=True
    ) as response:
        if response.status_code != 200 or response.json()["id"] != number:
            response.failure("wrong item")


def visit(user: Shopper) -> None:
    for step in STEPS:
        number = random.getrandbits(30)
        with user.client.get(f"/api/visits/{step}?id={number}", name=f"step {step}", catch_response=True) as response:
            page = response.json() if response.status_code == 200 else None
            if page is None or page["id"] != number or page["session"] != user.cookie:
                response.failure("wrong page")
            else:
                user.cookie = user.cookie or page["trace"]


def identical(user: Shopper) -> None:
    user.client.get("/health")


class Shopper(Client):  # type: ignore[misc]
    """One connection, one token, one cookie jar."""

    tasks = [globals()[TASK]]  # noqa: RUF012
    http2 = os.environ["TRAFFIC_LISTENER"] == "http2"
    wait_time = constant_throughput(USER_RATE) if USER_RATE else constant(THINK_S)
    if STEPS:
        load = Load(fresh_session=True)

    def on_start(self) -> None:
        self.token = "" if STEPS else f"Bearer {os.urandom(60).hex()}"  # no tool's visit has one
        self.cookie = ""
        if _name == "HttpUser":
            self.client.verify = BUNDLE
        if TASK == "session":
            self.cookie = self.client.post("/api/login", json={"token": self.token}).json()["session"]
        # Users that stay in step would send in bursts, which is cheaper than real traffic.
        if THINK_S:
            get(self)
            time.sleep((1 + random.random()) * THINK_S)
        elif USER_RATE:
            time.sleep(random.random() / USER_RATE)


def follow_steps(runner: Runner) -> None:
    """Start as many users as the file "users" asks for. A load shape would react up to a second later."""
    order = FOLDER / "users"
    while True:
        time.sleep(0.1)
        if order.exists():
            users = int(order.read_bytes())
            order.unlink()
            runner.start(users, spawn_rate=users)


if os.environ["TRAFFIC_STEPPED"] == "True":
    events.test_start.add_listener(lambda environment, **_: gevent.spawn(follow_steps, environment.runner))
