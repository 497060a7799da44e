"""What every store has: how to connect, its operations, and which errors are surely a failure.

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
from swarmproof.stores.tls import Tls

_OPERATIONS: Final = (GET, PUT, APPEND, CAS, DELETE)
#: What stores of other things than keys have, for `--workload`.
FURTHER_METHODS: Final = (
    *("transaction", "transfer", "balances"),
    *("send", "receive"),
    *("add", "members"),
    *("increment", "count"),
    *("acquire", "release", "guarded_write"),
)
#: What a store has in order to be safe on a cluster that swarmproof did not start.
HOUSEKEEPING_METHODS: Final = ("preflight", "register_run", "list_runs", "remove_run")
#: A run is registered under the key `<mark>/run`.
RUN_KEY_SUFFIX: Final = "/run"


class NotDone(Exception):
    """Raised by a method when the store answered that it did nothing, and would do it another time.

    A transaction that lost against another is one, or a lock that is taken. It is no failure, and the connection stays.
    """


class Node(NamedTuple):
    """One node as `--host` names it, counted from 1. `timeout_s` None: this client waits for as long as it takes."""

    number: int
    host: str
    port: int
    timeout_s: float | None = None
    user: str = ""
    password: str = ""
    database: str = ""
    #: None: neither the URL nor --tls-ca asks for TLS.
    tls: Tls | None = None
    #: The URL's query, decoded, less the login and the TLS settings.
    parameters: Mapping[str, str] = MappingProxyType({})
    scheme: str = ""

    def __repr__(self) -> str:  # it may end up in a log
        return f"Node({self.number}, {self.host!r}, {self.port})"


class Standing(NamedTuple):
    """What a node says about itself: whether it leads, since which term, and how far it has its leader's writes.

    `term` grows with each failover. `position` is a place in the log of changes, the same number at every node that has
    the same writes. `leader_known` False: a replica that follows nobody at the moment.
    """

    leads: bool
    term: int
    position: int
    leader_known: bool = True


class Preflight(NamedTuple):
    """What a run would do at a node. `role`: the store's own word for it; by default it follows from `standing`."""

    creates: Sequence[str] = ()
    warnings: Sequence[str] = ()
    role: str = ""


