"""Which certificates FastHttpUser and the clients beside it accept. The servers' logs say what reached them."""

import socket
import ssl
from contextlib import contextmanager, suppress

import gevent
import gevent.socket
import locust
import pytest
from geventhttpclient.client import HTTPClientPool
from locust.env import Environment

from swarmproof.client.connections.trust import Trust
from swarmproof.users.http import FastHttpUser
from swarmproof.workloads.ledger.readers.read_client import ReadClient, ReadError
from swarmproof.workloads.resources.logins import Login
from swarmproof.workloads.setups.client import SetupClient
from tests.load.in_process import in_process
from tests.support.certificates import make_certificates
from tests.support.real_runs import real_run
from tests.users.http.servers import pages

pytestmark = pytest.mark.filterwarnings("ignore::urllib3.exceptions.InsecureRequestWarning")


@pytest.fixture(scope="module")
def files(tmp_path_factory):
    return make_certificates(tmp_path_factory.mktemp("tls"), "DNS:shop.test")


@pytest.fixture
def server(files, monkeypatch):
    """It has a private CA's certificate for shop.test. All names that end with .test lead to it."""

    def resolving(look_up):
        return lambda host, *more, **named: look_up(
            "127.0.0.1" if str(host).endswith(".test") else host, *more, **named
        )

    for module in (socket, gevent.socket):
        monkeypatch.setattr(module, "getaddrinfo", resolving(module.getaddrinfo))
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(files.server_cert, files.server_key)
    with pages() as running:
        running.socket = context.wrap_socket(running.socket, server_side=True)
        running.at = lambda host: f"https://{host}:{running.server_port}"
        yield running


def paths_seen(server):
    return [path.partition("?")[0] for *_, path in server.seen]


def user_with(**attributes):
    return type("Visitor", (FastHttpUser,), {"abstract": True, **attributes})


@contextmanager
def client_of(kind, url, insecure=None, **options):
    """Yield a function that sends a GET, and returns its error's text."""
    attributes = {
        "HTTP/2": {"http2": True},
        "factory": {"ssl_context_factory": staticmethod(ssl._create_unverified_context)},
        "pool": {"client_pool": HTTPClientPool()},
        "pool with a factory": {"client_pool": HTTPClientPool(ssl_context_factory=ssl._create_unverified_context)},
    }.get(kind, {})
    with in_process(user_with(insecure=insecure, **attributes), url, **options) as (user, _):
        if kind not in ("reader", "reader with host=", "setup"):
            yield lambda path: str(user.client.get(path).error or "")
            return
        environment, host = user.environment, url if "host=" in kind else None
        with SetupClient(environment, None, None) if kind == "setup" else ReadClient(environment, host) as client:

            def get(path):
                try:
                    client.get(path)
                except ReadError as error:
                    return str(error)
                return ""

            yield get


KINDS = ["user", "HTTP/2", "factory", "pool", "pool with a factory", "reader", "reader with host=", "setup"]
#: The host, `insecure`, the CA, and whether the request is sent.
CASES = [
    ("shop.test", None, "", False),
    ("shop.test", None, "ca", True),
    ("shop.test", None, "other_ca", False),
    ("127.0.0.1.test", None, "", False),
    ("other.test", None, "ca", False),
    ("other.test", True, "", True),
    ("127.0.0.1", None, "", True),
    ("localhost", None, "", True),
    ("localhost", False, "", False),
    ("localhost", None, "ca", False),
]


@pytest.mark.further(keep=2)
@pytest.mark.parametrize("kind", KINDS)
def test_only_loopback_is_exempt_by_default(kind, server, files):
    for host, insecure, ca, is_sent in CASES:
        server.seen.clear()
        with client_of(kind, server.at(host), insecure, tls_ca=ca and str(getattr(files, ca))) as get:
            error = get("/")
        assert paths_seen(server) == ["/"] * is_sent, (host, insecure, ca, error)
        assert ("--tls-ca" in error and "insecure = True" in error) is not is_sent


@pytest.mark.further(keep=2)
@pytest.mark.parametrize("kind", KINDS)
def test_each_host_is_decided_for_itself(kind, server):
    here, there = server.at("127.0.0.1"), server.at("shop.test")
    with client_of(kind, here) as get:
        assert "--tls-ca" in get(f"{there}/secret")
        assert "--tls-ca" in get(f"/redirect?to={there}/secret")
        assert not get(f"/redirect?to={server.at('localhost')}/local")
    assert paths_seen(server) == ["/redirect", "/redirect", "/local"]


def test_connections_that_share_a_factorys_context_keep_their_own_settings(server):
    with client_of("factory", server.at("127.0.0.1")) as get:
        jobs = [gevent.spawn(get, url) for url in (f"{server.at('shop.test')}/secret", "/local") * 3]
        gevent.joinall(jobs, raise_error=True)
    assert paths_seen(server) == ["/local"] * 3


def test_classes_that_share_a_pool_keep_their_own_settings(server):
    pool = HTTPClientPool()
    for insecure, status in ((True, 200), (None, 0)):
        with in_process(user_with(client_pool=pool, insecure=insecure), server.at("shop.test")) as (user, _):
            assert user.client.get("/").status_code == status


@pytest.mark.parametrize(("proxy", "verifies"), [(None, False), ("::1", False), ("proxy.test", True)])
def test_loopback_behind_another_machines_proxy_is_verified(proxy, verifies):
    assert Trust().verifies("localhost", proxy) is verifies


@pytest.mark.parametrize("has_ca", [False, True])
def test_a_resources_own_requests_verify_as_its_user_does(server, files, has_ca):
    login = Login(server.at("shop.test"), (), (), Trust(None, str(files.ca) * has_ca), None)
    with login.api().session as session, suppress(OSError):
        session.get(server.at("shop.test"))
    assert len(server.seen) == has_ca


def test_locusts_class_and_its_reader_accept_any_certificate(server):
    stock = type("Stock", (locust.FastHttpUser,), {"host": server.at("shop.test")})
    environment = Environment(user_classes=[stock])
    user = stock(environment)
    with ReadClient(environment) as reader:
        assert (user.client.get("/").status_code, reader.get("/").status_code) == (200, 200)
    user.client.client.close()


SCRIPT = """
import gevent.socket, socket
from locust import task
from swarmproof import FastHttpUser

look_up = gevent.socket.getaddrinfo
socket.getaddrinfo = gevent.socket.getaddrinfo = lambda host, *more, **named: look_up("127.0.0.1", *more, **named)

class Visitor(FastHttpUser):
    engine_mix = {"/": 1}

    @task
    def visit(self):
        self.client.get("/")
"""


@pytest.mark.extended
@pytest.mark.parametrize("way", [[], ["--engine"]])
@pytest.mark.parametrize("has_ca", [False, True])
def test_a_run_loads_only_a_server_that_it_trusts(tmp_path, server, files, way, has_ca):
    (tmp_path / "visitor.py").write_text(SCRIPT)
    options = [*way, *(["--tls-ca", str(files.ca)] if has_ca else [])]
    end = {"until": lambda: len(server.seen) > 20} if has_ca else {}
    result = real_run(
        tmp_path,
        "visitor.py",
        "-H",
        server.at("shop.test"),
        *options,
        *([] if has_ca else ["-t", "3s"]),
        users=2,
        **end,
    )
    assert (result.returncode == 0, bool(server.seen)) == (has_ca, has_ca)
    assert ("insecure = True" in result.console) is not has_ca
