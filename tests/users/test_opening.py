"""Connecting to names with several addresses, and within the time that there is."""

import socket
import time
from collections.abc import Iterator
from contextlib import contextmanager
from typing import Any

import gevent
import pytest
from gevent import get_hub
from gevent.server import StreamServer

from swarmproof.client.connections.dialling import NEXT_ADDRESS_AFTER_S
from swarmproof.client.connections.opening import LAST_ATTEMPT_S, Opener
from swarmproof.client.connections.transport import Endpoint, dial
from swarmproof.client.recording.failures import ConnectFailed
from swarmproof.users.envelope.user import EnvelopeUser
from tests.load.in_process import in_process

Place = tuple[str, int]


@contextmanager
def silence() -> Iterator[Place]:
    """An address from which nothing comes back: its queue of connections is full."""
    with socket.socket() as hole:
        hole.bind(("127.0.0.1", 0))
        hole.listen(0)
        waiting = [socket.socket() for _ in range(4)]
        for one in waiting:
            one.setblocking(False)
            one.connect_ex(hole.getsockname())
        try:
            yield hole.getsockname()
        finally:
            for one in waiting:
                one.close()


@contextmanager
def refusal() -> Iterator[Place]:
    with socket.socket() as reserved:
        reserved.bind(("127.0.0.1", 0))
        yield reserved.getsockname()


@contextmanager
def echoes() -> Iterator[Place]:
    def echo(sock: Any, _: Any) -> None:
        while data := sock.recv(65_536):
            sock.sendall(data)

    server = StreamServer(("127.0.0.1", 0), echo)
    server.start()
    try:
        yield ("127.0.0.1", server.server_port)
    finally:
        server.stop(timeout=0.1)


@pytest.fixture
def names(monkeypatch: pytest.MonkeyPatch) -> list[Place]:
    """What service.test resolves to."""
    places: list[Place] = []
    found = lambda *_, **__: [(socket.AF_INET, socket.SOCK_STREAM, 6, "", place) for place in places]  # noqa: E731
    monkeypatch.setattr(get_hub().resolver, "getaddrinfo", found, raising=False)
    return places


@pytest.mark.parametrize("other", [silence, refusal])
@pytest.mark.parametrize("engine", [False, True], ids=["scripted", "engine"])
def test_the_second_address_has_its_chance(names: list[Place], other: Any, engine: bool) -> None:
    with other() as first, echoes() as second:
        names += [first, second]
        with in_process(EnvelopeUser, "tcp://service.test:9", engine=engine) as (user, told):
            started = time.monotonic()
            assert user.client.echo(b"x") == b"x"
            assert time.monotonic() - started < NEXT_ADDRESS_AFTER_S + 2
            assert not told.bad


def test_when_all_refuse_it_is_told_by_name(names: list[Place]) -> None:
    with refusal() as first, refusal() as second:
        names += [first, second]
        with in_process(EnvelopeUser, "tcp://service.test:9", connect_deadline=1.5) as (user, told):
            user.client.connect()
            assert ("connect", "connection refused: nothing listens at the host's port") in told.bad


@pytest.mark.further
def test_no_attempt_goes_on_after_the_deadline() -> None:
    with (
        silence() as (host, port),
        in_process(EnvelopeUser, f"tcp://{host}:{port}", connect_deadline="1s") as (user, _),
    ):
        started = time.monotonic()
        user.client.connect()
        assert 0.9 < time.monotonic() - started < 2.9, "an attempt alone may take three seconds"


@pytest.mark.extended
@pytest.mark.parametrize("deadline_s", [0.3, 1.2])
def test_the_last_attempt_is_made_just_before_the_deadline(deadline_s: float) -> None:
    started = time.monotonic()
    attempts: list[float] = []

    def refuse(timeout_s: float) -> None:
        attempts.append(time.monotonic() - started)
        assert attempts[-1] + timeout_s <= deadline_s + 0.01
        raise ConnectFailed("refused")

    with pytest.raises(ConnectFailed, match="refused"):
        Opener().open(refuse, deadline_s, 3.0, None)
    assert len(attempts) > 1
    assert attempts[-1] >= deadline_s - LAST_ATTEMPT_S - 0.01


def test_without_a_deadline_there_is_one_attempt_with_all_its_time() -> None:
    attempts: list[float] = []

    def refuse(timeout_s: float) -> None:
        attempts.append(timeout_s)
        raise ConnectFailed("refused")

    with gevent.Timeout(5), pytest.raises(ConnectFailed):
        Opener().open(refuse, 0, 3.0, None)
    assert attempts == [3.0]


def test_a_server_without_tls_is_named_so() -> None:
    def talk_plainly(sock: Any, _: Any) -> None:
        sock.recv(65_536)
        sock.sendall(b"HTTP/1.1 400 Bad Request\r\n\r\n")

    server = StreamServer(("127.0.0.1", 0), talk_plainly)
    server.start()
    try:
        with pytest.raises(ConnectFailed, match="does not speak TLS"):
            dial(Endpoint("127.0.0.1", server.server_port, tls=True), 5.0)
    finally:
        server.stop(timeout=0.1)
