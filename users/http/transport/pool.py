"""The connections of a user, by server: taken for a request, given back with its response."""

from collections import deque

from gevent.event import AsyncResult

from swarmproof.client.connections.strays import OnStray
from swarmproof.client.connections.transport import Endpoint
from swarmproof.users.http.messages.urls import Address
from swarmproof.users.http.transport.connecting import Terms
from swarmproof.users.http.transport.connection import HttpConnection
from swarmproof.users.http.transport.http2_lane import Lanes


class Connections:
    """To one server: at most `most`, with `depth` requests under way on each.

    With HTTP/2, `take` returns lanes instead: each is used like a connection, and sends its requests as streams.
    """

    __slots__ = ("_address", "_all", "_depth", "_lanes", "_most", "_on_stray", "_terms", "free", "waiting")

    def __init__(self, address: Address, terms: Terms, most: int, depth: int, on_stray: OnStray | None) -> None:
        self._address = address
        self._terms = terms
        self._most = most
        self._depth = depth
        self._on_stray = on_stray
        self._all: list[HttpConnection] = []
        #: Those for whom there is no connection now.
        self.waiting: deque[AsyncResult] = deque()
        #: One entry for each request that may be sent now; the connection that was used last is the next.
        self.free: list[HttpConnection] = []
        self._lanes = Lanes(self._endpoint(), terms, most, on_stray, self._adopt) if terms.http2 else None

    def _endpoint(self) -> Endpoint:
        return Endpoint(self._address.host, self._address.port, tls=self._address.tls)

    def _adopt(self, connection: HttpConnection) -> None:
        """The server has chosen HTTP/1.1 on this connection, so that is used from now on."""
        self.free[:] = [one for one in self.free if type(one) is HttpConnection] + [connection] * self._depth
        self._all.append(connection)

    def take(self) -> HttpConnection:
        """One that may be used; it may have to be opened. Waits if all are busy."""
        if self.free:
            return self.free.pop()
        if self._lanes is not None and not self._all:
            return self._lanes.new()
        if len(self._all) < self._most:
            connection = HttpConnection(self._endpoint(), self._terms, self._on_stray)
            self._all.append(connection)
            self.free += [connection] * (self._depth - 1)
            return connection
        turn = AsyncResult()
        self.waiting.append(turn)
        try:
            given: HttpConnection = turn.get()
        except BaseException:
            if turn.ready():
                self.give(turn.value)
            else:
                self.waiting.remove(turn)
            raise
        return given

    def give(self, connection: HttpConnection) -> None:
        """It may be used for another request."""
        if self._all and type(connection) is not HttpConnection:
            return  # a lane from before the server chose HTTP/1.1
        if self.waiting:
            self.waiting.popleft().set(connection)
        else:
            self.free.append(connection)

    def close(self) -> None:
        """Say goodbye on all, and listen a moment longer for what the servers may still say."""
        if self._lanes is not None:
            self._lanes.multiplexer.close()
        for connection in self._all[1:]:
            connection.close_later()
        if self._all:
            self._all[0].close()
        if self._lanes is None and len(self.free) == len(self._all) * self._depth:
            # The user is in reference cycles, so its closed connections would wait for the garbage collector.
            self._all = [connection for connection in self._all if connection.is_open]
            self.free[:] = self._all * self._depth


class Pool:
    """Of one user, or of several that share it (`client_pool`)."""

    def __init__(self, terms: Terms, most: int, depth: int, on_stray: OnStray | None) -> None:
        self.terms = terms
        self.depth = depth
        self._most = most
        self._on_stray = on_stray
        self._by_address: dict[Address, Connections] = {}

    def to(self, address: Address) -> Connections:
        found = self._by_address.get(address)
        if found is None:
            found = self._by_address[address] = Connections(address, self.terms, self._most, self.depth, self._on_stray)
        return found

    def close(self) -> None:
        for connections in self._by_address.values():
            connections.close()
