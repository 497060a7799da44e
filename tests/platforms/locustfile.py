"""A user of each kind, for the servers of `servers.py`. With ENDLESS, only the run time ends the customers."""

import os
import subprocess
import sys
from pathlib import Path

from locust import HttpUser, constant, events, task

from swarmproof import EnvelopeUser, F00DUser, Feed, JsonRpcUser, Ledger, Load

orders = Ledger("orders", read=lambda client: client.get(os.environ["SHOP"]).json(), complete=True)
names = Feed("data/names.csv")


@events.init.add_listener
def start_helper(**_):
    """The run must also end what its script has started."""
    if "ENDLESS" in os.environ:
        subprocess.Popen([sys.executable, "-c", "import time; time.sleep(600)"])


class Customer(HttpUser):
    host = os.environ["SHOP"]
    wait_time = constant(0.05)
    if "ENDLESS" not in os.environ:
        load = Load(users=2, iterations=40)

    def on_start(self):
        (greeting,) = (file.read_text("utf-8") for file in Path("data").glob("*.txt"))
        print(greeting, names.next()["name"], "in process", os.getpid())

    @task
    def order(self):
        with orders.write() as ref:
            self.client.post("/orders", data=str(ref), name="注文")


class Sender(EnvelopeUser):
    host = os.environ["ENVELOPES"]
    load = Load(users=2, iterations=30)
    wait_time = constant(0.05)

    @task
    def echo(self):
        self.client.echo(b"\n\r\n\x1a" + self.random_payload())


class Lamp(F00DUser):
    host = os.environ["DEVICES"]
    load = Load(users=2, iterations=20)
    wait_time = constant(0.05)

    @task
    def switch(self):
        self.toggle()


class Caller(JsonRpcUser):
    host = os.environ["CALLS"]
    load = Load(rate="10 for 5s", users=10)

    @task
    def add(self):
        self.client.call("add", [1, 2], expect=3)
