"""A locustfile whose invariants read objects of libraries. Each name begins with the right verdict with workers."""

import io
import itertools
import json
import logging
import os
import random
import sqlite3
import threading
from email.message import Message
from os import environ
from pathlib import Path
from typing import Any
from xml.etree.ElementTree import Element, SubElement

import requests
import urllib3
from locust import HttpUser, constant, events, task

from swarmproof import invariant
from tests.workloads.invariants.load import task_done

memory, constants = sqlite3.connect(":memory:"), sqlite3.connect(":memory:")
for database in (memory, constants):
    database.execute("CREATE TABLE sold (id)")
cursor = memory.cursor()
text, tree, headers = io.StringIO(), Element("sold"), Message()
session, pool = requests.Session(), urllib3.PoolManager()
lock, dice, logger, path = threading.Lock(), random.Random(), logging.getLogger("shop"), Path(os.environ["DATABASE"])
on_disk: Any = None
ids, items, empty = itertools.count(), list[int](), dict[int, int]()
state, VERSION, versions = {"path": "/rows", "rows": 0}, {"Version": "0"}, itertools.count()


def with_id() -> dict[str, str]:
    return {"X-Request-Id": f"r-{next(ids)}"}


@events.init.add_listener
def connect(**_: Any) -> None:
    global on_disk
    on_disk = sqlite3.connect(os.environ["DATABASE"], isolation_level=None, timeout=30)
    on_disk.execute("CREATE TABLE IF NOT EXISTS sold (id)")


for name, function in {
    "unknown environ": lambda: os.environ.get("SOLD", "0") == "0",
    "unknown getenv": lambda: os.getenv("SOLD") is None,
    "unknown imported environ": lambda: "SOLD" not in environ,
    "unknown sqlite": lambda: not memory.execute("SELECT * FROM sold").fetchall(),
    "unknown cursor": lambda: not cursor.execute("SELECT * FROM sold").fetchall(),
    "unknown buffer": lambda: not text.getvalue(),
    "unknown native object": lambda: len(tree) == 0,
    "unknown python object": lambda: not headers.keys(),
    "valid request id": lambda client: client.get("/rows", headers=with_id()).ok,
    "invalid request id": lambda client: not client.get("/rows", headers=with_id()).json(),
    "unknown same counter": lambda: next(ids) < 5,
    "unknown constant header": lambda client: client.get("/rows", headers=VERSION).ok and next(versions) == 0,
    "unknown empty dict": lambda: not empty,
    "valid other key": lambda client: bool(client.get(state["path"]).json()["rows"]),
    "valid key of a class": lambda client: client.get(Customer.state["path"]).ok,
    "unknown key": lambda: state["rows"] == 0,
    "unknown all keys": lambda: state["path"] != "" and not all(state[key] for key in state),
    "unknown server's key": lambda client: not any(state[key] for key in client.get(state["path"]).json()),
    "unknown serialized": lambda: state["path"] != "" and ": 0" in json.dumps(state),
    "valid method": lambda client: bool(client.get("/rows").json().items()),
    "valid setting": lambda: os.environ["DATABASE"] == os.getenv("DATABASE", "") == os.environ.get("DATABASE", ""),
    "valid constants": lambda: not constants.execute("SELECT * FROM sold").fetchall(),
    "valid file": lambda: bool(on_disk.execute("SELECT * FROM sold").fetchall()),
    "valid clients": lambda client: bool(session and pool and client.get("/rows").ok),
    "valid tools": lambda: bool(lock and dice and logger and path),
}.items():
    invariant(name)(function)

invariant("valid declared", shares=["ids"])(lambda client: client.get("/rows", params={"id": next(ids)}).ok)


class Customer(HttpUser):
    state = state
    wait_time = constant(0.02)

    @task
    def order(self) -> None:
        self.client.post("/private", name="diverted")
        session.post(f"{self.host}/form")
        pool.request("GET", f"{self.host}/rows")
        self.client.post("/form", headers=with_id())
        items.append(next(versions))
        empty[1] = state["rows"] = 1
        with lock:
            logger.debug("%s %s", dice.gauss(), path.exists())
        os.environ["SOLD"] = "1"
        constants.execute("SELECT * FROM sold")
        for one in (memory, on_disk):
            one.execute("INSERT INTO sold VALUES (1)")
        text.write("sold")
        SubElement(tree, "one")
        headers["Sold"] = "1"
        task_done(self)
