"""An idle connection is no call, whatever its counters look like."""

import socket
import sys
import time

import pytest

from swarmproof.core.units import NS_PER_S
from swarmproof.records.hops import Hop
from swarmproof.supervisor.watch.hops.counting import HopRoute
from tests.report.hops.services import TICK_S, Service, send

pytestmark = pytest.mark.skipif(sys.platform != "linux", reason="needs sock_diag")

HOP = Hop("app", "db")
#: Longer than the kernel delays an acknowledgement.
ACK_S = 0.06
#: Longer than the shortest time until a keep-alive probe.
PROBE_S = 1.3


@pytest.fixture
def service():
    with Service() as service:
        yield service


def unanswered(service):
    return service.read(HopRoute(HOP)).unanswered


def pair(service, *probing):
    ends = {"client": service.connect(), "server": service.accept()}
    for name in probing:
        ends[name].setsockopt(socket.SOL_SOCKET, socket.SO_KEEPALIVE, 1)
        for option in (socket.TCP_KEEPIDLE, socket.TCP_KEEPINTVL):
            ends[name].setsockopt(socket.IPPROTO_TCP, option, 1)
    return ends["client"], ends["server"]


def exchange(client, server, times=1, per_call=1, per_reply=1):
    for _ in range(times):
        send(client, server, per_call)
        send(server, client, per_reply)


@pytest.mark.further
def test_keep_alive_probes_neither_make_a_call_nor_hide_one(service):
    pairs = [pair(service, *ends) for ends in (["client"], ["server"], ["client", "server"]) for _ in range(3)]
    for client, server in pairs:
        exchange(client, server, 5, per_reply=2)
    for per_call, per_reply in ((1, 1), (2, 1), (1, 2)):
        assert unanswered(service) == 0
        time.sleep(PROBE_S)
        assert unanswered(service) == 0
        for client, server in pairs:
            exchange(client, server, 1, per_call, per_reply)
    for number, (client, server) in enumerate(pairs):
        exchange(client, server, number % 2)  # the call follows a reply at once, or a silence
        send(client, server)
    for pause_s in (ACK_S, PROBE_S):
        time.sleep(pause_s)
        assert unanswered(service) == len(pairs)


def test_closing_a_prepared_statement_is_no_call_but_executing_it_is(service):
    client, server = pair(service)
    exchange(client, server, 3)
    for statements in (2, 1, 3):  # a first one alone looks like a transaction that is blocked
        assert unanswered(service) == 0
        for _ in range(statements):
            exchange(client, server, 2)
            send(client, server)
        time.sleep(ACK_S)
        assert unanswered(service) == 0
    exchange(client, server)
    send(client, server)
    time.sleep(ACK_S)
    assert unanswered(service) == 1


@pytest.mark.parametrize("acknowledges", [False, True])
def test_a_subscriber_makes_no_calls(service, acknowledges):
    client, server = pair(service)
    exchange(client, server)
    for pushes in (1, 1, 4, 1):
        assert unanswered(service) == 0
        for _ in range(pushes):
            send(server, client)
            send(client, server, acknowledges)
        time.sleep(ACK_S)
    assert unanswered(service) == 0


def test_a_caller_that_does_not_read_has_no_call(service):
    client, server = pair(service)
    send(client, server)
    time.sleep(TICK_S)
    server.setblocking(False)
    with pytest.raises(BlockingIOError):
        server.sendall(bytes(32 << 20))
    time.sleep(0.3)  # until the first probe of its closed window
    assert unanswered(service) == 0


@pytest.mark.parametrize("is_read", [True, False])
def test_a_message_from_before_the_load_counts_only_while_it_is_unread(service, is_read):
    client, server = pair(service)
    client.sendall(b"x")
    if is_read:
        server.recv(1)
    time.sleep(0.3)
    service.counter.load_ns = service.now_ns + NS_PER_S  # the time of the next reading
    assert unanswered(service) == (not is_read)
    send(client, server)
    assert unanswered(service) == 1


@pytest.mark.parametrize(("per_call", "per_reply"), [(1, 1), (1, 2), (2, 1)])
def test_a_full_pool_whose_calls_follow_their_replies_at_once_is_not_idle(service, per_call, per_reply):
    client, server = pair(service, "client")
    exchange(client, server, 5, per_call, per_reply)
    assert unanswered(service) == 0
    time.sleep(TICK_S)
    send(client, server, per_call)
    for _ in range(4):
        time.sleep(ACK_S)
        send(server, client, per_reply)
        send(client, server, per_call)
        time.sleep(ACK_S)
        assert unanswered(service) == 1
