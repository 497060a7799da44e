"""A POST avoids a connection that the server closes for being idle, and is never sent twice.

Idle times are simulated, and a close is placed exactly, so that nothing depends on a race.
"""

import select
import socket
import ssl
import time
from contextlib import contextmanager, suppress

import gevent
import gevent.monkey
import gevent.ssl
import pytest
from gevent.server import StreamServer
from locust import constant

from swarmproof.users.http import FastHttpUser
from swarmproof.users.http.fixed import FixedRequest
from swarmproof.users.http.transport.idle_limit import idle_limit_of
from tests.load.in_process import in_process
from tests.support.certificates import make_certificates
from tests.users.http.servers import ok

#: So long that no delay of this machine matters.
LIMIT_S = 1_000
TIMED_OUT = b"HTTP/1.1 408 Request Timeout\r\nConnection: close\r\nContent-Length: 0\r\n\r\n"


class Server(StreamServer):
    """`log` has the number of the connection and the path of each request that it has read."""

    def __init__(self, response, **tls):
        super().__init__(("127.0.0.1", 0), **tls)
        self.response, self.log, self.sockets = response, [], []

    def handle(self, sock, _):
        self.sockets.append(sock)
        number = len(self.sockets)
        with suppress(OSError, ValueError):
            while request := sock.recv(65_536):
                self.log.append((number, path := request.split()[1].decode()))
                if path == "/crash":
                    return
                sock.sendall(self.response)


class Scene:
    def __init__(self, server, user, heard):
        self.server, self.client, self.heard = server, user.client, heard

    def idle(self, seconds):
        """Make the user's latest response so much older."""
        (one,) = self.client._home._all
        one._heard_ns -= int(seconds * 1e9)
        one.call.return_ns -= int(seconds * 1e9)

    def close(self, last_words=b""):
        """The server closes. It has arrived, but the event loop has not run."""
        if last_words:
            self.server.sockets[-1].sendall(last_words)
        else:
            self.server.sockets[-1].shutdown(socket.SHUT_RDWR)
        self.await_arrival()

    def await_arrival(self):
        poller = gevent.monkey.get_original("select", "poll")()
        poller.register(self.client._home._all[0].sock, select.POLLIN)
        assert poller.poll(60_000)

    def connection_of_post(self, after_s):
        self.idle(after_s)
        assert self.client.post("/").status_code == 200
        return self.server.log[-1][0]


@contextmanager
def scene(response=ok(b"fine"), depth=1, **tls):  # noqa: B008
    idle_limit_of.cache_clear()
    server = Server(response, **tls)
    server.start()
    url = f"{'https' if tls else 'http'}://127.0.0.1:{server.server_port}"
    try:
        with in_process(FastHttpUser, url, depth=depth) as (user, heard):
            user.client.get("/")
            yield Scene(server, user, heard)
    finally:
        server.stop(0)
        gevent.sleep(0.01)  # a socket that is being watched sees the end


@pytest.mark.parametrize("depth", [1, 2])
@pytest.mark.parametrize("last_words", [b"", TIMED_OUT])
@pytest.mark.parametrize("method", ["GET", "POST"])
def test_a_close_that_has_arrived_costs_no_request(method, last_words, depth):
    with scene(depth=depth) as at:
        at.idle(LIMIT_S)
        at.close(last_words)
        assert at.client.request(method, "/next").status_code == 200
    assert (at.server.log, at.heard.bad) == ([(1, "/"), (2, "/next")], {})


def test_the_end_of_tls_is_a_close(tmp_path):
    """asyncio's servers wait for the client's answer to it before they close the socket."""
    files = make_certificates(tmp_path)
    context = gevent.ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(files.server_cert, files.server_key)
    with scene(ssl_context=context) as at:
        with suppress(ssl.SSLWantReadError):
            at.server.sockets[0]._sslobj.shutdown()
        at.await_arrival()
        assert at.client.post("/next").status_code == 200
    assert at.server.log == [(1, "/"), (2, "/next")]


@pytest.mark.parametrize("version", [b"1.1", b"1.0"])
def test_a_post_keeps_away_from_the_announced_limit(version):
    response = ok(b"fine", "Connection: keep-alive", f"Keep-Alive: max=100, timeout={LIMIT_S}")
    with scene(response.replace(b"1.1", version)) as at:
        assert [at.connection_of_post(share * LIMIT_S) for share in (0, 0.5, 0.99, 0.5, 1)] == [1, 1, 2, 2, 3]


