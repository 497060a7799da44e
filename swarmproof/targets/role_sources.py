"""The ways to learn the role of one node of a user's cluster. Each source is used by one thread."""

import json
import re
import socket
import time
from collections.abc import Callable
from contextlib import suppress
from pathlib import Path
from typing import Final

from swarmproof.core.registry import load_class
from swarmproof.protocols.errors import LocalProtocolError
from swarmproof.targets.base import LOOPBACK
from swarmproof.targets.kv_client import KvConnection, KvUnavailable, NodeConnection, NodeStatus
from swarmproof.targets.leader_watch import ANSWER_WITHIN_S, LEADER
from swarmproof.targets.roles import FOLLOWER
from swarmproof.targets.store_connection import StoreConnection
from swarmproof.targets.stores.address import parse_store_host
from swarmproof.targets.stores.schemes import scheme_of, store_class
from swarmproof.targets.stores.store import Node

LOG: Final = "log:"
_MAX_LINE_BYTES: Final = 64 * 1024
#: An answer is used for so long after the next one was due.
_GRACE_S: Final = 1.0
#: A log is read in such blocks. A longer line is searched in pieces.
_BLOCK_BYTES: Final = 256 * 1024
#: One question reads for at most this long, so that the answer does not expire before the next.
_READ_FOR_S: Final = 0.25
#: For so long the last known role is used while a log has unread lines. After that the role is unknown.
_MAX_BEHIND_S: Final = 2.0
#: The plain characters at the start of a regular expression, without one that has a quantifier.
_LITERAL_START: Final = re.compile(r"\^?([\w :=,-]+)(?![*?{])")


class Source:
    """That of a cluster without a leader, and the base of the others."""

    #: Where in the log the last claim stands.
    line: int | None = None
    #: The last error or output, for the message when no node leads.
    detail = ""
    #: Asking again will not help.
    is_broken = False
    #: It has fallen too far behind its log to know the role.
    is_behind = False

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
        self._behind_since: float | None = None
        literal = _LITERAL_START.match(pattern.pattern) if "|" not in pattern.pattern else None
        #: Every matching line contains this, so most blocks need not be split into lines.
        self._literal = literal[1].encode() if literal and pattern.flags == re.UNICODE else b""

    def ask(self) -> NodeStatus:
        start, asked_at = self._start(), time.monotonic()
        self._offset = max(start, self._offset)
        if self._read_to_the_end(asked_at + _READ_FOR_S):
            self._behind_since, self.is_behind, self.detail = None, False, ""
        else:
            self._behind_since = self._behind_since or asked_at
            self.is_behind = time.monotonic() - self._behind_since > _MAX_BEHIND_S
        if self.is_behind:
            raise KvUnavailable("its log grows faster than it can be searched")
        return NodeStatus(LEADER, self._term) if (self.line or 0) > start else NodeStatus(FOLLOWER)

    def _read_to_the_end(self, deadline: float) -> bool:
        """Search the new whole lines. Returns False if some are left at the deadline."""
        with suppress(OSError), self._path.open("rb") as log:
            while True:
                log.seek(self._offset)
                block = log.read(_BLOCK_BYTES)
                is_full = len(block) == _BLOCK_BYTES
                size = block.rfind(b"\n") + 1 or (_BLOCK_BYTES if is_full else 0)
                if size and self._literal in block:
                    self._search(block[:size])
                self._offset += size
                if not is_full:
                    break
                if time.monotonic() > deadline:
                    return False
        return True

    def _search(self, block: bytes) -> None:
        """Take the last matching line of a block that begins at the current offset."""
        lines = block.decode("utf-8", "replace").removesuffix("\n").split("\n")[::-1]
        if b"\r" in block:
            lines = [line.rstrip("\r") for line in lines]
        if found := next(filter(None, map(self._pattern.search, lines)), None):
            groups = [found["term"]] if "term" in self._pattern.groupindex else found.groups()
            self._term = next((int(one) for one in groups if one and one.isdecimal() and len(one) < 20), 0)
            up_to_the_match = block.removesuffix(b"\n").rsplit(b"\n", lines.index(found.string))[0]
            self.line = self._offset + len(up_to_the_match) + 1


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
