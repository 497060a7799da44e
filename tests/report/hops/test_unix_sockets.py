"""What is read from real Unix sockets of this process, each end of which is given an owner."""

import os
import socket
import sys
from contextlib import ExitStack, closing

import pytest

from swarmproof.records.hops import Hop
from swarmproof.supervisor.watch.hops.counting import HopRoute
from swarmproof.supervisor.watch.hops.programs import KnownProgram, PostgresSession
from swarmproof.supervisor.watch.hops.unix import UnixConnections
from swarmproof.targets.runtime.sockets.socket_tables import SocketTables

pytestmark = pytest.mark.skipif(sys.platform != "linux", reason="reads the socket tables of Linux")

CALLER, SERVICE = ("front", 1), ("back", 2)
ROUTE = HopRoute(Hop("front", "back"))


class Pair:
    def __init__(self, stack):
        self._stack, self._owners = stack, {}
        self.programs = {1: KnownProgram(), 2: KnownProgram()}
        self._tables = stack.enter_context(closing(SocketTables()))
        self._connections = UnixConnections(lambda *ends: HopRoute(Hop(*ends)), lambda pid: self.programs[pid])
        self._listener = self._own(socket.socket(socket.AF_UNIX), SERVICE)
        self._listener.bind("")
        self._listener.listen(16)

    def _own(self, one, owner):
        self._owners[os.fstat(one.fileno()).st_ino] = owner
        return self._stack.enter_context(one)

    def call(self):
        client = self._own(socket.socket(socket.AF_UNIX), CALLER)
        client.connect(self._listener.getsockname())
        client.sendall(b"?")
        return client

    def accept(self):
        return self._own(self._listener.accept()[0], SERVICE)

    def read(self, at_s=0):
        reading = self._connections.read(list(self._tables.unix()), self._owners, at_s * 10**9)
        self.store = reading.stores.get("back")
        return reading.routes[ROUTE]


@pytest.fixture
def pair():
    with ExitStack() as stack:
        yield Pair(stack)


def test_only_what_is_not_accepted_or_not_read_is_a_call(pair):
    clients = [pair.call() for _ in range(5)]
    pair.accept().recv(1)
    pair.accept()
    pair.read()
    clients[-1].close()
    seen = pair.read(3)
    assert (seen.unanswered, seen.unread, seen.unaccepted, seen.gone, seen.oldest_s) == (4, 4, 3, 1, 3)
    assert (seen.connections, seen.unix_connections, seen.calls_per_s) == (3, 1, 0)


def test_unread_bytes_in_two_readings_are_not_one_long_wait(pair):
    client, server = pair.call(), pair.accept()
    pair.read()
    server.recv(1)
    client.sendall(b"?")
    assert pair.read(3).oldest_s == 0


def test_a_session_tells_whether_its_connection_has_a_call(pair):
    pair.call()
    pair.accept().recv(1)
    pair.programs[2] = KnownProgram(session=PostgresSession("idle in transaction"))
    assert (pair.read().unanswered, pair.read().unix_connections) == (0, 0)
    for at_s, sleeps, oldest_s in [(1, 7, 0), (3, 7, 2), (4, 9, 0)]:
        pair.programs[2] = KnownProgram(session=PostgresSession("active", True, sleeps))
        seen = pair.read(at_s)
        assert (seen.unanswered, seen.oldest_s, pair.store.waiting_for_locks) == (1, oldest_s, 1)


@pytest.mark.parametrize(("most_calls", "in_doubt"), [(0, 0), (1, 1), (None, 3)])
def test_no_more_connections_are_in_doubt_than_the_service_can_work_on(pair, most_calls, in_doubt):
    pair.programs[2] = KnownProgram(most_calls=most_calls)
    for _ in range(3):
        pair.call()
        pair.accept().recv(1)
    seen = pair.read()
    assert (seen.unanswered, seen.unix_connections, seen.connections) == (0, in_doubt, 3 - in_doubt)


def test_the_end_of_a_call_that_is_being_worked_on_is_no_queue(pair):
    pair.programs[2] = KnownProgram(reads_late=True)
    pair.call()
    pair.accept()
    seen = pair.read()
    assert (seen.unanswered, seen.unread) == (1, 0)


def test_a_connection_lasts_once_a_second_reading_sees_it(pair):
    pair.call()
    assert pair.read().lasting == 0
    pair.accept().recv(1)
    pair.call()
    figures = pair.read(1)
    assert (figures.lasting, figures.uncounted) == (1, 2)
