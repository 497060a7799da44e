"""The base of all clusters. A system defines `_make_members` and `ClusterMember.connection_class`."""

import os
import re
import shutil
import time
from abc import abstractmethod
from collections.abc import Collection, Mapping, Sequence, Set
from functools import cached_property
from pathlib import Path
from typing import Any, ClassVar
from urllib.parse import urlsplit

from swarmproof.core.redaction.logs import are_logs_private
from swarmproof.targets.base import (
    LOOPBACK,
    READY_WITHIN_S,
    START_ATTEMPTS,
    Context,
    Member,
    MemberRow,
    Target,
)
from swarmproof.targets.clocks import give_clocks
from swarmproof.targets.disks import check_disk, put_on_disks, settle_disks
from swarmproof.targets.kv_client import CALL_TIMEOUT_S, KvConnection, NodeConnection
from swarmproof.targets.leader_watch import ClusterWatch, Leadership
from swarmproof.targets.network.link_names import CLIENTS, OTHERS, PEERS, link_name
from swarmproof.targets.network.links import LinkPlan
from swarmproof.targets.runtime.errors import TargetNotReady, TargetNotStarted
from swarmproof.targets.runtime.node import FailedProbe
from swarmproof.targets.runtime.process import State
from swarmproof.targets.runtime.sockets.ports import free_ports, is_free, require_free
from swarmproof.targets.stores.systems import LEADER, REPLICATED, SYSTEMS

LEADER_WITHIN_S = 15.0  # at most 2 s on a quiet machine; the rest is room for a loaded one
STATUS_TIMEOUT_S = 1.0


class ClusterMember(Member):
    """One node. `node_id` is its number from 1 on, `name` how it is shown."""

    #: The class of the supervisor's connections to it.
    connection_class: ClassVar[type[NodeConnection]] = KvConnection
    host = LOOPBACK

    _failed_probe: FailedProbe | None = None

    def __init__(
        self,
        node_id: int,
        name: str,
        *,
        port: int,
        peer_port: int,
        command: Sequence[str],
        around: Context,
        env: Mapping[str, str] | None = None,
        withheld: Sequence[str] = (),
        user: str | None = None,
    ) -> None:
        self.node_id = node_id
        self.name = name
        self.port = port
        self.peer_port = peer_port
        self.data_dir: Path = around.nodes_dir / name / "data"
        self.process = around.member_node(name, command, env=env, withheld=withheld, user=user)

    def connect(self, timeout_s: float = CALL_TIMEOUT_S) -> NodeConnection:
        """A connection to it, which dials when first used."""
        return self.connection_class(self.host, self.port, timeout_s)

    @property
    def data(self) -> Path:
        return self.data_dir

    def configure(self, file: str, lines: Sequence[str]) -> None:
        """Write a configuration file into its folder, and create its data folder."""
        self.data_dir.mkdir(parents=True, exist_ok=True)
        (self.process.directory / file).write_text("\n".join(lines) + "\n")

    def launch(self) -> None:
        """Start the process without waiting."""
        check_disk(self)
        self.process.start()

    def wait_ready(self, timeout_s: float = READY_WITHIN_S) -> None:
        """Wait until it answers `status`. Errors: TargetError."""
        try:
            self.process.wait_until(
                lambda: self.answers() or self._failed_probe, timeout_s, f"answer `status` on port {self.port}"
            )
        except TargetNotStarted as error:
            if not are_logs_private() and (message := self._configuration_error()):  # it quotes the log
                raise TargetNotStarted(message) from error
            raise

    def _configuration_error(self) -> str:
        """A message, if its log shows that it exited over a setting."""
        return ""

    def start(self, timeout_s: float = READY_WITHIN_S) -> None:
        self.launch()
        self.wait_ready(timeout_s)

    def has_closed_its_port(self) -> bool:
        return is_free(self.port) if self.host == LOOPBACK else not self.answers()

    def answers(self) -> bool:
        with self.connect(STATUS_TIMEOUT_S) as connection:
            is_answered = connection.answers()
            self._failed_probe = connection.failed_probe
            return is_answered

    def probe_health(self) -> str:
        """Its cluster's `wait_until_all_answer` has asked for its status."""
        return ""