@pytest.mark.parametrize("last_words", [b"", TIMED_OUT])
def test_a_post_keeps_away_from_the_limit_that_was_seen(last_words):
    with scene() as at:
        assert at.connection_of_post(LIMIT_S) == 1
        at.idle(LIMIT_S)
        at.close(last_words)
        assert [at.connection_of_post(share * LIMIT_S) for share in (0, 0.5, 0.99, 0.5, 1)] == [2, 2, 3, 3, 4]
        at.idle(LIMIT_S)
        at.client.get("/")  # it could be sent again
        assert at.server.log[-1] == (4, "/")
    assert not at.heard.bad


def test_a_restart_is_soon_known_to_be_no_limit():
    with scene() as at:
        at.close()
        assert [at.connection_of_post(after_s) for after_s in (0, LIMIT_S)] == [2, 3]
        limit, give_up_s = idle_limit_of("127.0.0.1", at.server.server_port), time.monotonic() + 60
        while limit.limit_ns is not None and time.monotonic() < give_up_s:
            gevent.sleep(0.005)
        assert [at.connection_of_post(LIMIT_S) for _ in range(3)] == [3, 3, 3]


@pytest.mark.parametrize("idle_s", [0, LIMIT_S])
def test_a_post_that_the_server_has_read_is_not_sent_again(idle_s):
    with scene() as at:
        at.idle(idle_s)
        assert at.client.post("/crash").status_code == 0
        assert at.connection_of_post(idle_s) == 2
    assert at.server.log == [(1, "/"), (1, "/crash"), (2, "/")]


class EngineScene(Scene):
    """The engine sends one request at its start, and further ones only when it is told to."""

    def idle(self, seconds):
        self.connection._heard_ns -= int(seconds * 1e9)

    @property
    def connection(self):
        return self.client.fixed.connection

    def await_arrival(self):
        poller = gevent.monkey.get_original("select", "poll")()
        poller.register(self.connection.sock, select.POLLIN)
        assert poller.poll(60_000)

    def await_responses(self, count):
        with gevent.Timeout(30):
            while len(self.server.log) < count or (self.connection.is_open and self.connection.in_flight):
                gevent.sleep(0.002)

    def connection_of_post(self, after_s):
        self.idle(after_s)
        count = len(self.server.log) + 1
        self.connection.go([(time.monotonic_ns(), None)])
        self.await_responses(count)
        return self.server.log[-1][0]


@contextmanager
def engine_scene(response=ok(b"fine"), method="POST"):  # noqa: B008
    class Visitor(FastHttpUser):
        engine_mix = {FixedRequest(method, "/"): 1}  # noqa: RUF012
        wait_time = constant(LIMIT_S)

    idle_limit_of.cache_clear()
    server = Server(response)
    server.start()
    try:
        with in_process(Visitor, f"http://127.0.0.1:{server.server_port}", engine=True) as (user, heard):
            running, at = gevent.spawn(user.run), EngineScene(server, user, heard)
            try:
                at.await_responses(1)
                yield at
            finally:
                running.kill()
    finally:
        server.stop(0)
        gevent.sleep(0.01)
    assert not heard.bad


@pytest.mark.parametrize(("method", "connections"), [("POST", [1, 2, 2, 3]), ("GET", [1, 1, 1, 1])])
def test_the_engine_keeps_a_post_away_from_the_announced_limit(method, connections):
    with engine_scene(ok(b"fine", f"Keep-Alive: timeout={LIMIT_S}"), method) as at:
        assert [at.connection_of_post(share * LIMIT_S) for share in (0.5, 0.99, 0.5, 1)] == connections


@pytest.mark.parametrize("last_words", [b"", TIMED_OUT])
def test_the_engine_learns_the_limit_from_a_close_that_costs_no_post(last_words):
    with engine_scene() as at:
        at.idle(LIMIT_S)
        at.close(last_words)
        assert [at.connection_of_post(share * LIMIT_S) for share in (0, 0.5, 0.99)] == [2, 2, 3]
