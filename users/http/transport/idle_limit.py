"""For how long a server keeps an idle connection.

A request that crosses the server's close on the wire is lost, and the client cannot tell whether it was processed. One
that must not be sent twice therefore avoids a connection that has been idle for nearly as long as the server allows.

The limit is the shortest idle time after which the server was seen to close. A restart looks the same, so a connection
that is avoided is watched a little longer: if the server leaves it open, the limit was none.
"""

import _socket
from functools import lru_cache
from typing import Any, Final

from swarmproof.client.connections.base import BaseConnection
from swarmproof.core.units import NS_PER_S

# The timers of both ends are late by a little. A twentieth of a limit covers that, and costs few connections.
_MARGIN_PARTS: Final = 20
#: A connection is not idle within a few rounds of the event loop. Looking at the socket before each POST at full
#: throttle would cost a tenth of its CPU.
BUSY_NS: Final = 5_000_000
_READ: Final = 1  # libev's event mask


def _margin_ns(limit_ns: int, round_trip_ns: int) -> int:
    """How long before the limit a request is at risk."""
    return limit_ns // _MARGIN_PARTS + round_trip_ns


class IdleLimit:
    """Of one server, for all users of this process."""

    __slots__ = ("_is_testing", "limit_ns")

    def __init__(self) -> None:
        self.limit_ns: int | None = None
        self._is_testing = False

    def note_close(self, idle_ns: int) -> None:
        self.limit_ns = idle_ns if self.limit_ns is None else min(self.limit_ns, idle_ns)

    def rules_out(self, connection: BaseConnection, idle_ns: int, announced_ns: int, round_trip_ns: int) -> bool:
        """Whether the server is about to close this idle connection. If so, the caller must drop it at once.

        `announced_ns` is the server's `Keep-Alive`, or 0.
        """
        if announced_ns and idle_ns >= announced_ns - _margin_ns(announced_ns, round_trip_ns):
            return True
        if (seen_ns := self.limit_ns) is None:
            return False
        early_ns = _margin_ns(seen_ns, round_trip_ns)
        if idle_ns < seen_ns - early_ns:
            return False
        self._test(connection.event_loop, connection.sock, max(seen_ns - idle_ns, 0) + early_ns)
        return True

    def _test(self, loop: Any, sock: _socket.socket, wait_ns: int) -> None:
        """Take over an idle socket, and forget the limit unless the server ends it within `wait_ns`."""
        if self._is_testing:
            return
        self._is_testing = True
        watched = _socket.socket(fileno=sock.detach())
        readable, timer = loop.io(watched.fileno(), _READ), loop.timer(wait_ns / NS_PER_S)

        def end(is_closed: bool) -> None:
            readable.close()
            timer.close()
            watched.close()
            self._is_testing = False
            if not is_closed:
                self.limit_ns = None

        readable.start(end, True)
        timer.priority = loop.MINPRI  # if this process is behind, both are due
        timer.start(end, False, update=True)


@lru_cache(maxsize=1_024)
def idle_limit_of(host: str, port: int) -> IdleLimit:  # the cache's key
    return IdleLimit()
