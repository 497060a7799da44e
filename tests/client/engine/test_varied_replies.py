"""Replies that differ from the predicted bytes: correct ones stay on the fast path, and wrong ones are never counted.

A real engine, with the test as the server at the other end of a socket pair.
"""

import json
import random
import socket
import struct
import time
from argparse import Namespace
from collections.abc import Callable
from contextlib import closing
from typing import Any

import pytest
from locust.env import Environment

from swarmproof.client.connections.transport import Endpoint
from swarmproof.client.engine import stream
from swarmproof.client.engine.loop import Engine
from swarmproof.client.recording.statistics import Tally
from swarmproof.protocols.envelope import EnvelopeCodec, echo_writer
from swarmproof.protocols.f00d import PacketDecoder
from swarmproof.protocols.websocket import FIN_TEXT, WebSocketServer, unmasked_frame
from swarmproof.users.envelope.engine import EnvelopeEngineConnection
from swarmproof.users.envelope.user import EnvelopeClient
from swarmproof.users.f00d.engine import F00DEngineConnection
from swarmproof.users.f00d.user import F00DClient
from swarmproof.users.websocket_rpc.engine import WebSocketRpcEngineConnection
from swarmproof.users.websocket_rpc.user import WebSocketRpcClient
from tests.client.engine.descriptors import Served, bytes_to_read
from tests.client.engine.fake_engine import AtOnce

DEPTH = 3
METHODS = ("echo", "add", "get_time", "error_test")
ERROR = {"code": -32603, "message": "Test error"}
TOO_DEEP = json.loads("[" * 130 + "]" * 130)
ABSENT = object()
MAX_MESSAGE_BYTES = 2_000


class Peer(Served):
    """Subclasses define `read`, from received bytes to correct replies, and `frame`."""

    def __init__(self, client_class: Any, connection_class: Any, methods: Any = (), **options: Any) -> None:
        environment = Environment(parsed_options=Namespace(timeout=60.0, f00d_timeout=60.0, attempts=1, **options))
        user = Namespace(
            environment=environment, context=dict, wait_time=None, chosen_payload_bytes=64, device_id="lamp"
        )
        user.engine_mix = dict.fromkeys(methods, 1)
        client = client_class(user, Endpoint("127.0.0.1", 1, max_message_bytes=MAX_MESSAGE_BYTES))
        self.failures, self.strays, self.cancelled = [], [], 0
        self.random = random.Random(1)
        self._tallied = Tally(None, "", "", "", 0)
        recording = client.recording
        recording.tally, recording.failed, recording.cancelled = self._tally, self._failed, self._cancelled
        client.connection.on_stray = self._stray
        client.connection = self.connection = connection_class(Engine(), client, DEPTH, AtOnce())
        session = client._session()
        self.handshake(session)
        ours, self._server = socket.socketpair()
        ours.setblocking(False)
        self.connection.begin()
        self.connection._start(ours, None, session)

    def handshake(self, session: Any) -> None:
        pass

    def read(self, data: bytes) -> list[Any]:
        raise NotImplementedError

    def frame(self, text: bytes) -> bytes:
        raise NotImplementedError

    def replies(self) -> list[Any]:
        replies: list[Any] = []
        while len(replies) < DEPTH:
            self.await_(lambda: bytes_to_read(self._server))
            replies += self.read(self._server.recv(65_536))
        return replies

    def write(self, reply: Any) -> bytes:
        members = [member for member in reply.items() if member[1] is not ABSENT]
        members.append(("trace", "é" * self.random.choice([1, 5, 60])))
        self.random.shuffle(members)
        return self.frame(json.dumps(dict(members), indent=self.random.choice([None, 0])).encode())

    def answer_batches(self, count: int) -> None:
        for _ in range(count):
            self.answer(b"".join(map(self.write, self.replies())))


class Device(Peer):
    def __init__(self) -> None:
        self._decoder = PacketDecoder()
        super().__init__(F00DClient, F00DEngineConnection, ack="framed", f00d_connections="reuse")

    def read(self, data: bytes) -> list[Any]:
        return [{"opcode": "ack", "msg_id": packet.msg_id} for packet in self._decoder.receive_data(data)]

    def frame(self, text: bytes) -> bytes:
        return struct.pack(">HBI", 0xF00D, 1, len(text)) + text


