"""The HTTP probe of a command's `ready`."""

import socket
from concurrent.futures import ThreadPoolExecutor

import pytest

from swarmproof.systems.command.readiness import HttpReady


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
