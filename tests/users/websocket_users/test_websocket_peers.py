"""Our WebSocket users against servers made with the `websockets` library, each in a thread, over real sockets."""

import json
from typing import Any

import gevent
import pytest
from websockets.sync.server import ServerConnection

from swarmproof.users.websocket.echo import WebSocketEchoUser
from swarmproof.users.websocket.tools import WebSocketToolsUser
from swarmproof.users.websocket_rpc.user import WebSocketRpcUser
from tests.load.in_process import in_process
from tests.users.websocket_users.peers import answer_tool_calls, echo, serving

DEADLINE_S = 30.0


def echo_in_fragments(connection: ServerConnection) -> None:
    """Pings first, then each message in three pieces."""
    for message in connection:
        connection.ping(b"are you there?")
        third = len(message) // 3
        connection.send([message[:third], message[third : 2 * third], message[2 * third :]])


def answer_rpc(connection: ServerConnection) -> None:
    for message in connection:
        asked = json.loads(message)
        reply: dict[str, Any] = {"jsonrpc": "2.0", "id": asked["id"]}
        if asked["method"] == "add":
            reply["result"] = {"result": asked["params"]["a"] + asked["params"]["b"]}
        elif asked["method"] == "error_test":
            reply["error"] = {"code": -32603, "message": "Test error"}
        else:
            reply["result"] = asked["params"]
        connection.send(json.dumps(reply))


def test_echo_users_speak_with_it() -> None:
    for handler in (echo, echo_in_fragments):
        with serving(handler) as host, in_process(WebSocketEchoUser, host, payload_bytes=3000) as (user, told):
            for _ in range(20):
                assert user.client.text()
                assert user.client.binary()
            assert told.good == {"connect": 1, "echo text": 20, "echo binary": 20}
            assert not told.bad


def test_rpc_users_speak_with_it() -> None:
    with serving(answer_rpc) as host, in_process(WebSocketRpcUser, host, dialect="jsonrpc") as (user, told):
        assert user.client.echo({"message": "grüße"}) == {"message": "grüße"}
        assert user.client.add(2, 3) == 5
        assert user.client.error_test() == -32603
        assert told.good == {"connect": 1, "echo": 1, "add": 1, "error_test": 1}
        assert not told.bad


def test_tool_users_speak_with_it_and_reconnect() -> None:
    with serving(answer_tool_calls) as host, in_process(WebSocketToolsUser, host) as (user, told):
        assert user.client.echo("hello") == "hello"
        user.client.reconnect()
        assert user.client.stream(4, "part") == "4"
        assert user.client.ping()
        assert told.good == {"connect": 2, "echo": 1, "stream": 1, "ping": 1}
        assert not told.bad


def answer_rpc_and_speak(connection: ServerConnection) -> None:
    """Before every fifth reply the server says something of its own; once it asks."""
    for number, message in enumerate(connection, start=1):
        asked = json.loads(message)
        if "method" not in asked:  # the client refuses the server's request
            continue
        params = asked["params"]
        result = {"result": params["a"] + params["b"]} if asked["method"] == "add" else params
        if number % 5 == 0:
            own: dict[str, Any] = {"jsonrpc": "2.0", "method": "tick", "params": {"number": number}}
            connection.send(json.dumps(own if number > 5 else {**own, "id": "abc"}))
        connection.send(json.dumps({"jsonrpc": "2.0", "id": asked["id"], "result": result}))


class EchoAndAdd(WebSocketRpcUser):
    abstract = True
    engine_mix = {"echo": 1, "add": 1}  # noqa: RUF012


@pytest.mark.parametrize("options", [{}, {"engine": True}, {"engine": True, "depth": 4}], ids=str)
def test_what_an_rpc_server_says_by_itself_is_counted_and_nobodys_fault(options: dict[str, Any]) -> None:
    with serving(answer_rpc_and_speak) as host, in_process(EchoAndAdd, host, dialect="jsonrpc", **options) as both:
        user, told = both
        if options:
            life = gevent.spawn(user.run)
            with gevent.Timeout(DEADLINE_S):
                while told.good["push tick"] < 10:
                    gevent.sleep(0.005)
            life.kill()
        else:
            assert [user.client.add(number, 1) for number in range(50)] == list(range(1, 51))
        assert not told.bad
        assert not user.environment.stats.errors
    assert told.good["push tick"] >= 10


def know_nothing(connection: ServerConnection) -> None:
    for message in connection:
        error = {"code": -32601, "message": "Method not found"}
        connection.send(json.dumps({"jsonrpc": "2.0", "id": json.loads(message)["id"], "error": error}))


def test_a_method_that_the_server_does_not_have_is_named_so() -> None:
    with serving(know_nothing) as host, in_process(WebSocketRpcUser, host, dialect="jsonrpc") as (user, told):
        assert user.client.error_test() is None
        assert user.client.get_time() is None
        text = "rpc error -32601: the server has no such method"
        assert told.bad == {("error_test", "payload mismatch"): 1, ("get_time", text): 1}
