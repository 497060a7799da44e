"""A server that breaks HTTP, or its promises, gives failures with names; the bytes are kept, and memory stays flat."""

import resource
import socket
import threading
import time
from typing import Any

import gevent
import pytest

from swarmproof.load.tracking.recorder import recorder
from swarmproof.records.measurements import violations
from swarmproof.users.http import FastHttpUser
from swarmproof.users.http.messages.urls import NO_SCHEME
from tests.load.in_process import in_process
from tests.users.http.servers import Pages, Scripted, ok, pages

LOST = "connection closed by server"
BARE_LF = "malformed reply: the response headers end their lines with LF instead of CRLF"


@pytest.fixture
def kept(monkeypatch: pytest.MonkeyPatch) -> violations.ViolationLog:
    """The violations of this test."""
    log = violations.ViolationLog()
    monkeypatch.setattr(recorder, "violations", log)
    return log


@pytest.mark.parametrize(
    ("answer", "failure"),
    [
        (b"\x16\x03\x01\x02\x00", "malformed reply: not an HTTP response"),
        (b"HTTP/1.1 200 OK\nContent-Length: 2\n\nhi", BARE_LF),
        (b"HTTP/1.1 200 OK\r\nContent-Length: 2\r\n\nhi", BARE_LF),
        (b"SSH-2.0-OpenSSH_9.6\r\n", "malformed reply: not an HTTP response"),
        (
            b"HTTP/1.1 200 OK\r\nContent-Length: 5\r\nContent-Length: 7\r\n\r\nhello",
            "malformed reply: not an HTTP response",
        ),
        (
            b"HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\nnope\r\n",
            "malformed reply: its chunks cannot be read",
        ),
        (
            b"HTTP/1.1 200 OK\r\nContent-Encoding: gzip\r\nContent-Length: 5\r\n\r\nhello",
            "the body is not compressed as its Content-Encoding says",
        ),
    ],
)
def test_nonsense_has_a_name_and_its_bytes_are_kept(answer: bytes, failure: str, kept: Any) -> None:
    with Scripted(answer, ok(b"fine")) as server, in_process(FastHttpUser, server.url) as (user, heard):
        response = user.client.get("/")
        assert (response.status_code, response.content, str(response.error)) == (0, None, failure)
        assert user.client.get("/").text == "fine", "the next request has a connection of its own"
    assert heard.bad == {("/", failure): 1}
    if failure.startswith("malformed"):
        assert [(one.kind, one.operation, one.got) for one in kept.examples] == [(violations.SHAPE, "GET /", answer)]


def test_an_end_in_the_middle_of_a_body_is_no_response() -> None:
    half = b"HTTP/1.1 200 OK\r\nContent-Length: 10\r\n\r\nhello"
    with Scripted(half, then_close=True) as server, in_process(FastHttpUser, server.url) as (user, heard):
        user.client.get("/")
    assert heard.bad == {("/", "connection closed inside a reply"): 1}


def test_a_body_until_the_end_of_the_connection_is_whole() -> None:
    answer = b"HTTP/1.0 200 OK\r\n\r\nold school"
    with Scripted(answer, then_close=True) as server, in_process(FastHttpUser, server.url) as (user, heard):
        assert [user.client.get("/").text for _ in range(3)] == ["old school"] * 3
    assert not heard.bad


class _Endless:
    """Sends a body that never ends to whoever connects."""

    def __init__(self, head: bytes, piece: bytes) -> None:
        self._listener = socket.create_server(("127.0.0.1", 0))
        self.url = f"http://127.0.0.1:{self._listener.getsockname()[1]}"
        self.sent = 0
        self._head, self._piece = head, piece
        self._thread = threading.Thread(target=self._serve, daemon=True)

    def __enter__(self) -> _Endless:
        self._thread.start()
        return self

    def __exit__(self, *_: object) -> None:
        self._listener.close()
        self._thread.join(10)

    def _serve(self) -> None:
        peer, _ = self._listener.accept()
        peer.recv(65_536)
        try:
            peer.sendall(self._head)
            while True:
                peer.sendall(self._piece)
                self.sent += len(self._piece)
        except OSError:
            peer.close()


