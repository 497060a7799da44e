"""One caller's connections to the nodes of a store, each made by the store's own client library."""

import re
from collections.abc import Callable, Iterator
from contextlib import suppress
from time import monotonic_ns
from typing import TYPE_CHECKING, Any, Final, NamedTuple

import gevent
from gevent.lock import RLock

from swarmproof.client.connections.transport import words_for
from swarmproof.client.recording.failures import ConnectFailed
from swarmproof.client.recording.servers_words import servers_words
from swarmproof.core.network.addresses import Host
from swarmproof.targets.stores.address import Login
from swarmproof.targets.stores.answering import words_of
from swarmproof.targets.stores.housekeeping import redact_password
from swarmproof.targets.stores.store import Node as Place
from swarmproof.targets.stores.store import Store
from swarmproof.users.kv.client import ReadFailed
from swarmproof.users.kv.cluster import Cluster, Node

if TYPE_CHECKING:
    from swarmproof.users.kv.user import KvUser

# What a library may take to end a connection, which may be to a node that is gone.
DISCONNECT_WITHIN_S: Final = 1.0
# What a store may take to make a table, on a busy machine.
PREPARE_WITHIN_S: Final = 10.0
# How often the final reads reconnect to a single address in search of the primary.
FINAL_RECONNECTS: Final = 20
# Many libraries' errors for a lost or missing connection are no OSError, and show what they are only by their name.
_CONNECTION_ERROR: Final = re.compile("Connect|Disconnect|Timeout")

# What this process has prepared (`Store.prepare`), one at a time.
_prepared: set[Any] = set()
_preparing: Final = RLock()


class NoAnswer(ConnectFailed):
    """The node took too long."""


class Access(NamedTuple):
    """How to speak to a store: the same for all callers of a user. `timeout_s` None: they wait for as long as it takes.

    `new_store` makes what has one connection, for the user that is given to it.
    """

    new_store: Callable[[Any], Store]
    login: Login
    database: str
    timeout_s: float | None
    connect_within_s: float
    scheme: str = ""

    def without_password(self, text: str) -> str:
        """What a library says may have the address in it, as it was given."""
        return redact_password(text, self.login.password)


