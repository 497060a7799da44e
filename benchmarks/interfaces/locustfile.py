"""A script with SIZE things of the kind INPUT. These names are environment variables."""

import itertools
import os
import uuid
from collections.abc import Callable
from typing import Any, Final

from locust import constant

from swarmproof import FastHttpUser, Feed, Ledger, Metric

INPUT: Final = os.environ["INPUT"]
SIZE: Final = int(os.environ["SIZE"])
WAIT_S: Final = float(os.environ.get("WAIT_S", "0"))
_ORDERS: Final = f"/orders/{uuid.uuid4().hex}"
_TASKS_EACH: Final = 5
_numbers: Final = itertools.cycle(range(SIZE))
_succeeds: Final = itertools.cycle((True, False))

if INPUT == "writes":
    orders = Ledger("orders", read=lambda client: client.get(_ORDERS).json())
if INPUT == "rows":
    rows = Feed(f"rows-{SIZE}.csv")


def browse(user: Any) -> None:
    user.client.get("/", name=f"page{next(_numbers)}")


def home(user: Any) -> None:
    user.client.get("/")


def buy(user: Any) -> None:
    with orders.write() as ref:
        user.client.post(_ORDERS, json={"ref": ref}, name="order")


def redeem(user: Any) -> None:
    user.client.post("/", json=rows.next())


def fail(user: Any) -> None:
    with user.client.get("/broken", catch_response=True) as response:
        if next(_succeeds):
            response.success()
        else:  # with digits, the texts would count as one
            response.failure("no " + "".join(chr(ord("k") + int(digit)) for digit in str(next(_numbers))))


def gauge(user: Any) -> None:
    Metric(f"size{next(_numbers)}").add(len(user.client.get("/").content))


def spread(user: Any) -> None:
    user.client.get(f"/?node={next(_numbers)}", name="page")


def _task(name: str) -> Callable[[Any], None]:
    def task(user: Any) -> None:
        user.client.get("/", name=name)

    task.__name__ = task.__qualname__ = name
    return task


_TASKS: Final = {"names": browse, "writes": buy, "rows": redeem, "failures": fail, "metrics": gauge, "values": spread}
for _number in range(SIZE if INPUT == "classes" else 1):
    _tasks = [_task(f"step{n}") for n in range(_TASKS_EACH)] if INPUT == "classes" else [_TASKS.get(INPUT, home)]
    _members = {"tasks": _tasks, "wait_time": constant(WAIT_S), "__module__": __name__}
    globals()[f"Customer{_number}"] = type(f"Customer{_number}", (FastHttpUser,), _members)