@pytest.mark.parametrize(
    ("head", "piece"),
    [
        (b"HTTP/1.1 200 OK\r\n\r\n", b"x" * 65_536),
        (b"HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n", b"10000\r\n" + b"x" * 65_536 + b"\r\n"),
        (b"HTTP/1.1 200 OK\r\n", b"X-More: " + b"x" * 4_000 + b"\r\n"),
    ],
)
def test_a_response_without_end_is_left_while_it_is_small(head: bytes, piece: bytes) -> None:
    class Modest(FastHttpUser):
        abstract = True
        max_body_bytes = 4_000_000

    before = resource.getrusage(resource.RUSAGE_SELF).ru_maxrss
    with _Endless(head, piece) as server, in_process(Modest, server.url) as (user, heard):
        text = str(user.client.get("/").error)
    assert "max_body_bytes" in text or text == "malformed reply: the response headers are too long"
    assert sum(heard.bad.values()) == 1
    assert resource.getrusage(resource.RUSAGE_SELF).ru_maxrss - before < 40_000


def test_a_stream_without_end_waits_for_its_reader() -> None:
    endless = _Endless(b"HTTP/1.1 200 OK\r\n\r\n", b"x" * 65_536)
    with endless as server, in_process(FastHttpUser, server.url) as (user, _):
        response = user.client.get("/", stream=True)
        assert len(response.stream.read(100)) == 100
        sent = -1
        while sent != server.sent:  # until the server is held up
            sent = server.sent
            gevent.sleep(0.05)
        assert sent < 50_000_000
        assert len(response.stream.read(1_000)) == 1_000
        response.stream.close()


def test_redirects_in_a_circle_end() -> None:
    with pages() as server, in_process(FastHttpUser, server.url) as (user, heard):
        user.client.get("/redirect?to=/redirect%3Fto%3D/x", name="two", max_redirects=2)
        circle = Scripted(b"HTTP/1.1 302 Found\r\nLocation: /\r\nContent-Length: 0\r\n\r\n")
        with circle:
            user.client.get(f"{circle.url}/", name="circle")
    assert heard.good == {"two": 1}
    assert heard.bad == {("circle", "redirected more than 30 times"): 1}


@pytest.mark.parametrize("url", ["example.org/x", "http://", "http://a:port/", "ftp://a/"])
def test_a_url_that_leads_nowhere_is_a_failure_and_nothing_is_sent(url: str) -> None:
    with pages() as server, in_process(FastHttpUser, server.url) as (user, heard):
        assert user.client.get(url).status_code == 0
        assert user.client.post(url, json=1).status_code == 0
    assert server.seen == []
    assert sum(heard.bad.values()) == 2
    assert all("URL" in text for _, text in heard.bad)


@pytest.mark.parametrize("url", ["example.org/x", "127.0.0.1:8080/x", "x", "ftp://a/"])
def test_a_url_without_a_scheme_is_told_what_it_needs(url: str) -> None:
    """Behind a host with a port and behind one without."""
    for host in ("http://127.0.0.1:1", "http://127.0.0.1"):
        with in_process(FastHttpUser, host) as (user, heard):
            user.client.get(url)
        assert heard.bad == {(url, NO_SCHEME): 1}


@pytest.mark.parametrize("method", ["", "GET /x", "GÉT"])
def test_a_method_that_is_none_is_a_failure_and_the_task_goes_on(method: str) -> None:
    with pages() as server, in_process(FastHttpUser, server.url) as (user, heard):
        with user.rest(method, "/post", json={"foo": 1}) as response:
            assert response.js is None
        assert user.client.request("purge", "/").status_code in (405, 501), "one that the server may not know is sent"
    assert heard.bad["/post", f"{method!r} is not a valid HTTP method"] == 1


