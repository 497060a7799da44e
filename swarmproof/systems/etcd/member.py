"""What the users of a process share about an etcd member: the login token, and whether its quota is nearly used up."""

from contextlib import closing, suppress
from time import monotonic
from typing import Any, Final

import gevent
from gevent.lock import RLock

from swarmproof.load.recording.failures import ConnectFailed
from swarmproof.load.recording.servers_words import servers_words
from swarmproof.stores.answering import words_of
from swarmproof.stores.store import Node
from swarmproof.systems.etcd.store import STOP_AT, EtcdError, Gateway

ANSWER_WITHIN_S: Final = 3.0
# The size is checked after this time, or sooner after this share of the quota was written.
RECHECK_S: Final = 1.0
RECHECK_SHARE: Final = 0.01


class Member:
    """One token serves all users: etcd spends about 0.1 s of CPU time on each login."""

    def __init__(self, node: Node) -> None:
        self._node = node._replace(timeout_s=ANSWER_WITHIN_S)
        #: None: a login is due.
        self.token: str | None = None
        self._logging_in = RLock()
        self._quota = 0.0
        self._is_full = False
        self._check: Any = None
        self._checked_at = 0.0
        self._written = 0

    def log_in(self) -> str:
        """The token, which is empty without a login. Raises ConnectFailed."""
        if self.token is None:
            with gevent.Timeout(ANSWER_WITHIN_S, ConnectFailed("the login timed out")), self._logging_in:
                if self.token is None:
                    self.token = self._new_token() if self._node.user else ""
        return self.token

    def has_room(self, size: int) -> bool:
        """Whether to send a write of about `size` bytes. The check runs in the background, outside any latency."""
        self._written += 0 if self._is_full else size
        is_due = monotonic() > self._checked_at + RECHECK_S or 0 < self._quota * RECHECK_SHARE < self._written
        if is_due and not self._check:
            self._checked_at, self._written = monotonic(), 0
            self._check = gevent.spawn(self._check_size)
        return not self._is_full

    def _new_token(self) -> str:
        try:
            with closing(Gateway(self._node)) as gateway:
                return gateway.log_in()
        except (EtcdError, OSError) as error:
            raise ConnectFailed(f"login failed: {servers_words(words_of(error))}") from None

    def _check_size(self) -> None:
        with suppress(EtcdError, OSError), closing(Gateway(self._node, self.token or "")) as gateway:
            self._quota = self._quota or gateway.quota()
            self._is_full = gateway.size() >= self._quota * STOP_AT


_members: dict[tuple[Any, ...], Member] = {}


def member_at(node: Node) -> Member:
    """The same object for the same address and login."""
    return _members.setdefault((node.host, node.port, node.user, node.password, node.tls), Member(node))
