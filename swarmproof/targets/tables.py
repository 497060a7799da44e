"""What a plan may say about its targets: one class for each kind of [[target]]."""

from collections.abc import Mapping
from typing import Annotated, Literal, get_args

from pydantic import AfterValidator, BaseModel, BeforeValidator, ConfigDict, Field, model_validator

from swarmproof.faults.fault import CLIENT_LINKS, PEER_LINKS
from swarmproof.plan.text import with_home
from swarmproof.records.periods import parse_duration_s
from swarmproof.systems.redis.cluster_target import other_masters
from swarmproof.systems.redis.sentinel_target import sentinel_names
from swarmproof.targets.disks import JOURNAL, Names
from swarmproof.targets.disks import STRICT as STRICT_NAMES

# Of all tables of a plan: what they do not know, they refuse.
STRICT = ConfigDict(extra="forbid", frozen=True)
Duration = Annotated[float, BeforeValidator(parse_duration_s)]
Port = Annotated[int, Field(ge=1, le=65535)]
# A path, or what may be one: `~/` is the home folder.
PathText = Annotated[str, AfterValidator(with_home)]


def _as_number(value: object) -> object:
    """`nodes = "3"` means 3, as `users = "20"` means 20."""
    return int(value) if isinstance(value, str) and value.strip().isdecimal() else value


class TargetTableBase(BaseModel):
    """`links`: its connections go through links that faults can change; faults that need them ask for them."""

    model_config = STRICT

    name: str | None = Field(None, pattern=r"^[A-Za-z0-9][A-Za-z0-9_.-]{0,62}$")
    """What faults and logs call it; `kind` by default. Needed when two targets have one kind."""
    links: bool | Literal["peers", "clients"] = False
    """Put a link proxy before the clients, between the nodes, or both (`true`); faults that need one bring it."""

    clock: bool = False
    """Give each of its processes a wall clock that faults can set, also live ones; faults of a plan bring it."""

    @property
    def disk_names(self) -> Names | None:
        """How the disks forget names on which its data lies; None: it lies on that of the machine."""
        return None

    @property
    def link_kinds(self) -> frozenset[str]:
        """Which of its connections: {"peers", "clients"}."""
        if isinstance(self.links, bool):
            return frozenset({PEER_LINKS, CLIENT_LINKS}) if self.links else frozenset()
        return frozenset({self.links})

    @property
    def companions(self) -> list[str]:
        """Processes that are started beside it, which faults can hit by name."""
        return []


class DataTable(TargetTableBase):
    """What all targets have that keep data."""

    disk: bool | Literal["strict"] = False
    """Put its data on disks that faults can reach, also live ones; faults of a plan that need one bring it."""

    @property
    def disk_names(self) -> Names | None:
        if self.disk == STRICT_NAMES:
            return STRICT_NAMES
        return JOURNAL if self.disk else None


class ServerTable(TargetTableBase):
    """A reference server."""

    kind: Literal[
        "envelope",
        "f00d",
        "structures",
        "websocket_echo",
        "websocket_rpc",
        "websocket_tools",
        "websocket_performance",
        "websocket_load",
        "websocket_security",
    ]
    port: Port | None = None
    """Where it listens; a free port by default."""
    arguments: list[PathText] = []
    """More options for the server's command line."""


class ClusterTable(DataTable):
    """What all replicated stores have. `ports` are the nodes' client ports."""

    nodes: Annotated[Literal[1, 3, 5], BeforeValidator(_as_number)] = 3
    """How many nodes the cluster has."""
    ports: list[Port] | None = None
    """The nodes' client ports, one for each; free ports by default."""
    arguments: list[PathText] = []
    """More options for each node's command line."""

    @model_validator(mode="after")
    def _one_port_per_node(self) -> "ClusterTable":
        if self.ports is not None and len(self.ports) != self.nodes:
            raise ValueError(f"ports must hold {self.nodes} numbers, one per node, not {len(self.ports)}")
        return self


class RaftTable(ClusterTable):
    """A Raft cluster of reference nodes."""

    kind: Literal["raft"]


class EtcdTable(ClusterTable):
    """An etcd cluster; the program comes with the distribution."""

    kind: Literal["etcd"]


class PySyncObjTable(ClusterTable):
    """A store on PySyncObj, which is known to lose writes: the judge must convict it."""

    kind: Literal["pysyncobj"]


class StoreTable(ClusterTable):
    """A store that people run, from the distribution's packages."""

    settings: dict[str, str | int | float | bool] = {}
    """Settings of the store itself, as its own configuration names them."""


class PostgresTable(StoreTable):
    """PostgreSQL: a primary and its streaming replicas."""

    kind: Literal["postgres"]


class PatroniTable(StoreTable):
    """PostgreSQL under Patroni, which replaces its primary; with an etcd beside it."""

    kind: Literal["patroni"]


class RedisTable(StoreTable):
    """Redis: a master and its replicas, with a Sentinel for each."""

    kind: Literal["redis"]

    @property
    def companions(self) -> list[str]:
        return sentinel_names(self.name or self.kind, self.kind) if self.nodes > 1 else []


class RedisClusterTable(StoreTable):
    """Redis in cluster mode: a master and its replicas, with two masters more."""

    kind: Literal["redis-cluster"]

    @property
    def companions(self) -> list[str]:
        return other_masters(self.name or self.kind, self.kind) if self.nodes > 1 else []


class ZooKeeperTable(StoreTable):
    """A ZooKeeper ensemble."""

    kind: Literal["zookeeper"]


class NatsTable(StoreTable):
    """NATS with JetStream: a key-value bucket with a replica on each server."""

    kind: Literal["nats"]


class GaleraTable(StoreTable):
    """MariaDB with Galera: every node takes writes."""

    kind: Literal["galera"]


class RabbitMqTable(StoreTable):
    """RabbitMQ: a cluster whose classic queues are mirrored."""

    kind: Literal["rabbitmq"]


class CommandTable(DataTable):
    """A program of the user's. `{port}` in command, env, ready and host stands for the port."""

    kind: Literal["command"]
    command: str | list[str]
    """The program with its arguments. `{port}` stands for the port."""
    ready: str = "tcp"
    """When the load may begin: `"tcp"`, `"tcp:HOST:PORT"`, `"http://HOST:PORT/PATH"` or `"log:REGULAR EXPRESSION"`."""
    port: Port | None = None
    """The port that `{port}` stands for; a free one by default."""
    host: str | None = None
    """The address for the users, when it is not this machine and the port, `http://` if `ready` is, else `tcp://`."""
    env: dict[str, PathText] = {}
    """More environment variables. `{port}` stands for the port."""
    cwd: PathText | None = None
    """The folder in which it starts; the plan's by default."""
    ready_within: Duration = 30.0
    """How long it may take to be ready."""
    data: PathText | None = None
    """The folder in which it keeps its data, seen from where it starts; faults of the disk need it."""


AnyClusterTable = (
    RaftTable
    | EtcdTable
    | PySyncObjTable
    | PostgresTable
    | PatroniTable
    | RedisTable
    | RedisClusterTable
    | ZooKeeperTable
    | NatsTable
    | GaleraTable
    | RabbitMqTable
)
TargetTable = Annotated[ServerTable | AnyClusterTable | CommandTable, Field(discriminator="kind")]

#: The table of each kind of target.
TABLES: Mapping[str, type[ServerTable | AnyClusterTable | CommandTable]] = {
    kind: table
    for table in (ServerTable, *get_args(AnyClusterTable), CommandTable)
    for kind in get_args(table.model_fields["kind"].annotation)
}