def test_a_server_that_is_not_there_is_named_as_locust_does() -> None:
    with in_process(FastHttpUser, "http://127.0.0.1:1") as (user, heard):
        assert isinstance(user.client.get("/").error, ConnectionRefusedError)
    assert heard.bad == {("/", "connection refused: nothing listens at the host's port"): 1}


def test_a_refusal_before_the_body_was_sent_is_read() -> None:
    """The server answers the head, and closes while a large body is still coming."""
    refusal = b"HTTP/1.1 413 Payload Too Large\r\nContent-Length: 0\r\nConnection: close\r\n\r\n"
    with Scripted(refusal, then_close=True) as server, in_process(FastHttpUser, server.url) as (user, heard):
        assert user.client.post("/", data=b"x" * 30_000_000).status_code == 413
    assert sum(heard.bad.values()) == 1


def test_a_connection_that_was_left_while_it_idled_costs_no_request() -> None:
    """The server closes right after each response without saying so before."""
    with Scripted(ok(b"fine"), then_close=True) as server, in_process(FastHttpUser, server.url) as (user, heard):
        for _ in range(50):
            assert user.client.get("/").text == "fine"
            assert user.client.request("GET", "/", "again").text == "fine"
    assert not heard.bad


@pytest.mark.extended
def test_a_silent_server_is_given_up_and_a_slow_one_is_not() -> None:
    class Hasty(FastHttpUser):
        abstract = True
        network_timeout = 1.5

    class Slow(Pages):
        def answer(self) -> None:
            self.wfile.write(b"HTTP/1.1 200 OK\r\nContent-Length: 6\r\n\r\n")
            for _ in range(6):
                self.wfile.write(b"x")
                self.wfile.flush()
                time.sleep(0.35)

        do_GET = answer

    with pages(Slow) as server, in_process(Hasty, server.url) as (user, heard):
        assert user.client.get("/").text == "xxxxxx"
    with Scripted(b"") as server, in_process(Hasty, server.url) as (user, heard):
        user.client.get("/")
    assert heard.bad == {("/", "missing reply: nothing came within the timeout"): 1}


def test_a_response_to_another_request_is_found_by_its_id(kept: Any) -> None:
    """The server answers the first three truly, then sends back the id before the last."""
    ids: list[bytes] = []

    def echo(head: bytes) -> bytes:
        ids.append(next(line for line in head.split(b"\r\n") if line.startswith(b"X-Request-Id")))
        return ok(b"fine", (ids[-1] if len(ids) < 4 else ids[-2]).decode(), "Cache-Control: no-store")

    server = Scripted(b"")
    server.on_head = echo
    with server, in_process(FastHttpUser, server.url) as (user, heard):
        for _ in range(3):
            assert user.client.get("/").headers["x-request-id"] == ids[-1].decode().split()[1]
        user.client.get("/")
        for number in range(2):
            user.client.post("/", name=f"own {number}", headers={"X-Request-Id": f"mine-{number}"})
    assert heard.good == {"/": 3}
    assert heard.bad == {
        ("/", violations.DUPLICATE): 1,
        ("own 0", violations.DUPLICATE): 1,
        ("own 1", violations.CROSSED): 1,
    }
    assert [one.kind for one in kept.examples] == [violations.DUPLICATE, violations.DUPLICATE, violations.CROSSED]


def test_ids_that_a_server_makes_up_tell_nothing(kept: Any) -> None:
    answer = ok(b"fine", "X-Request-Id: 0123456789abcdef0123456789abcdef", "traceparent: 00-ab-cd-01")
    with Scripted(answer) as server, in_process(FastHttpUser, server.url) as (user, heard):
        user.client.get("/")
    assert (heard.good, kept.examples) == ({"/": 1}, [])
