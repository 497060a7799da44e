"""The supervisor's blocking key-value client, for node status and for the probe write after a fault."""

import itertools
import secrets
import socket
import time
from abc import ABC, abstractmethod
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import suppress
from typing import Any, NamedTuple, Self

from swarmproof.protocols.errors import RemoteProtocolError
from swarmproof.protocols.kv import (
    BUSY,
    ERROR,
    NOT_LEADER,
    STATUS,
    UNKNOWN,
    KvCodec,
    KvReply,
    KvRequest,
    KvStatus,
)
from swarmproof.targets.runtime.node import FailedProbe

RECEIVE_BYTES = 64 * 1024
CALL_TIMEOUT_S = 2.0
PIPELINE_DEPTH = 64  # a read-back of many keys is bound by the node, not by round trips
RETRY_AFTER_S = 0.005  # between attempts at a write while the cluster elects

# Replies after which the same write may be sent again, to another node or later.
TRY_AGAIN = frozenset({NOT_LEADER, BUSY, UNKNOWN})


class KvUnavailable(Exception):
    """No usable answer: refused, reset, timed out, or not the protocol. Whether a write was applied is unknown."""


class Written(NamedTuple):
    """How a write ended. `reply` None = no definite answer within the time: unknown."""

    reply: KvReply | None
    node: int | None
    attempts: int


class NodeStatus(NamedTuple):
    """What a node that answers reports. A system without a leader leaves every field at its default."""

    #: "leader", "follower", or another word of the system's.
    role: str = ""
    #: Grows with each change of leader.
    term: int = 0
    #: How far it has applied the cluster's writes; 0 if it does not say.
    position: int = 0
    #: False while it waits for a leader.
    leader_known: bool = True
    #: Writes that it has accepted but not committed.
    in_flight: int = 0
    #: Grows with each commit, in a system that can acknowledge one before `position` includes it.
    commits: int = 0


class NodeConnection(ABC):
    """One connection to one node, as the supervisor needs it; it connects when first used, and after an error again."""

    #: Why `answers` last returned False.
    failed_probe: FailedProbe | None = None

    def __init__(self, host: str, port: int, timeout_s: float = CALL_TIMEOUT_S) -> None:
        self.host = host
        self.port = port
        self.timeout_s = timeout_s

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    @abstractmethod
    def close(self) -> None:
        """Idempotent."""

    def status(self) -> KvStatus:
        """The Raft status of a node that has one. Errors: KvUnavailable."""
        reply = self.call(KvRequest(STATUS))
        if reply.status is None:
            raise KvUnavailable(f"{self.host}:{self.port} answered {reply.result} to status")
        return reply.status

    def node_status(self) -> NodeStatus:
        """Systems that have no Raft status override this. Errors: KvUnavailable."""
        raft = self.status()
        in_flight = max(raft.last_log_index - raft.commit_index, 0)
        return NodeStatus(raft.role, raft.term, raft.applied_index, raft.leader is not None, in_flight)

    def answers(self) -> bool:
        try:
            self.node_status()
        except KvUnavailable as error:
            self.failed_probe = FailedProbe.from_error(error)
            return False
        return True

    def call(self, request: KvRequest, timeout_s: float | None = None) -> KvReply:
        """Send one request, give its reply. Errors: KvUnavailable, and the connection is closed."""
        for _, reply in self.call_many([request], timeout_s=timeout_s):
            return reply
        raise KvUnavailable(f"{self.host}:{self.port} did not answer")

    @abstractmethod
    def call_many(
        self,
        requests: Sequence[KvRequest],
        *,
        depth: int = PIPELINE_DEPTH,
        timeout_s: float | None = None,
        on_send: Callable[[int], None] | None = None,
    ) -> Iterator[tuple[int, KvReply]]:
        """Ask for all of them; yields (position, reply) as replies come. `on_send(position)` comes before the bytes.

        `timeout_s` bounds each wait for a reply. Errors: KvUnavailable; what was not yielded is unknown then.
        """


