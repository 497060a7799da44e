"""The interface to a store's client library: how to connect, its operations, and which errors are certain failures.

    class Orders(Store):
        refusals = (redis.ReadOnlyError,)

        def connect(self, node):
            return redis.Redis(node.host, node.port, socket_timeout=node.timeout_s)

        def get(self, key):
            return self.connection.get(key)

        def put(self, key, value):
            self.connection.set(key, value)

An object of such a class is one connection to one node, used by one thread or greenlet at a time. Only operations that
the class has are asked for. Each method may be `async def`, which is why so many return Any (asyncio_store.py).
"""

from collections.abc import Collection, Iterable, Mapping, Sequence
from types import MappingProxyType
from typing import Any, ClassVar, Final, NamedTuple

from swarmproof.protocols.kv import APPEND, CAS, DELETE, GET, PUT
from swarmproof.targets.stores.tls import Tls

_OPERATIONS: Final = (GET, PUT, APPEND, CAS, DELETE)
#: The methods that the built-in workloads need, besides those for keys.
FURTHER_METHODS: Final = (
    *("transaction", "transfer", "balances"),
    *("send", "receive"),
    *("add", "members"),
    *("increment", "count"),
    *("acquire", "release", "guarded_write"),
)
#: The methods that make a store safe to use on a cluster that swarmproof did not start.
HOUSEKEEPING_METHODS: Final = ("preflight", "register_run", "list_runs", "remove_run")
#: A run is registered under the key `<mark>/run`.
RUN_KEY_SUFFIX: Final = "/run"


class NotDone(Exception):
    """Raised by a Store method when the server answered that it did nothing, and the operation may succeed later.

    Examples are a transaction conflict and a lock that is taken. It is not counted as a failure, and the connection
    stays open.
    """


class Node(NamedTuple):
    """The server that `Store.connect` must connect to, with the settings of the `--host` URL."""

    #: Its position in the URL, from 1; 0 when the supervisor probes it.
    number: int
    #: The server's name or address.
    host: str
    #: Its port for clients.
    port: int
    #: The timeout to set on the connection and its requests. None: wait without a limit.
    timeout_s: float | None = None
    #: The user name in the URL, or "".
    user: str = ""
    #: The password in the URL, or "".
    password: str = ""
    #: The path of the URL, or "".
    database: str = ""
    #: The TLS settings; None if neither the URL nor --tls-ca asks for TLS.
    tls: Tls | None = None
    #: The URL's query, decoded, less the login and the TLS settings.
    parameters: Mapping[str, str] = MappingProxyType({})
    #: The URL's scheme, for a class that serves several.
    scheme: str = ""

    def __repr__(self) -> str:  # it may end up in a log
        return f"Node({self.number}, {self.host!r}, {self.port})"


class Standing(NamedTuple):
    """A node's role and replication progress, as `Store.standing` returns them."""

    #: Whether it is the leader.
    leads: bool
    #: A number that grows with each failover.
    term: int
    #: How much of the log it has applied. Nodes with the same writes report the same number.
    position: int
    #: False for a replica that follows no leader at the moment.
    leader_known: bool = True


class Preflight(NamedTuple):
    """The result of `Store.preflight`, shown before a run on a cluster that swarmproof did not start."""

    #: A phrase for each thing that the run would create, such as a table.
    creates: Sequence[str] = ()
    #: Risks that the user should know of before the run.
    warnings: Sequence[str] = ()
    #: The store's own word for the node's role; by default it follows from `standing`.
    role: str = ""


