"""How HTTP users connect: TLS with a CA and a certificate of their own, proxies, shared pools, servers that close."""

import socket
import ssl
import subprocess
import threading
import warnings
from collections.abc import Iterator
from contextlib import suppress
from functools import partial
from typing import Any

import gevent
import locust
import pytest
from geventhttpclient.client import HTTPClientPool
from locust.env import Environment

from swarmproof.users.http import FastHttpUser
from swarmproof.workloads.ledger.readers.read_client import ReadClient, ReadError
from tests.load.in_process import in_process
from tests.users.dishonest.tcp import MisbehavingServer, Peer
from tests.users.http.servers import Pages, Scripted, ok, pages


@pytest.fixture(scope="module")
def certificate(tmp_path_factory: pytest.TempPathFactory) -> tuple[str, str]:
    """One for localhost, its own CA, and its key."""
    folder = tmp_path_factory.mktemp("tls")
    certificate, key = str(folder / "certificate.pem"), str(folder / "key.pem")
    command = ["openssl", "req", "-x509", "-newkey", "rsa:2048", "-nodes", "-days", "2", "-subj", "/CN=localhost"]
    command += ["-addext", "subjectAltName=DNS:localhost", "-keyout", key, "-out", certificate]
    subprocess.run(command, check=True, capture_output=True)
    return certificate, key


@pytest.fixture
def https(certificate: tuple[str, str]) -> Iterator[Any]:
    """A server that wants a certificate of its clients, if they have one."""
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(*certificate)
    context.verify_mode = ssl.CERT_OPTIONAL
    context.load_verify_locations(certificate[0])

    class Named(Pages):
        def answer(self) -> None:
            peer: Any = self.connection
            subject = peer.getpeercert()
            self.say(200, str(dict(pair[0] for pair in subject["subject"]) if subject else "nobody").encode())

        do_GET = answer

    with pages(Named) as server:
        server.socket = context.wrap_socket(server.socket, server_side=True)
        server.url = f"https://localhost:{server.server_port}"
        yield server


@pytest.mark.further
def test_any_certificate_will_do_on_loopback_unless_the_class_says_otherwise(https: Any) -> None:
    class Careful(FastHttpUser):
        abstract = True
        insecure = False

    with in_process(FastHttpUser, https.url) as (user, heard):
        assert [user.client.get("/").text for _ in range(3)] == ["nobody"] * 3
    assert not heard.bad
    with in_process(Careful, https.url) as (user, heard):
        assert user.client.get("/").status_code == 0
    advice = "use --tls-ca FILE, or set insecure = True"
    assert heard.bad == {("/", f"TLS certificate refused: self-signed certificate; {advice}"): 1}


@pytest.mark.further
@pytest.mark.parametrize("insecure", [True, False])
def test_a_reader_verifies_the_users_host_with_their_ca(https: Any, certificate: Any, insecure: bool) -> None:
    user_class = type("Visitor", (FastHttpUser,), {"abstract": True, "insecure": insecure})
    wrong_name = https.url.replace("localhost", "127.0.0.1")
    with in_process(user_class, https.url, tls_ca=certificate[0]) as (user, _), ReadClient(user.environment) as reader:
        assert reader.get("/").text == "nobody"
    with (
        in_process(user_class, wrong_name, tls_ca=certificate[0]) as (user, _),
        ReadClient(user.environment) as reader,
        pytest.raises(ReadError, match="SSLError"),
    ):
        reader.get("/")


@pytest.mark.further
def test_a_reader_that_verifies_nothing_warns_once(https: Any) -> None:
    with in_process(FastHttpUser, https.url) as (user, _), warnings.catch_warnings(record=True) as caught:
        warnings.simplefilter("always")
        with ReadClient(user.environment) as reader:
            assert [reader.get("/").text for _ in range(3)] == ["nobody"] * 3
    assert [one.category.__name__ for one in caught].count("InsecureRequestWarning") == 1


def test_a_ca_of_ones_own_is_an_option(https: Any, certificate: tuple[str, str]) -> None:
    with in_process(FastHttpUser, https.url, tls_ca=certificate[0]) as (user, _):
        assert user.client.get("/").text == "nobody"
    wrong_name = https.url.replace("localhost", "127.0.0.1")
    with in_process(FastHttpUser, wrong_name, tls_ca=certificate[0]) as (user, heard):
        user.client.get("/")
    ((_, text),) = heard.bad
    assert text.startswith("TLS certificate refused: IP address mismatch")


