"""The times to connect, for TLS and to the first byte, against a server that pauses at known places."""

import socket
import ssl
import threading
import time
from collections.abc import Callable, Iterable, Iterator
from contextlib import contextmanager, suppress
from pathlib import Path
from socketserver import BaseRequestHandler, ThreadingTCPServer
from typing import Any

import gevent
import pytest

from swarmproof import run_plan
from swarmproof.load.tracking.recorder import recorder
from swarmproof.protocols.http2 import frames
from swarmproof.records.measurements.distribution import Distribution
from swarmproof.records.measurements.metrics import MetricRecorder
from swarmproof.users.http import FastHttpUser
from tests.load.in_process import in_process
from tests.support.certificates import make_certificates
from tests.users.http.servers import Scripted, ok

PAUSE_S = 0.1
TIMEOUT_S = 5.0
#: What the server does with a request: "head" and "body" send these, "pause" waits, and "close" ends the connection.
Script = Iterable[str]

both_protocols = pytest.mark.parametrize("http2", [False, True])


@pytest.fixture(scope="module")
def context(tmp_path_factory: pytest.TempPathFactory) -> ssl.SSLContext:
    files = make_certificates(tmp_path_factory.mktemp("tls"))
    made = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    made.load_cert_chain(files.server_cert, files.server_key)
    made.set_alpn_protocols(["h2"])
    return made


def missing() -> dict[str, int]:
    """Return how many values of each metric have been missing since the last call."""
    counts, recorder.evidence.streams.missing = recorder.evidence.streams.missing, {}
    return {name: one.total() for name, one in counts.items()}


@pytest.fixture(autouse=True)
def _nothing_is_missing() -> None:
    missing()


@pytest.fixture
def taken(monkeypatch: pytest.MonkeyPatch) -> Callable[[], dict[str, Distribution]]:
    """Returns the metrics since its last call."""
    monkeypatch.setattr(recorder, "metrics", MetricRecorder())
    return lambda: {
        name: Distribution.merged(packed for _, packed in batches)
        for name, *_, batches in recorder.metrics.take().get("series", ())
    }


def http1_requests(sock: ssl.SSLSocket) -> Iterator[dict[str, bytes]]:
    while sock.recv(65_536):
        yield {
            "head": b"HTTP/1.1 200 OK\r\nContent-Length: 4\r\n\r\n",
            "body": b"fine",
            "redirect": b"HTTP/1.1 302 Found\r\nLocation: /next\r\nContent-Length: 0\r\n\r\n",
            "hint": b"HTTP/1.1 103 Early Hints\r\n\r\n",
        }


def http2_requests(sock: ssl.SSLSocket) -> Iterator[dict[str, bytes]]:
    sock.sendall(frames.frame(frames.SETTINGS, 0, 0))
    with sock.makefile("rb") as file:
        file.read(len(frames.PREFACE))
        while head := file.read(frames.FRAME_HEAD_BYTES):
            file.read(int.from_bytes(head[:3]))
            if head[3] == frames.HEADERS:
                stream, whole = int.from_bytes(head[5:]), frames.END_HEADERS | frames.END_STREAM
                yield {
                    "head": frames.frame(frames.HEADERS, frames.END_HEADERS, stream, b"\x88"),
                    "body": frames.frame(frames.DATA, frames.END_STREAM, stream, b"fine"),
                    "redirect": frames.frame(frames.HEADERS, whole, stream, b"\x08\x03302\x0f\x1f\x05/next"),
                    "hint": frames.frame(frames.HEADERS, frames.END_HEADERS, stream, b"\x08\x03103"),
                }


