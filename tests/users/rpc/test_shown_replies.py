"""Every RPC user shows a reply as the server sent it, without its secrets."""

import json
import threading
from contextlib import contextmanager, suppress

import msgpack
import pytest
from locust import constant
from websockets.exceptions import ConnectionClosed
from websockets.sync.server import serve

from swarmproof import (
    GraphQLWebSocketUser,
    JsonRpcUser,
    MsgpackRpcUser,
    SocketIOUser,
    WebSocketRpcUser,
    WebSocketToolsUser,
)
from swarmproof.load.script.exchanges import RawExchange
from swarmproof.records.examples.exchange import Exchange
from swarmproof.report.failures import with_replies
from tests.load.in_process import in_process

#: The server writes it with escapes.
PASSWORD = 'tülip"/Summer'
PARAMS = {"password": PASSWORD}
RESULT = {"seats": 0, "said": PASSWORD, "token": "k8Zq3vXw71LmPd92"}
ERROR = {"code": 7, "message": "no", "data": RESULT}


def json_rpc(text, is_error):
    outcome = {"error": ERROR} if is_error else {"result": RESULT}
    return json.dumps({"jsonrpc": "2.0", "id": json.loads(text)["id"], **outcome})


def reference_rpc(text, is_error):
    outcome = {"result": None, "error": ERROR} if is_error else {"result": RESULT, "error": None}
    return json.dumps({"id": json.loads(text)["id"], **outcome})


def msgpack_rpc(data, is_error):
    return msgpack.packb([1, msgpack.unpackb(data)[1], *([ERROR, None] if is_error else [None, RESULT])])


def socket_io(text, is_error):
    if text.startswith("40"):
        return '40{"sid":"a"}'
    return f"43{text[2:].partition('[')[0]}{json.dumps([{'error': ERROR} if is_error else RESULT])}"


def graphql(text, is_error):
    if "id" not in (message := json.loads(text)):
        return '{"type":"connection_ack"}'
    payload = {"errors": [ERROR]} if is_error else {"data": RESULT}
    return json.dumps({"id": message["id"], "type": "next", "payload": payload})


def tools(text, is_error):
    if (message := json.loads(text))["op"] == "hello":
        return json.dumps({"op": "hello_ack", "ok": True, "session_id": message["session_id"]})
    error = {"code": "no_seat", "message": "no", "details": RESULT}
    outcome = {"error": error} if is_error else {"ok": True, "outputs": [RESULT]}
    return json.dumps({"op": "call_tool_res", "request_id": message["request_id"], **outcome})


PROTOCOLS = {
    JsonRpcUser: (json_rpc, lambda client: client.call("book", PARAMS, expect=1)),
    WebSocketRpcUser: (reference_rpc, lambda client: client.call("book", PARAMS, expect=1)),
    MsgpackRpcUser: (msgpack_rpc, lambda client: client.call("book", [PARAMS], expect=1)),
    SocketIOUser: (socket_io, lambda client: client.call("book", PARAMS, expect=1)),
    GraphQLWebSocketUser: (graphql, lambda client: client.call("{ book }", PARAMS, expect=1)),
    WebSocketToolsUser: (tools, lambda client: client.call_tool("book", PARAMS, expect=[1])),
}


@contextmanager
def serving(answer, is_error):
    """Yield the URL of a server, and the list of the messages that it has sent."""
    sent = []

    def handle(ws):
        with suppress(ConnectionClosed):
            if answer is socket_io:
                ws.send('0{"sid":"a","pingInterval":25000,"pingTimeout":20000}')
            for message in ws:
                sent.append(answer(message, is_error))
                ws.send(sent[-1])

    subprotocols = ["graphql-transport-ws"] if answer is graphql else None
    with serve(handle, "127.0.0.1", 0, compression=None, subprotocols=subprotocols) as server:
        threading.Thread(target=server.serve_forever, daemon=True).start()
        yield f"ws://127.0.0.1:{server.socket.getsockname()[1]}", sent


@pytest.mark.parametrize("is_error", [False, True])
@pytest.mark.parametrize("user_class", PROTOCOLS)
def test_a_reply_is_shown_as_it_arrived(user_class, is_error, tmp_path):
    answer, call = PROTOCOLS[user_class]
    (token_file := tmp_path / "token").write_text("a-token-for-the-tools")
    caller = type("Caller", (user_class,), {"wait_time": constant(0)})
    with serving(answer, is_error) as (url, sent), in_process(caller, url, token_file=str(token_file)) as (user, _):
        for _ in range(3):  # later calls take the fast paths
            call(user.client)
            raw = RawExchange("rpc", "book", exception=user.client.last_failure)
            exchange = raw.redacted(raw.credentials())
            text = sent[-1] if isinstance(sent[-1], str) else json.dumps(msgpack.unpackb(sent[-1]))
            assert exchange.reply == text.replace(json.dumps(PASSWORD), '"***"').replace(RESULT["token"], "***")
            assert not any(secret in exchange.content for secret in ("Summer", RESULT["token"]))


def test_replies_that_differ_only_in_their_ids_are_quoted_once_and_only_if_they_say_more():
    def replies(error):
        texts = (json.dumps({"jsonrpc": "2.0", "id": number, "error": error}) for number in (1, 2, 3))
        return [Exchange("jsonrpc book", reply=text, content=json.dumps(error)) for text in texts]

    assert with_replies("error 7: no", replies({"code": 7, "message": "no"})) == "error 7: no"
    detailed = replies({"code": 7, "message": "no", "data": "sold out"})
    assert with_replies("error 7: no", detailed) == f"error 7: no, reply: {detailed[0].reply}"
