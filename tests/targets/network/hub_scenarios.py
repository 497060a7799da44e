"""Real traffic through a hub. A program, because a process cannot leave the namespace that it has entered.

Runs the scenarios that its arguments name, and prints the traceback of each, or null, as JSON.
"""

import json
import os
import queue
import random
import signal
import socket
import sys
import tempfile
import time
import traceback
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from pathlib import Path

import pytest

from swarmproof.targets.network.link_names import CLIENTS
from swarmproof.targets.network.namespaces.entering import enter
from swarmproof.targets.network.namespaces.hub import PROBES, Hub
from swarmproof.targets.network.namespaces.routing import HUB_ADDRESS
from swarmproof.targets.network.packets import Impairment, PacketCounts, Route
from swarmproof.targets.runtime.errors import TargetError
from swarmproof.targets.runtime.guard import Guard
from swarmproof.targets.runtime.node import NodeSpec

WAIT_S = 30
CUT = Impairment(loss=1)
AB, BA = Route("a", "b"), Route("b", "a")
ROUTES = (AB, Route(CLIENTS, "a"), Route("a", CLIENTS))


def read_all(connection, size):
    with connection.makefile("rb") as stream:
        return stream.read(size)


def pending(receiver):
    receiver.setblocking(False)
    found = []
    with suppress(BlockingIOError):
        while True:
            found.append(receiver.recv(65536))
    receiver.settimeout(WAIT_S)
    return found


class Traffic:
    def __init__(self, hub):
        self.hub = hub

    def bound(self, name, kind=socket.SOCK_STREAM):
        if name == CLIENTS:
            made = socket.socket(type=kind)
        else:
            with self.hub.inside(name):
                made = socket.socket(type=kind)
        made.bind((self.hub.addresses.get(name, HUB_ADDRESS), 0))
        made.settimeout(WAIT_S)
        return made

    def udp(self, route):
        sender, receiver = (self.bound(name, socket.SOCK_DGRAM) for name in route)
        sender.connect(receiver.getsockname())
        return sender, receiver

    def dial(self, route):
        client, listener = map(self.bound, route)
        listener.listen()
        client.setblocking(False)
        client.connect_ex(listener.getsockname())
        client.settimeout(WAIT_S)
        return client, listener

    def tcp(self, route):
        client, listener = self.dial(route)
        server = listener.accept()[0]
        server.settimeout(WAIT_S)
        return client, server

    def delivered(self, route, count=10):
        sender, receiver = self.udp(route)
        for _ in range(count):
            sender.send(b"x")
        self.hub.counts(0)  # the detour handles earlier packets before it answers
        return len(pending(receiver))


