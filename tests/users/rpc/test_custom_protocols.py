"""`FramedUser` and `WebSocketMessagesUser` follow the contract, also in scripts that were written before it."""

import contextlib
import json
import ssl

import pytest

from swarmproof import FramedUser, NotDone, Reply, WebSocketMessagesUser
from swarmproof.client.recording.failures import ConnectFailed
from swarmproof.load.tracking.recorder import recorder
from swarmproof.records.measurements.violations import DUPLICATE, NOTIFICATION
from tests.load.in_process import in_process
from tests.support.certificates import make_certificates
from tests.users.rpc.guests.custom_protocols import Codec, Framed, Messages, on_tcp, on_websocket
from tests.users.rpc.scripted_server import ScriptedServer


@on_tcp
def test_a_codec_returns_errors_refusals_and_pushes(server):
    with in_process(Framed, server.url) as (user, events):
        for code in (409, 500):
            assert user.client.request(["fail", code]) is None
            assert (user.client.last_failure.code, user.client.last_failure.is_refusal) == (code, code == 409)
        assert user.client.request(["ticks", 1], expect=True)
        assert next(user.client.pushes("tick")) == 0
    assert (events.bad.total(), recorder.violations.examples) == (2, [])


@on_tcp
def test_a_reply_without_an_id_among_replies_with_ids_is_a_push(server):
    checked = []

    class Older(FramedUser):
        codec = type("Older", (Codec,), {"read": lambda _, message: Reply(message.get("id"), message.get("result"))})

        def check(self, sent, received):
            checked.append(sent)

    with in_process(Older, server.url) as (user, _):
        assert [user.client.request(call) for call in (["echo", 7], ["ticks", 1])] == [7, True]
    assert (checked, recorder.violations.examples) == ([["echo", 7], None, ["ticks", 1]], [])


@on_tcp
@pytest.mark.parametrize("is_one_read", [True, False])
def test_such_a_push_before_the_first_reply_makes_that_no_duplicate(server, is_one_read):
    class Older(Codec):
        held = ()

        def read(self, message):
            return Reply(message.get("id"), message.get("result"))

        def receive_data(self, data):
            replies, self.held = [*self.held, *super().receive_data(data)], ()
            if replies[0].request_id is None and not is_one_read:
                replies, self.held = replies[:1], replies[1:]
            return replies

    with in_process(type("User", (FramedUser,), {"codec": Older, "check": lambda *_: True}), server.url) as (user, _):
        assert user.client.request(["ticks", 1]) is (True if is_one_read else None)
        first_id = user.client.connection.last_id
        assert user.client.request(["echo", 7]) == 7
        assert {example.kind for example in recorder.violations.examples} <= {NOTIFICATION}
        user.client.send(["raw", json.dumps({"id": first_id})])
        user.client.request(["echo", 8])
    assert recorder.violations.examples[-1].kind == DUPLICATE


def test_tls_verifies_the_server(tmp_path):
    ca, certificate, key, *_ = make_certificates(tmp_path)
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(certificate, key)
    with contextlib.closing(ScriptedServer("tls", context)) as server:
        with in_process(Framed, server.url, tls_ca=str(ca)) as (user, _):
            assert user.client.request(["private"], expect=[]) == []
        with in_process(Framed, server.url, connect_deadline=0.1) as (user, _):
            user.client.request(["private"])
            assert isinstance(user.client.last_failure, ConnectFailed)
    assert server.connections == [["login", "private"]]


def refuse(user, sent, received):
    if "error" in received:
        raise NotDone


@on_websocket
@pytest.mark.parametrize(
    ("check", "is_returned"),
    [
        (WebSocketMessagesUser.check, True),
        (lambda *_: "", True),
        (lambda _, sent, received: str(json.loads(received).get("error", "")), False),
        (lambda _, sent, received: json.loads(received)["result"] == 1, False),
        (refuse, False),
    ],
)
def test_a_json_rpc_error_is_a_failure_and_no_violation_with_any_check(server, check, is_returned):
    with in_process(type("Checking", (Messages,), {"check": check}), server.url) as (user, events):
        user.client.request(["echo", 1])
        assert bool(user.client.request(["fail", 500])) is is_returned
        assert user.client.last_failure.is_refusal is (check is refuse)
    assert (events.good["request"], events.bad.total(), recorder.violations.examples) == (1, 1, [])


@on_websocket
def test_a_request_that_tests_an_error_still_succeeds(server):
    with in_process(type("Testing", (Messages,), {"check": lambda *a: "error" in a[2]}), server.url) as (user, events):
        assert json.loads(user.client.request(["fail", 404], name="missing"))["error"]["code"] == 404
    assert (events.good["missing"], events.bad) == (1, {})


@on_websocket
def test_an_older_method_with_the_name_of_a_hook_is_left_alone(server):
    with in_process(type("Older", (Messages,), {"on_connect": lambda user, token: 1 / 0}), server.url) as (user, _):
        assert user.client.request(["echo", 1])
