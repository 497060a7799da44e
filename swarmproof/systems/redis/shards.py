"""A client of a whole Redis Cluster, found from one seed address: each command goes to the master of its key.

redis-py's RedisCluster raises the same error whether or not a command was sent, and the history needs the difference.
Here a command is sent again only after MOVED or ASK, which mean that it was not executed.
"""

from time import monotonic
from typing import Any, Final

from redis.commands import CoreCommands
from redis.crc import key_slot
from redis.exceptions import AskError, MovedError, RedisError, ResponseError

from swarmproof.core.network.addresses import format_address
from swarmproof.systems.redis.connection import NotSent, address_of, open_connection, text_of
from swarmproof.targets.stores.store import Node

MAX_REDIRECTS: Final = 5
# A node that did not answer is asked for the slots last, for so long.
AVOID_S: Final = 10.0

_Address = tuple[str, int]
# For each seed, the nodes of its cluster and when each is due to be asked: the load must outlive the seed.
_known: dict[_Address, dict[_Address, float]] = {}


def is_known_seed(node: Node) -> bool:
    """Whether this process has found a cluster at this address."""
    return (node.host, node.port) in _known


class Shards(CoreCommands):
    """The commands of redis-py that have one key, and WAIT. Connections to masters are opened when needed."""

    _event_dispatcher: Any = None  # declared by the base class

    def __init__(self, seed: Node) -> None:
        self._seed = seed
        self._clients: dict[_Address, Any] = {}
        self._ranges: list[tuple[range, _Address]] = []
        self._moved: dict[int, _Address] = {}
        self._last: Any = None
        try:
            self._discover()
        except BaseException:
            self.close()
            raise

    def masters(self) -> list[Any]:
        """A client for each shard. Raises NotSent."""
        return [self._client(address) for address in sorted({address for _, address in self._ranges})]

    def master_of(self, key: str) -> Any:
        """The client for the shard of this key. Raises NotSent."""
        slot = key_slot(key.encode())
        address = self._moved.get(slot) or next((address for slots, address in self._ranges if slot in slots), None)
        if address is None:
            raise NotSent("no shard of the cluster serves the key's slot")
        return self._client(address)

    def execute_command(self, *words: Any, **options: Any) -> Any:
        if words[0] == "WAIT":  # it counts the writes of its own connection
            return self._last.execute_command(*words, **options)
        self._last = self.master_of(words[3 if words[0] == "EVAL" else 1])
        for _ in range(MAX_REDIRECTS):
            try:
                return self._last.execute_command(*words, **options)
            except ResponseError as error:
                self._follow(error)
        raise NotSent("the nodes of the cluster disagree about the key's shard")

    def close(self) -> None:
        while self._clients:
            self._clients.popitem()[1].close()

    def _follow(self, error: ResponseError) -> None:
        """Turn to the node that a redirection names; raise any other error."""
        words = str(error).split()
        if isinstance(error, AskError):  # since version 6, redis-py has a class in place of the first word
            words.insert(0, "MOVED" if isinstance(error, MovedError) else "ASK")
        if words[:1] not in (["MOVED"], ["ASK"]):
            raise error
        host, _, port = words[-1].rpartition(":")
        address = (host or address_of(self._last)[0], int(port))
        self._last = self._client(address)
        if words[0] == "MOVED":
            self._moved[int(words[-2])] = address
        else:
            self._last.execute_command("ASKING")

    def _client(self, address: _Address) -> Any:
        if address not in self._clients:
            try:
                self._clients[address] = open_connection(self._seed._replace(host=address[0], port=address[1]))
            except RedisError as error:
                raise NotSent(f"cannot connect to the cluster node {format_address(*address)}: {error}") from error
        return self._clients[address]

    def _discover(self) -> None:
        """Nodes are asked in turn, because one that is cut off keeps an outdated map."""
        seed = (self._seed.host, self._seed.port)
        due = _known.get(seed, {seed: 0.0})
        candidates = sorted(due, key=due.__getitem__)
        for address in candidates:
            due[address] = monotonic() + AVOID_S  # beforehand: the caller's timeout may interrupt this
            try:
                nodes = self._read_slots(address)
            except NotSent, RedisError:
                if address == candidates[-1]:
                    raise
            else:
                due[address] = monotonic()
                _known[seed] = {node: due.get(node, 0.0) for node in (seed, *nodes)}
                return

    def _read_slots(self, address: _Address) -> list[_Address]:
        """Take over this node's map; returns all masters and replicas."""
        nodes = []
        for first, last, *servers in self._client(address).execute_command("CLUSTER", "SLOTS"):
            shard = [(text_of(host or address[0]), int(port)) for host, port, *_ in servers]
            self._ranges.append((range(first, last + 1), shard[0]))
            nodes += shard
        if not nodes:
            raise NotSent("the cluster has no slots assigned")
        return nodes
