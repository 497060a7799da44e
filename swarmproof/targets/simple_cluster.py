"""The short way to add a system: a command line for each node, and a Store class."""

from abc import abstractmethod
from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import NamedTuple

from swarmproof.protocols.kv import GET, PUT
from swarmproof.registry import load_class
from swarmproof.runtime.errors import TargetNotStarted
from swarmproof.runtime.ports import free_ports
from swarmproof.stores.store import Store
from swarmproof.stores.systems import SYSTEMS
from swarmproof.targets.base import LOOPBACK
from swarmproof.targets.cluster import ClusterMember
from swarmproof.targets.store_cluster import Setting, StoreTarget
from swarmproof.targets.store_connection import LeaderlessConnection, StoreConnection


class NodeLayout(NamedTuple):
    """Where one node listens and keeps its data. `number` counts from 1; `data` survives restarts."""

    number: int
    name: str
    host: str
    port: int
    peer_port: int
    data: Path
    #: By number, the "host:port" at which this node reaches each other node's `peer_port`.
    peers: Mapping[int, str]


class SimpleCluster(StoreTarget):
    """Subclasses define `kind` and `command`. The nodes are probed through the Store of the system's first scheme."""

    #: `settings` of the plan.
    settings: Mapping[str, Setting]

    @abstractmethod
    def command(self, node: NodeLayout) -> Sequence[str]:
        """What starts this node. The plan's `arguments` are appended."""

    def prepare(self) -> None:
        super().prepare()
        for member in self.members:
            member.data_dir.mkdir(parents=True, exist_ok=True)

    def _take_settings(self, settings: Mapping[str, Setting]) -> None:
        self.settings = settings

    def _make_members(self) -> Sequence[ClusterMember]:
        member_class = self._member_class()
        names, ports = self._allocate(f"{SYSTEMS[self.kind].schemes[0].name}://")
        peer_ports = free_ports(self._count)
        members = []
        rows = zip(names, ports, peer_ports, self._ways(names, peer_ports), strict=True)
        for number, (name, port, peer_port, ways) in enumerate(rows, start=1):
            peers = {other: f"{LOOPBACK}:{way}" for other, way in ways.items() if other != number}
            data = (self._around.nodes_dir / name / "data").absolute()
            command = self.command(NodeLayout(number, name, LOOPBACK, port, peer_port, data, peers))
            members.append(self._new_member(member_class, number, port, peer_port, [*command, *self._arguments]))
        return members

    def _member_class(self) -> type[ClusterMember]:
        schemes = SYSTEMS[self.kind].schemes
        store = load_class(schemes[0].store, Store) if schemes else Store
        needed = (GET, PUT, "standing") if self.has_leader else (GET, PUT)
        if store.having(needed) != needed:
            raise TargetNotStarted(f"cannot start {self.name}: it needs a scheme whose Store has {', '.join(needed)}")
        base = StoreConnection if self.has_leader else LeaderlessConnection

        class Member(ClusterMember):
            connection_class = type("Connection", (base,), {"store_class": store})

        return Member
