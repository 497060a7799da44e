"""Adds up readings of TCP connections to flows: how much each caller exchanged with each address, and when."""

import socket
from collections import deque
from collections.abc import Collection
from typing import Final

from swarmproof.records.run.observers import OBSERVER_HOST
from swarmproof.records.run.traffic import UNIDENTIFIED, Burst, Flow
from swarmproof.supervisor.watch.hops.connections import ObservedConnection
from swarmproof.targets.runtime.sockets.socket_tables import InetSocket, as_client

#: The caller of connections that are no load: probes, leader questions, fault commands and the link proxy.
SUPERVISOR: Final = "(supervisor)"
_OBSERVER: Final = socket.inet_aton(OBSERVER_HOST)

BURST_NS: Final = 100_000_000
#: So many bursts are kept from before the load. As many again keep their precision after its start.
EARLY_BURSTS: Final = 100
#: Beyond this, later bursts are merged in pairs.
MAX_BURSTS: Final = 500
MAX_FLOWS: Final = 2000
#: The server's end of a connection may be reported before the client's, which says more.
CLIENT_END_WITHIN_NS: Final = 300_000_000
#: Closed connections are remembered, so that their other end is not counted again.
MAX_CLOSED: Final = 5000

#: The client's host and port, then the server's.
Ends = tuple[bytes, int, bytes, int]


class Flows:
    """Not thread-safe."""

    def __init__(self) -> None:
        self.has_load = False
        #: As in `Traffic`.
        self.setup_ns = 0
        self._flows: dict[tuple[str, str], Flow] = {}
        self._open: dict[Ends, ObservedConnection] = {}
        self._closed: dict[Ends, ObservedConnection] = {}
        self._waiting: deque[tuple[int, InetSocket, str, int]] = deque()

    def take(self) -> list[Flow]:
        """Everything so far. Open connections are counted on from their present state."""
        flows, self._flows, self.has_load = list(self._flows.values()), {}, False
        return flows

    def read_client(
        self, one: InetSocket, caller: str, address: str, now_ns: int, weight: int = 0
    ) -> ObservedConnection | None:
        """A reading of the client's end. `caller` and `address` matter only for a new connection.

        A closed one has a `weight`: the number of connections that it represents. Returns None for an observer's.
        """
        if one.host == _OBSERVER:
            return None
        ends = one[1:5]
        known = self._open.get(ends) or self._closed.pop(ends, None)
        if known is None or known.cookie not in (None, one.cookie):
            known = ObservedConnection(caller, address, one.cookie)
        known.cookie = one.cookie
        self._read(known, one, now_ns, weight)
        return known

    def read_server(self, one: InetSocket, address: str, now_ns: int, weight: int = 0) -> ObservedConnection | None:
        """A reading of the server's end: all there is of a remote client, or of one whose reset erased its counters."""
        if one.peer_host == _OBSERVER:
            return None
        client = as_client(one)
        ends = client[1:5]
        known = self._open.get(ends) or self._closed.pop(ends, None)
        if known is None or known.server_cookie not in (None, one.cookie):  # after a reset, ports are reused at once
            known = ObservedConnection(UNIDENTIFIED, address, None)
        known.server_cookie = one.cookie
        self._read(known, client, now_ns, weight)
        return known

    def caller_of(self, server: InetSocket) -> str:
        """Return who made the connection of which this is the server's end, as far as that is remembered."""
        ends = server.peer_host, server.peer_port, server.host, server.port
        known = self._open.get(ends) or self._closed.get(ends)
        return SUPERVISOR if server.peer_host == _OBSERVER else known.caller if known else UNIDENTIFIED

    def defer_closed_server(self, one: InetSocket, address: str, now_ns: int, weight: int) -> None:
        self._waiting.append((now_ns, one, address, weight))

    def read_deferred(self, now_ns: int, *, everything: bool) -> list[tuple[ObservedConnection, InetSocket, int]]:
        """Returns each connection with the client's view of it and its weight."""
        read = []
        while self._waiting and (everything or now_ns - self._waiting[0][0] > CLIENT_END_WITHIN_NS):
            at_ns, one, address, weight = self._waiting.popleft()
            if known := self.read_server(one, address, at_ns, weight):
                read.append((known, as_client(one), weight))
        return read

    def close_all_but(self, still_open: Collection[Ends]) -> None:
        """After a dump: not every end of a connection is reported."""
        for ends in [ends for ends in self._open if ends not in still_open]:
            self._keep(ends, self._open[ends], is_closed=True)

    def note(self, caller: str, address: str, now_ns: int) -> None:
        """A connection that has no counters."""
        if flow := self._flow(caller, address):
            self._add(flow.sent, Burst(now_ns, 1, 0))

    def _keep(self, ends: Ends, connection: ObservedConnection, is_closed: bool) -> None:
        if not is_closed:
            self._open[ends] = connection
            return
        self._open.pop(ends, None)
        self._closed[ends] = connection
        if len(self._closed) > 2 * MAX_CLOSED:
            self._closed = dict(list(self._closed.items())[-MAX_CLOSED:])

    def _read(self, known: ObservedConnection, client: InetSocket, now_ns: int, weight: int) -> None:
        self._keep(client[1:5], known, is_closed=weight > 0)
        if client.segments_out <= known.sent and client.segments_in <= known.received:
            return
        if flow := self._flow(known.caller, known.address):
            for bursts, before, segments, ago_ms in (
                (flow.sent, known.sent, client.segments_out, client.last_sent_ms),
                (flow.received, known.received, client.segments_in, client.last_received_ms),
            ):
                if segments > before:
                    counts = (segments - before) * (weight or 1), (not before) * (weight or 1)
                    self._add(bursts, Burst(now_ns - ago_ms * 1_000_000, *counts))
        known.sent, known.received = max(known.sent, client.segments_out), max(known.received, client.segments_in)

    def _flow(self, caller: str, address: str) -> Flow | None:
        key = caller, address
        if key not in self._flows and caller != SUPERVISOR and len(self._flows) < MAX_FLOWS:
            self._flows[key] = Flow(*key)
        return self._flows.get(key)

    def _add(self, bursts: list[Burst], burst: Burst) -> None:
        """Readings come in any order, so they are sorted and merged from time to time."""
        if bursts and bursts[-1].at_ns // BURST_NS == burst.at_ns // BURST_NS:
            burst = _merged(bursts.pop(), burst)
        bursts.append(burst)
        if len(bursts) > 2 * MAX_BURSTS:
            bursts[:] = self._compacted(bursts)

    def _compacted(self, bursts: list[Burst]) -> list[Burst]:
        by_time: dict[int, Burst] = {}
        for burst in sorted(bursts):
            slot = burst.at_ns // BURST_NS
            by_time[slot] = _merged(by_time[slot], burst) if slot in by_time else burst
        bursts = list(by_time.values())
        if not self.has_load:
            idle = [burst for burst in bursts[:-EARLY_BURSTS] if burst.at_ns <= self.setup_ns]
            return idle[-EARLY_BURSTS:] + bursts[-EARLY_BURSTS:]
        early, later = bursts[: 2 * EARLY_BURSTS], bursts[2 * EARLY_BURSTS :]
        while len(early) + len(later) > MAX_BURSTS:
            later = [*map(_merged, later[::2], later[1::2]), *later[len(later) & ~1 :]]
        return early + later


def _merged(one: Burst, other: Burst) -> Burst:
    return Burst(max(one.at_ns, other.at_ns), one.segments + other.segments, one.connections + other.connections)
