"""The ways to learn the role of one node of a user's cluster. Each source is used by one thread."""

import json
import re
import socket
import time
from collections.abc import Callable
from contextlib import suppress
from pathlib import Path
from typing import Final

from swarmproof.protocols.errors import LocalProtocolError
from swarmproof.registry import load_class
from swarmproof.stores.address import parse_store_host
from swarmproof.stores.schemes import scheme_of, store_class
from swarmproof.stores.store import Node
from swarmproof.targets.base import LOOPBACK
from swarmproof.targets.kv_client import KvConnection, KvUnavailable, NodeConnection, NodeStatus
from swarmproof.targets.leader_watch import ANSWER_WITHIN_S, LEADER
from swarmproof.targets.roles import FOLLOWER
from swarmproof.targets.store_connection import StoreConnection

LOG: Final = "log:"
_MAX_LINE_BYTES: Final = 64 * 1024
#: An answer is used for so long after the next one was due.
_GRACE_S: Final = 1.0


class Source:
    """That of a cluster without a leader, and the base of the others."""

    #: Where in the log the last claim stands.
    line: int | None = None
    #: The last error or output, for the message when no node leads.
    detail = ""
    #: Asking again will not help.
    is_broken = False

    def ask(self) -> NodeStatus:
        """Errors: KvUnavailable."""
        return NodeStatus()

    def close(self) -> None:
        """Drop connections and remembered answers. It can be asked again."""


def log_pattern(text: str) -> re.Pattern[str]:
    """Of `log:REGEX`. Errors: ValueError."""
    try:
        pattern = re.compile(text.removeprefix(LOG))
    except (re.error, OverflowError) as error:
        raise ValueError(f"not a regular expression: {error}") from error
    if pattern.search(""):
        raise ValueError("the regular expression matches an empty line")
    return pattern


class LogSource(Source):
    """The last matching line since the process started, at the offset `start()`. Its first number group is the term."""

    def __init__(self, path: Path, pattern: re.Pattern[str], start: Callable[[], int]) -> None:
        self._path, self._pattern, self._start = path, pattern, start
        self._offset = self._term = 0

    def ask(self) -> NodeStatus:
        start = self._start()
        with suppress(OSError), self._path.open("rb") as log:
            log.seek(max(start, self._offset))
            while (line := log.readline(_MAX_LINE_BYTES)).endswith(b"\n") or len(line) == _MAX_LINE_BYTES:
                self._offset = log.tell()
                if found := self._pattern.search(line.decode("utf-8", "replace").rstrip("\r\n")):
                    groups = [found["term"]] if "term" in self._pattern.groupindex else found.groups()
                    self._term = next((int(one) for one in groups if one and one.isdecimal() and len(one) < 20), 0)
                    self.line = self._offset
        return NodeStatus(LEADER, self._term) if (self.line or 0) > start else NodeStatus(FOLLOWER)


class ProtocolSource(Source):
    def __init__(self, connection: NodeConnection) -> None:
        self._connection = connection

    def ask(self) -> NodeStatus:
        return self._connection.node_status()

    def close(self) -> None:
        self._connection.close()


def connection_class_for(address: str) -> type[NodeConnection] | None:
    """How to ask for a node's status in the protocol of this URL; None if it has no such request."""
    try:
        host, login = parse_store_host(address)
        scheme = scheme_of(host.scheme)
        if host.scheme == "kv":
            return KvConnection
        if scheme.connection and not login.password and login.tls is None:
            found: type[NodeConnection] = load_class(scheme.connection, NodeConnection)
            return found
        if not scheme.store or not (store := store_class(scheme.name)).having(["standing"]):
            return None
    except LocalProtocolError:
        return None

    class Connection(StoreConnection):
        store_class = store

        def _node(self, timeout_s: float) -> Node:
            return login.nodes(host, timeout_s)[0]._replace(host=self.host, port=self.port)

    return Connection


class HelperSource(Source):
    """Asks a process that runs `role_server`. While a slow answer is pending, the previous one stands."""

    def __init__(self, port: int, node: int) -> None:
        self._port, self._node = port, node
        self._socket: socket.socket | None = None
        self._received = b""
        self._asked_at: float | None = None
        self._next_at = self._valid_until = 0.0
        self._status: NodeStatus | None = None

    def ask(self) -> NodeStatus:
        try:
            with suppress(TimeoutError):
                if time.monotonic() >= self._next_at:
                    self._exchange()
        except (OSError, ValueError) as error:
            self.close()
            self.detail = str(error)
        if self._status is None or time.monotonic() > self._valid_until:
            raise KvUnavailable(self.detail or "no answer")
        return self._status

    def close(self) -> None:
        if self._socket is not None:
            self._socket.close()
        self._socket = self._status = self._asked_at = None
        self._received, self._next_at = b"", 0.0

    def _exchange(self) -> None:
        if self._socket is None:
            self._socket = socket.create_connection((LOOPBACK, self._port), ANSWER_WITHIN_S)
        if self._asked_at is None:
            self._socket.sendall(b"%d\n" % self._node)
            self._asked_at = time.monotonic()
        while not self._received.endswith(b"\n"):
            if not (data := self._socket.recv(_MAX_LINE_BYTES - len(self._received))):
                raise ConnectionError("the process that asks for the roles has ended")
            self._received += data
        standing, self.detail, self.is_broken, rest_s = json.loads(self._received)
        now = time.monotonic()
        self._next_at = now + rest_s
        self._valid_until = self._next_at + 2 * (now - self._asked_at) + _GRACE_S
        self._received, self._asked_at, self._status = b"", None, None
        if standing is not None:
            leads, term, position, leader_known = standing
            self._status = NodeStatus(LEADER if leads else FOLLOWER, term, position, leads or leader_known)
