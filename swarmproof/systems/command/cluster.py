"""A command with `nodes`: a cluster of any program."""

from collections.abc import Callable, Collection, Mapping, Sequence
from functools import cached_property
from typing import Any

from swarmproof.core.redaction import redact
from swarmproof.systems.command.member import CommandMember
from swarmproof.systems.command.node_lists import NODES, OTHERS, expand_lists, listed_ports, port_keys
from swarmproof.systems.command.placeholders import Instance
from swarmproof.systems.command.steps import STEP_WITHIN_S, run_steps
from swarmproof.systems.command.target import CommandTarget
from swarmproof.targets.base import LOOPBACK, Context, MemberRow
from swarmproof.targets.network.link_names import PEERS, link_name
from swarmproof.targets.network.links import LinkPlan
from swarmproof.targets.own_cluster import ELECTED_WITHIN_S, OwnCluster, OwnMember
from swarmproof.targets.references import Fields, Referable, expand
from swarmproof.targets.runtime.sockets.ports import free_ports


class CommandNode(CommandMember, OwnMember):  # type: ignore[misc]  # `data` may be None
    def launch(self) -> None:
        self.mark_log()
        super().launch()


class CommandCluster(CommandTarget, OwnCluster):
    """Takes the arguments of CommandTarget, too."""

    member_class = CommandNode
    _members: Sequence[CommandNode]

    def __init__(
        self,
        command: str | Sequence[str],
        around: Context,
        *,
        nodes: int,
        init: Sequence[Sequence[str]] = (),
        init_within_s: float = STEP_WITHIN_S,
        leader: str | Sequence[str] | bool | None = None,
        leader_within_s: float = ELECTED_WITHIN_S,
        links: Collection[str] = (),
        **more: Any,
    ) -> None:
        self._count, self._init, self._init_within_s = nodes, init, init_within_s
        self.leader_key, self.elected_within_s = leader, leader_within_s
        self._links = frozenset(links if around.link_control is not None else ())
        super().__init__(command, around, links=links, **{**more, "instances": nodes})

    def resolve(self, targets: Mapping[str, Referable]) -> None:
        self._known = targets
        super().resolve(targets)
        for member, one in zip(self._members, self._instances, strict=True):
            member.node_id, member.port, member.peer_port = one.number, one.port, one.port
            member.data_dir = one.data.path or member.process.directory / "data"

    def references(self) -> Mapping[str, str]:
        """`host` and `port` are those of the current leader, or of the first node."""
        leader = self.leader()
        one = self._instances[leader.node - 1 if leader else 0]
        own = {"host": one.client_host, "port": str(one.client_port), "url": self._url(one, self._instances)}
        return {**self._references, **own, "address": self.address}

    def rows(self) -> list[MemberRow]:
        rows = zip(OwnCluster.rows(self), self._instances, strict=True)
        return [row._replace(address=redact(self._url(one, [one]))) for row, one in rows]

    def _names(self, instances: int | None) -> list[str]:
        return self._node_names()

    def _is_given_port(self) -> bool:
        return True

    def _address(self) -> str:
        first, nodes = self._instances[0], self._references["nodes"]
        url = self._url(first, self._instances)
        is_one_node = url == self._url(first, [first])
        return url.replace(f"{first.client_host}:{first.client_port}", nodes) if is_one_node else url

    def _url(self, one: Instance, nodes: Sequence[Instance], *, linked: bool = True) -> str:
        """The `host` key for this node, with `nodes` in its lists."""

        def values(node: Instance) -> dict[str, str]:
            return self._own(node) | ({"host": node.client_host, "port": str(node.client_port)} if linked else {})

        lists = {NODES: [values(node) for node in nodes], OTHERS: [values(node) for node in nodes if node != one]}
        text = expand_lists(self._short(self._host or "tcp://{nodes}"), lists)
        url = expand(text, {**self._known, self.name: Fields(values(one))}, values(one))
        for node in nodes:
            url = node.relocated(url, linked=linked)
        return url

    def _fields(self, targets: Mapping[str, Referable], *, linked: bool) -> dict[str, str]:
        nodes = self._instances
        places = [(one.client_host, one.client_port) if linked else (one.host, one.port) for one in nodes]
        url = self._url(nodes[0], nodes, linked=linked)
        return {
            "host": places[0][0],
            "port": str(places[0][1]),
            "url": url,
            "address": url,
            "urls": ",".join(self._url(one, [one], linked=linked) for one in nodes),
            "nodes": ",".join(f"{host}:{port}" for host, port in places),
        }

    @cached_property
    def further_ports(self) -> dict[str, list[int]]:
        """For each of `port2` to `port9` that its texts use, the port of each node."""
        return {key: free_ports(self._count) for key in sorted(port_keys(self._texts) - {"port"})}

    @cached_property
    def _peer_links(self) -> dict[tuple[str, str], list[LinkPlan]]:
        """For each direction between two nodes, a part for each port that `{others}` names."""
        keys = sorted(listed_ports(OTHERS, self._texts)) if PEERS in self._links else []
        return {
            (one.name, other.name): [
                LinkPlan(link_name(one.name, other.name), free_ports(1)[0], int(self._own(other)[key]), part=key)
                for key in keys
            ]
            for one in self._instances
            for other in self._instances
            if other != one
        }

    def _own(self, one: Instance) -> dict[str, str]:
        return super()._own(one) | {key: str(ports[one.number - 1]) for key, ports in self.further_ports.items()}

    def _shared_ports(self, one: Instance) -> list[int]:
        return [int(self._own(one)[key]) for name in (NODES, OTHERS) for key in listed_ports(name, self._texts)]

    def _short(self, text: str) -> str:
        return text.replace(f"{{{self.name}.nodes", "{nodes")

    def _with_lists(self, text: str, one: Instance, quote: Callable[[str], str] = str) -> str:
        others = [
            self._own(other) | {link.part: str(link.port) for link in self._peer_links[one.name, other.name]}
            for other in self._instances
            if other != one
        ]
        return expand_lists(self._short(text), {NODES: [*map(self._own, self._instances)], OTHERS: others}, quote)

    def _for_node(self, text: str, node: int, quote: Callable[[str], str]) -> str:
        one = self._instances[node - 1]
        return expand(self._with_lists(text, one, quote), self._targets, self._own(one), quote)

    def _leader_environment(self, node: int) -> Mapping[str, str]:
        return self._environment(self._instances[node - 1])

    def _start_members(self) -> None:
        plans = [plan for parts in self._peer_links.values() for plan in parts]
        if plans and self.around.link_control is not None:
            self.around.link_control.open(LOOPBACK, plans)
        if self._reads_logs:  # lines without a term are ordered by when they are seen
            self.start_watching()
        super()._start_members()
        steps = [self._step("init", words) for words in self._init]
        run_steps(self.name, "init", steps, self._init_within_s, self._cancelled)
        self._find_leader(self._cancelled)
