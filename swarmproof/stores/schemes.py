"""The stores that are built in: which class speaks to the nodes behind redis://, and at which port they are."""

import re
from importlib import import_module
from typing import Final, NamedTuple

from swarmproof.protocols.host import BadHost
from swarmproof.stores.store import Store


class _Home(NamedTuple):
    """Where a store's class is (imported when it is needed), its usual port, and its client library as pip calls it.

    `imported`: what that is called in Python, where it is not the same.
    """

    module: str
    name: str
    port: int
    library: str
    imported: str = ""


_HOMES: Final = {
    "postgres": _Home("swarmproof.systems.postgres.store", "PostgresStore", 5432, "psycopg[binary]"),
    "postgresql": _Home("swarmproof.systems.postgres.store", "PostgresStore", 5432, "psycopg[binary]"),
    "redis": _Home("swarmproof.systems.redis.store", "RedisStore", 6379, "redis"),
    "zookeeper": _Home("swarmproof.systems.zookeeper.store", "ZooKeeperStore", 2181, "kazoo"),
    "redis-cluster": _Home("swarmproof.systems.redis.cluster_store", "RedisClusterStore", 6379, "redis"),
    "redis-sentinel": _Home("swarmproof.systems.redis.sentinel_store", "RedisSentinelStore", 26379, "redis"),
    "etcd": _Home("swarmproof.systems.etcd.store", "EtcdStore", 2379, "orjson"),
    "nats": _Home("swarmproof.systems.nats.store", "NatsStore", 4222, "nats-py", "nats"),
    "structures": _Home("swarmproof.systems.reference.structures", "StructuresStore", 9600, "msgpack"),
    "mysql": _Home("swarmproof.systems.mysql.store", "MySqlStore", 3306, "pymysql"),
    "amqp": _Home("swarmproof.systems.rabbitmq.store", "RabbitMqStore", 5672, "amqp"),
}
#: Those whose load goes through their class. That of etcd is for preflight and cleanup only.
STORE_SCHEMES: Final = tuple(scheme for scheme in _HOMES if scheme != "etcd")
_ALIASES: Final = {
    "mariadb": "mysql",
    "valkey": "redis",
    "redis+cluster": "redis-cluster",
    "redis+sentinel": "redis-sentinel",
    "pyamqp": "amqp",
    "zk": "zookeeper",
}
_WITH_TLS: Final = {
    "rediss": "redis",
    "valkeys": "redis",
    "rediss-cluster": "redis-cluster",
    "rediss+cluster": "redis-cluster",
    "rediss-sentinel": "redis-sentinel",
    "rediss+sentinel": "redis-sentinel",
    "amqps": "amqp",
    "tls": "nats",
    "nats+tls": "nats",
    "zookeeper+tls": "zookeeper",
    "etcds": "etcd",
}
# SQLAlchemy's dialect+driver. Other suffixes, such as +srv, change what the URL means.
_WITH_DRIVER: Final = re.compile(
    r"(postgres|postgresql|mysql|mariadb)\+"
    r"(psycopg\w*|asyncpg|pg8000|pymysql|mysqldb|mysqlconnector|mariadbconnector|aiomysql|asyncmy|cymysql)"
)
_PORTS: Final = {"amqps": 5671, "zookeeper+tls": 2281}


def resolve_scheme(written: str) -> tuple[str, bool]:
    """The store's own scheme for one that applications use, and whether it asks for TLS. Others stay as they are."""
    scheme = written.strip().lower().removeprefix("jdbc:")
    if found := _WITH_DRIVER.fullmatch(scheme):
        scheme = found[1]
    return _WITH_TLS.get(scheme) or _ALIASES.get(scheme, scheme), scheme in _WITH_TLS


def store_class(scheme: str) -> type[Store]:
    """The class for a scheme of STORE_SCHEMES. Raises BadHost when its client library is not installed."""
    home = _HOMES[scheme]
    library = home.imported or home.library.partition("[")[0]
    try:
        import_module(library)  # here, before the load: it takes a third of a second
    except ModuleNotFoundError:
        raise BadHost(
            f"{scheme}:// needs a client library that is not installed: pip install '{home.library}'"
        ) from None
    found: type[Store] = getattr(import_module(home.module), home.name)
    return found


def default_port(scheme: str) -> int | None:
    """The port of a node that is named without one; None for stores that are not built in."""
    home = _HOMES.get(resolve_scheme(scheme)[0])
    return _PORTS.get(scheme.lower(), home.port if home is not None else None)