class Connections:
    """Opened when they are needed. `on_connect(started_ns, ended_ns, None)` hears of each."""

    def __init__(
        self, user: KvUser, cluster: Cluster, access: Access, on_connect: Callable[[int, int, None], None]
    ) -> None:
        self._user = user
        self._cluster = cluster
        self._access = access
        self._on_connect = on_connect
        self._stores: dict[Node, Store] = {}
        self._followers: set[Node] = set()  # that said so when they were asked last
        self._has_met_leader = False

    def open(self, node: Node) -> Store:
        """The store on the connection to this node. Raises ConnectFailed after one try."""
        store = self._stores.get(node)
        if store is not None:
            return store
        store = self._connect(node)
        if getattr(self._user, "reads_are_final", False):  # a replica that is behind would show writes as lost
            store = self._past_balancer(node, store, FINAL_RECONNECTS)
        return store

    def _past_balancer(self, node: Node, store: Store, reconnects: int) -> Store:
        """A single address may be a load balancer, where a new connection reaches another node."""
        for _ in range(reconnects if len(self._cluster.nodes) == 1 else 0):
            if node not in self._followers:
                break
            self.drop(node)
            store = self._connect(node)
        return store

    def _connect(self, node: Node) -> Store:
        started_ns = monotonic_ns()
        store = self._access.new_store(self._user)
        is_reading = False
        try:
            with gevent.Timeout(self._access.connect_within_s):
                store.connection = store.connect(self._place(node))
                if store.connection is None:
                    raise TypeError("connect() returned no connection")
                self._stores[node] = store
                tells = self._ask_standing(node, store)
            reaches_several = len(self._cluster.nodes) > 1 or store.relays_reads
            self._cluster.has_async_replicas |= store.has_async_replicas and reaches_several
            self._prepare(node, store)
            if not tells:
                is_reading = True
                with gevent.Timeout(self._access.connect_within_s):
                    self._ask_anything(store)
        except gevent.Timeout:
            self.drop(node)
            raise NoAnswer(f"no connection within {self._access.connect_within_s:g} s") from None
        except Exception as error:
            self.drop(node)
            failure = self._failed(error)
            raise (ReadFailed(failure.text) if is_reading and _is_an_answer(error) else failure) from error
        self._on_connect(started_ns, monotonic_ns(), None)
        return store

    def open_to_leader(self, node: Node) -> Store | None:
        """As `open`, for what only a leader does: None while the node says that it follows."""
        store = self.open(node)
        if node in self._followers:  # since when?
            try:
                with gevent.Timeout(self._access.connect_within_s):
                    self._ask_standing(node, store)
            except Exception:  # a node that has just taken over ends its connections, Redis for one
                self.drop(node)
                store = self.open(node)
            store = self._past_balancer(node, store, 1)
        return store if node not in self._followers else None

    def has_only_replicas(self) -> bool:
        """Whether the host names no leader at all, as that of a class which reads what another writes."""
        return not self._has_met_leader and len(self._followers) == len(self._cluster.nodes)

    def confirm_leader(self, node: Node, store: Store) -> bool:
        """After a read: whether its node still leads. If that is not certain, the connection is dropped."""
        with gevent.Timeout(self._access.connect_within_s, False), suppress(Exception):
            if len(self._cluster.nodes) == 1 or node in self._followers or store.still_leads():
                return True
        self.drop(node)
        return False

    def follows(self, node: Node) -> bool:
        """Whether the node said so when it was asked last."""
        return node in self._followers

    def words_for(self, failure: ConnectFailed) -> str:
        """What the library said, with the numbers that a table of failures leaves out."""
        return self._access.without_password(words_of(failure.__cause__ or failure))

    def drop(self, node: Node) -> None:
        """End a connection, without waiting for it."""
        self._followers.discard(node)
        store = self._stores.pop(node, None)
        if store is not None:
            gevent.spawn(_disconnect, store)

    def close(self) -> None:
        """End all."""
        for node in list(self._stores):
            self.drop(node)

    def _place(self, node: Node) -> Place:
        access = self._access
        endpoint: Any = node.connection
        host = Host(access.scheme, [(endpoint.host, endpoint.port)], f"/{access.database}")
        return access.login.nodes(host, access.timeout_s)[0]._replace(number=node.id or 0)

    def _ask_standing(self, node: Node, store: Store) -> bool:
        """Whether the node told how it stands."""
        standing = store.standing()
        if standing is None or standing.leads:
            self._followers.discard(node)
            self._has_met_leader = True
        else:
            self._followers.add(node)
        if standing is not None and standing.leads and self._cluster.leader is None:
            self._cluster.leader = node
        return standing is not None

    def _ask_anything(self, store: Store) -> None:
        """Many libraries connect with the first request. It had better be a read: a write that fails is in doubt."""
        try:
            store.get(self._user.keys.register_key())
        except NotImplementedError:  # a store without keys, such as a queue
            return
        except Exception as error:
            if not store.is_refusal(error):
                raise

    def _prepare(self, node: Node, store: Store) -> None:
        """Once for each process, at a node that takes writes."""
        place = (type(self._user), getattr(self._user, "run_mark", ""), *(node.address for node in self._cluster.nodes))
        if node in self._followers or place in _prepared:
            return
        with _preparing, gevent.Timeout(PREPARE_WITHIN_S):
            if place not in _prepared:
                store.prepare()
                _prepared.add(place)

    def _failed(self, error: BaseException) -> ConnectFailed:
        """In the system's words if it is an error of the system's, else in the library's."""
        for cause in _causes(error):
            if isinstance(cause, OSError) and cause.strerror:
                return ConnectFailed(words_for(cause))
        return ConnectFailed(servers_words(self._access.without_password(words_of(error))))


def _causes(error: BaseException | None) -> Iterator[BaseException]:
    while error is not None:
        yield error
        error = error.__cause__ or error.__context__


def _is_an_answer(error: BaseException) -> bool:
    """Whether nothing in this error points to the connection. An HTTP status may be an OSError, but has no errno."""
    return not any(
        (isinstance(cause, OSError) and cause.errno is not None) or _CONNECTION_ERROR.search(type(cause).__name__)
        for cause in _causes(error)
    )


def _disconnect(store: Store) -> None:
    with gevent.Timeout(DISCONNECT_WITHIN_S, False), suppress(Exception):
        store.disconnect()
