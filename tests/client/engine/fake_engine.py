"""A connection whose engine and socket the test controls."""

import socket
from argparse import Namespace
from collections.abc import Callable
from typing import Any

from locust.env import Environment

from swarmproof.client.connections.transport import Endpoint
from swarmproof.client.engine.state import Columns
from swarmproof.client.recording.failures import RequestFailure
from swarmproof.client.recording.statistics import Tally
from swarmproof.client.recording.stray import Stray
from swarmproof.users.envelope.engine import EnvelopeEngineConnection
from swarmproof.users.envelope.user import EnvelopeClient

ECHO_BYTES = 4 + 22 + 64


class FakeEngine:
    """Does at once what is due now (or holds it), and nothing else."""

    def __init__(self) -> None:
        self.columns = Columns()
        self.holds = False
        self.held: list[Callable[[], None]] = []

    def add(self, connection: Any, fd: int, recv: Any, **_: Any) -> None:
        pass

    def remove(self, fd: int) -> None:
        pass

    def at(self, due_ns: int, action: Callable[[], None]) -> None:
        if due_ns == 0 and self.holds:
            self.held.append(action)
        elif due_ns == 0:
            action()


class AtOnce:
    """No think time. `instant` False: the connection does not know that there is none, as in open load."""

    def __init__(self, instant: bool = True) -> None:
        self.instant = instant

    def freed(self, connection: Any, slots: int, now_ns: int) -> list[int]:
        return [now_ns] * slots

    first = freed

    def stopped(self, connection: Any, unsent: int) -> None:
        pass


class Talk:
    """A connection of the engine with envelope echoes and the other end of its socket."""

    def __init__(
        self,
        depth: int,
        engine: Any = None,
        payload_bytes: int = 64,
        sockets: tuple[Any, Any] | None = None,
        turns: AtOnce | None = None,
    ) -> None:
        options = Namespace(codec="binary", timeout=5.0, connect_deadline=1.0)
        environment = Environment(parsed_options=options)
        user = Namespace(environment=environment, context=dict, wait_time=None, chosen_payload_bytes=payload_bytes)
        client = EnvelopeClient(user, Endpoint("127.0.0.1", 1))
        self.failures: list[str] = []
        self.strays: list[str] = []
        self.cancelled = 0
        client.recording.tally = self._tally  # type: ignore[method-assign]
        client.recording.failed = self._failed  # type: ignore[method-assign]
        client.recording.cancelled = self._cancelled  # type: ignore[method-assign]
        client.connection.on_stray = self._stray
        self._tallied = Tally(None, "envelope echo", "envelope", "echo", payload_bytes)
        self.engine: Any = FakeEngine() if engine is None else engine
        self.connection = EnvelopeEngineConnection(self.engine, client, depth, turns or AtOnce())
        ours, self._server = sockets or socket.socketpair()
        ours.setblocking(False)
        self.connection.begin()
        self.connection._start(ours, None, client._session())

    def _tally(self, *_: Any) -> Tally:
        return self._tallied

    def _failed(self, *arguments: Any, **_: Any) -> None:
        failure: RequestFailure = arguments[-1]
        self.failures.append(failure.text)

    def _cancelled(self, *_: Any, **__: Any) -> None:
        self.cancelled += 1

    def _stray(self, stray: Stray) -> None:
        self.strays.append(stray.kind)

    @property
    def successes(self) -> int:
        return sum(self._tallied.counts)

    def requests(self) -> bytes:
        """What the connection has sent by itself; its echo is the same bytes."""
        return self._server.recv(65_536)

    def receive(self, data: bytes) -> bytes:
        return self.connection.receive(data)

    def close(self) -> None:
        self.connection.cancel_all()
        self.connection.drop()
        self._server.close()
