"""A locustfile whose invariants meet error pages and instances. Each name begins with the right verdict."""

import os
import sqlite3
from contextlib import closing
from http import HTTPStatus
from typing import Any

import requests
from locust import HttpUser, constant, task

from swarmproof import invariant
from tests.workloads.invariants.load import task_done

seen: set[int] = set()


def log_in(client: Any) -> None:
    client.headers["Authorization"] = "reader"


for name, function in {
    "unknown 404": lambda client: all(row > 0 for row in client.get("/status/404").json().get("rows", [])),
    "unknown 400": lambda client: "oversold" not in client.get("/status/400").text,
    "unknown 403": lambda client: "oversold" not in client.get("/status/403").text,
    "unknown header": lambda client: client.get("/status/404").headers.get("Oversold", "0") == "0",
    "unknown login": lambda client: "oversold" not in client.get("/private").text,
    "unknown login fails": lambda client: "rows" in client.get("/private").text,
    "unknown maintenance": lambda client: (page := client.get("/closed")).ok and b"oversold" not in page.content,
    "unknown other page": lambda client: "oversold" not in client.get("/away").text,
    "unknown unfollowed": lambda client: "oversold" not in client.get("/private", allow_redirects=False).text,
    "unknown loose": lambda client: (page := client.get("/status/404")).status_code < 500 and "x" not in page.text,
    "unknown wants 200": lambda client: client.get("/status/403").status_code == 200,
    "unknown ignored denial": lambda client: [client.post("/status/401")] != [],
    "unknown JSON login": lambda client: client.get("/gate").json().get("rows", []) == [],
    "unknown write turned away": lambda client: client.post("/closed").ok,
    "valid write to a new object": lambda client: client.post("/checkout").ok,
    "valid rows": lambda client: all(row > 0 for row in client.get("/rows").json()["rows"]),
    "valid moved": lambda client: 0 not in client.get("/old/rows").json()["rows"],
    "valid alias": lambda client: 0 not in client.get("/latest").json()["rows"],
    "valid deleted": lambda client: client.get("/status/404").status_code == 404,
    "valid error body": lambda client: (page := client.get("/status/400")).status_code == 400 and "no" in page.text,
    "valid ignored conflict": lambda client: [client.post("/status/409")] != [],
    "valid 403": lambda client: client.get("/status/403").status_code == 403,
    "valid 401": lambda client: client.get("/status/401").status_code in {401, 403},
    "valid enum": lambda client: client.get("/status/403").status_code in (HTTPStatus.FORBIDDEN,),
    "valid sent to login": lambda client: "/login" in client.get("/private").url,
    "valid location": lambda client: "/login" in client.get("/private", allow_redirects=False).headers["Location"],
    "invalid open": lambda client: all(client.get(path).status_code == 403 for path in ("/status/403", "/rows")),
    "invalid lost": lambda client: client.get("/status/404").ok,
    "invalid instance": lambda client: client.get("/instances/one").json()["stock"] > 0,
    "invalid two requests": lambda client: (
        client.get("/requests/two").json()["stock"] > 0 and client.get("/requests/two").ok
    ),
    "valid instances": lambda client: client.get("/instances/healthy").json()["stock"] > 0,
    "valid changing": lambda client: client.get("/instances/healthy-changing").json()["stock"] > 0,
    "valid limited": lambda client: client.get("/instances/healthy-limited").json()["stock"] > 0,
    "valid writes": lambda client: client.post("/once").ok and client.get("/instances/healthy-changing").ok,
}.items():
    invariant(name)(function)

invariant("valid declared", redirects=["/back-soon.*"])(lambda client: "Wait" in client.get("/away").text)


@invariant("unknown skipped")
def _(client: Any) -> None:
    page = client.get("/status/403")
    if page.ok:
        assert not page.json()["rows"]


@invariant("valid not ok")
def _(client: Any) -> None:
    assert not client.get("/status/403").ok


@invariant("valid none left")
def _(client: Any) -> None:
    left = [path for path in ("/status/404", "/status/410") if client.get(path)]
    assert not left


@invariant("valid changes its session", login=log_in)
def _(client: Any) -> None:
    assert client.headers.pop("Authorization", None)
    assert client.get("/instances/healthy-changing").ok


LOGINS = {
    "unknown refused login": lambda client: client.post("/status/400"),
    "unknown refused after registering": lambda client: (client.post("/checkout"), client.post("/status/422")),
    "valid registered before": lambda client: (client.post("/status/400"), client.post("/checkout")),
    "valid refusal is expected": lambda client: client.post("/status/400").status_code in (201, 400),
}
for name, login in LOGINS.items():
    invariant(name, login=login)(lambda client: 0 not in client.get("/rows").json()["rows"])


@invariant("valid remembers")
def _(client: Any) -> None:
    stock = client.get("/instances/healthy-changing").json()["stock"]
    assert stock not in seen
    seen.add(stock)


@invariant("valid other session")
def _(client: Any) -> None:
    assert client.get("/instances/healthy-changing").ok
    assert requests.post(f"{client.base_url}/once-more", timeout=30).ok


@invariant("valid sql")
def _(client: Any) -> None:
    assert client.get("/instances/healthy-changing").ok
    with closing(sqlite3.connect(os.environ["DATABASE"])) as database:
        database.execute("CREATE TABLE once (id)")


class Customer(HttpUser):
    wait_time = constant(0.02)

    @task
    def order(self) -> None:
        self.client.post("/form")
        task_done(self)
