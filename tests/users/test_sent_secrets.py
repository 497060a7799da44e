"""Each client that is not HTTP gives its messages to the search for secrets."""

import json
from contextlib import closing
from urllib.parse import urlsplit

import gevent.socket
import pytest
import websocket

from swarmproof import FramedUser, GrpcUser, JsonRpcUser, MsgpackRpcUser, WebSocketMessagesUser
from swarmproof.core.redaction.sent.collector import SENT
from swarmproof.core.redaction.sent.digests import DigestTable
from swarmproof.load.locust_adapter.attempts.sockets import wrap_writes
from tests.load.in_process import in_process
from tests.users.grpc_user.conftest import sample, server, stubs  # noqa: F401
from tests.users.rpc.scripted_server import ScriptedServer

FIRST, SECOND, PLAIN = "zk9f41c07be2a65d38e90b1c7a4", "qp27d0c5e81b94f3a6", "5c1e9a7730bd42f8e6"


@pytest.fixture
def hidden():
    table = DigestTable()

    def search():
        list(SENT.search())
        return [value for value in (FIRST, SECOND, PLAIN) if table.find(value)]

    SENT.start(lambda digests, _: table.add(digests))
    yield search
    SENT.stop()


def message(params):
    return json.dumps({"jsonrpc": "2.0", "id": 1, "method": "echo", "params": params})


class Codec:
    def encode(self, _, payload):
        return message([str(payload).encode().hex()]).encode() + b"\n"

    def receive_data(self, _):
        return []


@pytest.mark.parametrize(
    ("base", "scheme", "send"),
    [
        (JsonRpcUser, "ws", lambda client, params: client.call("echo", params)),
        (JsonRpcUser, "tcp", lambda client, params: client.call("echo", params)),
        (MsgpackRpcUser, "tcp", lambda client, params: client.notify("echo", params)),
        (WebSocketMessagesUser, "ws", lambda client, params: client.send(message(params))),
        (FramedUser, "tcp", lambda client, params: client.send(params)),
    ],
)
def test_calls_and_messages(hidden, base, scheme, send):
    guest = type("Guest", (base,), {"abstract": True, "codec": Codec, "has_ids": False})
    with closing(ScriptedServer(scheme)) as peer, in_process(guest, peer.url) as (user, _):
        for secret in FIRST, SECOND:  # the second takes the fast path
            send(user.client, [{"token": secret, "order": PLAIN}])
    assert hidden() == [FIRST, SECOND]


def test_the_handshake_and_the_masked_frames_of_a_library(hidden):
    wrap_writes()
    with closing(ScriptedServer("ws")) as peer:
        sock = gevent.socket.create_connection(("127.0.0.1", urlsplit(peer.url).port))
        connection = websocket.create_connection(peer.url, cookie=f"sid={FIRST}", socket=sock)
        connection.send(message([{"token": SECOND, "order": PLAIN}]))
        connection.shutdown()
    assert hidden() == [FIRST, SECOND]


@pytest.mark.further
def test_grpc_fields_and_metadata(hidden, sample, server):  # noqa: F811
    with in_process(type("Guest", (GrpcUser,), {"abstract": True}), server.host) as (user, _):
        metadata = iter([("authorization", f"Bearer {SECOND}")])
        sample.Stub(user.channel).Echo(sample.Wish(key=FIRST, details=PLAIN), metadata=metadata)
    assert hidden() == [FIRST, SECOND]
