"""The locustfile. Each user makes a fixed number of writes before and after the fault, so counts are exact."""

import contextlib
import http.client
import itertools
import json
import os
import socket
import sqlite3
import time
import urllib.request
import uuid
from collections.abc import Callable, Iterator
from typing import Any

import locust
import requests

import swarmproof
from swarmproof import Ledger, invariant
from tests.workloads.ledger.truth.cases import CASES, INVARIANTS, PAGE, chosen, rename

WRITES_BEFORE, WRITES_AFTER = 3, 9
LEDGERS: dict[str, Ledger] = {}


def reader_of(name: str) -> dict[str, Callable[..., Any]]:
    def get(client: Any, view: str = "all") -> Any:
        return client.get(rename(f"/{name}/{view}")).json()

    def pages(client: Any) -> Iterator[str]:
        for number in range(100):
            rows = get(client, f"page/{number}")
            yield from (row["ref"] for row in rows)
            if len(rows) < PAGE:
                return

    def swallow(client: Any) -> list[str]:
        try:
            return get(client, "refs")
        except Exception:
            return []

    def sql(_: Any) -> list[str]:
        with contextlib.closing(sqlite3.connect("rows.db")) as database:
            return [ref for (ref,) in database.execute("SELECT ref FROM rows WHERE name = ?", (name,))]

    def log_in(client: Any) -> None:
        client.headers["Authorization"] = client.post(rename("/login")).json()["token"]

    def exists(client: Any, key: str) -> bool:
        return client.get(rename(f"/{name}/ref/{key}")).status_code == 200

    paged = {"read": pages}
    newest = {"read": lambda client: get(client, "refs")[::-1][:PAGE]}
    listed = {"read": lambda client: get(client, "refs")}
    return {
        **dict.fromkeys(("list", "flaky", "cached"), listed),
        **dict.fromkeys(("pages", "page-twice"), paged),
        **dict.fromkeys(("newest-page", "crowded-page"), newest),
        "swallows": {"read": swallow},
        "exists": {"lookup": exists},
        "lenient": {"read": lambda client: get(client, "wrapped").get("refs", [])},
        "lenient-lookup": {"lookup": lambda client, key: len(get(client, f"wrapped/{key}").get("refs", []))},
        "login": {**listed, "login": log_in},
        "sql": {"read": sql},
        "set": {"read": lambda client: set(get(client, "refs"))},
        "ids": {"read": lambda client: [str(row["id"]) for row in get(client)]},
        "count": {"lookup": lambda client, key: len(get(client, f"ref/{key}"))},
        "by-id": {"lookup": lambda client, key: next((row["ref"] for row in get(client, f"id/{key}")), None)},
        "raises": {"read": lambda client: [row["reference"] for row in get(client)]},
        "wrong-field": {"read": lambda client: [row["id"] for row in get(client)]},
        "whole-rows": {"read": get},
        "empty": {"read": lambda client: []},
        "first-page": {"read": lambda client: get(client, "refs")[:PAGE]},
        "always-true": {"lookup": lambda client, key: client.get(rename(f"/{name}/all")).ok},
    }[CASES[name].reader]


def declare(names: tuple[str, ...]) -> None:
    for name, case in chosen(names).items():
        follows = LEDGERS[case.follows] if case.follows else None
        # If all is gone and no fault is recorded, the beacon of a user that was idle early may have emptied the table.
        harmless = [f"{method} {rename('/beacon')}" for method in ("POST", "PUT") if case.writer == "before-only"]
        options = {"within": case.within, "follows": follows, "refused": case.refused, "harmless": harmless}
        LEDGERS[name] = Ledger(name, **options, **reader_of(name))
    for name, (_, table) in INVARIANTS.items():
        if name in names:
            invariant(name)(rows_match_receipts(table))


def rows_match_receipts(table: str) -> Callable[[Any], None]:
    def check(client: Any) -> None:
        for totals in client.get(rename(f"/{table}/totals")).json():
            assert totals["rows"] == totals["receipts"], totals

    return check


