"""The supervisor's connection to one node of a store that is spoken to by its own client library."""

import contextlib
from collections.abc import Callable, Iterator, Sequence
from typing import ClassVar

from swarmproof.protocols.kv import NOT_LEADER, UNKNOWN, KvReply, KvRequest
from swarmproof.targets.kv_client import PIPELINE_DEPTH, KvUnavailable, NodeConnection, NodeStatus
from swarmproof.targets.stores.answering import answer, words_of
from swarmproof.targets.stores.store import Node, Store
lazy from swarmproof.targets.stores.asyncio_store import LoneAsyncioStore, is_asyncio


class StoreConnection(NodeConnection):
    """Subclasses name the store: `store_class = RedisStore`."""

    store_class: ClassVar[type[Store]]
    _store: Store | None = None

    def close(self) -> None:
        store, self._store = self._store, None
        if store is not None:
            with contextlib.suppress(Exception):  # whatever a library says of a connection that is gone
                store.disconnect()

    def node_status(self) -> NodeStatus:
        store = self._connected(self.timeout_s)
        with self._closing_on_error():
            return self._status_of(store)

    def _status_of(self, store: Store) -> NodeStatus:
        standing = store.standing()
        if standing is None:
            raise KvUnavailable("it does not report its role")
        leads, term, position, leader_known = standing
        return NodeStatus("leader" if leads else "follower", term, position, leads or leader_known)

    def call_many(
        self,
        requests: Sequence[KvRequest],
        *,
        depth: int = PIPELINE_DEPTH,
        timeout_s: float | None = None,
        on_send: Callable[[int], None] | None = None,
    ) -> Iterator[tuple[int, KvReply]]:
        """One after the other: client libraries have one request under way on a connection."""
        wait_s = self.timeout_s if timeout_s is None else timeout_s
        for position, request in enumerate(requests):
            store = self._connected(wait_s)
            if on_send is not None:
                on_send(position)
            reply = answer(store, request)
            if reply.result in (NOT_LEADER, UNKNOWN):
                self.close()
            yield position, reply

    @contextlib.contextmanager
    def _closing_on_error(self) -> Iterator[None]:
        try:
            yield
        except Exception as error:
            self.close()
            raise KvUnavailable(f"{self.host}:{self.port}: {words_of(error)}") from error

    def _node(self, timeout_s: float) -> Node:
        return Node(0, self.host, self.port, timeout_s)

    def _connected(self, timeout_s: float) -> Store:
        if self._store is None:
            store = self.store_class()
            if is_asyncio(self.store_class):
                store = LoneAsyncioStore(store)
            with self._closing_on_error():
                store.connection = store.connect(self._node(timeout_s))
            self._store = store
        return self._store


class LeaderlessConnection(StoreConnection):
    """A node without a role is up when it answers a read."""

    _is_prepared = False

    def _status_of(self, store: Store) -> NodeStatus:
        is_prepared, self._is_prepared = self._is_prepared, False  # after an error it may have lost its table
        if not is_prepared:
            store.prepare()
        store.get("swarmproof-status")
        self._is_prepared = True
        return NodeStatus()
