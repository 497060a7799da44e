"""The HTTP/2 connections to one server. A further one is opened only when the others have no free stream."""

from collections import deque
from collections.abc import Callable
from time import monotonic
from typing import TYPE_CHECKING

from gevent.event import Event

from swarmproof.client.connections.http2 import Http2Connection
from swarmproof.client.connections.opening import MIN_TIMEOUT_S, Opener
from swarmproof.client.connections.strays import OnStray
from swarmproof.client.connections.transport import Endpoint, TlsFilter
from swarmproof.client.recording.failures import ConnectFailed

if TYPE_CHECKING:
    import _socket

#: Connects within this many seconds, with HTTP/2 agreed if there is TLS. Raises ConnectFailed.
Dial = Callable[[float], "tuple[_socket.socket, TlsFilter | None]"]


class Multiplexer:
    """At most `most` connections take new requests. One that is silent for `timeout_s` under a request is replaced."""

    def __init__(
        self,
        endpoint: Endpoint,
        dial: Dial,
        most: int,
        *,
        timeout_s: float,
        on_stray: OnStray | None,
        kernel_times: bool = False,
        hurries: bool = False,
    ) -> None:
        self._endpoint = endpoint
        self._dial = dial
        self._most = most
        self._timeout_s = timeout_s
        self._on_stray = on_stray
        self._kernel_times = kernel_times
        self._hurries = hurries
        self._connections: list[Http2Connection] = []
        self._opener = Opener()
        self._waiting: deque[Event] = deque()

    def connection(self, connect_timeout_s: float) -> Http2Connection:
        """Return a connection that has room; begin a request before yielding. Raises ConnectFailed."""
        give_up_s = monotonic() + self._timeout_s
        while True:
            for connection in self._connections:
                if connection.has_room:
                    return connection
            if self._may_connect():
                self._opener.open(self._connect, 0.0, connect_timeout_s, None)
            else:
                self._wait_for_room(give_up_s - monotonic())

    def _may_connect(self) -> bool:
        return sum(not one.protocol.is_retired for one in self._connections) < self._most

    def _connect(self, timeout_s: float) -> None:
        give_up_s = monotonic() + timeout_s
        connection = Http2Connection(
            self._endpoint,
            self._on_room,
            timeout_s=self._timeout_s,
            on_stray=self._on_stray,
            kernel_times=self._kernel_times,
            hurries=self._hurries,
        )
        sock, tls = self._dial(timeout_s)
        connection.establish(sock, tls, max(give_up_s - monotonic(), MIN_TIMEOUT_S))
        self._connections = [*(one for one in self._connections if one.is_open), connection]

    def _wait_for_room(self, timeout_s: float) -> None:
        turn = Event()
        self._waiting.append(turn)
        try:
            if not turn.wait(max(timeout_s, 0)):
                raise ConnectFailed("the server allows no further stream")
        except BaseException:
            if turn.is_set():
                self._on_room()  # its turn passes to the next
            else:
                self._waiting.remove(turn)
            raise

    def _on_room(self) -> None:
        if waiting := self._waiting:
            free = sum(max(0, one.protocol.max_streams - len(one.protocol.streams)) for one in self._connections)
            for _ in range(len(waiting) if self._may_connect() else min(free, len(waiting))):
                waiting.popleft().set()

    def close(self) -> None:
        for connection in self._connections:
            connection.close()