class Customer(locust.User):
    abstract = True
    fixed_count = 1
    kind = ""
    client: Any

    @locust.task
    def shop(self) -> None:
        own = [name for name in LEDGERS if CASES[name].client == self.kind and not CASES[name].follows]
        own = [name for name in own if CASES[name].writer != "none"]
        for _, name in itertools.product(range(WRITES_BEFORE), own):
            self.order(name, False)
        self.report("before")
        while not self.state()["faulted"]:
            self.idle()
        for number, name in itertools.product(range(WRITES_AFTER), own):
            if CASES[name].writer != "before-only":
                self.order(name, number % 2 == 1)
            if (number, name) == (WRITES_AFTER // 2, own[0]):
                self.report("halfway")
        for number in range(2000):
            self.idle()
            if number == 5:  # enough successes to show that the clients recovered
                self.report("idle")

    def state(self) -> dict[str, Any]:
        with urllib.request.urlopen(f"{self.host}/state") as response:
            return json.load(response)

    def report(self, stage: str) -> None:
        with open("progress.jsonl", "a") as progress:
            progress.write(json.dumps({"stage": stage, "client": self.kind, "pid": os.getpid()}) + "\n")

    def idle(self) -> None:
        for method in ("GET", "POST", "PUT"):
            with contextlib.suppress(OSError):  # urllib raises for a 503
                self.send(method, rename("/beacon"))
        time.sleep(0.2)

    def send(self, method: str, path: str, body: Any = None) -> int:
        return self.client.request(method, path, json=body, name=rename("shop")).status_code

    def order(self, name: str, disturb: bool) -> None:
        writer, path = CASES[name].writer, rename(f"/{name}")
        unsent = writer == "closed-port" and disturb
        url = f"http://127.0.0.1:{self.state()['closed_port']}{path}" if unsent else path
        own_ref = [uuid.uuid4()] if writer == "uuid" else []
        with contextlib.suppress(OSError, http.client.HTTPException), LEDGERS[name].write(*own_ref) as ref:
            body = {"ref": ref, rename("disturb"): disturb}
            self.attempt(writer, url, body)
        if unsent:
            self.send("POST", path, body)  # only logged

    def attempt(self, writer: str, path: str, body: dict[str, Any]) -> None:
        if writer == "assign":
            response = self.client.post(path, json=body, name=rename("shop"))
            if response.status_code == 201:
                body["ref"].assign(response.json()["id"])
        elif writer in ("validate", "tolerate"):
            with self.client.post(path, json=body, name=rename("shop"), catch_response=True) as response:
                if "error" in response.json():
                    response.failure("not stored")
                elif writer == "tolerate":
                    response.success()
        elif writer == "impatient":
            self.client.post(
                path, json=body, name=rename("shop"), timeout=(60, 0.05 if body[rename("disturb")] else 60)
            )
        elif writer == "retry":
            with contextlib.suppress(OSError):
                if self.send("POST", path, body) == 201:
                    return
            self.send("POST", path, body)
        else:
            write = ("PUT" if writer == "put" else "POST", path, body)
            for request in {
                "form": [("GET", rename("/form")), write],
                "login": [("POST", rename("/login")), write],
                "beacon": [write, ("POST", rename("/beacon"))],
                "view": [write, ("GET", "/broken" if body[rename("disturb")] else rename("/form"))],
            }.get(writer, [write]):
                self.send(*request)


class Http(Customer, locust.HttpUser):
    kind = "http"


class LocustFast(Customer, locust.FastHttpUser):
    kind = "locust-fast"


class Fast(Customer, swarmproof.FastHttpUser):
    kind = "fast"


class Requests(Customer):
    kind = "requests"

    def send(self, method: str, path: str, body: Any = None) -> int:
        return requests.request(method, f"{self.host}{path}", json=body).status_code


class Urllib(Customer):
    kind = "urllib"

    def send(self, method: str, path: str, body: Any = None) -> int:
        request = urllib.request.Request(f"{self.host}{path}", body and json.dumps(body).encode(), method=method)
        with urllib.request.urlopen(request) as response:
            return response.status


class Socket(Customer):
    """Like a database driver: no events, and an exception for every failure."""

    kind = "socket"

    def send(self, method: str, path: str, body: Any = None) -> int:
        with socket.create_connection(("127.0.0.1", int(self.host.rpartition(":")[2]))) as connection:
            connection.sendall(json.dumps({"path": path, **body}).encode() + b"\n")
            if connection.recv(16) != b"stored\n":
                raise OSError("not confirmed")
        return 201

    def idle(self) -> None:
        time.sleep(0.2)