class Rpc(Peer):
    def __init__(self, dialect: str = "call", methods: Any = METHODS, client_class: Any = WebSocketRpcClient) -> None:
        self._ws: Any = WebSocketServer()
        self._base = {"result": None, "error": None} if dialect == "call" else {"jsonrpc": "2.0"}
        super().__init__(client_class, WebSocketRpcEngineConnection, methods, dialect=dialect)

    def handshake(self, session: Any) -> None:
        self._ws.receive_data(session.opening())
        session.receive_data(b"".join(self._ws.data_to_send()))

    def read(self, data: bytes) -> list[Any]:
        return [self._reply(**json.loads(event.data)) for event in self._ws.receive_data(data)]

    def _reply(self, id: str, method: str, params: Any, **_: Any) -> Any:
        if method == "error_test":
            return {**self._base, "id": id, "error": ERROR}
        result = {"result": sum(params.values())} if method == "add" else params or {"timestamp": time.time()}
        return {**self._base, "id": id, "result": result}

    def frame(self, text: bytes) -> bytes:
        return unmasked_frame(FIN_TEXT, text)


class Msgpack(Peer):
    def __init__(self) -> None:
        self._codec = EnvelopeCodec("msgpack")
        super().__init__(EnvelopeClient, EnvelopeEngineConnection, codec="msgpack", exact_echo=True)

    def read(self, data: bytes) -> list[Any]:
        return [envelope._asdict() for envelope in self._codec.receive_data(data)]

    def write(self, reply: Any) -> bytes:
        return self._codec.encode(**reply)


every_peer = pytest.mark.parametrize(
    "make", [Device, Rpc, lambda: Rpc("jsonrpc"), lambda: Rpc("call", ["echo"]), Msgpack]
)


@pytest.fixture(params=["descriptor", "stream", "map"])
def path(request: pytest.FixtureRequest, monkeypatch: pytest.MonkeyPatch) -> Any:
    monkeypatch.setattr(stream, "BY_DESCRIPTOR", request.param == "descriptor")
    return request.param


def assert_rejected(peer: Peer, path: str, write_wrong: Callable[[Any], bytes]) -> None:
    with closing(peer):
        peer.answer_batches(3)
        *correct, last = peer.replies()
        assert (peer.connection.on_fast_path, peer.failures, peer.strays) == (path == "descriptor", [], [])
        if path == "map":
            peer.connection.move_to_pending()
        peer.answer(b"".join(map(peer.write, correct)) + write_wrong(last))
        assert peer.successes == 4 * DEPTH - 1
        assert peer.failures or peer.strays


@pytest.mark.further(keep=2)
@every_peer
def test_correct_replies_stay_on_the_fast_path(make: Any) -> None:
    with closing(make()) as peer:
        for _ in range(20):
            peer.answer_batches(1)
            assert peer.connection.on_fast_path
        assert (peer.successes, peer.failures, peer.strays) == (20 * DEPTH, [], [])


@pytest.mark.further(keep=4)
@every_peer
@pytest.mark.parametrize("seed", range(4))
def test_correct_replies_count_once_however_they_arrive(make: Any, seed: int) -> None:
    draw = random.Random(seed)
    with closing(make()) as peer:
        peer.answer_batches(2)
        for how in draw.sample(["singly", "cut", "reversed", "singly"], 4):
            pieces = [peer.write(reply) for reply in peer.replies()]
            if how == "cut":
                data = b"".join(pieces)
                cut = draw.randrange(1, len(data))
                pieces = [data[:cut], data[cut:]]
            for piece in reversed(pieces) if how == "reversed" else pieces:
                peer.answer(piece)
        assert (peer.successes, peer.failures, peer.strays) == (6 * DEPTH, [], [])


@every_peer
def test_a_duplicate_behind_a_correct_batch_is_reported(make: Any) -> None:
    with closing(make()) as peer:
        peer.answer_batches(3)
        replies = peer.replies()
        peer.answer(b"".join(map(peer.write, [*replies, replies[0]])))
        assert (peer.successes, len(peer.strays)) == (4 * DEPTH, 1)


@every_peer
def test_the_end_of_the_connection_is_no_reply(make: Any) -> None:
    with closing(make()) as peer:
        peer.answer_batches(3)
        peer.replies()
        peer.hang_up()
        peer.await_(lambda: not peer.connection.is_open)
        assert (peer.successes, len(peer.failures)) == (3 * DEPTH, DEPTH)