def test_a_client_certificate_comes_with_the_context(https: Any, certificate: tuple[str, str]) -> None:
    def context() -> ssl.SSLContext:
        made = ssl.create_default_context(cafile=certificate[0])
        made.load_cert_chain(*certificate)
        return made

    class Known(FastHttpUser):
        abstract = True
        ssl_context_factory = context

    with in_process(Known, https.url) as (user, _):
        assert user.client.get("/").text == "{'commonName': 'localhost'}"
    https.socket.context.verify_mode = ssl.CERT_REQUIRED
    with in_process(FastHttpUser, https.url) as (user, heard):
        user.client.get("/")
    assert heard.bad == {("/", "TLS failed: tlsv13 alert certificate required"): 1}


def with_certificate(certificate: tuple[str, str], cafile: str | None = None) -> ssl.SSLContext:
    made = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    made.load_verify_locations(cafile or certificate[0])
    made.load_cert_chain(*certificate)
    return made


def on_both(attributes: dict[str, Any], url: str) -> list[str | None]:
    """What the server says to Locust's class and to ours, with these class attributes; None after a failure."""
    stock = type("Stock", (locust.FastHttpUser,), {"host": url, **attributes})(Environment())
    with in_process(type("Ours", (FastHttpUser,), {"abstract": True, **attributes}), url) as (user, _):
        responses = [one.client.get("/") for one in (stock, user)]
        texts = [response.text if response.status_code == 200 else None for response in responses]
    stock.client.client.close()
    return texts


def factory_forms(certificate: tuple[str, str]) -> dict[str, dict[str, Any]]:
    make = partial(with_certificate, certificate)

    def required_cafile(self: Any, cafile: str) -> ssl.SSLContext:
        made = make()
        made.load_verify_locations(cafile)
        return made

    def set_on_instance(self: Any, environment: Environment) -> None:
        self.ssl_context_factory = lambda: make()  # noqa: PLW0108  # a plain function, which must stay unbound
        (FastHttpUser if isinstance(self, FastHttpUser) else locust.FastHttpUser).__init__(self, environment)

    forms = {
        "method": lambda self: with_certificate(self.files),
        "method with cafile": required_cafile,
        "method with keywords": lambda self, **_: with_certificate(self.files),
        "decorated method": lambda *arguments, **_: with_certificate(arguments[0].files),
        "static method": staticmethod(lambda: make()),  # noqa: PLW0108
        "static method with cafile": staticmethod(lambda cafile: required_cafile(None, cafile)),
        "class method": classmethod(lambda cls: with_certificate(cls.files)),
        "property": property(lambda self: lambda: with_certificate(self.files)),
        "callable object": type("Factory", (), {"__call__": lambda _: make()})(),
    }
    found = {name: {"ssl_context_factory": form, "files": certificate} for name, form in forms.items()}
    return found | {"instance": {"ssl_context_factory": lambda _: 1 / 0, "__init__": set_on_instance}}


@pytest.mark.further(keep=1)
@pytest.mark.parametrize("form", factory_forms(("", "")))
def test_each_form_of_context_factory_works_as_in_locust(form: str, https: Any, certificate: tuple[str, str]) -> None:
    https.socket.context.verify_mode = ssl.CERT_REQUIRED
    assert on_both(factory_forms(certificate)[form], https.url) == ["{'commonName': 'localhost'}"] * 2


@pytest.mark.further
def test_insecure_decides_what_a_factorys_context_verifies(https: Any, certificate: tuple[str, str]) -> None:
    verifying = {"ssl_context_factory": lambda _: with_certificate(certificate)}
    wrong_name = https.url.replace("localhost", "127.0.0.1")
    assert on_both(verifying, wrong_name) == ["{'commonName': 'localhost'}"] * 2
    assert on_both(verifying | {"insecure": False}, wrong_name) == [None, None]
    trusting = {"ssl_context_factory": lambda _: ssl._create_unverified_context()}
    assert on_both(trusting, https.url) == ["nobody"] * 2
    assert on_both(trusting | {"insecure": False}, https.url) == [None, None]


@pytest.mark.further
def test_a_factorys_context_gets_the_authorities_it_lacks(
    https: Any, certificate: tuple[str, str], monkeypatch: pytest.MonkeyPatch
) -> None:
    class Bare(FastHttpUser):
        abstract = True
        ssl_context_factory = staticmethod(lambda: ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT))

    def status(**options: str) -> int:
        with in_process(Bare, https.url, **options) as (user, _):
            return user.client.get("/").status_code

    assert (status(), status(tls_ca=certificate[0])) == (0, 200)
    monkeypatch.setenv("SSL_CERT_FILE", certificate[0])
    assert status() == 200


def test_a_pools_factory_may_take_cafile(https: Any, certificate: tuple[str, str]) -> None:
    pool = HTTPClientPool(ssl_context_factory=lambda cafile: with_certificate(certificate))
    assert on_both({"client_pool": pool}, https.url) == ["{'commonName': 'localhost'}"] * 2


