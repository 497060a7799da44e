"""A URL for each user and connection, and the TLS parameters in it."""

import contextlib
import secrets
import ssl
import threading

import pytest
from websockets.sync.server import serve

from swarmproof import JsonRpcUser, WebSocketClientUser, WebSocketEchoUser
from swarmproof.client.recording.failures import CertificateRefused, ConnectFailed
from swarmproof.core.redaction import redact
from swarmproof.load.tracking.recorder import recorder
from swarmproof.protocols.host import BadHost
from swarmproof.protocols.host_forms import HostForm
from swarmproof.records.run.load_kinds import REFUSED_CERTIFICATE
from swarmproof.workloads.ledger.readers.read_client import ReadClient
from tests.load.in_process import in_process
from tests.support.certificates import make_certificates
from tests.users.rpc.guests.custom_protocols import Framed, on_tcp
from tests.users.rpc.scripted_server import ScriptedServer


@pytest.fixture(scope="module")
def certificates(tmp_path_factory):
    return make_certificates(tmp_path_factory.mktemp("tls"), "DNS:other.test")


@pytest.fixture
def context(certificates):
    context = ssl.create_default_context(ssl.Purpose.CLIENT_AUTH, cafile=certificates.ca)
    context.load_cert_chain(certificates.server_cert, certificates.server_key)
    return context


@contextlib.contextmanager
def path_server(context=None):
    """Yield the URL of a server whose result is the path of the handshake, and the list of those paths."""
    paths = []

    def answer(ws):
        paths.append(ws.request.path)
        for message in ws:
            ws.send(message.replace('"method":"path"', f'"result":"{ws.request.path}"'))

    with serve(answer, "127.0.0.1", 0, ssl=context) as server:
        threading.Thread(target=server.serve_forever, daemon=True).start()
        yield f"{'wss' if context else 'ws'}://127.0.0.1:{server.socket.getsockname()[1]}", paths


def test_each_connection_reads_the_host_and_hides_its_token():
    with path_server() as (url, _), in_process(JsonRpcUser, url) as (user, _):
        for token in (secrets.token_hex(), f"a+{secrets.token_hex()}"):
            user.host = f"{url}/live?token={token}"
            assert user.client.call("path") == f"/live?token={token}"
            assert token[2:] not in redact(f"who is {token}, or {token.replace('+', ' ')}")
            user.client.close()


@pytest.mark.parametrize("wrap", [property, lambda method: method])
def test_a_method_gives_each_connection_and_reader_its_url(wrap):
    numbers = iter(range(9))
    guest = type("Guest", (JsonRpcUser,), {"host": wrap(lambda self: f"{self.host}/?n={next(numbers)}")})
    with path_server() as (url, _), in_process(guest, url) as (user, _):
        for number in range(2):
            assert user.client.call("path") == f"/?n={number}"
            user.client.close()
        with ReadClient(user.environment, None) as reader:
            assert reader.call("path") == "/?n=2"


@on_tcp
def test_a_user_can_move_to_other_addresses_but_not_to_another_transport(server):
    with contextlib.closing(ScriptedServer("tcp")) as other, in_process(JsonRpcUser, server.url) as (user, _):
        for host in (other.url, *[f"{server.url},{other.url.removeprefix('tcp://')}"] * 2):
            user.host = host
            user.client.call("hang up")
        user.host, user.client.connect_deadline_s = server.url.replace("tcp", "ws"), 0
        user.client.call("echo", [1])
        assert isinstance(user.client.last_failure, ConnectFailed)
    assert (len(server.connections), len(other.connections)) == (1, 2)


@pytest.mark.parametrize(
    ("query", "is_accepted"),
    [
        ("", False),
        ("?tls_ca={ca}", False),
        ("?tls_ca={other_ca}&tls_check_hostname=false", False),
        ("?tls_ca={ca}&tls_check_hostname=false", True),
        ("/?verify=verify_none", True),
    ],
)
def test_a_certificate_is_verified_as_far_as_the_url_says(certificates, context, query, is_accepted):
    with contextlib.closing(ScriptedServer("tls", context)) as server:
        with in_process(Framed, server.url + query.format(**certificates._asdict())) as (user, _):
            user.client.connect_deadline_s = 0
            assert (user.client.request(["echo", 1], expect=1) == 1) is is_accepted
        assert isinstance(user.client.last_failure, CertificateRefused) is not is_accepted
    assert bool(recorder.evidence.seconds_observed(REFUSED_CERTIFICATE, "Framed")) is not is_accepted


def test_a_websocket_server_gets_the_client_certificate_and_the_other_parameters(certificates, context):
    context.verify_mode = ssl.CERT_REQUIRED
    with path_server(context) as (url, paths):
        host = f"{url}/a?key=%2F&{certificates.query}&tls_check_hostname=false&verify=no&ssl_session=x"
        with in_process(WebSocketEchoUser, host) as (user, _):
            assert user.client.text()
        with contextlib.closing(WebSocketClientUser(user.environment).client.connect(host, timeout=10)) as ws:
            ws.send("hello")
            assert ws.recv() == "hello"
    assert paths == ["/a?key=%2F&verify=no&ssl_session=x"] * 2


@pytest.mark.parametrize("host", ["ws://h?tls_verify=false", "wss://h?tls_verify=maybe", "tls://h:1?room=1"])
def test_a_parameter_that_is_not_understood_is_refused(host):
    with pytest.raises(BadHost):
        JsonRpcUser._parse_target(host)


def test_a_parameter_that_only_resembles_a_tls_setting_is_for_the_server(context):
    assert JsonRpcUser._parse_target("ws://h/?ssl_session=x").path == "/?ssl_session=x"
    with path_server(context) as (url, _), in_process(WebSocketEchoUser, f"{url}/?tls_verfy=false") as (user, _):
        user.client.connect_deadline_s = 0
        assert not user.client.text()
        assert isinstance(user.client.last_failure, CertificateRefused)


def test_a_host_that_moves_to_a_target_without_tls_loses_its_tls_parameters():
    moved = HostForm.parse("wss://shop/a?tls_verify=false&room=1").at(HostForm.parse("tcp://127.0.0.1:1"))
    assert str(moved) == "ws://127.0.0.1:1/a?room=1"
