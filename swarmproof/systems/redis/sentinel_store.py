"""Redis by the addresses of its Sentinels: redis+sentinel://s1,s2,s3/mymaster/0."""

from typing import Any

from swarmproof.core.network.addresses import format_address
from swarmproof.systems.redis.store import RedisStore
from swarmproof.targets.stores.store import Node, Preflight, Standing


class RedisSentinelStore(RedisStore):
    """One connection to the master that one Sentinel names. After an error, the next connection asks again."""

    load_options = ("wait_replicas",)

    @classmethod
    def check_url(cls, node: Node) -> None:
        name, _, database = node.database.partition("/")
        if not name:
            raise ValueError("the master's name is missing; write it like redis+sentinel://s1,s2,s3/mymaster/0")
        super().check_url(node._replace(database=database))

    def connect(self, node: Node) -> Any:
        from swarmproof.systems.redis.sentinels import master_address

        name, _, database = node.database.partition("/")
        host, port = master_address(node, name)
        parameters = {key: text for key, text in node.parameters.items() if not key.startswith("sentinel_")}
        return super().connect(node._replace(host=host, port=port, database=database, parameters=parameters))

    def standing(self) -> Standing:
        found = super().standing()
        if not found.leads:
            raise ConnectionError("the node that the Sentinel names is a replica")
        return found

    def preflight(self) -> Preflight:
        master = format_address(self._node.host, self._node.port)
        return super().preflight()._replace(role=f"Sentinel of the master {master}")
