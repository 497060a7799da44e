"""The HTTP probe of a command's `ready`."""

import socket
from concurrent.futures import ThreadPoolExecutor

import pytest

from swarmproof.systems.command.readiness import AnswerProbe, HttpReady, parse_ready


@pytest.mark.parametrize(
    ("response", "is_ready"),
    [
        pytest.param(b"200 OK\r\nContent-Length: 20000\r\n\r\n" + bytes(20_000), True, id="page"),
        pytest.param(b"503 No\r\nContent-Length: 20000\r\n\r\n" + bytes(20_000), False, id="error"),
        pytest.param(b"200 OK\r\n\r\ndata: 1\n\n", True, id="stream"),
    ],
)
def test_the_probe_closes_its_connection_without_a_reset(response, is_ready):
    with socket.create_server(("127.0.0.1", 0)) as listener, ThreadPoolExecutor(1) as pool:
        answer = pool.submit(HttpReady(*listener.getsockname(), "/").answers)
        with listener.accept()[0] as peer:
            peer.recv(4_096)
            peer.sendall(b"HTTP/1.1 " + response)
            assert (answer.result(30), peer.recv(1)) == (is_ready, b"")


@pytest.mark.parametrize(
    ("response", "outcome"), [(b"HTTP/1.1 404 No\r\nContent-Length: 0\r\n\r\n", "404"), (b"-ERR what\r\n", "-ERR what")]
)
def test_a_failed_probe_keeps_what_it_got(response, outcome):
    with socket.create_server(("127.0.0.1", 0)) as listener, ThreadPoolExecutor(1) as pool:
        answer = pool.submit(HttpReady(*listener.getsockname(), "/").probe)
        with listener.accept()[0] as peer:
            peer.recv(4_096)
            peer.sendall(response)
            failure = answer.result(30)
    assert not failure
    assert outcome in failure.outcome + failure.reply


@pytest.mark.parametrize("status", [200, 303, 401, 404, 501])
def test_a_server_that_listens_early_is_ready_with_its_first_response(status):
    with socket.create_server(("127.0.0.1", 0)) as listener:
        probe = AnswerProbe(*parse_ready(f"http:{listener.getsockname()[1]}", 0))
        assert not probe()
        listener.accept()[0].close()
        assert not any(probe() for _ in range(3))
        with listener.accept()[0] as peer:
            peer.recv(4_096)
            peer.sendall(b"HTTP/1.1 %d X\r\nContent-Length: 0\r\n\r\n" % status)
            assert (probe(), peer.recv(1)) == (True, b"")