class Store:
    """One connection to one node of a store. Subclasses define `connect`, and the operations that the store supports.

    An instance is used by one thread or greenlet at a time. Any method may be `async def`. A write must return only
    after the server has acknowledged it.
    """

    #: Errors of the client library after which the operation certainly was not applied, and never will be. After
    #: any other, its outcome is unknown.
    refusals: ClassVar[tuple[type[BaseException], ...]] = ()
    #: The names of the StoreOptions that apply to this store. Each instance gets their values as attributes.
    load_options: ClassVar[tuple[str, ...]] = ()
    #: The query parameters that `connect` uses; others are refused. None: `check_url` decides.
    url_parameters: ClassVar[Collection[str] | None] = ()
    #: Whether `connect` uses `node.tls`. If not, a request for TLS is refused.
    supports_tls: ClassVar[bool] = False
    #: Whether replicas may lag behind the leader by design. If so, and no claim is stated, the load reads only at the
    #: node that `standing` shows to lead.
    has_async_replicas: bool = False
    #: Whether a node may pass a read on to any other, so that even a host with one address leads to replicas.
    relays_reads: bool = False
    #: Set on the connections of the final reads, for a store that has a more reliable way to read.
    reads_are_final: bool = False
    #: The seconds after which a lock from `acquire` expires; `math.inf` if it never does. None means the same
    #: for a lock without fencing tokens, and an unknown lease for one with them.
    lease_s: float | None = None
    #: On a cluster that swarmproof did not start: the run's mark, eight hex digits. Set before `connect`.
    run_mark: str = ""
    #: What `connect` returned.
    connection: Any = None

    @classmethod
    def check_url(cls, node: Node) -> None:
        """Raise ValueError for a login, database or parameter that `connect` could not use. Must not connect."""

    def connect(self, node: Node) -> Any:
        """Return a connection to the node, which becomes `self.connection`. An exception means nothing was sent."""
        raise NotImplementedError(f"{type(self).__name__} has no connect(node)")

    def disconnect(self) -> Any:
        """Close `self.connection`."""
        return self.connection.close()

    def prepare(self) -> Any:
        """Create what the operations need, such as a table. Called at the leader before the load; may be repeated."""

    def get(self, key: str) -> Any:
        """Return the key's value as text or bytes, or None if the key is absent."""
        raise NotImplementedError

    def put(self, key: str, value: str) -> Any:
        """Set the key's value, replacing any other."""
        raise NotImplementedError

    def append(self, key: str, value: str) -> Any:
        """Add `value` to the end of the key's value. An absent key gets `value`."""
        raise NotImplementedError

    def cas(self, key: str, expect: str | None, value: str) -> Any:
        """Atomically set the value if the key holds `expect` (None: if it is absent). Return whether it was set."""
        raise NotImplementedError

    def delete(self, key: str) -> Any:
        """Remove the key, if it is there."""
        raise NotImplementedError

    # -- for the other workloads -----------------------------------------------------------------------------------

    def transaction(self, steps: Sequence[Sequence[Any]]) -> Any:
        """Run the steps in one transaction. Return the same steps, with the values that were read filled in.

            ["append", key, text]    add to the end of the value, as `append` does, in the server
            ["w", key, text]         set it, as `put` does
            ["r", key, None]         read it, as `get` does; the value replaces None in the result

        Raise NotDone for a conflict with another transaction (SQL: 40001, 40P01), also at the commit. Any other error
        before COMMIT was sent should be one of `refusals`. If the reply to COMMIT is lost, the outcome is unknown.
        """
        raise NotImplementedError

    def transfer(self, source: str, target: str, amount: int) -> Any:
        """Move money between two accounts, in one transaction. Raise NotDone if the source has too little."""
        raise NotImplementedError

    def balances(self) -> Any:
        """Return the balance of every account, read in one transaction: {"a1": 100, "a2": 80}.

        You create the accounts before the load, under any names. The workload uses those that this method returns.
        """
        raise NotImplementedError

    def send(self, queue: str, message: str) -> Any:
        """Put a message into the queue. Return when the store has acknowledged it."""
        raise NotImplementedError

    def receive(self, queue: str) -> Any:
        """Take the next message, acknowledge it and return it. Return None if the queue is empty."""
        raise NotImplementedError

    def add(self, name: str, element: int) -> Any:
        """Put an element into the set."""
        raise NotImplementedError

    def members(self, name: str) -> Any:
        """Return all elements of the set; an empty collection if the set does not exist."""
        raise NotImplementedError

    def increment(self, name: str, by: int) -> Any:
        """Add `by` to the counter. A counter that does not exist starts at 0."""
        raise NotImplementedError

    def count(self, name: str) -> Any:
        """Return the counter's value."""
        raise NotImplementedError

    def acquire(self, lock: str) -> Any:
        """Try to take the lock. Return its increasing fencing token, True if there are none, or None if it is held."""
        raise NotImplementedError

    def release(self, lock: str, token: Any) -> Any:
        """Release the lock. `token` is what `acquire` returned."""
        raise NotImplementedError

    def guarded_write(self, lock: str, token: Any) -> Any:
        """Write to the lock's resource. Return whether it accepted, which it must not after a higher token."""
        raise NotImplementedError

    # -- on a cluster that swarmproof did not start; the names of a run's keys, queues, ... begin with `<mark>/` ------

    def preflight(self) -> Any:
        """Inspect this node without changing anything; returns a Preflight. An exception refuses the run."""
        return Preflight()

    def register_run(self, mark: str, note: str) -> Any:
        """Store `note` where `list_runs` finds it. Called at a leader after `prepare`, and repeated during the load."""
        return self.put(mark + RUN_KEY_SUFFIX, note)

    def list_runs(self) -> Any:
        """Return each run's note by its mark, None for data without one. Changes nothing, and needs no `prepare`."""
        raise NotImplementedError

    def remove_run(self, mark: str) -> Any:
        """Remove this run's data, then its note, then what `prepare` created if nothing else is in it.

        Called at each leader, without `prepare`; may be repeated. May return phrases for what it removed: ["12 keys"].
        """
        raise NotImplementedError

    def eviction_counts(self) -> dict[str, int]:
        """Return how many keys each server process has evicted so far, by a name that a restart changes."""
        return {}

    # --------------------------------------------------------------------------------------------------------------

    def is_refusal(self, error: BaseException) -> bool:
        """Whether this error proves that the operation was not applied. Override it if `refusals` cannot tell."""
        return isinstance(error, self.refusals)

    def standing(self) -> Any:
        """Ask the node for its role and return a Standing; None if the store has no roles."""
        return None

    def still_leads(self) -> Any:
        """Confirm a read that was kept from the replicas. Override it if connections outlast a leader's demotion."""
        return True

    @classmethod
    def offered(cls) -> tuple[str, ...]:
        """Return the operations on keys that this class defines."""
        return cls.having(_OPERATIONS)

    @classmethod
    def having(cls, names: Iterable[str]) -> tuple[str, ...]:
        """Return those of the named methods that this class defines or overrides."""
        return tuple(name for name in names if getattr(cls, name, None) is not getattr(Store, name, None))
