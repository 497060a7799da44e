"""A wrong reply of each protocol of the main job is recorded with its request and the expected value."""

import json
import time
from typing import Any

import pytest

from swarmproof import EnvelopeUser, F00DUser, WebSocketEchoUser, WebSocketRpcUser
from swarmproof.client.recording.failures import CheckFailed, OnlyOtherIds, ReplyTimeout
from swarmproof.load.tracking.recorder import recorder
from swarmproof.locustfiles.mixed import MixedWebSocketRpc
from swarmproof.locustfiles.websocket_rpc import WebSocketRpc
from swarmproof.records.measurements.violations import ACK, PAYLOAD, ViolationLog
from tests.load.in_process import in_process
from tests.users.dishonest.envelope_server import FLIP, EnvelopeServer
from tests.users.dishonest.f00d_device import OTHER_STATE, SILENT, Device, FramedDevice, StatusDevice, framed
from tests.users.dishonest.tcp import Peer
from tests.users.rpc.guests.websocket import answering
from tests.users.websocket_users.peers import serving

WRONG_ID = "0123456789abcdef"


@pytest.fixture(autouse=True)
def examples(monkeypatch):
    monkeypatch.setattr(recorder, "violations", log := ViolationLog())
    return log.examples


def answering_with(result=None, error=None):
    return answering(lambda call: [{"id": call["id"], "result": result, "error": error}])


@pytest.mark.parametrize(
    ("method", "arguments", "sent", "expected"),
    [
        ("add", (20, 22), {"a": 20, "b": 22}, {"result": 42}),
        ("echo", ({"n": 1},), {"n": 1}, {"n": 1}),
        ("get_time", (), {}, {"timestamp": pytest.approx(time.time(), abs=86_400)}),
        ("error_test", (), {}, {"code": -32603}),
    ],
)
def test_an_rpc_result(examples, method, arguments, sent, expected):
    with answering_with({"result": 43}) as host, in_process(WebSocketRpcUser, host) as (user, _):
        assert getattr(user.client, method)(*arguments) is None
    (wrong,) = examples
    assert (json.loads(wrong.sent), json.loads(wrong.expected)) == (sent, expected)
    assert json.loads(wrong.got)["result"] == {"result": 43}


def test_a_difference_beyond_the_example_is_in_the_detail(examples):
    params = {"message": "x" * 2000, "number": 5}
    with answering_with(params | {"number": 6}) as host, in_process(WebSocketRpcUser, host) as (user, _):
        user.client.echo(params)
    assert "number" in examples[0].detail


def test_a_credential_is_hidden_even_under_another_name(examples):
    with answering_with({"other": "hunter2-Zq81"}) as host, in_process(WebSocketRpcUser, host) as (user, _):
        user.client.echo({"password": "hunter2-Zq81", "n": 1})
    assert b'"n":1' in examples[0].sent
    assert "hunter2" not in repr(examples)


@pytest.mark.parametrize(
    ("user_class", "code", "message", "is_right"),
    [
        (MixedWebSocketRpc, -32603, "Test error", True),
        (MixedWebSocketRpc, -32603, "as requested", True),
        (MixedWebSocketRpc, -32603, "Invalid parameters", False),
        (MixedWebSocketRpc, -32601, "Method not found", False),
        (MixedWebSocketRpc, -32000, "Test error", False),
        (WebSocketRpcUser, -32601, "Method not found", False),
        (WebSocketRpc, -32601, "Method not found", True),
        (WebSocketRpc, -32602, "Invalid params", False),
    ],
)
def test_error_test_needs_its_own_error(examples, user_class, code, message, is_right):
    server = answering_with(error={"code": code, "message": message})
    with server as host, in_process(user_class, host, rpc_host=host) as (user, _):
        assert user.client.error_test() == (code if is_right else None)
    assert [wrong.kind for wrong in examples] == ([] if is_right else [PAYLOAD])


def test_an_envelope(examples):
    with (
        EnvelopeServer((FLIP,), every=1, quota=1) as server,
        in_process(EnvelopeUser, f"tcp://127.0.0.1:{server.port}") as (user, _),
    ):
        assert user.client.echo(b"some payload") is None
    assert examples[0].sent == examples[0].expected == b"some payload" != examples[0].got


def test_a_websocket_echo(examples):
    seen = []

    def cut(connection):
        for message in connection:
            seen.append(message)
            connection.send(message[:-1])

    with serving(cut) as host, in_process(WebSocketEchoUser, host) as (user, _):
        assert user.client.binary() is None
    assert (examples[0].sent, examples[0].expected, examples[0].got) == (seen[0], seen[0], seen[0][:-1])


def test_the_state_of_a_device(examples):
    with (
        StatusDevice((OTHER_STATE,), every=1, quota=1) as device,
        in_process(F00DUser, f"tcp://127.0.0.1:{device.port}", ack="framed") as (user, _),
    ):
        assert not user.toggle()
    sent, expected, got = (json.loads(data) for data in (examples[0].sent, examples[0].expected, examples[0].got))
    assert (sent["state"], expected, got["state"]) == (True, {"state": True}, False)


class WrongIdDevice(Device):
    """Acknowledges its first packet properly, and every other with a wrong id."""

    def __init__(self) -> None:
        super().__init__()
        self.packets: list[dict[str, Any]] = []

    def _acknowledge(self, peer: Peer, packet: dict[str, Any]) -> None:
        self.packets.append(packet)
        self.send(peer, framed({"opcode": "ack", "msg_id": WRONG_ID if self.packets[1:] else packet["msg_id"]}))


@pytest.mark.parametrize(("connections", "failure_class"), [("attempt", CheckFailed), ("reuse", OnlyOtherIds)])
def test_a_wrong_id_of_a_device_is_not_called_silence(examples, connections, failure_class):
    options = {"ack": "framed", "f00d_connections": connections, "attempts": 1, "f00d_timeout": 1.5}
    with WrongIdDevice() as device, in_process(F00DUser, f"tcp://127.0.0.1:{device.port}", **options) as (user, _):
        assert (user.client.toggle(True), user.client.toggle(True)) == (True, False)
        failure = user.client.last_failure
    assert (type(failure), failure.sent, failure.received["msg_id"]) == (failure_class, device.packets[1], WRONG_ID)
    (wrong,) = examples
    assert (wrong.kind, json.loads(wrong.got)["msg_id"]) == (ACK, WRONG_ID)
    assert device.packets[1]["msg_id"] in wrong.detail + wrong.expected.decode()


def test_a_silent_device_is():
    options = {"ack": "framed", "attempts": 1, "f00d_timeout": 0.05}
    with (
        FramedDevice((SILENT,), every=1, quota=1) as device,
        in_process(F00DUser, f"tcp://127.0.0.1:{device.port}", **options) as (user, _),
    ):
        assert not user.toggle()
        assert type(user.client.last_failure) is ReplyTimeout