class KvConnection(NodeConnection):
    """A node that speaks the reference protocol, on a blocking socket."""

    def __init__(self, host: str, port: int, timeout_s: float = CALL_TIMEOUT_S) -> None:
        super().__init__(host, port, timeout_s)
        self._socket: socket.socket | None = None
        self._codec = self._new_codec()
        self._ids = itertools.count(secrets.randbits(32) << 16)

    def close(self) -> None:
        if self._socket is not None:
            self._socket.close()
            self._socket = None

    def call_many(
        self,
        requests: Sequence[KvRequest],
        *,
        depth: int = PIPELINE_DEPTH,
        timeout_s: float | None = None,
        on_send: Callable[[int], None] | None = None,
    ) -> Iterator[tuple[int, KvReply]]:
        """Pipeline requests, at most `depth` in flight."""
        wait_s = self.timeout_s if timeout_s is None else timeout_s
        pending: dict[int, int] = {}
        position = 0
        try:
            self._connected(wait_s)  # first of all: a codec belongs to its connection
            while position < len(requests) or pending:
                batch = bytearray()
                while position < len(requests) and len(pending) < depth:
                    request_id = next(self._ids)
                    pending[request_id] = position
                    if on_send is not None:
                        on_send(position)
                    batch += self._codec.encode(request_id, requests[position])
                    position += 1
                if batch:
                    self._connected(wait_s).sendall(batch)
                for request_id, reply in self._receive(time.monotonic() + wait_s):
                    sent = pending.pop(request_id, None)
                    if sent is None:
                        raise KvUnavailable(f"{self.host}:{self.port} replied with an unknown request id")
                    yield sent, reply
        except (OSError, KvUnavailable) as error:
            self.close()
            if isinstance(error, KvUnavailable):
                raise
            raise KvUnavailable(f"{self.host}:{self.port}: {error}") from error
        except GeneratorExit:
            if pending:  # replies under way must not meet the next call
                self.close()
            raise

    def _new_codec(self) -> Any:
        """A fresh codec for a new connection: something with the face of KvCodec."""
        return KvCodec()

    def _connected(self, timeout_s: float) -> socket.socket:
        if self._socket is None:
            self._codec = self._new_codec()
            connection = socket.create_connection((self.host, self.port), timeout_s)
            connection.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            self._socket = connection
        self._socket.settimeout(timeout_s)
        return self._socket

    def _send_more(self) -> None:
        """For protocols in which a reply may take several rounds."""

    def _receive(self, deadline: float) -> list[tuple[int, KvReply]]:
        assert self._socket is not None
        while True:
            self._socket.settimeout(max(deadline - time.monotonic(), 0.001))
            data = self._socket.recv(RECEIVE_BYTES)
            if not data:
                raise KvUnavailable(f"{self.host}:{self.port} closed the connection")
            replies: list[tuple[int, KvReply]] = self._codec.receive_data(data)
            self._send_more()
            if self._codec.error is not None and not replies:
                error: RemoteProtocolError = self._codec.error
                raise KvUnavailable(f"{self.host}:{self.port} does not speak the protocol: {error}")
            if replies:
                return replies


def write_somewhere(
    connections: Mapping[int, NodeConnection],
    request: KvRequest,
    *,
    choose: Callable[[], int | None],
    within_s: float,
    attempt_timeout_s: float = 0.5,
    give_up: Callable[[], bool] = lambda: False,
) -> Written:
    """Send one idempotent write until a node gives a definite answer. `choose` names the node to try next.

    The request must carry client_id and seq: it may arrive more than once, and is applied once.
    """
    deadline = time.monotonic() + within_s
    attempts = 0
    while time.monotonic() < deadline and not give_up():
        node = choose()
        if node is not None:
            attempts += 1
            with suppress(KvUnavailable):
                reply = connections[node].call(request, attempt_timeout_s)
                if reply.result not in TRY_AGAIN:
                    return Written(reply if reply.result != ERROR else None, node, attempts)
        time.sleep(RETRY_AFTER_S)
    return Written(None, None, attempts)
