"""Redis in cluster mode as a target: one master with its replicas, and the two masters that a failover needs.

A replica is promoted when most masters agree, so there must be others. They have a slot each, and faults can hit them
by name. All other slots, and so all our keys, are with the first master.
"""

import functools
from collections.abc import Mapping, Sequence
from contextlib import closing
from itertools import product
from typing import Any, ClassVar, Final

from swarmproof.systems.redis.cluster_store import RedisClusterStore
from swarmproof.systems.redis.sentinel_target import Companion
from swarmproof.systems.redis.store import RedisStore
from swarmproof.systems.redis.target import CONFIGURATION, RedisConnection, RedisMember, RedisTarget, find_redis
from swarmproof.targets.base import LOOPBACK, READY_WITHIN_S, Context, MemberRow, Target
from swarmproof.targets.cluster import ClusterMember
from swarmproof.targets.network.link_names import OTHERS, link_name
from swarmproof.targets.network.links import LinkPlan
from swarmproof.targets.runtime.errors import TargetNotReady
from swarmproof.targets.runtime.sockets.ports import free_ports
from swarmproof.targets.stores.answering import words_of
from swarmproof.targets.stores.store import Node
from swarmproof.targets.stores.systems import CLOCK

# A node that is silent for so long is replaced. The default is 15 s.
NODE_TIMEOUT_MS: Final = 2000
SLOTS: Final = 16384
OTHER_MASTERS: Final = 2
ANSWER_WITHIN_S: Final = 2.0


class RedisClusterConnection(RedisConnection):
    """One connection to one node."""

    store_class = RedisClusterStore


class RedisClusterMember(RedisMember):
    """One node of the first master and its replicas."""

    connection_class: ClassVar[type[RedisConnection]] = RedisClusterConnection


class OtherMaster(Companion):
    """A master without our keys."""

    def __init__(self, name: str, around: Context) -> None:
        port, self.bus_port, self.announced_bus_port = free_ports(3)
        super().__init__(name, port, around, find_redis(), CONFIGURATION)

    def answers(self) -> bool:
        return _ask_again(self.port, "PING") is not None


class OtherMasters(Target):
    """The masters beside that of `redis`. Started last, they join its cluster."""

    members: Sequence[OtherMaster]
    kind = "redis-cluster"

    def __init__(self, redis: RedisClusterTarget, around: Context) -> None:
        self.name = f"{redis.name}-masters"
        self.capabilities = {CLOCK}
        self._redis = redis
        self._members = [OtherMaster(name, around) for name in other_masters(redis.name, redis.kind)]
        self.address = "redis-cluster://" + ",".join(f"{LOOPBACK}:{member.port}" for member in self.members)

    def start(self) -> None:
        """Until every node knows all masters: before that there would be no failover."""
        first = self._redis.members[0]
        try:
            self._redis.open_links_to(self.members)
            for number, member in enumerate(self.members, start=2):
                linked = announced(member.port, member.announced_bus_port) if self._redis.has_peer_links else []
                member.configure([*cluster_lines(member.bus_port), *linked])
                member.start()
                _ask(member.port, "CLUSTER SET-CONFIG-EPOCH", number)
                _ask(member.port, "CLUSTER ADDSLOTS", SLOTS - number + 1)
                _ask(member.port, "CLUSTER MEET", LOOPBACK, first.announced_port, self._redis.bus_ports[1])
            ports = {one.process: one.port for one in self._redis.members}
            ports |= {one.process: one.port for one in self.members}
            for process, port in ports.items():
                process.wait_until(functools.partial(self._knows_all, port), READY_WITHIN_S, "find all masters")
        except BaseException:
            self.stop()
            raise

    def _knows_all(self, port: int) -> bool:
        found = _ask_again(port, "CLUSTER INFO") or {}
        nodes, masters = len(self._redis.members) + OTHER_MASTERS, 1 + OTHER_MASTERS
        known = [int(found.get(f"cluster_{name}", 0)) for name in ("known_nodes", "size")]
        return known == [nodes, masters] and found["cluster_state"] == "ok"

    def rows(self) -> list[MemberRow]:
        return [
            row._replace(address=f"{self.kind}://{LOOPBACK}:{member.port}", role="other master")
            for row, member in zip(super().rows(), self.members, strict=True)
        ]


