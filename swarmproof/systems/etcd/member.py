"""What the users of a process share about an etcd member: the login token and the quota."""

from contextlib import closing
from typing import Any, Final

import gevent
from gevent.lock import RLock

from swarmproof.client.recording.failures import ConnectFailed
from swarmproof.client.recording.servers_words import servers_words
from swarmproof.systems.etcd.store import DEFAULT_QUOTA_BYTES, EtcdError, Gateway
from swarmproof.targets.stores.answering import words_of
from swarmproof.targets.stores.store import Node

ANSWER_WITHIN_S: Final = 3.0
# A token expires, is lost when its member restarts, and is outdated by a change of permissions.
LOGIN_IS_DUE: Final = (
    "invalid auth token",
    "revision of auth store is old",
    "revision in header is old",
    "user name is empty",
)


class Member:
    """One token serves all users: etcd spends about 0.1 s of CPU time on each login."""

    def __init__(self, node: Node) -> None:
        self._node = node._replace(timeout_s=ANSWER_WITHIN_S)
        #: None: a login is due.
        self.token: str | None = None
        self._logging_in = RLock()
        self._quota = 0.0

    def log_in(self) -> str:
        """The token, which is empty without a login. Raises ConnectFailed."""
        if self.token is None:
            with gevent.Timeout(ANSWER_WITHIN_S, ConnectFailed("the login timed out")), self._logging_in:
                if self.token is None:
                    self.token = self._new_token() if self._node.user else ""
        return self.token

    def space(self) -> tuple[int, float]:
        """The size of the database file and the quota. Raises EtcdError, OSError and ConnectFailed."""
        with closing(Gateway(self._node, self.log_in())) as gateway:
            try:
                self._quota = self._quota or gateway.quota() or DEFAULT_QUOTA_BYTES  # only without a preflight
                return gateway.size(), self._quota
            except EtcdError as error:
                if str(error).endswith(LOGIN_IS_DUE) and self.token == gateway.token:
                    self.token = None
                raise

    def _new_token(self) -> str:
        try:
            with closing(Gateway(self._node)) as gateway:
                return gateway.log_in()
        except (EtcdError, OSError) as error:
            raise ConnectFailed(f"login failed: {servers_words(words_of(error))}") from None


_members: dict[tuple[Any, ...], Member] = {}


def member_at(node: Node) -> Member:
    """The same object for the same address and login."""
    return _members.setdefault((node.host, node.port, node.user, node.password, node.tls), Member(node))
