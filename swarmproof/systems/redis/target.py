"""Redis with Sentinel. Sentinel rewrites each node's configuration file, so a restarted node keeps its last role."""

import functools
import re
import threading
from collections.abc import Mapping, Sequence
from typing import ClassVar, Final

from swarmproof.systems.redis.sentinel_target import MASTER, SentinelTarget, common_lines
from swarmproof.systems.redis.store import RedisStore
from swarmproof.targets.base import LOOPBACK, Target
from swarmproof.targets.cluster import ClusterMember
from swarmproof.targets.kv_client import CALL_TIMEOUT_S, NodeStatus
from swarmproof.targets.runtime.versions import require_version
from swarmproof.targets.store_cluster import Setting, StoreTarget, check_setting, require_library, require_program
from swarmproof.targets.store_connection import StoreConnection
from swarmproof.targets.stores.advice import LOST_WRITE, NOT_STORED, NOT_SYNCED, Advice

PROGRAM: Final = "redis-server"
VALKEY: Final = "valkey-server"  # the same with another name, on systems that have no Redis any more
PACKAGE: Final = "redis-server"
CONFIGURATION: Final = "redis.conf"
OLDEST: Final = (5, 0)  # the first that knows `replicaof`
VERSION: Final = re.compile(r"\bv=(\d+)\.(\d+)(\S*)")
# What Redis says of a line in its configuration that it does not understand; from version 8 on partly in its log.
BAD_SETTING: Final = re.compile(r"^(?:.* # )?>>> '(.*)'\n(?:.* # )?(.+)$", re.MULTILINE)

# What the target decides itself: another value would make it a cluster that nobody finds.
_OURS: Final = (
    *("bind", "port", "protected-mode", "dir", "daemonize", "replicaof", "slaveof"),
    *("requirepass", "masterauth", "masteruser", "cluster-enabled"),
)


@functools.cache
def find_redis() -> str:
    """The program's path. Errors: TargetNotStarted when it is missing, does not say its version, or is too old."""
    path = require_program("redis", PACKAGE, PROGRAM, VALKEY)
    require_version("redis", path, VERSION, "Redis", *OLDEST)
    return path


def configuration(settings: Mapping[str, Setting]) -> list[str]:
    """`settings` of a plan as lines of redis.conf. Errors: TargetNotStarted for those that are not the plan's."""
    lines = []
    for name, value in settings.items():
        text = {True: "yes", False: "no"}[value] if isinstance(value, bool) else str(value)
        line = " ".join([name, text or '""'])
        check_setting("redis", name, reserved=name.lower() in _OURS, valid=line.isprintable())
        lines.append(line)
    return lines


class Failovers:
    """Numbers the terms of RedisStore, which are places in a stream, by their order: people read 1, 2, 3."""

    def __init__(self) -> None:
        self._known: set[int] = set()
        self._lock = threading.Lock()

    def number(self, term: int) -> int:
        with self._lock:
            self._known.add(term)
            return sum(known <= term for known in self._known)


class RedisConnection(StoreConnection):
    """One connection to one node."""

    store_class = RedisStore

    def __init__(self, host: str, port: int, timeout_s: float, failovers: Failovers) -> None:
        super().__init__(host, port, timeout_s)
        self._failovers = failovers

    def node_status(self) -> NodeStatus:
        found = super().node_status()
        return found._replace(term=self._failovers.number(found.term))


class RedisMember(ClusterMember):
    """One node, on one port for clients and replicas alike."""

    logs = "**/*.aof"
    failovers: Failovers
    #: Where replicas and Sentinels find it.
    announced_port: int
    connection_class: ClassVar[type[RedisConnection]] = RedisConnection

    def connect(self, timeout_s: float = CALL_TIMEOUT_S) -> RedisConnection:
        return self.connection_class(LOOPBACK, self.port, timeout_s, self.failovers)

    def _configuration_error(self) -> str:
        found = BAD_SETTING.search("\n".join(self.process.last_lines()))
        return f"cannot start redis: invalid setting {found[1]!r}: {found[2]}" if found else ""


# Also against kills: with `everysec` Redis postpones writing its log while a slow sync is in progress.
_EACH_WRITE = Advice(
    "appendonly yes, appendfsync always",
    "https://redis.io/docs/latest/operate/oss_and_stack/management/persistence/",
    in_force_with=("appendfsync=always",),
    also_needs=("appendonly",),
    documented="Redis documents that its other persistence settings can lose the latest writes.",
)


class RedisTarget(StoreTarget):
    """A master, its replicas, and Sentinels beside them. `settings` go into the configuration of each node."""

    members: Sequence[RedisMember]
    kind = "redis"
    member_class: ClassVar[type[RedisMember]] = RedisMember
    words: ClassVar[Mapping[str, str]] = {"put": "SET", "append": "APPEND", "delete": "DEL", "get": "GET"}
    advice: ClassVar[Mapping[str, Advice]] = {
        LOST_WRITE: Advice(
            "WAIT 1 500 after each write",
            "https://redis.io/docs/latest/commands/wait/",
            in_force_with=("wait_replicas",),
            best_effort=True,
            documented="Redis documents that a failover can lose acknowledged writes, even with WAIT.",
        ),
        NOT_STORED: _EACH_WRITE,
        NOT_SYNCED: _EACH_WRITE,
    }

    def _take_settings(self, settings: Mapping[str, Setting]) -> None:
        self._settings = configuration(settings)
        self._failovers = Failovers()

    @functools.cached_property
    def _watchers(self) -> Target | None:
        return self._make_watchers() if self._count > 1 else None

    @property
    def companions(self) -> Sequence[Target]:
        return [self._watchers] if self._watchers is not None else []

    @property
    def client_options(self) -> Mapping[str, str]:
        return {"sentinels": self._watchers.address.partition("://")[2]} if self._watchers is not None else {}

    def references(self) -> Mapping[str, str]:
        """A URL names one node. Clients that follow a failover need `sentinels` and `master_name`."""
        sentinels = self.client_options
        return {**super().references(), **({**sentinels, "master_name": MASTER} if sentinels else {})}

    def prepare(self) -> None:
        """Write each node's configuration."""
        super().prepare()
        for member in self.members:
            lines = [*common_lines(member.port, member.data_dir), "repl-diskless-sync-delay 0"]
            member.configure(CONFIGURATION, [*lines, *self._lines(member), *self._settings])

    def _lines(self, member: RedisMember) -> list[str]:
        """The first is the master, the others follow it."""
        lines = [f"replicaof {LOOPBACK} {self.members[0].announced_port}"] if member.node_id > 1 else []
        if member.announced_port != member.port:
            lines += [f"replica-announce-ip {LOOPBACK}", f"replica-announce-port {member.announced_port}"]
        return lines

    def _make_watchers(self) -> Target:
        return SentinelTarget(self, self.around, find_redis())

    def _make_members(self) -> Sequence[ClusterMember]:
        require_library("redis", self.kind)
        program = find_redis()
        names, ports = self._allocate(f"{self.kind}://")
        announced = self._announced_ports(names, ports)
        members: list[RedisMember] = []
        for node, (name, port) in enumerate(zip(names, ports, strict=True), start=1):
            command = [program, str(self.around.nodes_dir / name / CONFIGURATION), *self._arguments]
            member = self._new_member(self.member_class, node, port, self._peer_port(port), command)
            member.failovers, member.announced_port = self._failovers, announced[node - 1]
            members.append(member)
        return members

    def _peer_port(self, port: int) -> int:
        """Where the other nodes find it."""
        return port