class Scenarios(Traffic):
    def __init__(self, guard, directory):
        self.directory, self.deaths = directory, queue.Queue()
        super().__init__(Hub(guard, directory, lambda node, message: self.deaths.put(node)))
        for name in "abc":
            self.hub.add(name)

    def check_node_names_resolve(self):
        address = self.hub.add("named-node")
        assert "named-node" in Path("/etc/hosts").read_text()
        assert socket.gethostbyname("named-node") == address

    def check_a_cut_affects_only_its_route(self):
        routes = (*ROUTES, BA, Route("a", "c"), Route(PROBES, "a"), Route("a", PROBES))
        for cut in ROUTES:
            self.hub.apply(1, {cut: CUT})
            assert [self.delivered(route) for route in routes] == [0 if route == cut else 10 for route in routes]
            assert self.hub.withdraw(1) == {cut: PacketCounts(dropped=10)}
            assert self.hub.withdraw(1) == {}

    def check_loss_is_counted_exactly(self):
        self.hub.apply(1, {AB: Impairment(loss=0.1)})
        arrived = sum(self.delivered(AB, 100) for _ in range(100))  # more than one turn of the ring
        assert 8800 < arrived < 9200
        assert self.hub.withdraw(1) == {AB: PacketCounts(dropped=10_000 - arrived, passed=arrived)}

    def check_overflow_is_counted(self):
        self.hub.apply(1, {AB: CUT})
        sender, _ = self.udp(AB)
        self.hub.process.pause()
        for _ in range(9000):
            sender.send(b"x")
        self.hub.process.resume()
        counts = self.hub.withdraw(1)[AB]
        assert 0 < counts.overflowed == 9000 - counts.dropped

    def check_overlapping_cuts_end_separately(self):
        self.hub.apply(1, {AB: CUT})
        self.hub.apply(2, {AB: CUT})
        assert (self.delivered(AB), self.hub.withdraw(1)[AB].dropped) == (0, 10)
        assert (self.delivered(AB), self.hub.withdraw(2)[AB].dropped) == (0, 20)
        assert self.delivered(AB) == 10

    def check_delay_keeps_the_data(self):
        for route in ROUTES:
            for (sender, receiver), size in (self.udp(route), 5000), (self.tcp(route), 1000):
                data = random.randbytes(size)
                self.hub.apply(1, {route: Impairment(delay_s=0.05)})
                began = time.monotonic()
                sender.send(data)
                assert receiver.recv(size) == data
                assert time.monotonic() - began >= 0.05
                assert self.hub.withdraw(1)[route].delayed

    def check_tcp_survives_loss(self):
        (client, server), data = self.tcp(AB), random.randbytes(500_000)
        self.hub.apply(1, {AB: Impairment(loss=0.03)})
        with ThreadPoolExecutor() as pool:
            pool.submit(client.sendall, data)
            assert read_all(server, len(data)) == data
        assert self.hub.withdraw(1)[AB].dropped

    def check_reject_refuses(self):
        for route in ROUTES:
            (client, _server), (sender, receiver) = self.tcp(route), self.udp(route)
            self.hub.apply(1, {route: Impairment(reject=True)})
            dialing, _listener = self.dial(route)
            client.send(b"x")
            sender.send(b"x")
            with pytest.raises(ConnectionResetError):
                client.recv(1)
            for refused in dialing, sender:
                with pytest.raises(ConnectionRefusedError):
                    refused.recv(1)
            assert self.hub.withdraw(1)[route].rejected >= 3
            assert not pending(receiver)

    def check_an_aborted_connection_delivers_nothing(self):
        client, server = self.tcp(AB)
        self.hub.apply(1, {AB: CUT._replace(aborts=True), BA: CUT})
        client.send(b"never replicated")
        client.close()
        self.hub.withdraw(1)
        with pytest.raises(ConnectionResetError):
            server.recv(100)

    def check_tcp_resumes_at_the_heal(self, cut_s=3.5):
        """By itself, TCP would retransmit data at 6.4 s; after a cut of 20 s, at 26 s and SYNs later still."""
        routes = (AB, Route("a", "c"), Route("c", "a"), Route(CLIENTS, "b"), Route("b", CLIENTS))
        streams = [(*self.tcp(route), random.randbytes(size)) for route in routes for size in (10, 300_000)]
        self.hub.apply(1, dict.fromkeys([AB, BA, Route("a", "c"), Route("b", CLIENTS)], CUT))
        dialing = [self.dial(route) for route in routes]
        with ThreadPoolExecutor(len(streams)) as pool:
            for client, _, data in streams:
                pool.submit(client.sendall, data)
            time.sleep(cut_s)
            self.hub.withdraw(1)
            healed = time.monotonic()
            for _, server, data in streams:
                assert read_all(server, len(data)) == data
            for _, listener in dialing:
                listener.accept()
            waited_s = time.monotonic() - healed
        print(f"resumed {waited_s:.3f} s after a cut of {cut_s} s", file=sys.stderr)
        assert waited_s < 2

    def long_cut(self):
        self.check_tcp_resumes_at_the_heal(20)

    def check_address_and_cut_outlast_a_restart(self):
        receiver = self.bound("b", socket.SOCK_DGRAM)
        code = f"import socket; socket.socket(type=socket.SOCK_DGRAM).sendto(b'x', {receiver.getsockname()})"
        node = self.hub.runtime("a").create(NodeSpec("a", [sys.executable, "-Sc", code], self.directory / "a"))
        self.hub.apply(1, {AB: CUT})
        for _ in range(2):
            node.start()
            assert node.wait_for_exit(WAIT_S)
        assert self.hub.withdraw(1)[AB].dropped >= 2
        assert not pending(receiver)
        node.start()
        assert receiver.recvfrom(1)[1][0] == self.hub.add("a")

    def check_a_dead_detour_is_reported(self):
        self.hub.apply(1, {AB: CUT})
        os.kill(self.hub.process.pid, signal.SIGKILL)
        assert self.deaths.get(timeout=WAIT_S) is self.hub.process
        with pytest.raises(TargetError):
            self.hub.withdraw(1)
        sender, receiver = self.udp(AB)
        sender.send(b"healed")
        assert receiver.recv(10) == b"healed"


def main(names):
    enter()
    failures = dict.fromkeys(names)
    with tempfile.TemporaryDirectory() as directory, Guard() as guard:
        Hub(guard, Path(directory)).stop()  # repeated runs share the namespace
        scenarios = Scenarios(guard, Path(directory))
        for name in names:
            try:
                getattr(scenarios, name)()
            except Exception, pytest.fail.Exception:
                failures[name] = traceback.format_exc()
                scenarios.hub.withdraw(1)
        scenarios.hub.stop()
    print(json.dumps(failures))


if __name__ == "__main__":
    main(sys.argv[1:])
