"""What the kernel's counters of plain sockets add up to."""

import socket
import ssl
import sys
import time
from contextlib import suppress

import pytest
from hypothesis import given, seed
from hypothesis import strategies as st

from swarmproof.core.units import NS_PER_S
from swarmproof.records.hops import Hop, HopFigures
from swarmproof.supervisor.watch.hops.connections import ObservedConnection, is_in_step
from swarmproof.supervisor.watch.hops.counting import MAX_HOPS, HopCounter, HopRoute
from swarmproof.targets.runtime.sockets.socket_tables import ESTABLISHED, InetSocket
from tests.report.hops.services import HOP, TICK_S, Service, send
from tests.support.certificates import make_certificates
from tests.support.processes import wait_until


@pytest.fixture
def service():
    if sys.platform != "linux":
        pytest.skip("needs sock_diag")
    with Service() as service:
        yield service


def test_a_call_is_unaccepted_then_unread_then_unanswered_then_answered(service):
    def state():
        figures = service.read()
        return figures.unaccepted, figures.unread, figures.unanswered, figures.calls_per_s, figures.replies_per_s

    client = service.connect()
    client.sendall(b"call")
    assert state() == (1, 1, 1, 1, 0)
    server = service.accept()
    assert state() == (0, 1, 1, 0, 0)
    server.recv(100)
    assert state() == (0, 0, 1, 0, 0)
    time.sleep(TICK_S)
    send(server, client)
    assert state() == (0, 0, 0, 0, 1)


@pytest.mark.parametrize(("per_call", "per_reply"), [(1, 1), (1, 2), (2, 1)])
def test_a_call_that_follows_a_slow_reply_at_once_is_unanswered(service, per_call, per_reply):
    client, server = service.connect(), service.accept()
    send(client, server, per_call)
    unanswered = []
    for _ in range(8):
        time.sleep(0.06)
        unanswered.append(service.read().unanswered)
        send(server, client, per_reply)
        send(client, server, per_call)
    assert unanswered[2:] == [1] * 6  # the first few segments do not show how many a message has


@pytest.mark.parametrize(("per_call", "per_reply"), [(1, 1), (1, 2), (2, 1)])
def test_a_connection_is_idle_after_quick_replies(service, per_call, per_reply):
    client, server = service.connect(), service.accept()
    calls = 0
    for _ in range(4):
        for _ in range(5):
            send(client, server, per_call)
            send(server, client, per_reply)
        time.sleep(0.06)
        figures = service.read()
        calls += figures.calls_per_s
        assert (figures.unanswered, figures.irregular) == (0, 0)
    assert calls == 20


def test_a_segment_that_is_sent_again_to_a_slow_reader_is_no_further_call(service):
    client, server = service.connect(), service.accept()
    for pause_s in (0, 0, 0.03, 0.03):
        for number in range(5):
            send(client, server)
            client.sendall(b"x" * 100)
            time.sleep(pause_s * (number == 3))
            server.recv(100)
            send(server, client)
        time.sleep(0.06)
        figures = service.read()
        assert (figures.unanswered, figures.irregular) == (0, 0)


@pytest.mark.parametrize("is_behind_link", [False, True])
def test_an_abandoned_call_is_counted_where_it_entered(service, is_behind_link):
    with service.connect() as client:
        client.sendall(b"call")
    route = HopRoute(HOP, is_behind_link)
    figures = wait_until(lambda: (read := service.read(route)).unaccepted and read, "the close")
    assert (figures.unanswered, figures.gone, figures.unaccepted) == (not is_behind_link, not is_behind_link, 1)


def test_connections_beyond_a_full_queue_are_unaccepted_and_grow_older(service):
    service.listener.listen(1)
    for _ in range(6):
        client = service.enter_context(socket.socket())
        client.setblocking(False)
        client.connect_ex(service.listener.getsockname())
    service.read()
    figures = service.read()
    assert (figures.unaccepted, figures.unanswered) == (6, 6)
    assert figures.oldest_s >= 1


