"""Redis, through redis-py: one connection to one node.

redis-py repeats what failed by itself, ten times by default: an APPEND would be applied twice, and none of it would be
in the history. Its retries are switched off here.

Who leads is asked of the Sentinels where there are any: a master that was replaced while it stood still goes on taking
itself for one for some seconds.

A master acknowledges a write before any replica has it. With `wait_replicas` each write is followed by `WAIT`, and
counts as unknown when fewer replicas than that have it in time.

A node of a Redis Cluster that we did not start is only a seed: the connection then goes to all shards.
"""

import secrets
from contextlib import ExitStack, closing
from typing import Any, ClassVar, Final

from swarmproof.core.network.addresses import format_address
from swarmproof.targets.stores.store import RUN_KEY_SUFFIX, Node, Preflight, Standing, Store
from swarmproof.targets.stores.tls import parse_switch
from swarmproof.targets.stores.url_check import refuse_unknown

# A replica answers a WAIT within milliseconds; the client's own timeout must not come first.
SHARE_OF_TIMEOUT: Final = 0.5
PREFIX: Final = "swarmproof:"
_OWN_PARAMETERS: Final = ("sentinel_username", "sentinel_password", "fill_memory")

# In one step, as Redis runs scripts. Of a key that is absent GET says false.
_CAS: Final = """
if redis.call('GET', KEYS[1]) ~= (ARGV[2] or false) then return 0 end
redis.call('SET', KEYS[1], ARGV[1])
return 1
"""

# Only whoever holds the lock gives it back: it may have run out, and be somebody else's.
_RELEASE: Final = """
if redis.call('GET', KEYS[1]) ~= ARGV[1] then return 0 end
return redis.call('DEL', KEYS[1])
"""


class TooFewReplicas(Exception):
    """The master has the write, fewer replicas than asked for do: a failover may lose it."""


