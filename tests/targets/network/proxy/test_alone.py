"""`swarmproof proxy` as a command."""

import contextlib
import re
import socket
import subprocess
import sys
import time
from collections.abc import Iterator

import pytest

from swarmproof.targets.network.proxy.alone import resolve, serve_alone
from swarmproof.targets.network.proxy.toxics import ToxicMistake
from tests.support.processes import ROOT, Process, wait_until
from tests.targets.network.proxy.conftest import EchoServer, receive

COMMAND = [sys.executable, "-m", "swarmproof.commands.cli", "proxy"]


def test_it_stands_between_a_client_and_a_server(echo: EchoServer) -> None:
    upstream = f"127.0.0.1:{echo.address[1]}"
    process = Process([*COMMAND, "--listen", "127.0.0.1:0", "--upstream", upstream, "--toxic", "latency=60ms±10ms"])
    try:
        line = process.read_line()
        found = re.fullmatch(rf"proxy listening on 127\.0\.0\.1:(\d+) for {upstream}, latency=60ms±10ms", line)
        assert found, line
        with socket.create_connection(("127.0.0.1", int(found[1]))) as sock:
            began = time.monotonic()
            sock.sendall(b"hello")
            assert receive(sock, 5) == b"hello"
            assert time.monotonic() - began >= 0.05
    finally:
        code = process.stop()
        process.close()
    assert code == 0


@pytest.mark.extended
@pytest.mark.parametrize(
    ("arguments", "sentence"),
    [
        (["--listen", "127.0.0.1:0", "--upstream", "nowhere"], "--upstream nowhere is not an address"),
        (["--listen", "127.0.0.1:0", "--upstream", "http://127.0.0.1:9000"], "http://127.0.0.1:9000 is not an address"),
        (["--listen", "127.0.0.1:0", "--upstream", "127.0.0.1:1", "--toxic", "poison"], "there is no toxic 'poison'"),
    ],
)
def test_a_mistake_is_a_sentence(arguments: list[str], sentence: str) -> None:
    done = subprocess.run([*COMMAND, *arguments], cwd=ROOT, capture_output=True, text=True, timeout=60, check=False)
    assert done.returncode == 3
    assert done.stderr.startswith("error: ")
    assert sentence in done.stderr
    assert "Traceback" not in done.stderr


@pytest.mark.parametrize(
    ("upstream", "sentence"),
    [
        ("no such host:9000", "cannot resolve 'no such host'"),
        ("a..b:9000", "cannot resolve 'a..b'"),
        ("ws://127.0.0.1:9000", "--upstream ws://127.0.0.1:9000 is not an address"),
        ("127.0.0.1:0", "--upstream 127.0.0.1:0 has no port"),
    ],
)
def test_an_upstream_that_no_client_could_reach_is_refused_at_the_start(upstream: str, sentence: str) -> None:
    with pytest.raises(ToxicMistake, match=re.escape(sentence)):
        serve_alone("127.0.0.1:0", upstream, [], print)


def test_a_name_is_resolved_once() -> None:
    assert resolve(("localhost", 9000), "--upstream") == ("127.0.0.1", 9000)
    assert resolve(("::1", 9000), "--upstream") == ("::1", 9000)


@pytest.mark.extended
def test_a_port_in_use_is_a_sentence(echo: EchoServer) -> None:
    address = f"127.0.0.1:{echo.address[1]}"
    done = subprocess.run(
        [*COMMAND, "--listen", address, "--upstream", "127.0.0.1:1"],
        cwd=ROOT,
        capture_output=True,
        text=True,
        timeout=60,
        check=False,
    )
    assert done.returncode == 3
    assert f"cannot listen on {address}: " in done.stderr


def answers(port: int) -> bool:
    """Whether a new client is served; those before it may still take all descriptors."""
    try:
        with socket.create_connection(("127.0.0.1", port), timeout=20) as sock:
            sock.sendall(b"again")
            return receive(sock, 5) == b"again"
    except OSError:
        return False


def clients_of(port: int, number: int) -> Iterator[socket.socket]:
    """Those that get a connection. The others' is reset, which may be while they still wait for it."""
    for _ in range(number):
        with contextlib.suppress(ConnectionResetError):
            yield socket.create_connection(("127.0.0.1", port), timeout=20)


@pytest.mark.further
def test_a_client_for_whom_there_is_no_descriptor_ends_alone(echo: EchoServer) -> None:
    few = 24
    limited = f"import resource; resource.setrlimit(resource.RLIMIT_NOFILE, ({few}, {few}))"
    script = f"{limited}; from swarmproof.commands.cli import main; main()"
    upstream = f"127.0.0.1:{echo.address[1]}"
    process = Process([sys.executable, "-c", script, "proxy", "--listen", "127.0.0.1:0", "--upstream", upstream])
    clients: list[socket.socket] = []
    try:
        port = int(re.findall(r":(\d+) for", process.read_line())[0])
        clients += clients_of(port, few)  # each takes two
        clients[0].sendall(b"hello")
        assert receive(clients[0], 5) == b"hello"
        while clients:
            clients.pop().close()
        wait_until(lambda: answers(port), "a later client to be served")
    finally:
        for client in clients:
            client.close()
        code = process.stop()
        process.close()
    assert code == 0
