"""Its [[target]] table."""

from collections.abc import Mapping
from typing import Literal

from swarmproof.systems.redis.cluster_target import other_masters
from swarmproof.systems.redis.sentinel_target import sentinel_names
from swarmproof.targets.tables import QuorumStoreTable


class _Table(QuorumStoreTable):
    def warnings(self, faults: Mapping[str, str]) -> list[str]:
        settings = {name.lower(): str(value).lower() for name, value in self.settings.items()}
        policy = settings.get("maxmemory-policy", "")
        if policy.startswith("allkeys") and settings.get("maxmemory", "").strip("0kmgb"):
            return [f"{self.name or self.kind}: {policy} evicts keys at maxmemory, and they count as lost writes"]
        return []


class RedisTable(_Table):
    """Redis: a master and its replicas, with a Sentinel for each."""

    kind: Literal["redis"]

    @property
    def companions(self) -> list[str]:
        return sentinel_names(self.name or self.kind, self.kind) if self.nodes > 1 else []

    @property
    def reference_fields(self) -> tuple[str, ...]:
        return (*super().reference_fields, *(("sentinels", "master_name") if self.nodes > 1 else ()))


class RedisClusterTable(_Table):
    """Redis in cluster mode: a master and its replicas, with two masters more."""

    kind: Literal["redis-cluster"]

    @property
    def companions(self) -> list[str]:
        return other_masters(self.name or self.kind, self.kind) if self.nodes > 1 else []
