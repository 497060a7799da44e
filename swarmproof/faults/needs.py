"""Resolves a fault against a list of targets: the nodes that it can affect, and the links, disks and clocks it needs.

Planned and running targets are described in the same way, by a `TargetProfile`.
"""

from collections.abc import Mapping, Sequence, Set
from dataclasses import dataclass, field, replace
from typing import NamedTuple

from swarmproof.faults.catalogue import CATALOGUE
from swarmproof.faults.fault import CLIENT_LINKS, PEER_LINKS, implied_links
from swarmproof.faults.schedule import FaultSpec
from swarmproof.faults.selection import LEADER_SELECTORS, Service, resolve, split_target
from swarmproof.targets.base import Target
from swarmproof.targets.cluster import ClusterTarget
from swarmproof.targets.disks import Names
from swarmproof.targets.network.packet_toxics import Loss, acts_on_packets, read_toxics
from swarmproof.targets.network.proxy.toxics.http import split_http
from swarmproof.targets.runtime.errors import NoSuchTarget
from swarmproof.targets.stores import systems


class Victim(NamedTuple):
    """The size and the capabilities of a fault's target. `capabilities` default to those of its kind."""

    kind: str
    nodes: int
    has_data: bool = True
    name: str = ""
    capabilities: Set[str] | None = None

    @property
    def offers(self) -> Set[str]:
        """The capabilities that a fault can use. A target without a data folder lacks `DATA`."""
        found = systems.SYSTEMS[self.kind].capabilities if self.capabilities is None else self.capabilities
        return found if self.has_data else found - {systems.DATA}

    @property
    def is_external(self) -> bool:
        return systems.RUNS_ELSEWHERE in self.offers


class Wiring(NamedTuple):
    """How a plan connects a target to the other targets."""

    has_port: bool
    #: The container networks that it is on.
    networks: Set[str]
    #: The names of its instances that references can use, such as `app1`.
    instances: Set[str]
    #: For each of its nodes, the targets and instances whose address the node is given.
    routes: Mapping[str, Set[str]]


@dataclass(frozen=True)
class TargetProfile:
    """Everything about a target that decides whether a fault applies to it."""

    name: str
    kind: str
    nodes: Sequence[str]
    is_cluster: bool
    capabilities: Set[str]
    has_data: bool = True
    #: Processes that are started with it, and that faults can select by name.
    companions: Sequence[str] = ()
    #: None for a target that was not started from a plan.
    wiring: Wiring | None = None

    @classmethod
    def of_running(cls, target: Target, wiring: Wiring | None) -> TargetProfile:
        """The profile of a started target, with the capabilities that it was started with."""
        nodes = [member.name for member in target.selectable_members]
        has_data = all(member.data is not None for member in target.members)
        is_cluster = isinstance(target, ClusterTarget)
        return cls(target.name, target.kind, nodes, is_cluster, target.capabilities, has_data, wiring=wiring)

    @property
    def victim(self) -> Victim:
        return Victim(self.kind, len(self.nodes), self.has_data, self.name, self.capabilities)


@dataclass(frozen=True)
class ResolvedFault:
    """A fault with the targets that it selects. Roles such as `leader` are only resolved when it is injected."""

    spec: FaultSpec
    #: Empty if `spec.target` is only a label, as for a `command` fault.
    targets: Sequence[TargetProfile] = ()
    #: The node that it names; None if it selects among all nodes of its targets.
    node: str | None = None
    #: The target that its option `from` names, and the instance if it names one.
    source: TargetProfile | None = None
    source_node: str | None = None
    #: The links that it acts on: those between nodes, those of clients, or none.
    links: str | None = None
    #: By target name, the kind of virtual disk that it needs.
    disks: Mapping[str, Names] = field(default_factory=dict)
    #: Why `spec.target` or `from` names nothing; empty if both were found.
    unresolved: str = ""

    @property
    def needs_clock(self) -> bool:
        return systems.CLOCK in CATALOGUE[self.spec.kind].requires

    @property
    def needs_leader(self) -> bool:
        """Whether the cluster's leader must be known to inject it."""
        kind, selector = CATALOGUE[self.spec.kind], split_target(self.spec.selection)[0]
        return kind.hits_members and (systems.LEADER in kind.requires or selector in LEADER_SELECTORS)

    def affects(self, name: str) -> bool:
        """Whether it selects the target with this name."""
        return any(target.name == name for target in self.targets)


def resolve_fault(spec: FaultSpec, profiles: Sequence[TargetProfile]) -> ResolvedFault:
    """Look up the fault's target and source. This does not check whether they support the fault."""
    if spec.is_spike:  # even if a service is called `load`
        return ResolvedFault(spec)
    services = [
        Service(
            one.name,
            one.nodes,
            one.is_cluster,
            systems.LEADER in one.capabilities,
            one.companions,
            one.victim.is_external,
        )
        for one in profiles
    ]
    try:
        places, node = resolve(services, spec.selection)
    except NoSuchTarget as error:
        return ResolvedFault(spec, unresolved=f"{spec.kind} {spec.target}: {error}")
    targets = [profiles[place] for place in places]
    disks = {one.name: disk for one in targets if (disk := needed_disk(spec, one.victim))}
    fault = ResolvedFault(spec, targets, node, links=needed_links(spec, [one.victim for one in targets]), disks=disks)
    if not spec.source:
        return fault
    try:
        (place, *_), instance = resolve(services, f"all of {spec.source}")
    except NoSuchTarget as error:
        return replace(fault, unresolved=f"{spec.what}: {error}")
    return replace(fault, source=profiles[place], source_node=instance)


def needed_links(spec: FaultSpec, victims: Sequence[Victim]) -> str | None:
    """The links that a fault acts on: PEER_LINKS, CLIENT_LINKS, or None if it does not affect the network."""
    if spec.kind != "link" or spec.source:
        links = CATALOGUE[spec.kind].links_for(dict(spec.options))
        return CLIENT_LINKS if links and any(victim.is_external for victim in victims) else links
    if split_http(spec.toxics)[0] is not None:
        return CLIENT_LINKS
    found = {implied_links(victim.offers, victim.nodes) for victim in victims}
    return spec.links or (PEER_LINKS if PEER_LINKS in found else CLIENT_LINKS)


def needs_packets(spec: FaultSpec) -> bool:
    """Whether only a packet network supports the fault."""
    has_loss = any(toxic.kind == Loss.name for toxic in read_toxics(spec.toxics))
    return has_loss or systems.PACKETS in CATALOGUE[spec.kind].requires


def needs_proxy(spec: FaultSpec) -> bool:
    """Whether only the link proxy supports the fault."""
    return spec.kind == "disconnect" or not all(map(acts_on_packets, read_toxics(spec.toxics)))


def needed_disk(spec: FaultSpec, victim: Victim) -> Names | None:
    """The kind of virtual disk that must hold the victim's data for this fault; None if it needs none."""
    fault = CATALOGUE[spec.kind]
    return None if fault.simulated_by in victim.offers else fault.disk_for(victim.kind, dict(spec.options))
