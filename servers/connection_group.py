"""The connections of one server together: who is let in, whose time is over, how many there were, how they all end."""

import socket
import time
from collections import Counter
from collections.abc import Callable
from dataclasses import dataclass
from typing import Any

import gevent

from swarmproof.servers.arguments import IDLE_TIMEOUT_S, MAX_HELD_BYTES, WRITE_TIMEOUT_S
from swarmproof.servers.connection import AT_CAPACITY, MAX_LINGERING, SERVER_STOPPING, Connection, Refused

LINGER_S = 1.0  # a peer that got its last reply needs a round trip to close, not more
# One connection's replies, while it is not read from: a received batch and what timers still bring.
MAX_PENDING_BYTES = 8 * 1024 * 1024
SWEEPS_PER_TIMEOUT = 5  # a timeout is noticed at most a fifth late
MAX_SWEEP_INTERVAL_S = 1.0
MIN_SWEEP_INTERVAL_S = 0.02
DRAIN_POLL_S = 0.01


@dataclass(frozen=True, slots=True)
class Limits:
    """A server's limits on its clients, in seconds and bytes.

    Clients beyond `max_clients` are refused. A connection is closed after `idle_timeout_s` without a complete message,
    if its buffered replies are not read within `write_timeout_s`, or if they exceed `max_pending_bytes`. `linger_s` is
    the wait for a client to close. `max_held_bytes` is a budget for the buffers of all connections, which the server
    itself must enforce.
    """

    max_clients: int
    idle_timeout_s: float = IDLE_TIMEOUT_S
    write_timeout_s: float = WRITE_TIMEOUT_S
    max_held_bytes: int = MAX_HELD_BYTES
    max_pending_bytes: int = MAX_PENDING_BYTES
    linger_s: float = LINGER_S


class ConnectionGroup:
    """All connections of one server: it admits them, applies their timeouts and closes them at shutdown.

    `connect(group, sock, address)` creates a connection, and is usually a subclass of `Connection`. A client beyond
    `max_clients` is sent `refusal` and disconnected. With `refuse_requests`, that happens only after its first bytes,
    because an HTTP client accepts no response before its request.
    """

    def __init__(
        self,
        limits: Limits,
        connect: Callable[[ConnectionGroup, socket.socket, Any], object],
        refusal: bytes = b"",
        refuse_requests: bool = False,
    ) -> None:
        self.limits = limits
        self.connections: set[Connection] = set()
        self.lingering: set[Connection] = set()
        self.opened = 0
        self.refused = 0
        self.received_bytes = 0
        self.held_bytes = 0  # replies that slow readers have not taken yet
        self.closed: Counter[str] = Counter()  # by reason, one of swarmproof.servers.connection's or a protocol error's
        self._connect = connect
        self.refusal = refusal
        self._refuse_requests = refuse_requests
        shortest_s = min(limits.idle_timeout_s, limits.write_timeout_s, limits.linger_s)
        interval_s = min(MAX_SWEEP_INTERVAL_S, max(MIN_SWEEP_INTERVAL_S, shortest_s / SWEEPS_PER_TIMEOUT))
        self._timer = gevent.get_hub().loop.timer(interval_s, interval_s)
        self._timer.start(self._sweep)

    def accept(self, sock: socket.socket, address: Any) -> None:
        """Serve a new connection, or refuse it if the server is full. Pass this method to an `Acceptor`."""
        if len(self.connections) >= self.limits.max_clients:
            self.refused += 1
            refused = Refused(self, sock, address)
            if len(self.lingering) > MAX_LINGERING:
                refused.abort(AT_CAPACITY)
            elif not self._refuse_requests:
                refused.refuse()
            return
        self.opened += 1
        self._connect(self, sock, address)

    def drain(self) -> None:
        """Call `stopping` on every connection and wait, without a time limit, until all have closed."""
        for connection in list(self.connections):
            connection.stopping()
        while self.connections or self.lingering:
            gevent.sleep(DRAIN_POLL_S)

    def abort_all(self) -> None:
        """Close all remaining connections at once and stop checking timeouts."""
        self._timer.stop()
        for connection in [*self.connections, *self.lingering]:
            connection.abort(SERVER_STOPPING)

    def _sweep(self) -> None:
        now_s = time.monotonic()
        for connection in [*self.connections, *self.lingering]:
            try:
                connection.check_deadlines(now_s)
            except Exception as error:
                connection.failed(error)
