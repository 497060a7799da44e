"""Users of the test server, one for each base class. The locustfile of a case makes one of them concrete."""

import http.client
import json
from typing import Any

import locust

import swarmproof
from swarmproof.load.process import always_record  # noqa: F401
from swarmproof.targets.stores.store import Node

ACCOUNTS = ("a", "b", "c", "d")
OPENING_BALANCE = 100_000


class Shopper(locust.User):
    """Two request names, and no history."""

    abstract = True
    wait_time = locust.constant(0.1)

    @locust.task
    def order(self) -> None:
        self.ask({"name": "order", "steps": [["append", "orders", 1]]})

    @locust.task
    def browse(self) -> None:
        self.ask({"name": "browse", "steps": [["r", "stock", None]]})

    def ask(self, request: dict[str, Any]) -> None:
        self.client.post("/", json=request, name=request["name"])


class StockHttp(Shopper, locust.HttpUser):
    abstract = True


class StockFastHttp(Shopper, locust.FastHttpUser):
    abstract = True


class FastHttp(Shopper, swarmproof.FastHttpUser):
    abstract = True


class Lines:
    def __init__(self) -> None:
        self._rest = b""

    def encode(self, request_id: int, payload: bytes) -> bytes:
        return json.dumps({"id": request_id, **json.loads(payload)}).encode() + b"\n"

    def receive_data(self, data: bytes) -> list[swarmproof.Reply]:
        *lines, self._rest = (self._rest + data).split(b"\n")
        return [swarmproof.Reply(json.loads(line)["id"], line) for line in lines]


class Framed(Shopper, swarmproof.FramedUser):
    abstract = True
    codec = Lines

    def check(self, sent: bytes, received: bytes) -> str:
        return "" if b"results" in received else "no results"

    def ask(self, request: dict[str, Any]) -> None:
        self.client.request(json.dumps(request).encode(), name=request["name"])


class WebSocket(Shopper, swarmproof.WebSocketMessagesUser):
    abstract = True

    def encode(self, request_id: int, message: Any) -> str:
        return json.dumps({"id": request_id, **message})

    def reply_to(self, received: Any) -> Any:
        return json.loads(received)["id"]

    def ask(self, request: dict[str, Any]) -> None:
        self.client.request(request, name=request["name"])


class Refused(Exception):
    pass


class Store(swarmproof.StoreUser):
    """Runs the product's own workloads. It has no `put`: a lost one that was overwritten could not be counted."""

    abstract = True
    wait_time = locust.constant(0.05)
    refusals = (Refused,)
    attempt_timeout_s = 5.0
    lease_s = 0.2

    def connect(self, node: Node) -> http.client.HTTPConnection:
        connection = http.client.HTTPConnection(node.host, node.port)
        connection.connect()
        return connection

    def _ask(self, name: str, *steps: Any) -> list[Any]:
        name = "" if self.reads_are_final else name
        self.connection.request("POST", "/", json.dumps({"name": name, "steps": steps}).encode())
        if not (body := self.connection.getresponse().read()):
            raise Refused
        return json.loads(body)["results"]

    def get(self, key: str) -> str | None:
        # The client library finds out whether a node is back by reading a register. No task of this class does.
        name = "" if "/r" in key else "get"
        return "".join(map(str, self._ask(name, ["r", key, None])[0])) or None

    def append(self, key: str, value: str) -> None:
        self._ask("append", ["append", key, value])

    def transaction(self, steps: Any) -> list[list[Any]]:
        shown = slice(None) if self.environment.parsed_options.workload == "list-append" else slice(-1, None)
        return [
            [verb, key, ("".join(found[shown]) or None) if verb == "r" else value]
            for (verb, key, value), found in zip(steps, self._ask("txn", *steps), strict=True)
        ]

    def transfer(self, source: str, target: str, amount: int) -> None:
        self._ask("transfer", ["append", source, -amount], ["append", target, amount])

    def balances(self) -> dict[str, int]:
        found = self._ask("read", *(["r", account, None] for account in ACCOUNTS))
        return {account: OPENING_BALANCE + sum(moved) for account, moved in zip(ACCOUNTS, found, strict=True)}

    def send(self, queue: str, message: str) -> None:
        self._ask("send", ["append", queue, message])

    def receive(self, queue: str) -> str | None:
        return self._ask("receive", ["take", queue, None])[0]

    def add(self, name: str, element: int) -> None:
        self._ask("add", ["append", name, element])

    def members(self, name: str) -> list[int]:
        return self._ask("read", ["r", name, None])[0]

    def increment(self, name: str, by: int) -> None:
        self.add(name, by)

    def count(self, name: str) -> int:
        return sum(self.members(name))

    def acquire(self, lock: str) -> int | None:
        return self._ask("acquire", ["acquire", lock, None])[0]

    def release(self, lock: str, token: int) -> None:
        self._ask("release", ["release", lock, token])

    def guarded_write(self, lock: str, token: int) -> bool:
        return self._ask("write", ["fence", lock, token])[0]
