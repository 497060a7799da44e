"""From a plan's [[target]] tables (or names on the command line) to targets that can be started."""

from collections.abc import Callable, Sequence
from pathlib import Path

from swarmproof.plan.errors import PlanError
from swarmproof.plan.schema import TARGET_KINDS
from swarmproof.systems.command.target import CommandTarget
from swarmproof.systems.etcd.target import EtcdTarget
from swarmproof.systems.mysql.galera import GaleraTarget
from swarmproof.systems.nats.target import NatsTarget
from swarmproof.systems.patroni.target import PatroniTarget
from swarmproof.systems.postgres.target import PostgresTarget
from swarmproof.systems.pysyncobj.target import PySyncObjTarget
from swarmproof.systems.rabbitmq.target import RabbitMqTarget
from swarmproof.systems.raft.target import RaftTarget
from swarmproof.systems.redis.cluster_target import RedisClusterTarget
from swarmproof.systems.redis.target import RedisTarget
from swarmproof.systems.reference.target import ServerTarget
from swarmproof.systems.zookeeper.target import ZooKeeperTarget
from swarmproof.targets.base import Surroundings, Target
from swarmproof.targets.clocks import refuse_without_clocks
from swarmproof.targets.disks import refuse_without_disks
from swarmproof.targets.tables import TABLES, ClusterTable, CommandTable, ServerTable, StoreTable, TargetTable

# What `swarmproof up` starts when nothing is named: everything that needs no argument.
EVERYTHING = ("envelope", "f00d", "websocket_echo", "websocket_rpc", "raft")
# What must be asked for: these need a program that does not come with us, or a scenario with options of its own.
ON_REQUEST = (
    "etcd",
    "pysyncobj",
    "postgres",
    "patroni",
    "redis",
    "redis-cluster",
    "zookeeper",
    "nats",
    "structures",
    "galera",
    "rabbitmq",
    "websocket_tools",
    "websocket_performance",
    "websocket_load",
    "websocket_security",
)
_CLUSTERS: dict[str, Callable[..., Target]] = {
    "raft": RaftTarget,
    "etcd": EtcdTarget,
    "pysyncobj": PySyncObjTarget,
    "postgres": PostgresTarget,
    "patroni": PatroniTarget,
    "redis": RedisTarget,
    "redis-cluster": RedisClusterTarget,
    "zookeeper": ZooKeeperTarget,
    "nats": NatsTarget,
    "galera": GaleraTarget,
    "rabbitmq": RabbitMqTarget,
}


def build_targets(tables: Sequence[TargetTable], around: Surroundings) -> list[Target]:
    """Targets in the order of the plan, each with its companions. Errors: TargetError."""
    around = around._replace(has_other_clusters=sum(isinstance(table, ClusterTable) for table in tables) > 1)
    targets = [_build(table, around) for table in tables]
    return [one for target in targets for one in (target, *target.companions)]


def table_for(word: str) -> TargetTable:
    """A target from the command line: `envelope`, `envelope:9000` (port), `raft:5` (nodes). Errors: PlanError."""
    kind, colon, number = word.partition(":")
    kind = kind if kind in ON_REQUEST else kind.replace("-", "_")
    if kind not in EVERYTHING + ON_REQUEST:
        raise PlanError(
            f"there is no target {word!r}; there are: {', '.join(EVERYTHING + ON_REQUEST)} "
            "(envelope:9000 sets the port, raft:5 the number of nodes)"
        )
    if colon and not number.isdecimal():
        raise PlanError(f"in {word!r} a number must follow the colon")
    if issubclass(TABLES[kind], ClusterTable):
        if colon and number not in ("1", "3", "5"):
            raise PlanError(f"{word!r}: a cluster has 1, 3 or 5 nodes")
        return TABLES[kind].model_validate({"kind": kind, "nodes": int(number) if colon else 3})
    if colon and not 0 < int(number) < 65536:
        raise PlanError(f"{word!r}: a port is a number from 1 to 65535")
    return ServerTable.model_validate({"kind": kind, "port": int(number) if colon else None})


def _build(table: TargetTable, around: Surroundings) -> Target:
    assert table.kind in TARGET_KINDS
    if table.disk_names is not None:
        refuse_without_disks(table.name or table.kind)
        around = around._replace(disk=table.disk_names)
    if table.clock:
        refuse_without_clocks(table.name or table.kind, table.kind)
        around = around._replace(clock=True)
    if isinstance(table, ClusterTable):
        settings = {"settings": table.settings} if isinstance(table, StoreTable) else {}
        return _CLUSTERS[table.kind](
            table.nodes,
            around,
            name=table.name or table.kind,
            ports=table.ports,
            arguments=table.arguments,
            links=table.link_kinds,
            **settings,
        )
    if isinstance(table, CommandTable):
        return CommandTarget(
            table.command,
            around,
            name=table.name or table.kind,
            ready=table.ready,
            port=table.port,
            host=table.host,
            env=table.env or None,
            cwd=Path(table.cwd) if table.cwd else None,
            ready_within_s=table.ready_within,
            links=table.link_kinds,
            data=table.data,
        )
    return ServerTarget(
        table.kind, around, name=table.name, port=table.port, arguments=table.arguments, links=table.link_kinds
    )
