"""A locustfile in which every kind of HTTP client posts to `TARGET`, with and without following redirects."""

import os
from typing import Any

import locust

import swarmproof
from tests.workloads.invariants.load import task_done

DECLARED = ["/accounts/login/"] if os.environ["TARGET"] == "/register" else []

swarmproof.invariant("pages", redirects=DECLARED)(lambda client: client.get("/rows").ok and client.get("/clock").ok)
if os.environ["TARGET"] != "/checkout":
    swarmproof.invariant("count")(lambda client: client.get("/sales").json()["sold"] >= 0)


def enter(user: Any) -> None:
    user.client.post("/away", name=f"{type(user).__name__} enters")


def order(user: Any) -> None:
    path, name = os.environ["TARGET"], type(user).__name__
    user.client.post("/session")
    user.client.post(path, name=name)
    user.client.post(path, name=f"{name} unfollowed", allow_redirects=False)
    with user.client.post(path, name=f"{name} caught", catch_response=True):
        pass
    task_done(user)


class Stock(locust.HttpUser):
    tasks, wait_time = (order,), locust.constant(0.05)
    on_start = enter


class Fast(locust.FastHttpUser):
    tasks, wait_time = (order,), locust.constant(0.05)
    on_start = enter


class Ours(swarmproof.FastHttpUser):
    tasks, wait_time = (order,), locust.constant(0.05)
    on_start = enter
