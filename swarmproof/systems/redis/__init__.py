"""Redis, with Sentinel or in cluster mode."""

from pathlib import Path

from swarmproof.targets.stores.options import StoreOption
from swarmproof.targets.stores.systems import REPLICATED, Scheme, System

_WAIT_REPLICAS = StoreOption(
    "wait_replicas", 0, "Redis: replicas that must acknowledge each write (WAIT); 0: the primary alone", maximum=64
)
_SENTINELS = StoreOption(
    "sentinels",
    "",
    "Redis: Sentinel addresses for finding the primary, such as 10.0.0.1:26379,10.0.0.2:26379; by "
    "default the nodes are queried",
)

REDIS = System(
    f"{__name__}.target:RedisTarget",
    f"{__name__}.config:RedisTable",
    capabilities=REPLICATED,
    schemes=(
        Scheme("redis", f"{__name__}.store:RedisStore", 6379, "redis", aliases="valkey", tls_aliases="rediss|valkeys"),
        Scheme(
            "redis-sentinel",
            f"{__name__}.sentinel_store:RedisSentinelStore",
            26379,
            "redis",
            aliases="redis[+]sentinel",
            tls_aliases="rediss[+-]sentinel",
        ),
    ),
    references={"url": "redis://{host}:{port}"},
    plans=Path(__file__).with_name("plans"),
    options=(_WAIT_REPLICAS, _SENTINELS),
)
REDIS_CLUSTER = System(
    f"{__name__}.cluster_target:RedisClusterTarget",
    f"{__name__}.config:RedisClusterTable",
    capabilities=REPLICATED,
    schemes=(
        Scheme(
            "redis-cluster",
            f"{__name__}.cluster_store:RedisClusterStore",
            6379,
            "redis",
            aliases="redis[+]cluster",
            tls_aliases="rediss[+-]cluster",
        ),
    ),
    references={"url": "redis://{host}:{port}"},
    plans=Path(__file__).with_name("plans"),
    options=(_WAIT_REPLICAS,),
)
