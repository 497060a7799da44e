"""The short way to add a system: a command line for each node, and a Store class."""

from abc import abstractmethod
from collections.abc import Iterable, Mapping, Sequence
from os import PathLike
from pathlib import Path
from typing import ClassVar, NamedTuple

from swarmproof.core.registry import PluginError, check_method, load_class
from swarmproof.protocols.kv import GET, PUT
from swarmproof.targets.base import LOOPBACK, READY_WITHIN_S
from swarmproof.targets.cluster import STATUS_TIMEOUT_S, ClusterMember
from swarmproof.targets.kv_client import KvUnavailable
from swarmproof.targets.runtime.errors import TargetNotReady
from swarmproof.targets.runtime.sockets.ports import free_ports
from swarmproof.targets.store_cluster import Setting, StoreTarget
from swarmproof.targets.store_connection import LeaderlessConnection, StoreConnection
from swarmproof.targets.stores.store import Store
from swarmproof.targets.stores.systems import SYSTEMS


class NodeLayout(NamedTuple):
    """Where one node must listen and keep its data. All ports are free, and stay the same when it restarts."""

    #: The node's number, from 1.
    number: int
    #: Its name in faults and logs, such as "n1".
    name: str
    #: The address to listen on.
    host: str
    #: The port for clients.
    port: int
    #: The port for the other nodes.
    peer_port: int
    #: A folder that is created before the first start, and survives restarts.
    data: Path
    #: By number, the "host:port" at which this node reaches each other node's `peer_port`.
    peers: Mapping[int, str]


class SimpleCluster(StoreTarget):
    """A system whose nodes are local processes. Subclasses define only `command`.

    The Store of the system's first scheme probes the nodes. A node is ready when it answers `get`, or `standing` if
    the system has the capability LEADER.
    """

    #: The `settings` of its [[target]] table, for `command` to pass on.
    settings: Mapping[str, Setting]

    @abstractmethod
    def command(self, node: NodeLayout) -> Sequence[str]:
        """Return the program and arguments that run this node in the foreground. The plan's `arguments` are appended.

        It is called before any node starts. Raise TargetError to refuse the run with a message.
        """

    def prepare(self) -> None:
        """Create the data folders. Override it, calling `super()` first, to write files before the nodes start."""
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
            data = (self.around.nodes_dir / name / "data").absolute()
            command = self.command(NodeLayout(number, name, LOOPBACK, port, peer_port, data, peers))
            members.append(self._new_member(member_class, number, port, peer_port, self._with_arguments(command)))
        return members

    def _with_arguments(self, command: object) -> list[str]:
        words = list(command) if isinstance(command, Iterable) and not isinstance(command, str) else []
        if not words or not all(isinstance(word, str | PathLike | int) for word in words):
            raise PluginError(f"{type(self).__name__}.command must return a list of strings, not {command!r}")
        return [*map(str, words), *self._arguments]

    def _member_class(self) -> type[ClusterMember]:
        schemes = SYSTEMS[self.kind].schemes
        if not schemes:
            raise PluginError("its System needs a Scheme, whose Store probes the nodes")
        store = load_class(schemes[0].store, Store)
        needed = {"connect": ["node"], GET: ["key"], PUT: ["key", "value"]}
        for name, parameters in (needed | {"standing": []} if self.has_leader else needed).items():
            if not store.having([name]):
                raise PluginError(f"{store.__name__} must define {name}({', '.join(['self', *parameters])})")
            check_method(store(), name, *parameters)
        base = StoreConnection if self.has_leader else LeaderlessConnection
        connection = type("Connection", (base,), {"store_class": store})
        return type("Member", (_ProbedMember,), {"connection_class": connection, "kind": self.kind})


class _ProbedMember(ClusterMember):
    """Keeps the probe's last error: a node that never becomes ready is often a mistake in the Store."""

    kind: ClassVar[str]
    _probe_error: BaseException | None = None

    def answers(self) -> bool:
        with self.connect(STATUS_TIMEOUT_S) as connection:
            try:
                connection.node_status()
            except KvUnavailable as error:
                self._probe_error = error.__cause__ or error
                return False
        return True

    def wait_ready(self, timeout_s: float = READY_WITHIN_S) -> None:
        try:
            super().wait_ready(timeout_s)
        except TargetNotReady as error:
            if self._probe_error is None:
                raise
            why = SYSTEMS.explain(self.kind, self._probe_error)
            raise TargetNotReady(f"{error}; the last probe failed: {why}") from error