@pytest.mark.parametrize(
    "change", [{"opcode": "nack"}, {"device_id": "D"}, {"msg_id": "0" * 16}, {"msg_id": 7}, {"extra": TOO_DEEP}]
)
def test_wrong_acknowledgement(path: str, change: Any) -> None:
    peer = Device()
    assert_rejected(peer, path, lambda reply: peer.write(reply | change))


@pytest.mark.further(keep=8)
@pytest.mark.parametrize(("make", "place"), [*((Device, at) for at in (0, 2, 3, -1)), (Rpc, 0), (Rpc, -1)])
def test_corrupted_byte(path: str, make: Any, place: int) -> None:
    def corrupt(reply: Any) -> bytes:
        data = bytearray(peer.write(reply))
        data[place] ^= 0xC0
        return bytes(data)

    peer = make()
    assert_rejected(peer, path, corrupt)


@pytest.mark.further(keep=8)
@pytest.mark.parametrize("method", METHODS)
@pytest.mark.parametrize(
    ("dialect", "change"),
    [
        ("call", {"id": "0" * 16}),
        ("call", {"error": ABSENT}),
        ("call", {"error": {"code": 1, "message": ""}}),
        ("call", {"jsonrpc": "2.0"}),
        ("call", {"result": [1]}),
        ("call", {"extra": TOO_DEEP}),
        ("call", {"extra": "x" * MAX_MESSAGE_BYTES}),
        ("jsonrpc", {"jsonrpc": "1.0"}),
        ("jsonrpc", {"error": None}),
    ],
)
def test_wrong_rpc_member(path: str, method: str, dialect: str, change: Any) -> None:
    peer = Rpc(dialect, [method])
    assert_rejected(peer, path, lambda reply: peer.write(reply | change))


@pytest.mark.further(keep=6)
@pytest.mark.parametrize(
    ("method", "key", "alter"),
    [
        ("echo", "message", lambda text: text[:-1] + "!"),
        ("echo", "number", lambda number: number + 1),
        ("echo", "extra", str),
        ("add", "result", lambda number: number + 1),
        ("add", "result", float),
        ("get_time", "timestamp", lambda seconds: seconds * 1000),
    ],
)
def test_wrong_rpc_result(path: str, method: str, key: str, alter: Any) -> None:
    def altered(reply: Any) -> bytes:
        reply["result"][key] = alter(reply["result"].get(key))
        return peer.write(reply)

    peer = Rpc("call", [method])
    assert_rejected(peer, path, altered)


def test_a_check_of_a_subclass_sees_every_reply() -> None:
    class Picky(WebSocketRpcClient):
        def is_right(self, name: str, answer: Any, params: Any) -> bool:
            return "stale" not in answer.text and super().is_right(name, answer, params)

    peer = Rpc("call", ["echo"], Picky)
    assert_rejected(peer, "stream", lambda reply: peer.write(reply | {"stale": True}))


@pytest.mark.further(keep=5)
@pytest.mark.parametrize(
    "change", [{"version": 2}, {"msg_type": 1}, {"request_id": 2**40}, {"timestamp_ms": 2**40}, {"payload": bytes(64)}]
)
def test_wrong_msgpack_echo(path: str, change: Any) -> None:
    peer = Msgpack()
    assert_rejected(peer, path, lambda reply: peer.write(reply | change))


@pytest.mark.parametrize("size", [0, 1, 255, 256, 65_535, 65_536])
def test_msgpack_echoes_are_the_codecs_bytes(size: int) -> None:
    writer, codec, payload = echo_writer(size, "msgpack"), EnvelopeCodec("msgpack"), b"x" * size
    expected = codec.encode(2**32, payload, timestamp_ms=2**41)
    assert (writer.encode(2**32, 2**41, payload), writer.unit_bytes) == (expected, len(expected))
    assert writer.encode_many([2**32] * 2, 2**41, [payload] * 2) == expected * 2
    assert codec.receive_data(writer.encode(7, 8, payload)) == [(1, 0, 7, 8, payload)]


def test_lengths_are_summed_in_one_tally() -> None:
    with closing(Msgpack()) as peer:
        for length in range(100):
            request = peer.connection.next_request(0)
            request.length = length
            peer.connection.succeeded(request, 0)
        assert peer._tallied.lengths_sum == 4_950
        assert set(peer.connection._tallies) == {("echo", 0), ("echo", 64)}