def test_session_tickets_are_no_reply_once_a_first_call_was_seen_to_wait(service, tmp_path):
    files = make_certificates(tmp_path)
    serving, calling = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER), ssl.create_default_context(cafile=files.ca)
    serving.load_cert_chain(files.server_cert, files.server_key)

    def first_call():
        """The service ends its handshake, and so sends the tickets, after the call has been sent."""
        client = calling.wrap_socket(service.connect(), server_hostname="127.0.0.1", do_handshake_on_connect=False)
        server = serving.wrap_socket(service.accept(), server_side=True, do_handshake_on_connect=False)
        for end in map(service.enter_context, (client, server)):
            end.setblocking(False)
            with suppress(ssl.SSLWantReadError):
                end.do_handshake()
            end.settimeout(30)
            time.sleep(TICK_S)
        client.sendall(b"call")
        time.sleep(TICK_S)
        server.recv(100)
        return client, server

    client, server = first_call()
    assert service.read().unanswered == 0
    send(server, client)
    assert service.read().unanswered == 0
    client, server = first_call()
    assert service.read().unanswered == 1
    send(server, client)
    assert service.read().unanswered == 0


def reading(**counters):
    return InetSocket(ESTABLISHED, b"", 1, b"", 2, 3, 4)._replace(**counters)


def test_retransmissions_are_one_call_that_grows_older():
    counter, connection = HopCounter(0), ObservedConnection("", "", 3)
    for second in range(1, 5):
        client = reading(segments_out=10 + second, segments_in=10, last_sent_ms=100, last_received_ms=second * 1000)
        counter.add_open(HopRoute(HOP), connection, client._replace(unacknowledged_bytes=50), None, second * NS_PER_S)
        figures = counter.end_reading(second * NS_PER_S).hops[HOP]
    assert (figures.unanswered, figures.oldest_s, figures.irregular) == (1, 3.1, 0)


def test_a_sampled_connection_represents_the_others():
    counter = HopCounter(0)
    client = reading(segments_out=1, segments_in=2, last_sent_ms=20, last_received_ms=10)
    counter.add_closed(HopRoute(HOP), ObservedConnection("", "", 3, sent=1, received=2), client, weight=64)
    row = counter.end_reading(2 * NS_PER_S)
    figures = row.hops[HOP]
    assert (figures.calls_per_s, figures.replies_per_s, figures.opened_per_s, row.is_thinned) == (32, 32, 32, True)


def test_a_call_is_read_although_the_end_of_its_fastcgi_request_is_not(service):
    client, server = service.connect(), service.accept()
    client.sendall(b"x" * 108)
    assert service.read().unread == 1
    server.recv(100)
    assert ((figures := service.read()).unanswered, figures.unread) == (1, 0)
    client.close()
    assert ((figures := service.read()).gone, figures.unread) == (1, 0)


def test_the_hops_of_a_row_are_bounded():
    counter = HopCounter(0)
    counter.add_unix({HopRoute(Hop("app", str(number))): HopFigures(uncounted=1) for number in range(2 * MAX_HOPS)})
    assert len(counter.end_reading(NS_PER_S).hops) == MAX_HOPS


@seed(1)
@given(st.lists(st.tuples(st.integers(0, 5), st.integers(0, 5), st.booleans()), max_size=20))
def test_counts_never_fall_and_never_exceed_the_segments(steps):
    connection = ObservedConnection("", "", 3)
    for sent, received, is_waiting in steps:
        connection.sent += sent
        connection.received += received
        assert min(connection.count(is_waiting)) >= 0
        assert connection.replies <= connection.calls <= connection.sent


@pytest.mark.parametrize(
    ("sent", "received", "change", "expected"),
    [(5, 5, 0, True), (6, 10, 1, True), (8, 5, -1, True), (7, 5, 0, False), (0, 9, 0, False)],
)
def test_only_alternating_messages_are_in_step(sent, received, change, expected):
    assert is_in_step(sent, received, change) == expected
