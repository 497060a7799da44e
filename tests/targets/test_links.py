"""Links as a target asks for them: opened, changed by several owners, and gone with their process."""

import socket
from collections.abc import Iterator
from pathlib import Path

import pytest

from swarmproof.targets.base import LOOPBACK
from swarmproof.targets.network.link_names import link_name
from swarmproof.targets.network.links import LinkControl, LinkPlan
from swarmproof.targets.runtime.errors import TargetError, TargetNotStarted
from swarmproof.targets.runtime.guard import Guard
from swarmproof.targets.runtime.sockets.ports import free_ports, is_free
from tests.support.processes import CONDITION_DEADLINE_S, wait_until
from tests.targets.network.proxy.conftest import EchoServer, receive

NAME = link_name("clients", "echo")


@pytest.fixture
def link_control(tmp_path: Path) -> Iterator[LinkControl]:
    with Guard() as guard:
        link_control = LinkControl(guard, tmp_path)
        yield link_control
        link_control.stop()


@pytest.fixture
def echo() -> Iterator[EchoServer]:
    server = EchoServer()
    yield server
    server.close()


def connect(port: int) -> socket.socket:
    return socket.create_connection((LOOPBACK, port), CONDITION_DEADLINE_S)


def test_a_link_carries_until_the_board_stops(link_control: LinkControl, echo: EchoServer, tmp_path: Path) -> None:
    (port,) = free_ports(1)
    link_control.open(LOOPBACK, [LinkPlan(NAME, port, echo.address[1])])
    with connect(port) as sock:
        sock.sendall(b"hello")
        assert receive(sock, 5) == b"hello"
    assert link_control.counters()[NAME]["up_bytes"] == 5
    assert (tmp_path / "links" / "links.sock").stat().st_mode & 0o777 == 0o600
    link_control.stop()
    link_control.stop()
    assert link_control.process.pid is None
    assert not (tmp_path / "links" / "links.sock").exists()
    wait_until(lambda: is_free(port), "the port to be free")


@pytest.mark.further
def test_toxics_of_two_owners_add_up_and_go_one_by_one(link_control: LinkControl, echo: EchoServer) -> None:
    (port,) = free_ports(1)
    link_control.open(LOOPBACK, [LinkPlan(NAME, port, echo.address[1])])
    link_control.apply(1, {NAME: ["corrupt=100%"]})
    link_control.apply(2, {NAME: ["limit_data=4"]})
    with connect(port) as sock:
        sock.sendall(b"0123456789")
        got = receive(sock, 10)
    assert len(got) == 4
    assert link_control.counters()[NAME]["changed"] == 1
    link_control.withdraw(1)
    with connect(port) as sock:
        sock.sendall(b"0123456789")
        assert receive(sock, 10) == b"0123"
    link_control.withdraw(2)
    link_control.withdraw(2)
    with connect(port) as sock:
        sock.sendall(b"0123456789")
        assert receive(sock, 10) == b"0123456789"


@pytest.mark.further
def test_connections_are_reset_on_request(link_control: LinkControl, echo: EchoServer) -> None:
    (port,) = free_ports(1)
    link_control.open(LOOPBACK, [LinkPlan(NAME, port, echo.address[1])])
    with connect(port):
        wait_until(lambda: link_control.counters()[NAME]["connections"] == 1, "the connection")
        assert link_control.reset_connections([NAME]) == 1


@pytest.mark.further
def test_a_link_can_be_opened_again_elsewhere(link_control: LinkControl, echo: EchoServer) -> None:
    ports = free_ports(2)
    for port, framed in zip(ports, (True, False), strict=True):
        link_control.open(LOOPBACK, [LinkPlan(NAME, port, echo.address[1], framed)])
        assert link_control.framed == ({NAME} if framed else set())
    assert is_free(ports[0])
    with connect(ports[1]) as sock:
        sock.sendall(b"x")
        assert receive(sock, 1) == b"x"


@pytest.mark.further
def test_mistakes_are_sentences(link_control: LinkControl, echo: EchoServer) -> None:
    with pytest.raises(TargetNotStarted, match=r"cannot listen on 127\.0\.0\.1:\d+: .*in use"):
        link_control.open(LOOPBACK, [LinkPlan(NAME, echo.address[1], 1)])
    with pytest.raises(TargetError, match="there is no link 'nowhere'"):
        link_control.apply(1, {"nowhere": ["drop"]})
    (port,) = free_ports(1)
    link_control.open(LOOPBACK, [LinkPlan(NAME, port, echo.address[1])])
    with pytest.raises(TargetError, match="there is no toxic 'poison'"):
        link_control.apply(2, {NAME: ["poison"]})
    link_control.withdraw(2)
    link_control.process.kill()
    with pytest.raises(TargetError, match="the link proxy does not answer"):
        link_control.counters()


@pytest.mark.further
def test_only_the_first_message_of_each_caller_is_rewritten(link_control: LinkControl, echo: EchoServer) -> None:
    (port,) = free_ports(1)
    link_control.open(LOOPBACK, [LinkPlan(NAME, port, echo.address[1], rewrite=(b"here", b"there"))])
    for _ in range(2):
        with connect(port) as sock:
            for expected in (b"call there", b"call here"):
                sock.sendall(b"call here")
                assert receive(sock, len(expected)) == expected
