"""Integers beyond 64 bits keep every digit. The servers use the standard library's JSON."""

import json
import uuid

import pytest
from locust import constant

from swarmproof import JsonRpcUser, WebSocketToolsUser
from swarmproof.client.connections.transport import Endpoint
from swarmproof.protocols.calls.graphql_ws import GraphQLCodec
from swarmproof.protocols.calls.json_rpc import JsonRpcCodec
from swarmproof.protocols.calls.msgpack_rpc import MsgpackRpcCodec
from swarmproof.protocols.calls.socket_io import SocketIOCodec
from swarmproof.protocols.json_text import MAX_DIGITS, TOO_MANY_DIGITS, allow_long_integers
from swarmproof.protocols.websocket import FIN_TEXT, unmasked_frame
from swarmproof.records.measurements.violations import PAYLOAD
from swarmproof.users.rpc.json_rpc_client import JsonRpcSession
from tests.load.in_process import in_process
from tests.users.rpc.guests.websocket import Guest, answering, violations

NUMBERS = [2**64, -(2**63) - 1, 10**20, 10**400 + 1, -(10**5000) - 1]


class Hurried(JsonRpcUser):
    wait_time = constant(0)


class Thinking(JsonRpcUser):
    wait_time = constant(1)


on_every_path = pytest.mark.parametrize(
    ("server", "user_class"),
    [("ws", Hurried), ("ws", Thinking), ("tcp", Hurried), ("ws", Guest)],
    indirect=["server"],
)


@on_every_path
def test_params_results_pushes_ids_and_codes_are_exact(server, user_class):
    with in_process(user_class, server.url, dialect="jsonrpc") as (user, _):
        client, key = user.client, uuid.uuid4()
        for number in NUMBERS:
            assert client.call("echo", [[number, key]]) == [number, str(key)]
            assert client.call("echo", [{"n": number}], expect={"n": number}) == {"n": number}
            push = json.dumps({"id": number, "method": "tick", "params": [number]})
            client.call("raw", [push, {"result": 1}])
            assert list(client.pushes("tick", timeout=0)) == [[number]]
            client.call("fail", [number])
            assert client.last_failure.code == server.answers[-1]["id"] == number
        assert violations() == []
        for number in NUMBERS:
            client.call("echo", [number + 1], expect=number)
        assert violations() == [PAYLOAD] * len(NUMBERS)


@on_every_path
def test_the_limit_on_digits_is_named_and_is_no_violation(server, user_class):
    with in_process(user_class, server.url, dialect="jsonrpc") as (user, _):
        user.client.call("raw", ['{"id": 1, "result": ' + "9" * (MAX_DIGITS + 1) + "}"])
        assert TOO_MANY_DIGITS in str(user.client.last_failure)
    assert violations() == []


def test_tool_arguments_and_outputs_are_exact():
    def replies(message):
        if message["op"] == "hello":
            return [{"op": "hello_ack", "ok": True, "session_id": "s"}]
        return [{"op": "call_tool_res", "request_id": message["request_id"], "outputs": [message["arguments"]]}]

    with answering(replies) as url, in_process(WebSocketToolsUser, url) as (user, _):
        for number in NUMBERS:
            assert user.client.call_tool("count", {"n": number}) == [{"n": number}]


def test_socket_io_and_graphql_are_exact():
    allow_long_integers()
    for number in NUMBERS:
        codec = SocketIOCodec(["/"], {}, {}, 1 << 20)
        assert codec.encode(1, ("add", [number], "/", True)) == b'421["add",%d]' % number
        assert codec.decode(b"431[%d]" % number, True).payload == number
        codec.decode(b'42%d["ask"]' % abs(number), True).respond(number)
        assert codec.outbox == [b"43%d[%d]" % (abs(number), number)]

        graphql = GraphQLCodec({"n": number})
        assert json.loads(graphql.outbox[0])["payload"] == {"n": number}
        reply = graphql.decode(b'{"type":"next","id":"1","payload":{"data":{"n":%d}}}' % (number + 1), True)
        assert reply.payload == {"n": number + 1}


def test_message_pack_names_its_range_and_stays_usable():
    codec = MsgpackRpcCodec()
    with pytest.raises(OverflowError, match="MessagePack"):
        codec.encode(1, ("add", [2**64], True))
    assert codec.encode(1, ("a", [2**64 - 1], True)).hex() == "940001a16191cf" + "ff" * 8


@pytest.mark.parametrize("number", [2**64 + 1, -(2**63) - 1])
def test_the_read_shortcut_keeps_the_shortest_long_integers_exact_at_any_position(number):
    session = JsonRpcSession(Endpoint("127.0.0.1", 1), JsonRpcCodec())
    session.is_plain = True
    for spaces in range(8):
        text = b'{"id":1,"result":%b%d}' % (b" " * spaces, number)
        assert session.read_single_reply(unmasked_frame(FIN_TEXT, text)) == (1, number)
