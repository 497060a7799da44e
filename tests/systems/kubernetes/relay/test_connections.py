"""The relay's two ends without a cluster: its program runs as a local process, and pipes stand in for `exec`."""

import os
import secrets
import signal
import socket
import struct
import subprocess
import time
from contextlib import ExitStack, closing, suppress
from types import SimpleNamespace

import pytest

from swarmproof.systems.kubernetes.addresses import PortState
from swarmproof.systems.kubernetes.relay.health import Health
from swarmproof.systems.kubernetes.relay.listener import Listener
from swarmproof.systems.kubernetes.relay.manifest import MAIN
from swarmproof.systems.kubernetes.relay.session import COMMAND, Session
from swarmproof.targets.kubernetes_api.channel import STDOUT
from tests.support.container_python import CONTAINER_PYTHON
from tests.support.processes import wait_until

pytestmark = pytest.mark.further


class Pipes:
    def __init__(self, process: subprocess.Popen) -> None:
        self._process, self.close = process, process.kill

    def set_timeout(self, _: float) -> None: ...

    def send(self, data: bytes) -> None:
        with suppress(ValueError, OSError):
            self._process.stdin.write(data)

    def receive(self) -> tuple[int, bytes] | None:
        with suppress(ValueError, OSError):  # the end of the test closes the pipe
            return (STDOUT, data) if (data := self._process.stdout.read(65536)) else None
        return None


@pytest.fixture
def relay():
    name, health = secrets.token_hex(8), Health()
    with ExitStack() as stack:
        keep = stack.enter_context
        main = keep(subprocess.Popen([CONTAINER_PYTHON, "-Sc", MAIN, name]))
        command = [CONTAINER_PYTHON, *COMMAND[1:], name]
        program = keep(subprocess.Popen(command, bufsize=0, stdin=subprocess.PIPE, stdout=subprocess.PIPE))
        server = keep(socket.create_server(("127.0.0.1", 0)))
        address, session = server.getsockname(), keep(closing(Session(Pipes(program), health)))
        listener = keep(closing(Listener(lambda client: session.carry(client, *address), health)))

        def connect() -> socket.socket:
            return keep(socket.create_connection(("127.0.0.1", listener.port), 10))

        yield SimpleNamespace(
            main=main,
            program=program,
            server=server,
            connect=connect,
            pair=lambda: (connect(), keep(server.accept()[0])),
            probe=lambda: session.probe(*address),
            limits=health.limits,
            failures=lambda since_ns=0: health.observations("kubernetes", since_ns, time.monotonic_ns()),
        )


def test_half_closes_and_resets_arrive_and_a_refusal_is_no_empty_reply(relay) -> None:
    client, server = relay.pair()
    client.sendall(b"question")
    client.shutdown(socket.SHUT_WR)
    assert server.recv(99, socket.MSG_WAITALL) == b"question"
    server.sendall(b"answer")
    server.close()
    assert (client.recv(99), client.recv(99)) == (b"answer", b"")

    for resetting, other in (relay.pair(), relay.pair()[::-1]):
        resetting.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
        resetting.close()
        with pytest.raises(ConnectionResetError):
            other.recv(1)

    assert (relay.probe(), len(relay.limits())) == (PortState.ACCEPTS, 1)
    relay.server.close()
    with pytest.raises(ConnectionResetError):
        relay.connect().recv(1)
    assert (relay.probe(), len(relay.limits()), relay.failures()) == (PortState.REFUSES, 2, [])


def test_an_early_reply_arrives_before_the_reset_of_an_upload(relay) -> None:
    client, server = relay.pair()
    client.sendall(b"head")
    server.recv(1)
    server.sendall(b"too large")
    server.close()
    with pytest.raises(ConnectionError):
        client.sendall(bytes(32 << 20))
    assert client.recv(99) == b"too large"


def test_a_broken_tunnel_resets_its_clients_is_recorded_and_ends_the_pod(relay) -> None:
    client, server = relay.pair()
    server.sendall(b"half")
    assert client.recv(99) == b"half"
    relay.program.kill()
    for connect in (lambda: client, relay.connect):
        with pytest.raises(ConnectionResetError):
            connect().recv(1)
    assert relay.failures()
    assert relay.main.wait(10) == 0


@pytest.mark.extended
def test_a_client_that_does_not_read_holds_up_only_its_server(relay) -> None:
    slow, flooding = relay.pair()
    flooding.settimeout(1)
    data, sent = os.urandom(64 << 20), 0
    with suppress(TimeoutError):
        while sent < len(data):
            sent += flooding.send(data[sent : sent + 65536])
    assert sent < len(data) / 2
    client, server = relay.pair()
    server.sendall(b"!")
    assert client.recv(1) == b"!"
    flooding.close()
    assert b"".join(iter(lambda: slow.recv(65536), b"")) == data[:sent]


@pytest.mark.extended
def test_a_stall_counts_only_against_the_test_in_which_it_happened(relay) -> None:
    wait_until(lambda: "median" in relay.limits()[0], "a heartbeat")
    assert not relay.failures()
    relay.program.send_signal(signal.SIGSTOP)
    wait_until(relay.failures, "the stall")
    relay.program.send_signal(signal.SIGCONT)
    wait_until(lambda: not relay.failures(time.monotonic_ns()), "its end")
    assert relay.failures()


@pytest.mark.parametrize(("idle_ms", "is_overloaded"), [(5, True), (280, False)])
def test_a_full_tunnel_differs_from_a_distant_cluster(idle_ms: int, is_overloaded: bool) -> None:
    health = Health()
    for trip_ms in (idle_ms, 300, 300, 300):
        health.note_heartbeat(time.monotonic_ns() - trip_ms * 10**6)
    assert bool(health.observations("kubernetes", 0, time.monotonic_ns())) == is_overloaded
