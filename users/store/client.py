"""The recording client of a store that is spoken to by a library of its own: one connection for each lane and node.

    refused      surely not applied: another node is tried until --timeout
    doubtful     a timeout, a lost connection: nobody knows, and the write is not repeated
    a read       is repeated in both cases

After either the connection is dropped: what was under way on it may still come.
"""

from collections.abc import Callable, Sequence
from contextlib import AbstractContextManager, nullcontext, suppress
from time import monotonic_ns
from typing import Any, Self

import gevent
lazy from locust import User

from swarmproof.client.recording.failures import ConnectFailed, ReplyTimeout
from swarmproof.client.recording.servers_words import servers_words
from swarmproof.core.network.addresses import Host
from swarmproof.protocols.kv import CAS_FAILED, NOT_FOUND, NOT_LEADER, OK, UNKNOWN, KvReply, KvRequest
from swarmproof.records.histories.operations import CONDITION_FAILED, FAIL
from swarmproof.targets.stores.answering import Question, answer
from swarmproof.targets.stores.store import Standing, Store
from swarmproof.users.kv.client import NO_LEADER, Attempts, KvClient
from swarmproof.users.kv.cluster import Cluster, Node
from swarmproof.users.store.connections import Access, Connections
from swarmproof.users.store.further import FurtherClient


class StoreCluster(Cluster):
    """Nodes are numbered by their place in the host, as the supervisor numbers them. Lanes have the connections."""

    def __init__(self, addresses: Sequence[tuple[str, int]]) -> None:
        super().__init__(addresses, lambda endpoint: endpoint)
        for number, node in enumerate(self.nodes, start=1):
            node.id = number

    def close(self) -> None:
        """Nothing is open here."""


class StoreClient(FurtherClient):
    """`self.client` of a `StoreUser`: it calls the class's store methods at the right node and records the outcome.

    Operations on keys return a `KvReply`. The others return an answer with a `value`, whose `done` is False if the
    store raised `NotDone`. All return None after recording a failure. A method with `**where` goes to the leader unless
    it gets `anywhere=True`. A write is never repeated if it may have been applied.
    """

    repeats_writes = False
    names_tombstones = False
    tells_what_cas_saw = False

    def __init__(self, user: User, target: Host, access: Access) -> None:
        super().__init__(user, target)
        self._access = access
        self._connections = self._new_connections()
        self._recordings = {}
        self._lanes = [self]

    @property
    def access(self) -> Access:
        """The login, database and timeouts with which this client connects."""
        return self._access

    def unrecorded_connections(self) -> Connections:
        """Return separate connections to the same nodes, whose connection attempts are not recorded."""
        return Connections(self.user, self.cluster, self._access, lambda *_: None)

    def _new_connections(self) -> Connections:
        return Connections(self.user, self.cluster, self._access, self._on_connect)

    def for_lane(self, user: User) -> Self:
        lane = super().for_lane(user)
        lane._connections = lane._new_connections()
        self._lanes.append(lane)
        return lane

    def connect(self) -> None:
        """Connect to every node that answers. A failure is not recorded here, only by a later operation."""
        for node in self.cluster.nodes:
            with suppress(ConnectFailed):
                self._connections.open(node)

    def close(self) -> None:
        for lane in self._lanes:
            lane._connections.close()

    def standing_at(self, node: Node) -> Standing | None:
        question = Question(lambda store: store.standing(), reads=True)
        self._ask_at(question.ask, node, Attempts(anywhere=True))
        standing: Standing | None = question.answer
        return standing

    def _cluster_at(self, target: Host) -> Cluster:
        return StoreCluster(target.addresses)

    def _why_not_here(self, reply: KvReply) -> str:
        return servers_words(reply.error, NO_LEADER)

    @staticmethod
    def _complete(
        history: Any,
        identity: int,
        request: KvRequest,
        status: str,
        *,
        return_ns: int,
        reply: KvReply | None,
        attempts: Attempts,
    ) -> None:
        if reply is not None and reply.result == CAS_FAILED:
            # Nobody says what it saw, so all that is certain is that it wrote nothing.
            history.complete(identity, FAIL, return_ns=return_ns, attempts=attempts.number, error=CONDITION_FAILED)
            return
        KvClient._complete(history, identity, request, status, return_ns=return_ns, reply=reply, attempts=attempts)

    # -- one node --------------------------------------------------------------------------------------------------

    def _attempt(self, request: KvRequest, node: Node, attempts: Attempts) -> KvReply | None:
        return self._ask_at(lambda store: answer(store, request), node, attempts)

    def _ask_at(self, ask: Callable[[Store], KvReply], node: Node, attempts: Attempts) -> KvReply | None:
        attempts.node = node
        call, connections = self._call, self._connections
        call.call_ns = call.return_ns = 0
        avoids_replicas = self.spares_replicas and attempts.read_as is not None and not attempts.anywhere
        try:
            store = connections.open(node) if attempts.anywhere else connections.open_to_leader(node)
            if store is None and avoids_replicas and connections.has_only_replicas():
                store = connections.open(node)
            if store is None:
                return KvReply(NOT_LEADER)
            with self._patience():
                call.call_ns = monotonic_ns()
                attempts.first_call_ns = attempts.first_call_ns or call.call_ns
                reply = ask(store)
            return_ns = monotonic_ns()
            # A leader that has become a replica refuses the next write, but would go on answering reads.
            if avoids_replicas and reply.result in (OK, NOT_FOUND) and not connections.confirm_leader(node, store):
                return KvReply(NOT_LEADER)
            call.return_ns = return_ns
        except ConnectFailed as failure:
            attempts.failure = failure
            return None
        except gevent.Timeout:  # ours, or the library's own: kazoo raises it too
            connections.drop(node)
            attempts.failure = ReplyTimeout()
            attempts.doubtful = attempts.doubtful or call.call_ns > 0
            return None
        except BaseException:  # the user is stopped: what is under way has no reader
            connections.drop(node)
            raise
        if reply.result in (NOT_LEADER, UNKNOWN):
            connections.drop(node)
            return reply._replace(error=self._access.without_password(reply.error))
        gevent.sleep(0)  # a library that had its answer at once has given nobody else a turn
        return reply

    def _patience(self) -> AbstractContextManager[Any]:
        """Bounds one call; also of libraries that know no timeout, or raise it past `except Exception`."""
        return nullcontext() if self._access.timeout_s is None else gevent.Timeout(self._access.timeout_s)
