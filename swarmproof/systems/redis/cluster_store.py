"""Redis in cluster mode, through redis-py: one connection to one node.

In a cluster that we start, a hash tag puts all our keys into one slot, so that they are on the master and the replicas
that the faults hit. In any other cluster they spread over all shards (shards.py).
"""

from typing import Any, Final

from swarmproof.systems.redis.store import PREFIX, RedisStore
from swarmproof.targets.stores.store import Node, Standing

# CRC-16 of `swarmproof`, as Redis computes it.
SLOT: Final = 6457


class RedisClusterStore(RedisStore):
    """One connection to one node of the cluster. Who does not have the slot refuses with MOVED."""

    prefix = "{swarmproof}:"
    load_options = ("wait_replicas",)

    @classmethod
    def check_url(cls, node: Node) -> None:
        super().check_url(node)
        if int(node.database.removesuffix("/") or node.parameters.get("db", "0")):
            raise ValueError("a Redis Cluster has only database 0")

    def connect(self, node: Node) -> Any:
        connection = super().connect(node)
        if self._is_sharded:
            self.prefix = PREFIX
            return connection
        connection.readonly()  # a replica answers reads itself, and sends nobody on
        return connection

    def standing(self) -> Standing:
        """The term is the epoch of its master's configuration."""
        if self._is_sharded:
            return super().standing()
        nodes = self.connection.cluster("NODES").values()
        own = next(node for node in nodes if "myself" in node["flags"])
        has_slot = any(int(slots[0]) <= SLOT <= int(slots[-1]) for slots in own["slots"])
        found = super().standing()
        return found._replace(leads=found.leads and has_slot, term=max(int(own["epoch"]), 1))