class RedisClusterTarget(RedisTarget):
    """One master and its replicas, in a cluster with others."""

    kind = "redis-cluster"
    member_class = RedisClusterMember

    @property
    def client_options(self) -> Mapping[str, str]:
        return {}

    def open_links_to(self, masters: Sequence[OtherMaster]) -> None:
        """What the nodes say to those beside them. Their answer would do to keep a node that is cut off the master."""
        if self.has_peer_links and self.around.link_control is not None:
            callers = [*(member.name for member in self.members), OTHERS]
            plans = [
                LinkPlan(link_name(caller, OTHERS), master.announced_bus_port, master.bus_port, part=master.name)
                for master, caller in product(masters, callers)
            ]
            self.around.link_control.open(LOOPBACK, plans)

    def _make_members(self) -> Sequence[ClusterMember]:
        members = super()._make_members()
        #: By node, where all others speak to it about the cluster.
        self.bus_ports = {member.node_id: member.peer_port for member in members}
        if self.has_peer_links:
            names = [*(member.name for member in members), OTHERS]
            for member, port in zip(members, free_ports(len(members)), strict=True):
                self.bus_ports[member.node_id] = port
                self._link_plans += [
                    LinkPlan(link_name(name, member.name), port, member.peer_port, part="bus")
                    for name in names
                    if name != member.name
                ]
        return members

    def _introduce(self) -> None:
        first, *others = self.members
        _ask(first.port, "CLUSTER SET-CONFIG-EPOCH", 1)
        _ask(first.port, "CLUSTER ADDSLOTS", *range(SLOTS - OTHER_MASTERS if others else SLOTS))
        identity = _ask(first.port, "CLUSTER MYID")
        for member in others:
            _ask(member.port, "CLUSTER MEET", LOOPBACK, first.announced_port, self.bus_ports[1])
            follow = functools.partial(_ask_again, member.port, "CLUSTER REPLICATE", identity)
            member.process.wait_until(follow, READY_WITHIN_S, "find the master")

    def _lines(self, member: RedisMember) -> list[str]:
        lines = cluster_lines(member.peer_port)
        if self.has_peer_links:
            lines += announced(member.announced_port, self.bus_ports[member.node_id])
        return lines

    def _make_watchers(self) -> Target:
        return OtherMasters(self, self.around)

    def _peer_port(self, port: int) -> int:
        return free_ports(1)[0]


def other_masters(cluster: str, kind: str) -> list[str]:
    """What they are called: master2 ...; with the cluster's name in front when it has one of its own."""
    prefix = "" if cluster == kind else f"{cluster}-"
    return [f"{prefix}master{number}" for number in range(2, 2 + OTHER_MASTERS)]


def cluster_lines(bus_port: int) -> list[str]:
    """The configuration of a node that may join a cluster."""
    return [
        "cluster-enabled yes",
        f"cluster-port {bus_port}",
        f"cluster-node-timeout {NODE_TIMEOUT_MS}",
        "cluster-require-full-coverage no",
        "cluster-migration-barrier 100",  # no replica leaves for a master that has none
    ]


def announced(port: int, bus_port: int) -> list[str]:
    """Where the others look for a node."""
    return [
        f"cluster-announce-ip {LOOPBACK}",
        f"cluster-announce-port {port}",
        f"cluster-announce-bus-port {bus_port}",
    ]


def _ask(port: int, *words: str | int) -> Any:
    """What a node answers to one command. Errors: TargetNotReady."""
    try:
        with closing(RedisStore().connect(Node(0, LOOPBACK, port, ANSWER_WITHIN_S))) as connection:
            return connection.execute_command(*words)
    except Exception as error:
        raise TargetNotReady(f"redis-cluster: {words[0]} failed: {words_of(error)}") from error


def _ask_again(port: int, *words: str | int) -> Any:
    """The same, None where it would be an error: it is asked until it can."""
    try:
        return _ask(port, *words)
    except TargetNotReady:
        return None
