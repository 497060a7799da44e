"""The scripts of these tests, and the log of their server."""

import json
from pathlib import Path
from typing import NamedTuple

from swarmproof.targets.runtime.sockets.loopback import accepts
from swarmproof.targets.runtime.sockets.ports import free_ports
from tests.support.processes import wait_until
from tests.support.real_runs import LOOPBACK, RealRun

SERVER = Path(__file__).with_name("server.py")
HEAD = """
import os, time
from locust import HttpUser, SequentialTaskSet, constant, task
from swarmproof import Feed, Load, group, setup

orders = Feed.queue("orders")

class Shopper(HttpUser):
    abstract = True

    def post(self, path, name):
        return self.client.post(path, name=name, headers={"X-Process": str(os.getpid())})

    def buy(self):
        if (reply := self.post("/orders", "buy")).ok:
            orders.put({"id": reply.json()["id"], "note": "gift".upper() * 2})

    def pack(self, ms=0):
        self.post(f"/orders/{orders.next()['id']}/pack?ms={ms}", "pack")
"""
CLEAN_UP = """
@setup
def tidy(client):
    yield
    for order in orders:
        client.post(f"/orders/{order['id']}/cancel")
"""


class Entry(NamedTuple):
    action: str
    order: str
    process: int
    status: int


def write_script(folder: Path, classes: str) -> str:
    (folder / "shop.py").write_text(HEAD + classes)
    return "shop.py"


def start_server(run: RealRun) -> str:
    (port,) = free_ports(1)
    run.python(str(SERVER), str(port), "orders.log")
    wait_until(lambda: accepts(LOOPBACK, port), "the server")
    return f"http://{LOOPBACK}:{port}"


def logged(folder: Path, *actions: str) -> list[Entry]:
    log = folder / "orders.log"
    lines = log.read_text().split("\n")[:-1] if log.exists() else []
    return [entry for entry in (Entry(*json.loads(line)) for line in lines) if entry.action in actions]
