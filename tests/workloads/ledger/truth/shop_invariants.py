"""A locustfile whose invariants read many kinds of state. Those that depend on tasks are named "blind"."""

import functools
import itertools
import os
import threading
from collections import Counter, defaultdict
from dataclasses import dataclass, field
from typing import Any

import gevent
import gevent.event
import requests
from locust import HttpUser, constant, events, task
from locust.env import Environment
from locust.runners import WorkerRunner

from swarmproof import invariant
from tests.workloads.ledger.truth import shop_cases as imported

LIMIT, TASKS = 10_000, 10
SESSION = requests.Session()
placed: list[str] = []
by_user: defaultdict[str, int] = defaultdict(int)
mixed: dict[str, Any] = {"sold": 0}
forwarded = Counter[str]()
at_init, in_workers = {}, {}
total = 0
numbers, unused_numbers = itertools.count(), itertools.count()
has_sold, has_ordered, has_failed = threading.Event(), gevent.event.Event(), threading.Event()
connection = None


@dataclass(slots=True)
class Book:
    refs: set[str] = field(default_factory=set)
    title: str = "orders"

    def size(self) -> int:
        return len(self.refs)


book = Book()


def stored(client: Any) -> list[str]:
    return client.get("/plain/orders").json()


def connect() -> object:
    global connection
    connection = connection or object()
    return connection


def counting() -> Any:
    count = 0

    def add() -> None:
        nonlocal count
        count += 1

    invariant("blind closure")(lambda client: count <= len(stored(client)))
    return add


def local_import(client: Any) -> bool:
    from tests.workloads.ledger.truth.shop_cases import WRITES

    return len(stored(client)) >= WRITES - 12


add = counting()
for name, function in {
    "blind global": lambda client: all(ref in stored(client) for ref in placed),
    "blind number": lambda client: total <= len(stored(client)),
    "blind default": lambda client, refs=placed: len(refs) <= len(stored(client)),
    "blind partial": functools.partial(lambda refs, client: len(refs) <= len(stored(client)), placed),
    "blind defaultdict": lambda client: by_user["ann"] <= len(stored(client)),
    "blind key": lambda client: mixed["sold"] <= len(stored(client)),
    "blind class": lambda client: Customer.orders <= len(stored(client)),
    "blind method": lambda client: book.size() <= len(stored(client)),
    "blind module": lambda client: len(stored(client)) >= imported.WRITES - 12,
    "blind import": local_import,
    "blind setup": lambda client: set(in_workers) <= {"worker"},
    "blind and failing": lambda client: bool(placed) or not stored(client),
    "blind count": lambda client: next(numbers) <= len(stored(client)),
    "blind event": lambda client: bool(stored(client)) or not has_sold.is_set(),
    "blind gevent event": lambda client: bool(stored(client)) or not has_ordered.is_set(),
    "untouched": lambda: next(unused_numbers) == 0 and not has_failed.is_set(),
    "constant": lambda client: len(stored(client)) < LIMIT,
    "other key": lambda client: len(stored(client)) < mixed["limit"] + mixed.get("limit"),
    "other attribute": lambda client: client.get(f"/plain/{book.title}").ok and Customer.weight == 1,
    "from init": lambda: at_init["pid"] == os.getpid(),
    "forwarded": lambda client: forwarded["orders"] <= len(stored(client)),
    "connections": lambda client: bool(connect()) and SESSION.get(f"{client.base_url}/plain/orders").ok,
}.items():
    invariant(name)(function)


@events.init.add_listener
def prepare(environment: Environment, **_: Any) -> None:
    at_init["pid"] = os.getpid()
    if isinstance(environment.runner, WorkerRunner):
        in_workers["worker"] = True
    environment.runner.register_message("count", lambda msg, **_: forwarded.update([msg.data]))


@events.test_start.add_listener
def start(environment: Environment, **_: Any) -> None:
    mixed["limit"] = LIMIT + os.getpid()
    if not isinstance(environment.runner, WorkerRunner):
        gevent.spawn(quit_after_tasks, environment.runner)


def quit_after_tasks(runner: Any) -> None:
    while forwarded["tasks"] < TASKS:
        gevent.sleep(0.05)
    runner.quit()


class Customer(HttpUser):
    wait_time = constant(0.05)
    orders = 0

    def on_start(self) -> None:
        self.client.post("/auth/orders/login", json={"ref": "ann"})

    def on_stop(self) -> None:
        gevent.sleep(float(os.environ["STOP_S"]))

    @task
    def order(self) -> None:
        global total
        SESSION.get(f"{self.host}/plain/orders")
        connect()
        self.client.get("/plain/orders")
        behaviour, ref = os.environ["WRITES"], f"{os.getpid()}-{total}"
        if behaviour and self.client.post(f"/{behaviour}/orders", json={"ref": ref}).ok:
            placed.append(ref)
            book.refs.add(ref)
            total += 1
            by_user["ann"] += 1
            mixed["sold"] += 1
            Customer.orders += 1
            imported.WRITES += 1
            add()
            next(numbers)
            has_sold.set()
            has_ordered.set()
            forwarded["sent"] += 1
            self.environment.runner.send_message("count", "orders")
        self.environment.runner.send_message("count", "tasks")
