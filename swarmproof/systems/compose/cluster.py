"""The services named in `nodes`, as one cluster. Its `init` and `leader` commands run on this machine."""

import threading
from collections.abc import Callable, Mapping, Sequence
from pathlib import Path
from signal import Signals
from typing import NamedTuple

from swarmproof.core.redaction import redact
from swarmproof.systems.command.node_lists import NODES, OTHERS, expand_lists
from swarmproof.systems.command.steps import run_steps
from swarmproof.systems.compose.member import ContainerMember
from swarmproof.systems.compose.rollout import ComposeRollout
from swarmproof.systems.compose.routing import PROJECT_VARIABLE
from swarmproof.systems.compose.stack import Stack
from swarmproof.targets.base import LOOPBACK, Context, Member, MemberRow
from swarmproof.targets.own_cluster import OwnCluster, OwnMember
from swarmproof.targets.references import Referable, expand
from swarmproof.targets.rollouts import Rollout, Site, Version
from swarmproof.targets.runtime.node import NodeSpec
from swarmproof.targets.runtime.own_python import path_with_own_scripts


class ClusterSettings(NamedTuple):
    ports: Mapping[str, int]  # container name -> the inner port for clients
    host: str
    init: Sequence[Sequence[str]]
    init_within_s: float
    leader: str | Sequence[str] | bool | None
    leader_within_s: float
    folder: Path


class ContainerNode(ContainerMember, OwnMember):
    def __init__(self, node_id: int, member: ContainerMember, inner_port: int) -> None:
        super().__init__(member.process, member.service, member.ports, member.ready_within_s)
        self.node_id, self.data_dir = node_id, member.process.directory
        self.port = self.peer_port = member.ports[inner_port]

    @property
    def log_start(self) -> int:  # type: ignore[override]  # a restart policy starts it without `mark_log`
        return self.process.log_offset

    def answers(self) -> bool:
        """Its health check may fail for as long as there is no leader, and is stale after a pause."""
        return self.listens()

    def launch(self) -> None:
        self.process.start()


class ComposeCluster(OwnCluster):
    kind = "compose"
    is_only_routed = True
    _members: Sequence[ContainerNode]

    def __init__(self, name: str, stack: Stack, around: Context, settings: ClusterSettings) -> None:
        self.name, self.stack, self.around, self._settings = name, stack, around, settings
        self.leader_key, self.elected_within_s, self.cwd = settings.leader, settings.leader_within_s, settings.folder
        self._members = [
            ContainerNode(number, stack.instances[instance], port)
            for number, (instance, port) in enumerate(settings.ports.items(), 1)
        ]
        self._count, self._links = len(self._members), frozenset()
        self.packet_network = stack.network
        self._cancelled = threading.Event()
        self._targets: Mapping[str, Referable] = {}
        self.address = self._url(self._members)

    def resolve(self, targets: Mapping[str, Referable]) -> None:
        self._targets = targets

    def references(self) -> Mapping[str, str]:
        leader = self.leader()
        return {
            **{key: value for member in self._members for key, value in member.addresses().items()},
            **dict.fromkeys(("url", "address"), self.address),
            "host": LOOPBACK,
            "port": str(self.member_of(leader.node if leader else 1).port),
            "nodes": ",".join(f"{LOOPBACK}:{member.port}" for member in self._members),
        }

    def start(self) -> None:
        name, folder = f"the `init` command of {self.name}", self.around.nodes_dir / self.name / "init"
        commands = [[self._for_node(word, 1, str) for word in words] for words in self._settings.init]
        env = self._leader_environment(1)
        steps = [self.around.node(NodeSpec(name, command, folder, env, self.cwd)) for command in commands]
        if self._reads_logs:
            self.start_watching()
        run_steps(self.name, "init", steps, self._settings.init_within_s, self._cancelled)
        self._find_leader(self._cancelled)

    def cancel_start(self) -> None:
        self._cancelled.set()

    def stop(self) -> None:
        self.cancel_start()
        for member in self._members:  # their data is about to be removed, so a graceful exit gains nothing
            member.process.close()
            member.process.resume()
            member.process.signal(Signals.SIGKILL)
        super().stop()

    def _rollout(self, members: Sequence[Member], version: Version, site: Site) -> Rollout:
        return ComposeRollout(self.stack, members, version, site)

    def rows(self) -> list[MemberRow]:
        rows = zip(super().rows(), self._members, strict=True)
        return [row._replace(address=redact(self._url([member]))) for row, member in rows]

    def _url(self, members: Sequence[ContainerNode]) -> str:
        nodes = [_placeholders(member) for member in members]
        return expand(expand_lists(self._settings.host, {NODES: nodes, OTHERS: nodes[1:]}), {}, nodes[0])

    def _for_node(self, text: str, node: int, quote: Callable[[str], str]) -> str:
        nodes = [_placeholders(member) for member in self._members]
        lists = {NODES: nodes, OTHERS: [*nodes[: node - 1], *nodes[node:]]}
        return expand(expand_lists(text, lists, quote), self._targets, nodes[node - 1], quote)

    def _leader_environment(self, node: int) -> Mapping[str, str]:
        """`docker compose exec` must reach the run's project, not the real one."""
        own = {"PATH": path_with_own_scripts(), PROJECT_VARIABLE: self.stack.project}
        return self.stack.engine.environment | own


def _placeholders(member: ContainerNode) -> dict[str, str]:
    own = {"n": member.node_id, "name": member.name, "host": LOOPBACK, "port": member.port}
    return {key: str(value) for key, value in own.items()} | {"container": member.process.id}