class ClusterTarget(Target):
    """A cluster on loopback. `ports`: the client ports to use; None means free ones."""

    _members: Sequence[ClusterMember]
    members: Sequence[ClusterMember]
    #: Whether the supervisor's probe writes can be read back. Only then are they recorded in the history.
    has_keys = True
    #: Whether the supervisor can make probe writes, which time an outage.
    takes_probe = True
    #: Whether `wait_until_all_answer` shows that the nodes serve all that the leader has.
    tracks_replicas = True
    #: How long the nodes may take to elect their first leader.
    leader_within_s: ClassVar[float] = LEADER_WITHIN_S
    #: Whether the nodes are stopped with SIGKILL, because a graceful stop would first hand over their roles.
    stops_by_kill: ClassVar[bool] = False
    #: A pattern for the variables that configure the store. The nodes do not inherit them: they were set for another
    #: cluster, and may name its addresses or its data.
    store_variables: ClassVar[str] = ""

    def __init__(
        self,
        nodes: int,
        around: Context,
        *,
        name: str = "",
        ports: Sequence[int] | None = None,
        arguments: Sequence[str] = (),
        links: Collection[str] = (),
    ) -> None:
        """`links`: PEERS, CLIENTS or both: which of its connections go through links."""
        self.name = name or self.kind
        self._links = frozenset(links) if around.link_control is not None else frozenset()
        self._link_plans: list[LinkPlan] = []
        self.watch: ClusterWatch | None = None
        self._count = nodes
        self.around = around
        self._arguments = arguments
        self._asked_ports = list(ports) if ports is not None else None
        self._members = self._make_members()

    @abstractmethod
    def _make_members(self) -> Sequence[ClusterMember]:
        """The nodes, on ports that are free now; sets `address`."""

    @cached_property
    def capabilities(self) -> Set[str]:
        return SYSTEMS[self.kind].capabilities if self.kind in SYSTEMS else REPLICATED

    @property
    def has_leader(self) -> bool:
        """Whether one node leads, according to the capability LEADER."""
        return LEADER in self.capabilities

    def references(self) -> Mapping[str, str]:
        """`nodes` lists every host:port. `host` and `port` are those of the current leader, or of the first node."""
        nodes = urlsplit(self.address).netloc.rpartition("@")[2]
        leader = self.leader()
        host, _, port = nodes.split(",")[leader.node - 1 if leader else 0].rpartition(":")
        found = {"address": self.address, "host": host, "port": port, "nodes": nodes}
        formats = SYSTEMS[self.kind].references if self.kind in SYSTEMS else {}
        return {"url": self.address, **found, **{name: text.format_map(found) for name, text in formats.items()}}

    def withheld_variables(self) -> list[str]:
        """The names of the `store_variables` that are set."""
        return sorted(name for name in os.environ if re.fullmatch(self.store_variables, name))

    def _new_member[M: ClusterMember](
        self, kind: type[M], node: int, port: int, peer_port: int, command: Sequence[str], **more: Any
    ) -> M:
        name = self._node_names()[node - 1]
        more["withheld"] = self.withheld_variables()
        return kind(node, name, port=port, peer_port=peer_port, command=command, around=self.around, **more)

    def _allocate(self, prefix: str, *, framed: bool = False) -> tuple[list[str], Sequence[int]]:
        """The nodes' names and client ports. Plans the client links and sets `address`, so call it first."""
        names, ports = self._node_names(), self._node_ports()
        self._advertised = self._client_ports(names, ports, framed=framed)
        self._set_address(prefix, self._advertised)
        return names, ports

    @property
    def has_peer_links(self) -> bool:
        """Whether the traffic between its nodes goes through the proxy."""
        return PEERS in self._links and self._count > 1

    def _node_ports(self) -> Sequence[int]:
        return self._asked_ports or free_ports(self._count)

    def _set_address(self, prefix: str, ports: Sequence[int]) -> None:
        self.address = prefix + ",".join(f"{LOOPBACK}:{port}" for port in ports)

    def _node_names(self) -> list[str]:
        return node_names(self.name, self._count, "" if self.around.has_other_clusters else self.kind)

    def prepare(self) -> None:
        """Set up what the nodes need before they start. `start` calls it."""
        if self.around.link_control is not None and self._link_plans:
            self.around.link_control.open(LOOPBACK, self._link_plans)

    def _client_ports(self, names: Sequence[str], ports: Sequence[int], *, framed: bool = False) -> Sequence[int]:
        """Return the ports that clients connect to: those of the nodes, or of links in front of them."""
        self._link_plans = []
        if CLIENTS not in self._links:
            return ports
        link_ports = free_ports(len(ports))
        self._link_plans = [
            LinkPlan(link_name(CLIENTS, name), link_port, port, framed)
            for name, link_port, port in zip(names, link_ports, ports, strict=True)
        ]
        return link_ports

    def _ways(self, names: Sequence[str], ports: Sequence[int], *, framed: bool = False) -> list[dict[int, int]]:
        """For each node the port on which it reaches node 1, 2 ...: that of the node, or of a link for this way.

        For programs that can be told an address of its own for each neighbour. `ports`: where the nodes listen.
        """
        ways = [dict(enumerate(ports, start=1)) for _ in names]
        if PEERS not in self._links:
            return ways
        for source, way in zip(names, ways, strict=True):
            for (node, port), destination in zip([*way.items()], names, strict=True):
                if destination != source:
                    way[node] = free_ports(1)[0]
                    self._link_plans.append(LinkPlan(link_name(source, destination), way[node], port, framed))
        return ways

    def _announced_ports(self, names: Sequence[str], ports: Sequence[int], *, behind: str = "") -> Sequence[int]:
        """The port by which each node is known to all others: its own, or one in front of it that all links share.

        For programs that tell each other where the nodes are, as after a failover. `ports`: where the nodes listen;
        `behind`: at this address, for those that can announce no port but their own.
        """
        if PEERS not in self._links or len(names) == 1:
            return ports
        announced = ports if behind else free_ports(len(ports))
        for destination, link_port, port in zip(names, announced, ports, strict=True):
            for source in [name for name in names if name != destination] + [OTHERS]:
                name = link_name(source, destination)
                self._link_plans.append(LinkPlan(name, link_port, port, upstream_host=behind))
        return announced

    def start(self) -> None:
        """Start all nodes, wait until each answers and one leads. Errors: TargetError, with nothing left running."""
        for port in self._asked_ports or ():
            require_free(self.name, port)
        if names := ", ".join(self.withheld_variables()):
            self.around.say(f"the nodes of {self.name} do not inherit {names}; configure them in the plan's [[target]]")
        for attempt in range(1, START_ATTEMPTS + 1):
            try:
                self._start_once()
            except TargetNotStarted:
                self.stop()
                taken = any(not is_free(port) for port in self._ports())
                if self._asked_ports is not None or not taken or attempt == START_ATTEMPTS:
                    raise
                for member in self._members:
                    shutil.rmtree(member.data_dir, ignore_errors=True)
                self._members = self._make_members()
            except BaseException:
                self.stop()
                raise
            else:
                settle_disks(self._members)
                return

    def start_watching(self) -> ClusterWatch:
        """Begin to poll all nodes for their status."""
        if self.watch is None:
            self.watch = ClusterWatch({member.node_id: member.connect for member in self._members})
        return self.watch

    def stop(self) -> None:
        for member in self.members if self.stops_by_kill else ():
            member.process.resume()
            member.process.kill()
        if self.watch is not None:
            self.watch.close()
            self.watch = None
        super().stop()

    def leader(self) -> Leadership | None:
        """Return the current leader according to the latest polls; None if there is none, or before `start`."""
        return self.watch.leader() if self.watch is not None and self.has_leader else None

    def why_leader_is_unknown(self) -> str:
        """Return the reason why `leader()` has returned None, for a message."""
        return "the cluster had no leader"

    def why_unobservable(self) -> str:
        """Return why the nodes' status is missing through no fault of theirs; "" if it is not."""
        return ""

    def member_of(self, node_id: int) -> ClusterMember:
        """Return the node with this number, counted from 1."""
        return self._members[node_id - 1]

    def wait_for_leader(self, timeout_s: float | None = None) -> Leadership:
        """Wait until a node leads, and return it. Errors: TargetNotReady after the timeout."""
        timeout_s = self.leader_within_s if timeout_s is None else timeout_s
        found = self.start_watching().wait_for_leader(timeout_s)
        if found is None:
            logs = self.around.nodes_dir / f"{self._members[0].name[:-1]}*" / "log"
            raise TargetNotReady(f"{self.name} elected no leader within {timeout_s:g} s; see {logs}")
        return found

    def wait_until_all_answer(self, timeout_s: float, *, skip_the_dead: bool = False) -> list[str]:
        """Wait until every node answers and knows the leader. Return the names of those that did not in time.

        `skip_the_dead`: do not wait for nodes that have exited.
        """
        watch = self.start_watching()
        began_ns = time.monotonic_ns()  # what a node said before may be from before its death
        deadline = time.monotonic() + timeout_s
        with watch.urgently():
            while True:
                seen = {m.name: watch.status(m.node_id, began_ns) for m in self._members}
                silent = [name for name, status in seen.items() if status is None or not status.leader_known]
                dead = {m.name for m in self._members if m.process.state is State.EXITED} if skip_the_dead else set()
                if dead.issuperset(silent) or time.monotonic() > deadline:
                    return silent
                time.sleep(0.002)  # it only reads what the watch has seen

    def outdated_readers(self, late: Sequence[str]) -> list[int]:
        """Return the numbers of the nodes that may serve stale reads while the nodes named in `late` lag behind."""
        return []

    def rows(self) -> list[MemberRow]:
        before_host = self.address.partition(LOOPBACK)[0].partition(self.members[0].host)[0]  # scheme and login
        rows = []
        for row, member in zip(super().rows(), self.members, strict=True):
            status = self.watch.status(member.node_id) if self.watch is not None else None
            role, term = (status.role, status.term if self.has_leader else None) if status else ("", None)
            rows.append(row._replace(address=f"{before_host}{member.host}:{member.port}", role=role, term=term))
        return rows

    def _start_once(self) -> None:
        self.prepare()
        put_on_disks(self._members, self.around.disk, self.around.guard)
        give_clocks(self._members, self.around.clock, self.around.guard)
        for member in self._members:
            member.launch()
        for member in self._members:
            member.wait_ready()
        self._introduce()
        if self.has_leader:
            self.wait_for_leader()
        self.wait_until_all_answer(LEADER_WITHIN_S)  # so that the first table shows one term everywhere

    def _ports(self) -> list[int]:
        """Where its programs listen: another program may have taken one meanwhile."""
        return [port for member in self._members for port in (member.port, member.peer_port)]

    def _introduce(self) -> None:
        """Make one cluster of nodes that answer. Most find each other by themselves. Errors: TargetError."""


def node_names(cluster: str, nodes: int, kind: str = "raft") -> list[str]:
    """Return the nodes' names: n1, n2 ..., prefixed with the cluster's name if that differs from its kind."""
    prefix = "" if cluster == kind else f"{cluster}-"
    return [f"{prefix}n{node}" for node in range(1, nodes + 1)]
