"""Scripts and plans for booking_server.py, and its log."""

import json
import sys
from pathlib import Path

SERVER = Path(__file__).with_name("booking_server.py")
_POST = 'json.loads(client.post(f"/{method}", json=params).content or "null")'
_HEAD = """
import json
from locust import HttpUser, constant, events, task
from swarmproof import JsonRpcUser, Ledger, Load, setup

def send(client, method, **params):
    return CALL

bookings = Ledger("bookings", entries=lambda client: send(client, "list"))

def book(client, **marks):
    with bookings.write(value="new") as ref:
        send(client, "book", ref=ref, state="new", **marks)
    return ref

def messages(client):
    yield from client.get("/messages", stream=True).iter_lines(chunk_size=1)
"""
GUEST = """
class Guest(USER):
    @task
    def visit(self):
        book(self.client)
"""


def script(*parts, protocol="http"):
    call = "client.call(method, params)" if protocol == "rpc" else _POST
    user = "JsonRpcUser" if protocol == "rpc" else "HttpUser"
    return "".join([_HEAD, *parts]).replace("CALL", call).replace("USER", user)


def plan(folder, text, *habits, protocol="http", faults=()):
    (folder / "script.py").write_text(text)
    command = " ".join([sys.executable, str(SERVER), "{port}", protocol, *habits])
    host = f"{'ws' if protocol == 'rpc' else 'http'}://127.0.0.1:{{port}}"
    target = {"kind": "command", "name": "app", "command": command, "host": host}
    return {"target": [target], "load": {"locustfile": "script.py"}, "fault": list(faults)}


def logged(folder, method="book"):
    lines = (folder / "log").read_text().split("\n")[:-1] if (folder / "log").exists() else []
    return [entry for entry in map(json.loads, lines) if entry["method"] == method]