@contextmanager
def visiting(
    context: ssl.SSLContext, http2: bool, *scripts: Script, handshake_s: float = 0, timeout_s: float = TIMEOUT_S
) -> Iterator[Any]:
    """The client of a server that follows one script for each request."""
    left = list(scripts)

    class Handler(BaseRequestHandler):
        def handle(self) -> None:
            self.request.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            time.sleep(handshake_s)
            with suppress(OSError), context.wrap_socket(self.request, server_side=True) as sock:
                for parts in (http2_requests if http2 else http1_requests)(sock):
                    for step in left.pop(0):
                        if step == "close":
                            return
                        time.sleep(PAUSE_S) if step == "pause" else sock.sendall(parts[step])

    settings = {"abstract": True, "http2": http2, "network_timeout": timeout_s, "connection_timeout": timeout_s}
    with ThreadingTCPServer(("127.0.0.1", 0), Handler) as server:
        server.daemon_threads = True
        threading.Thread(target=server.serve_forever, args=(0.01,), daemon=True).start()
        host = f"https://127.0.0.1:{server.server_address[1]}"
        try:
            with in_process(type("Timed", (FastHttpUser,), settings), host) as (user, _):
                yield user.client
        finally:
            server.shutdown()


@pytest.mark.further(keep=1)
@both_protocols
def test_each_pause_shows_in_its_own_time(context: ssl.SSLContext, taken: Any, http2: bool) -> None:
    slow = ["hint", "pause", "head", "pause", "pause", "body"]
    with visiting(context, http2, slow, slow, ["redirect"], slow, handshake_s=PAUSE_S) as client:
        for name in ("new", "reused", "redirected"):
            began_s = time.monotonic()
            response = client.get("/", name=name)
            whole_s, times = time.monotonic() - began_s, taken()
            assert (response.text, response.http_version) == ("fine", "HTTP/2" if http2 else "HTTP/1.1")
            first_byte = times.pop(f"first byte GET {name}")
            assert first_byte.count == 1
            assert PAUSE_S <= first_byte.sum < response.elapsed.total_seconds() - PAUSE_S / 2
            assert response.time_to_first_byte.total_seconds() == pytest.approx(first_byte.sum, abs=2e-6)
            if name == "new":
                connect, tls = times.pop("connect"), times.pop("tls")
                assert connect.count == tls.count == 1
                assert 0 < connect.sum < tls.sum
                assert PAUSE_S / 2 < tls.sum < whole_s - connect.sum - response.elapsed.total_seconds()
            assert not times


@both_protocols
@pytest.mark.parametrize("script", [["close"], ["hint", "close"]])
def test_a_request_without_a_byte_leaves_its_value_missing(
    context: ssl.SSLContext, taken: Any, http2: bool, script: Script
) -> None:
    with visiting(context, http2, ["head", "body"], script) as client:
        client.post("/")
        assert client.post("/").time_to_first_byte is None
    first_byte = taken()["first byte POST /"]
    assert (first_byte.count, missing()) == (1, {"first byte POST /": 1})
    assert first_byte.maximum < TIMEOUT_S


@both_protocols
def test_a_body_that_breaks_off_keeps_its_first_byte(context: ssl.SSLContext, taken: Any, http2: bool) -> None:
    with visiting(context, http2, ["pause", "head", "pause", "close"]) as client:
        assert client.get("/").error is not None
    assert PAUSE_S <= taken()["first byte GET /"].sum < TIMEOUT_S


@both_protocols
def test_an_interrupted_wait_is_not_left_out(context: ssl.SSLContext, taken: Any, http2: bool) -> None:
    def get(path: str) -> None:
        with suppress(gevent.Timeout):
            client.get(path)

    def unanswered(path: str) -> Iterator[str]:
        received.append(path)
        yield from ()

    received: list[str] = []
    with visiting(context, http2, ["head", "body"], unanswered("/stopped"), unanswered("/impatient")) as client:
        client.get("/")
        for path, error in (("/stopped", gevent.GreenletExit), ("/impatient", gevent.Timeout)):
            waiting = gevent.spawn(get, path)
            while path not in received and not waiting.dead:
                gevent.sleep(0.01)
            waiting.kill(error())
    times = taken()
    assert 0 < times["first byte GET /stopped"].sum < TIMEOUT_S
    assert missing() == {"first byte GET /impatient": 1}


