"""A script on `websocket-client` keeps its code, and its round trips are recorded."""

import json
from collections.abc import Iterator
from typing import Any

import pytest
import websocket
from locust.env import Environment
from websockets.sync.server import Server

from swarmproof import WebSocketClientUser
from swarmproof.load.tracking.recorder import recorder
from tests.documents import ticker_server
from tests.load.in_process import Told
from tests.supervisor.prometheus.servers import Reply, serving

PRICE = json.dumps({"id": 1, "op": "price"})


@pytest.fixture
def told() -> Told:
    return Told()


@pytest.fixture
def user(told: Told) -> Iterator[Any]:
    server: Server = ticker_server.start()
    recorder.latency.reset()
    environment = Environment(host=f"ws://127.0.0.1:{server.socket.getsockname()[1]}")
    environment.events.request.add_listener(told.hear)

    class Script(WebSocketClientUser):
        host = environment.host

    yield Script(environment)
    server.shutdown()


def test_each_round_trip_is_recorded_and_the_connection_is_the_librarys(user: Any, told: Told) -> None:
    recorder.evidence.unasked.clear()
    ws = user.client.connect(name="price", timeout=10)
    assert isinstance(ws, websocket.WebSocket)
    for _ in range(3):
        ws.send(PRICE)
        assert json.loads(ws.recv()) == {"id": 1, "price": 42}
    ws.name = "subscribe"
    ws.send(json.dumps({"id": 2, "op": "subscribe", "channel": "trades"}))
    for _ in range(1 + ticker_server.TRADES):
        ws.recv()
    ws.close()
    assert told.good == {"connect": 1, "price": 3, "subscribe": 1, "message": ticker_server.TRADES}
    assert not told.bad
    pushes = {name: by_second.total() for name, by_second in recorder.evidence.unasked.items()}
    assert pushes == {"websocket message": ticker_server.TRADES}


def test_the_environments_proxy_is_used_only_for_another_machine(user: Any, monkeypatch: pytest.MonkeyPatch) -> None:
    with serving(lambda _: Reply(b"")) as proxy:  # it refuses CONNECT
        monkeypatch.setenv("http_proxy", proxy)
        monkeypatch.setenv("no_proxy", "")
        user.client.connect(timeout=10).close()
        with pytest.raises(websocket.WebSocketProxyException):
            user.client.connect("ws://chat.invalid", timeout=10)
        with pytest.raises(websocket.WebSocketProxyException):
            user.client.connect(timeout=10, http_proxy_host="127.0.0.1", http_proxy_port=proxy.rpartition(":")[2])


@pytest.mark.extended
def test_failures_have_names_and_the_script_gets_the_librarys_exceptions(user: Any, told: Told) -> None:
    ws = user.client.connect(name="price", timeout=10)
    ws.send(json.dumps({"op": "leave"}))
    assert ws.recv() == "", "as the library does when the server closes"
    with pytest.raises(websocket.WebSocketConnectionClosedException):
        ws.recv()
    ws = user.client.connect(name="silence", timeout=10)
    ws.settimeout(0.05)
    ws.ping()
    with pytest.raises(websocket.WebSocketTimeoutException):
        ws.recv()
    with pytest.raises(ConnectionRefusedError):
        user.client.connect("ws://127.0.0.1:1")
    assert told.bad == {
        ("price", "websocket closed by server with code 1000"): 1,
        ("message", "missing reply: nothing came within the timeout"): 1,
        ("connect", "connection failed: Connection refused"): 1,
    }
