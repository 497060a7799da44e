"""Redis, with Sentinel or in cluster mode."""

from pathlib import Path

from swarmproof.stores.systems import REPLICATED, Scheme, System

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
)