def test_a_step_of_connecting_that_fails_has_no_time(taken: Any) -> None:
    with socket.socket() as unused:
        unused.bind(("127.0.0.1", 0))
        with in_process(FastHttpUser, f"https://127.0.0.1:{unused.getsockname()[1]}") as (user, _):
            user.client.get("/")
    assert (taken(), missing()) == ({}, {"connect": 1, "first byte GET /": 1})

    class Closing(BaseRequestHandler):
        """Ends each connection at once."""

    with ThreadingTCPServer(("127.0.0.1", 0), Closing) as server:
        threading.Thread(target=server.handle_request, daemon=True).start()
        with in_process(FastHttpUser, f"https://127.0.0.1:{server.server_address[1]}") as (user, _):
            user.client.get("/")
    assert (list(taken()), missing()) == (["connect"], {"tls": 1, "first byte GET /": 1})


@pytest.mark.parametrize("has_listener", [False, True])
def test_each_request_has_one_first_byte_under_its_final_name(taken: Any, has_listener: bool) -> None:
    with Scripted(ok(b"fine")) as server, in_process(FastHttpUser, server.url) as (user, heard):
        if not has_listener:
            user.environment.events.request.remove_listener(heard.hear)
        client = user.client
        for _ in range(2):
            client.get("/plain")
            with client.get("/caught", catch_response=True):
                pass
            with client.get("/failed", catch_response=True) as response:
                response.failure("wrong")
            with client.get("/17", catch_response=True) as response:
                response.request_meta["name"] = "/renamed"
            with suppress(KeyError), client.get("/raised", catch_response=True):
                raise KeyError
            assert client.get("/streamed", stream=True).content == b"fine"
    times = {name: one for name, one in taken().items() if not name.startswith("stream ")}
    names = ("plain", "caught", "failed", "renamed", "raised", "streamed")
    assert {name: one.count for name, one in times.items()} == {"connect": 1} | {
        f"first byte GET /{n}": 2 for n in names
    }
    assert all(0 < one.minimum <= one.maximum < TIMEOUT_S for one in times.values())


@pytest.mark.further
def test_pipelined_responses_have_their_own_first_bytes(taken: Any) -> None:
    def serve(listener: socket.socket) -> None:
        with listener.accept()[0] as sock:
            received = b""
            while received.count(b"\r\n\r\n") < 2:
                received += sock.recv(65_536)
            for part in (ok(b"one")[:-1], b"e" + ok(b"two")[:-1], b"o"):
                sock.sendall(part)
                time.sleep(2 * PAUSE_S)

    with socket.create_server(("127.0.0.1", 0)) as listener:
        threading.Thread(target=serve, args=(listener,), daemon=True).start()
        with in_process(FastHttpUser, f"http://127.0.0.1:{listener.getsockname()[1]}", depth=2) as (user, _):
            user.client.connect()
            one, two = (task.get() for task in [gevent.spawn(user.client.get, path) for path in ("/1", "/2")])
    assert (one.text, two.text) == ("one", "two")
    assert one.time_to_first_byte < one.elapsed
    assert 2 * PAUSE_S <= two.time_to_first_byte.total_seconds() < two.elapsed.total_seconds() - PAUSE_S / 2


SCRIPT = """
from locust import constant, task
from swarmproof import FastHttpUser

class Visitor(FastHttpUser):
    wait_time = constant(0.02)

    @task
    def visit(self):
        self.client.get("/", name="page")
"""


@pytest.mark.extended
@pytest.mark.parametrize(("answers", "is_met"), [([ok(b"fine")], True), ([ok(b"fine"), None, None] * 200, False)])
def test_a_limit_is_not_met_if_some_requests_get_no_byte(
    tmp_path: Path, answers: list[bytes | None], is_met: bool
) -> None:
    (tmp_path / "locustfile.py").write_text(SCRIPT)
    with Scripted(*answers) as server:
        load = {"locustfile": str(tmp_path / "locustfile.py"), "host": server.url, "users": 1, "run_time": 3}
        limits = {"p90{first byte GET page}": "< 2s", "fail_ratio": "< 90%"}
        result = run_plan({"load": load, "thresholds": limits}, out=tmp_path / "runs", timeout=120)
    assert (result.exit_code == 0) == is_met, result.reason