class RedisStore(Store):
    """One connection to a master or a replica."""

    #: All our keys begin with it: whatever else is in the database is never touched.
    prefix = PREFIX
    #: How many replicas must have a write before it counts as done; 0: the master's word is enough.
    wait_replicas: int = 0
    #: Where the Sentinels are: `host:port,host:port`.
    sentinels: str = ""
    load_options: ClassVar[tuple[str, ...]] = ("wait_replicas", "sentinels")
    lease_s = 2.0
    url_parameters = None
    supports_tls = True
    has_async_replicas = True

    _node = Node(0, "", 0)  # for a subclass with a `connect` of its own
    #: What our locks hold, so that nobody else gives them back.
    _holder: str
    _is_sharded = False

    @classmethod
    def check_url(cls, node: Node) -> None:
        from swarmproof.systems.redis.connection import LIBRARY_PARAMETERS, library_arguments

        refuse_unknown(node.parameters, (*LIBRARY_PARAMETERS, *_OWN_PARAMETERS))
        library_arguments(node)
        _may_fill(node)

    def connect(self, node: Node) -> Any:
        from swarmproof.systems.redis.connection import mode_of, open_connection
        from swarmproof.systems.redis.shards import Shards, is_known_seed

        self._node = node
        self._holder = secrets.token_hex(8)
        if not self.run_mark:
            return open_connection(node)
        if not is_known_seed(node):
            with ExitStack() as on_exit:
                client = on_exit.enter_context(closing(open_connection(node)))
                mode = mode_of(client)
                if mode == "sentinel":
                    raise ValueError("this is a Sentinel; write the host like redis+sentinel://s1,s2,s3/mymaster")
                if mode != "cluster":
                    on_exit.pop_all()
                    return client
        self._is_sharded = True
        return Shards(node)

    def get(self, key: str) -> bytes | None:
        found: bytes | None = self.connection.get(self.prefix + key)
        return found

    def put(self, key: str, value: str) -> None:
        self.connection.set(self._key_to_write(key, value), value)
        self._await_replicas()

    def append(self, key: str, value: str) -> None:
        self.connection.append(self._key_to_write(key, value), value)
        self._await_replicas()

    def cas(self, key: str, expect: str | None, value: str) -> bool:
        expected = [] if expect is None else [expect]
        swapped = self.connection.eval(_CAS, 1, self._key_to_write(key, value), value, *expected)
        if swapped:
            self._await_replicas()
        return bool(swapped)

    def delete(self, key: str) -> None:
        self.connection.delete(self.prefix + key)
        self._await_replicas()

    def add(self, name: str, element: int) -> None:
        self.connection.sadd(self._key_to_write(f"set:{name}"), element)
        self._await_replicas()

    def members(self, name: str) -> list[int]:
        return [int(element) for element in self.connection.smembers(f"{self.prefix}set:{name}")]

    def increment(self, name: str, by: int) -> None:
        self.connection.incrby(self._key_to_write(f"counter:{name}"), by)
        self._await_replicas()

    def count(self, name: str) -> int:
        return int(self.connection.get(f"{self.prefix}counter:{name}") or 0)

    def acquire(self, lock: str) -> bool | None:
        """Redis has no fencing tokens: the lock is taken or it is not."""
        milliseconds = round(self.lease_s * 1000)
        if not self.connection.set(self._key_to_write(f"lock:{lock}"), self._holder, nx=True, px=milliseconds):
            return None
        self._await_replicas()
        return True

    def release(self, lock: str, token: object = None) -> None:
        self.connection.eval(_RELEASE, 1, f"{self.prefix}lock:{lock}", self._holder)

    def send(self, queue: str, message: str) -> None:
        self.connection.lpush(self._key_to_write(f"queue:{queue}", message), message)
        self._await_replicas()

    def receive(self, queue: str) -> bytes | None:
        message: bytes | None = self.connection.rpop(f"{self.prefix}queue:{queue}")
        return message

    def is_refusal(self, error: BaseException) -> bool:
        """Every error that the server answers with (READONLY, NOREPLICAS, LOADING, WRONGTYPE ...) came in place of the
        write. Timeouts and lost connections leave it open.
        """
        from redis.exceptions import BusyLoadingError, ResponseError

        from swarmproof.systems.redis.connection import NotSent

        return isinstance(error, ResponseError | BusyLoadingError | NotSent)

    def standing(self) -> Standing:
        """The term is the place in the replication stream at which the leader took over, 1 for the first."""
        from swarmproof.systems.redis.connection import is_key_proxy, replication_of
        from swarmproof.systems.redis.sentinels import sentinels_agree

        if self._is_sharded or is_key_proxy(self.connection):  # every command goes to a master
            return Standing(leads=True, term=1, position=0)
        found = replication_of(self.connection)
        leads = found["role"] == "master"
        if leads and self.sentinels:
            leads = sentinels_agree(self.sentinels, self._node, self.connection)
        position = int(found.get("master_repl_offset" if leads else "slave_repl_offset", 0))
        follows = found["role"] != "master" and found.get("master_link_status", "up") == "up"
        term = max(int(found.get("second_repl_offset", 0)), 0) + 1
        return Standing(leads, term, position, leader_known=leads or follows)

    def still_leads(self) -> bool:
        from swarmproof.systems.redis.connection import is_key_proxy, replication_of

        return self._is_sharded or is_key_proxy(self.connection) or replication_of(self.connection)["role"] == "master"

    def preflight(self) -> Preflight:
        from swarmproof.systems.redis.connection import address_of, replication_of
        from swarmproof.systems.redis.safety import inspect
        from swarmproof.systems.redis.sentinels import named_masters

        if self.sentinels:
            named_masters(self.sentinels, self._node)
        elif unused := sorted(name for name in self._node.parameters if name.startswith("sentinel_")):
            raise ValueError(f"the parameter {unused[0]} needs --sentinels or a redis+sentinel:// host")
        keys = f"{self.prefix}{self.run_mark}/"
        clients = self._servers()
        key = keys + secrets.token_hex(8)
        warnings = [text for one in clients for text in inspect(one, key, may_fill=_may_fill(self._node))]
        if self._is_sharded:
            role = f"cluster seed (masters {', '.join(format_address(*address_of(one)) for one in clients)})"
        elif replication_of(self.connection)["role"] != "master":
            role = "replica"
        else:
            role = "master" if self.standing().leads else "master that the Sentinels do not name"
        creates = f"keys {self.prefix}[TYPE:]{self.run_mark}/*"
        return Preflight([creates], list(dict.fromkeys(warnings)), role)

    def register_run(self, mark: str, note: str) -> None:
        name = mark + RUN_KEY_SUFFIX
        if not self.connection.set(self.prefix + name, note, xx=True):  # a renewal needs no room
            self.connection.set(self._key_to_write(name, note), note)

    def list_runs(self) -> dict[str, Any]:
        from swarmproof.systems.redis.safety import run_notes

        return run_notes(self._servers(), self.prefix)

    def remove_run(self, mark: str) -> list[str]:
        from swarmproof.systems.redis.safety import remove_keys

        removed = remove_keys(self._servers(), self.prefix, mark)
        return [f"{removed:,} key{'s' * (removed != 1)}"] if removed else []

    def eviction_counts(self) -> dict[str, int]:
        from swarmproof.systems.redis.safety import evictions

        return evictions(self._servers())

    def _servers(self) -> list[Any]:
        """A client of this node, or of each master of its cluster."""
        return self.connection.masters() if self._is_sharded else [self.connection]

    def _key_to_write(self, name: str, value: str = "") -> str:
        """The full key. Raises Withheld if the write could displace existing data."""
        key = self.prefix + name
        if self.run_mark and not _may_fill(self._node):
            from swarmproof.systems.redis.safety import reserve_memory

            server = self.connection.master_of(key) if self._is_sharded else self.connection
            reserve_memory(server, len(value), self.run_mark)
        return key

    def _await_replicas(self) -> None:
        if not self.wait_replicas:
            return
        from redis.exceptions import ResponseError

        limits_s = (self._node.timeout_s, float(self._node.parameters.get("socket_timeout", 0)))
        timeout_ms = int(min(filter(None, limits_s), default=0) * 1000 * SHARE_OF_TIMEOUT)  # 0: for as long as it takes
        try:
            replicas = self.connection.wait(self.wait_replicas, timeout_ms)
        except ResponseError as error:  # the master lost its role meanwhile; the write itself was done
            raise TooFewReplicas(f"WAIT failed: {error}") from error
        if replicas < self.wait_replicas:
            raise TooFewReplicas(f"{replicas} of {self.wait_replicas} replicas had the write in time (WAIT)")


def _may_fill(node: Node) -> bool:
    return parse_switch("fill_memory", node.parameters.get("fill_memory", "false"))