class Store:
    """One connection to one node of a store. Subclasses have `connect`, and of the operations those that there are."""

    #: Errors of the client library after which the operation surely was not applied, and never will be. All others
    #: leave it open.
    refusals: ClassVar[tuple[type[BaseException], ...]] = ()
    #: Options of the scenario store_kv that are for this store; each object has their values as attributes.
    load_options: ClassVar[tuple[str, ...]] = ()
    #: The query parameters that `connect` uses; others are refused. None: `check_url` decides.
    url_parameters: ClassVar[Collection[str] | None] = ()
    #: Whether `connect` uses `node.tls`. If not, a request for TLS is refused.
    supports_tls: ClassVar[bool] = False
    #: Set on the connections of the final reads, for a store that has a more reliable way to read.
    reads_are_final: bool = False
    #: For how long `acquire` gives a lock at most; None: until it is released.
    lease_s: float | None = None
    #: On a cluster that swarmproof did not start: the run's mark, eight hex digits. Set before `connect`.
    run_mark: str = ""
    #: What `connect` gave.
    connection: Any = None

    @classmethod
    def check_url(cls, node: Node) -> None:
        """Raise ValueError for a login, database or parameter that `connect` could not use. Must not connect."""

    def connect(self, node: Node) -> Any:
        """A connection of the client library. Whatever it raises means that nothing was sent."""
        raise NotImplementedError(f"{type(self).__name__} has no connect(node)")

    def disconnect(self) -> Any:
        """End `connection`."""
        return self.connection.close()

    def prepare(self) -> Any:
        """Make what the operations need, such as a table. Called at the leader before the load; may be repeated."""

    def get(self, key: str) -> Any:
        """The value, text or bytes; None when there is none."""
        raise NotImplementedError

    def put(self, key: str, value: str) -> Any:
        """Set the value, whatever there was."""
        raise NotImplementedError

    def append(self, key: str, value: str) -> Any:
        """Add to the end of the value. An absent key gets `value`."""
        raise NotImplementedError

    def cas(self, key: str, expect: str | None, value: str) -> Any:
        """Set the value if the key holds `expect` (None: is absent), in one step; whether it did."""
        raise NotImplementedError

    def delete(self, key: str) -> Any:
        """Remove the key, if it is there."""
        raise NotImplementedError

    # -- of other things than keys ---------------------------------------------------------------------------------

    def transaction(self, steps: Sequence[Sequence[Any]]) -> Any:
        """Do all of these in one transaction, or nothing: the same steps, with what was read in its place.

            ["append", key, text]    add to the end of the value, as `append` does, in the server
            ["w", key, text]         set it, as `put` does
            ["r", key, None]         the answer has the value for None, as `get` gives it

        NotDone when the store refused it for another transaction (SQL: 40001, 40P01), also at the commit. Any other
        error before COMMIT was sent is one of `refusals`; when the answer to COMMIT is lost, nobody knows.
        """
        raise NotImplementedError

    def transfer(self, source: str, target: str, amount: int) -> Any:
        """Move money between two accounts, in one transaction. NotDone when the source has too little."""
        raise NotImplementedError

    def balances(self) -> Any:
        """What each account holds, read in one transaction: {"a1": 100, "a2": 80}."""
        raise NotImplementedError

    def send(self, queue: str, message: str) -> Any:
        """Put a message into the queue. Done when the store has acknowledged it."""
        raise NotImplementedError

    def receive(self, queue: str) -> Any:
        """Take the next message and acknowledge it; None when there is none."""
        raise NotImplementedError

    def add(self, name: str, element: int) -> Any:
        """Put an element into the set."""
        raise NotImplementedError

    def members(self, name: str) -> Any:
        """All elements of the set; none when there is no such set."""
        raise NotImplementedError

    def increment(self, name: str, by: int) -> Any:
        """Add to the counter. One that is absent is 0."""
        raise NotImplementedError

    def count(self, name: str) -> Any:
        """What the counter shows."""
        raise NotImplementedError

    def acquire(self, lock: str) -> Any:
        """Take the lock: its fencing token, a number that rises; True where there are none; None when it is taken."""
        raise NotImplementedError

    def release(self, lock: str, token: Any) -> Any:
        """Give the lock back, with what `acquire` gave."""
        raise NotImplementedError

    def guarded_write(self, lock: str, token: Any) -> Any:
        """Write to what the lock protects; whether that took it, which it must not after a higher token."""
        raise NotImplementedError

    # -- on a cluster that swarmproof did not start; the names of a run's keys, queues, ... begin with `<mark>/` ------

    def preflight(self) -> Any:
        """Inspect this node without changing anything; returns a Preflight. An exception refuses the run."""
        return Preflight()

    def register_run(self, mark: str, note: str) -> Any:
        """Store `note` where `list_runs` finds it. Called at a leader after `prepare`, and repeated during the load."""
        return self.put(mark + RUN_KEY_SUFFIX, note)

    def list_runs(self) -> Any:
        """The note of each run by mark, None for data without one. Changes nothing, and works without `prepare`."""
        raise NotImplementedError

    def remove_run(self, mark: str) -> Any:
        """Remove this run's data, then its note, then what `prepare` created if nothing else is in it.

        Called at each leader, without `prepare`; may be repeated. Returns a phrase for each thing removed: ["12 keys"].
        """
        raise NotImplementedError

    # --------------------------------------------------------------------------------------------------------------

    def is_refusal(self, error: BaseException) -> bool:
        """Whether the operation surely was not applied. For libraries that tell by a code and not by a class."""
        return isinstance(error, self.refusals)

    def standing(self) -> Any:
        """What the node says about itself, a Standing; None where the store does not tell."""
        return None

    @classmethod
    def offered(cls) -> tuple[str, ...]:
        """The operations that this class has."""
        return cls.having(_OPERATIONS)

    @classmethod
    def having(cls, names: Iterable[str]) -> tuple[str, ...]:
        """Those of these methods that this class has."""
        return tuple(name for name in names if getattr(cls, name, None) is not getattr(Store, name, None))
