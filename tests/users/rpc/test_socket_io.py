"""SocketIOUser against the socket.io package."""

import pytest

from swarmproof import NotDone, SocketIOUser
from swarmproof.client.connections.connection import PING_TIMEOUT
from swarmproof.client.recording.failures import ConnectFailed, ConnectionLost, SessionRefused
from swarmproof.load.tracking.recorder import recorder
from swarmproof.protocols.errors import LocalProtocolError
from swarmproof.workloads.ledger.readers.read_client import ReadClient
from tests.load.in_process import in_process
from tests.users.rpc.seats import Service, SocketIOGuest, receive_until


@pytest.fixture(scope="module")
def service(tmp_path_factory):
    with Service("socket.io", tmp_path_factory.mktemp("seats")).running() as running:
        yield running


def guest(url, options=None, **attributes):
    return in_process(type("Guest", (SocketIOGuest,), attributes), url, **options or {})


@pytest.mark.parametrize(
    ("host", "url"),
    [
        ("https://shop", "wss://shop:443/socket.io/?EIO=4&transport=websocket"),
        ("http://shop:81/live?room=1", "ws://shop:81/live/?EIO=4&transport=websocket&room=1"),
        ("ws://shop/socket.io/?transport=websocket&EIO=4", "ws://shop:80/socket.io/?EIO=4&transport=websocket"),
    ],
)
def test_the_host_gets_the_path_and_parameters_of_engine_io(host, url):
    assert SocketIOUser._parse_target(host).url == url
    with pytest.raises(LocalProtocolError, match="EIO=3"):
        SocketIOUser._parse_target(url.replace("EIO=4", "EIO=3"))


def test_arguments_and_attachments_travel_both_ways(service):
    with guest(service.url, on_push=lambda self, name, payload: (payload, b"\xff")) as (user, events):
        assert user.client.call("echo") is None
        assert user.client.call("echo", "é", {"files": [b"\x00", b""]}) == ["é", {"files": [b"\x00", b""]}]
        assert user.client.emit("ask", b"why", namespace="/admin")
        assert next(user.client.pushes("/admin heard", timeout=10)) == [b"why", b"\xff"]
        pongs = service.calls()["pong ok"]
        receive_until(lambda: service.calls()["pong ok"] > pongs)
    assert not events.bad


def test_all_namespaces_are_joined_again_after_a_disconnect(service):
    with guest(service.url, namespace="/admin", namespaces=["/"]) as (user, events):
        for _ in range(2):
            assert sorted(user.client.pushes(timeout=0)) == ["/", "/admin"]
            assert [user.client.call("where", namespace=name) for name in (None, "/")] == ["/admin", "/"]
            user.client.call("kick")
            assert isinstance(user.client.last_failure, ConnectionLost)
            assert "/admin" in str(user.client.last_failure)
        with pytest.raises(ValueError, match="namespaces"):
            user.client.call("where", namespace="/other")
    assert (events.good["where"], events.good["/ where"]) == (2, 2)


@pytest.mark.parametrize(
    ("path", "attributes", "kind", "named"),
    [
        ("", {"auth": {"token": "wrong"}}, SessionRefused, "no entry"),
        ("", {"namespace": "/missing"}, SessionRefused, "Invalid namespace"),
        ("/admin", {}, ConnectFailed, "`namespace`"),
    ],
)
def test_a_refused_connection_is_named(service, path, attributes, kind, named):
    with guest(service.url + path, **attributes) as (user, events):
        user.client.connect_deadline_s = 0
        user.client.call("where")
    assert type(user.client.last_failure) is kind
    assert named in str(user.client.last_failure)
    assert not events.good


@pytest.mark.parametrize(
    ("answer", "code"),
    [({"error": "taken"}, "taken"), ({"error": "no", "code": 7}, 7), ({"error": {"code": 7}}, 7)],
)
def test_an_acknowledgement_with_the_error_key_is_an_error(service, answer, code):
    def check(self, sent, received):
        if sent[0] == "echo":
            raise NotDone

    with guest(service.url) as (user, events):
        assert user.client.call("echo", answer, expect=5) is None
        assert (user.client.last_failure.code, user.client.last_failure.is_refusal) == (code, False)
        user.client.call("echo", answer, allow_errors=[code])
        assert user.client.call("echo", {"error": None}) == {"error": None}
        user.error_key = None
        assert user.client.call("echo", answer) == answer
    assert (events.good["echo"], events.bad.total()) == (3, 1)
    with guest(service.url, check=check) as (user, _):
        user.client.call("echo", answer)
        assert user.client.last_failure.is_refusal
    assert not recorder.violations.examples


def test_attachments_count_towards_the_message_limit(service):
    with guest(service.url, {"max_message_bytes": 1000}) as (user, _):
        assert user.client.call("echo", *[bytes(600)] * 3) is None
        assert "--max-message-bytes" in str(user.client.last_failure)
    assert not recorder.violations.examples


def test_a_server_with_state_recovery_replays_what_was_missed(service):
    with guest(f"{service.url}/recovering", namespaces=()) as (user, _):
        user.client.call("cut")
        assert next(user.client.pushes("meanwhile", timeout=10)) == 1


def test_state_recovery_leaves_payloads_as_the_server_emitted_them(service):
    with guest(f"{service.url}/recovering", namespaces=(), volatile_events=["declared"]) as (user, _):
        for sent, event, payload in [
            (["say", {"ref": 1}], "said", {"ref": 1}),
            (["say"], "said", None),
            (["say", b"x", "goodbye"], "said", [b"x", "goodbye"]),
            (["whisper", "typing", "alice"], "typing", "alice"),
            (["whisper", "declared", "goodbye"], "declared", "goodbye"),
        ]:
            with user.client.pushes(event, timeout=10) as pushes:
                user.client.emit(*sent)
                assert next(pushes) == payload
        user.client.call("cut")
        assert next(user.client.pushes("meanwhile", timeout=10)) == 1


@pytest.mark.extended
def test_a_connection_lasts_as_long_as_the_pings(service):
    with guest(f"{service.url}/impatient", namespaces=()) as (user, events):
        user.client.listen(3)  # longer than the ping timeout
        assert not events.bad
        user.client.emit("stop pings")
        user.client.listen(20)
        assert user.client.call("where") == "/"
    assert (events.bad, events.good["connect"]) == ({("listen", PING_TIMEOUT): 1}, 2)


def test_a_reader_takes_an_http_host(service):
    with guest(f"{service.url}/elsewhere") as (user, _), ReadClient(user.environment, service.url) as reader:
        assert reader.call("where") == "/"
