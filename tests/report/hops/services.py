"""Services on plain sockets, for the kernel's counters."""

import socket
from contextlib import ExitStack

from swarmproof.core.units import NS_PER_S
from swarmproof.records.hops import Hop, HopFigures
from swarmproof.supervisor.watch.hops.connections import ObservedConnection
from swarmproof.supervisor.watch.hops.counting import HopCounter, HopRoute
from swarmproof.targets.runtime.sockets.socket_tables import CLOSE_WAIT, ESTABLISHED, SYN_SENT, SocketTables

HOP = Hop("load", "app")
#: Longer than a tick of the kernel's clock.
TICK_S = 0.025


class Service(ExitStack):
    """A listener whose calls the test answers. Each reading is a row of one second."""

    def __init__(self):
        super().__init__()
        self.listener = self.enter_context(socket.create_server(("127.0.0.1", 0)))
        self.tables, self.counter, self.now_ns = SocketTables(), HopCounter(0), 0
        self.callback(self.tables.close)
        self.connections = {}

    def connect(self):
        client = self.enter_context(socket.socket())
        client.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        client.settimeout(30)
        client.connect(self.listener.getsockname())
        return client

    def accept(self):
        server = self.enter_context(self.listener.accept()[0])
        server.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        return server

    def read(self, route=HopRoute(HOP)):  # noqa: B008 (it is immutable)
        self.now_ns += NS_PER_S
        port, sockets = self.listener.getsockname()[1], {one[1:5]: one for one in self.tables.tcp()}
        for one in sockets.values():
            if one.peer_port == port and one.state in (ESTABLISHED, SYN_SENT):
                connection = self.connections.setdefault(one.cookie, ObservedConnection("", "", one.cookie))
                connection.sent, connection.received = one.segments_out, one.segments_in
                server = sockets.get((one.peer_host, one.peer_port, one.host, one.port))
                self.counter.add_open(route, connection, one, server, self.now_ns)
            elif one.port == port and one.state == CLOSE_WAIT:
                self.counter.add_abandoned(route, one)
        return self.counter.end_reading(self.now_ns).hops.get(route.hop, HopFigures())


def send(sender, receiver, segments=1):
    for _ in range(segments):
        sender.sendall(b"x" * 100)
        receiver.recv(100)
