"""A ticker server and its subscriber."""

import json
from collections.abc import Iterator
from typing import Any

import pytest
from websockets.sync.server import Server

from swarmproof import WebSocketMessagesUser
from tests.documents import ticker_server


class TickerUser(WebSocketMessagesUser):
    abstract = True

    def encode(self, request_id: int, message: Any) -> str:
        return json.dumps({"id": request_id, **message})

    def reply_to(self, received: str | bytes) -> Any:
        return json.loads(received).get("id")

    def check(self, sent: Any, received: str | bytes) -> str:
        if sent is None:
            return "" if "trade" in json.loads(received) or "subscribed" in json.loads(received) else "no trade"
        return "" if json.loads(received)["price"] == 42 else "another price"


class Subscriber(TickerUser):
    abstract = True
    subscriptions = ({"op": "subscribe", "channel": "trades"},)

    def name_of(self, received: str | bytes) -> str:
        return "trade" if "trade" in json.loads(received) else "subscribed"

    def sent_at(self, received: str | bytes) -> float | None:
        at: float | None = json.loads(received).get("at")
        return at


@pytest.fixture
def server() -> Iterator[Server]:
    server = ticker_server.start()
    yield server
    server.shutdown()


def host(server: Server) -> str:
    return f"ws://127.0.0.1:{server.socket.getsockname()[1]}"