class Proxy(MisbehavingServer):
    """Answers plain requests itself, with their first line; connects tunnels to `target`."""

    def __init__(self, target: int = 0) -> None:
        super().__init__()
        self.target = target
        self.first_lines: list[str] = []

    def on_data(self, peer: Peer) -> None:
        if b"\r\n\r\n" not in peer.received:
            return
        self.first_lines.append(bytes(peer.received).partition(b"\r\n")[0].decode())
        peer.received.clear()
        if self.first_lines[-1].startswith("CONNECT") and self.target:
            self.send(peer, b"HTTP/1.1 200 Connected\r\n\r\n")
        elif self.first_lines[-1].startswith("CONNECT"):
            self.send(peer, b"HTTP/1.1 403 Forbidden\r\nContent-Length: 0\r\n\r\n")
        else:
            self.send(peer, ok(b"by proxy"))


def test_a_proxy_gets_the_whole_url_and_is_asked_for_tunnels() -> None:
    with Proxy() as proxy:

        class Behind(FastHttpUser):
            abstract = True
            proxy_host = "127.0.0.1"
            proxy_port = proxy.port

        with in_process(Behind, "http://shop.test") as (user, heard):
            assert user.client.get("/a?b=1").text == "by proxy"
            user.client.get("https://shop.test/safe", name="tunnel")
    assert proxy.first_lines == ["GET http://shop.test/a?b=1 HTTP/1.1", "CONNECT shop.test:443 HTTP/1.1"]
    assert heard.bad == {("tunnel", "the proxy refuses to connect to the server: status 403"): 1}


def test_a_tunnel_leads_to_the_server(https: Any) -> None:
    """A proxy that forwards bytes, in threads."""
    listener = socket.create_server(("127.0.0.1", 0))

    def copy(source: socket.socket, sink: socket.socket) -> None:
        with suppress(OSError):
            while data := source.recv(65_536):
                sink.sendall(data)
        for sock in (source, sink):
            with suppress(OSError):
                sock.shutdown(socket.SHUT_RDWR)

    def serve() -> None:
        client, _ = listener.accept()
        asked = client.recv(65_536)
        assert asked.startswith(b"CONNECT localhost:")
        server = socket.create_connection(("127.0.0.1", https.server_port))
        client.sendall(b"HTTP/1.1 200 OK\r\n\r\n")
        with client, server:
            (upstream := threading.Thread(target=copy, args=(client, server), daemon=True)).start()
            copy(server, client)
            upstream.join(10)

    thread = threading.Thread(target=serve, daemon=True)
    thread.start()

    class Behind(FastHttpUser):
        abstract = True
        proxy_host = "127.0.0.1"
        proxy_port = listener.getsockname()[1]

    with in_process(Behind, https.url) as (user, _):
        assert user.client.get("/").text == "nobody"
    thread.join(10)
    listener.close()


def test_users_can_share_their_connections() -> None:
    shared = HTTPClientPool(concurrency=2)

    class Sharing(FastHttpUser):
        abstract = True
        client_pool = shared

    with pages() as server, in_process(Sharing, server.url) as (one, _), in_process(Sharing, server.url) as (other, _):
        jobs = [gevent.spawn(user.client.get, "/") for user in (one, other) * 6]
        gevent.joinall(jobs)
        assert all(job.value.status_code == 200 for job in jobs)
    assert len({address for address, *_ in server.seen}) <= 2


def test_a_pool_with_settings_that_nobody_knows_is_refused_by_name() -> None:
    class Sharing(FastHttpUser):
        abstract = True
        client_pool = HTTPClientPool(disable_ipv6=True)

    with (
        pytest.raises(AssertionError, match="a client_pool's disable_ipv6 is not supported"),
        in_process(Sharing, "http://127.0.0.1:1"),
    ):
        pass


def test_requests_behind_the_last_one_of_a_connection_go_on_another() -> None:
    """With `--depth` several are under way when the server says that it closes: it does nothing with the others."""
    last = ok(b"last", "Connection: close")

    class Closing(Scripted):
        def on_data(self, peer: Peer) -> None:
            while b"\r\n\r\n" in peer.received and not peer.closing:
                del peer.received[: peer.received.index(b"\r\n\r\n") + 4]
                peer.state["answered"] = answered = peer.state.get("answered", 0) + 1
                self.send(peer, last if answered == 3 else ok(b"fine"))
                if answered == 3:
                    self.close(peer)

    with Closing(b"") as server, in_process(FastHttpUser, server.url, depth=8) as (user, heard):
        jobs = [gevent.spawn(user.client.post, "/") for _ in range(40)]
        gevent.joinall(jobs)
        assert sum(job.value.text == "last" for job in jobs) >= 8
    assert heard.good == {"/": 40}
