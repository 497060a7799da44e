"""A cluster of reference nodes that are already running, each under an agent (`targets.runtime.agent`)."""

import socket
import threading
from collections.abc import Collection, Sequence
from functools import partial

from swarmproof.protocols.host import parse_host
from swarmproof.targets.base import Context
from swarmproof.targets.cluster import LEADER_WITHIN_S, ClusterMember, ClusterTarget
from swarmproof.targets.network.link_names import link_name
from swarmproof.targets.network.links import LinkPlan
from swarmproof.targets.runtime.agent.node import AgentNode
from swarmproof.targets.runtime.errors import TargetNotStarted
from swarmproof.targets.runtime.sockets.ports import free_ports
lazy from swarmproof.servers.raft.options import PEER_PORT_OFFSET


class AttachedMember(ClusterMember):
    """One node. Its data stays in its container."""

    process: AgentNode

    def __init__(self, node_id: int, name: str, host: str, port: int, context: Context) -> None:
        self.node_id, self.name, self.host, self.port = node_id, name, host, port
        self.peer_port = port + PEER_PORT_OFFSET
        self.process = context.agent_node(name, host)
        self.data_dir = self.process.directory

    @property
    def recovers(self) -> bool:
        return self.process.recovers

    def has_closed_its_port(self) -> bool:
        return not self.answers()


class AttachedRaft(ClusterTarget):
    """`address` lists the nodes in the order of their ids.

    With links, the nodes are restarted once, so that they reach each other through the supervisor's proxy.
    """

    kind = "raft"
    _members: Sequence[AttachedMember]

    def __init__(self, address: str, context: Context, *, name: str, links: Collection[str]) -> None:
        self.address, self._nodes = address, parse_host(address).addresses
        #: By node id: the ports of the links that lead to the node, and the IP address to which they connect.
        self._link_ports: dict[int, dict[str, int]] = {}
        self._linked_ips: dict[int, str] = {}
        self._linking = threading.Lock()
        super().__init__(len(self._nodes), context, name=name, links=links)

    def _make_members(self) -> Sequence[AttachedMember]:
        nodes = enumerate(zip(self._node_names(), self._nodes, strict=True), 1)
        return [AttachedMember(number, name, host, port, self.around) for number, (name, (host, port)) in nodes]

    def start(self) -> None:
        for member in self._members:
            member.process.attach()
        if self.has_peer_links:
            self._route_through_links()
        for member in self._members:
            member.start()
        self.wait_for_leader()
        self.wait_until_all_answer(LEADER_WITHIN_S)

    def stop(self) -> None:
        for member in self._members:
            member.process.release()
        super().stop()

    def _route_through_links(self) -> None:
        self._own_ip = _own_ip_towards(_ip_of(self._members[0]))
        for member in self._members:
            others = [other.name for other in self._members if other is not member]
            self._link_ports[member.node_id] = dict(zip(others, free_ports(len(others)), strict=True))
            self._open_links_to(member)
            member.process.on_start = partial(self._open_links_to, member)
        for member in self._members:
            peers = {member.node_id: f"{member.host}:{member.peer_port}"}
            for node, ports in self._link_ports.items():
                if node != member.node_id:
                    peers[node] = f"{self._own_ip}:{ports[member.name]}"
            member.process.arguments = ["--peers", ",".join(f"{node}={peers[node]}" for node in sorted(peers))]

    def _open_links_to(self, member: AttachedMember) -> None:
        """Open them, or open them again if the node's container has come back with another address."""
        assert self.around.link_control is not None
        with self._linking:
            if (ip := _ip_of(member)) != self._linked_ips.get(member.node_id):
                plans = [
                    LinkPlan(link_name(source, member.name), port, member.peer_port, framed=True, upstream_host=ip)
                    for source, port in self._link_ports[member.node_id].items()
                ]
                self.around.link_control.open(self._own_ip, plans)
                self._linked_ips[member.node_id] = ip


def _ip_of(member: AttachedMember) -> str:
    try:
        return socket.gethostbyname(member.host)
    except OSError as error:
        raise TargetNotStarted(f"cannot resolve {member.host}, the host of {member.name}: {error}") from error


def _own_ip_towards(ip: str) -> str:
    with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as probe:
        probe.connect((ip, 1))  # only chooses the route; nothing is sent
        return str(probe.getsockname()[0])
