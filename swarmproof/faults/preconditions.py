"""Whether a fault can be done to what it is aimed at: known before anything is injected, for plans and live requests.

A fault that was recorded and could never be done would make the verdict unknown.
"""

from collections.abc import Sequence, Set
from typing import NamedTuple

from swarmproof.faults.catalogue import CATALOGUE
from swarmproof.faults.fault import CLIENT_LINKS, PEER_LINKS, WITH_LINKS, has_own_network, implied_links
from swarmproof.faults.packets import callers_of, network_of
from swarmproof.faults.schedule import FaultMistake, FaultSpec
from swarmproof.faults.selection import candidates, cluster_for, hit_by, split_target
from swarmproof.faults.sources import client_links
from swarmproof.network.links import CLIENTS, Network
from swarmproof.network.packet_toxics import PACKET_TOXICS, Loss, acts_on_packets, read_toxics
from swarmproof.network.packets import PacketNetwork
from swarmproof.network.proxy.toxics import needs_frames
from swarmproof.stores import systems
from swarmproof.targets.base import Target
from swarmproof.targets.disks import JOURNAL, STRICT, Names


class Victim(NamedTuple):
    """A target of a fault. `capabilities` default to those of its kind."""

    kind: str
    nodes: int
    has_data: bool = True
    name: str = ""
    capabilities: Set[str] | None = None

    @property
    def offers(self) -> Set[str]:
        found = systems.SYSTEMS[self.kind].capabilities if self.capabilities is None else self.capabilities
        return found if self.has_data else found - {systems.DATA}


def needed_links(spec: FaultSpec, victims: Sequence[Victim]) -> str | None:
    """Which links of its victims a fault acts on; None for most."""
    if spec.kind != "link" or spec.source:
        return CATALOGUE[spec.kind].links_for(dict(spec.options))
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
    """The kind of disk on which a fault finds the data of this victim; None for most."""
    fault = CATALOGUE[spec.kind]
    return None if fault.simulated_by in victim.offers else fault.disk_for(victim.kind, dict(spec.options))


_FROM_HINT = "to cut it off from another service, use a partition with from=NAME"
_NAMESPACES_HINT = 'start it with network = "namespaces" in the plan'
# Selectors that need several nodes.
NODES_FOR = {"follower": 2, "halves": 2, "bridge": 3}


def check_fit(spec: FaultSpec, victims: Sequence[Victim], cluster: Victim | None) -> None:
    """Errors: FaultMistake unless `victims` support the fault. `cluster`: the selected one, or else the only one."""
    fault, what = CATALOGUE[spec.kind], f"{spec.kind} {spec.target}"
    wanted = max(NODES_FOR.get(split_target(spec.target)[0], 1), fault.min_nodes)
    if fault.takes_a_service(dict(spec.options)) and len(victims) > 1:
        raise FaultMistake(f"{what}: name one service: {', '.join(victim.name for victim in victims)}")
    _check_network(spec, victims)
    proxied = [victim for victim in victims if not _has_packet_peers(victim, cluster)]
    for capability in () if spec.source else fault.requires:
        _require(what, capability, proxied if capability == systems.PEER_LINKS else victims)
    if (nodes := sum(victim.nodes for victim in victims)) < wanted:
        raise FaultMistake(f"{what} requires {wanted} nodes, and the target has {nodes}")
    if spec.in_flight is not None:
        if cluster is None:
            raise FaultMistake(f"{what}: in_flight requires a target in a cluster; use at, every or after_operations")
        _require(f"{what} with in_flight", systems.IN_FLIGHT, [cluster])
    between_nodes, toxics = needed_links(spec, victims) == PEER_LINKS, read_toxics(spec.toxics)
    if between_nodes:
        if any(victim.nodes == 1 for victim in proxied):
            instead = "; use links = clients" if spec.kind == "link" else f"; {_FROM_HINT}"
            raise FaultMistake(f"{what}: only a cluster of several nodes has links between them{instead}")
        _require(what, systems.PEER_LINKS, proxied)
    if needs_proxy(spec) and needs_frames(toxics):
        framed = systems.PEER_FRAMES if between_nodes else systems.FRAMES
        _require(f"{what} with duplicate, reorder, swap or a partial drop", framed, victims)
    if between_nodes and any(toxic.kind == "swap" for toxic in toxics):
        raise FaultMistake(
            f"{what}: swap exchanges frames of two connections, and a link between nodes has one; use "
            "reorder, or links = clients"
        )


def _has_packet_peers(victim: Victim, cluster: Victim | None) -> bool:
    is_cluster = victim == cluster and victim.nodes > 1
    return has_own_network(victim.offers) or (is_cluster and systems.PACKETS in victim.offers)


def _check_network(spec: FaultSpec, victims: Sequence[Victim]) -> None:
    """Errors: FaultMistake if the fault needs a kind of network that a victim cannot have."""
    if needs_packets(spec) and needs_proxy(spec):
        raise FaultMistake(f"{spec.what}: loss acts on packets, where the only toxics are {PACKET_TOXICS}")
    for victim in victims:
        name = victim.name or victim.kind
        if needs_packets(spec) and systems.PACKETS not in victim.offers:
            hint = f"they can be for the kinds {', '.join(systems.kinds_with(systems.PACKETS))}"
            hint = _NAMESPACES_HINT if systems.NAMESPACES in victim.offers else hint
            raise FaultMistake(f"{spec.what}: the packets of {name} cannot be impaired; {hint}")
        if has_own_network(victim.offers) and (needs_proxy(spec) or spec.links == CLIENT_LINKS):
            raise FaultMistake(
                f"{spec.what}: {name} supports network faults only between its services: "
                f"partitions, reject, and the toxics {PACKET_TOXICS}"
            )


def _require(what: str, capability: str, victims: Sequence[Victim]) -> None:
    for victim in victims:
        if capability in victim.offers:
            continue
        kinds = systems.kinds_with(capability)
        hint = f"kinds that have it: {', '.join(kinds) or 'none'}"
        if capability == systems.DATA and victim.kind in kinds:
            hint = "name the folder as `data` in its [[target]]"
        elif capability == systems.PEER_LINKS:
            hint += f"; {_FROM_HINT}"
        elif capability == systems.CLOCK:
            hint = "programs that bypass the C library, such as those written in Go, cannot be given a clock skew"
        raise FaultMistake(f"{what}: {victim.name or victim.kind} lacks the capability {capability!r}; {hint}")


def _victim(target: Target) -> Victim:
    has_data = all(member.data is not None for member in target.members)
    return Victim(target.kind, len(target.members), has_data, target.name, target.capabilities)


def check_live(spec: FaultSpec, targets: Sequence[Target], link_control: Network | None) -> None:
    """Errors: FaultMistake unless the running targets support the fault, with the links, disks and clocks they have."""
    hit, cluster = hit_by(spec.selection, targets), cluster_for(spec.selection, targets)
    victims = [_victim(target) for target in hit]
    check_fit(spec, victims, _victim(cluster) if cluster is not None else None)
    if spec.is_conditional or spec.every_s is not None:
        raise FaultMistake(f"{spec.describe()}: a live fault is injected immediately; omit its schedule")
    for target, victim in zip(hit, victims, strict=True):
        _check_disks(spec, target, needed_disk(spec, victim))
        if systems.CLOCK in CATALOGUE[spec.kind].requires and any(member.clock is None for member in target.members):
            raise FaultMistake(
                f"{spec.kind} {spec.target}: {target.name} has no virtual clock; start it with `clock = true` in "
                "[[target]], or `swarmproof up --clocks`"
            )
    links = needed_links(spec, victims)
    if links is None:
        return
    names = link_control.names if link_control is not None else set()
    selected = candidates(targets, spec.selection)
    is_proxied = (
        links == CLIENT_LINKS and not needs_packets(spec) and client_links(names, selected, spec.source, targets)
    )
    if not is_proxied and (network := network_of(selected, targets)) is not None:
        _check_live_packets(spec, links, network, targets)
        return
    for target in hit:
        members = {member.name for member in target.members}
        sources = {CLIENTS} if links == CLIENT_LINKS else members
        if not any(name.partition(">")[0] in sources and name.partition(">")[2] in members for name in names):
            raise FaultMistake(
                f"{spec.kind} {spec.target}: {target.name} has no proxied links to its {links}; start it {WITH_LINKS}"
            )
    if spec.source and not client_links(names, selected, spec.source, targets):
        raise FaultMistake(no_route(spec, victims[0]))


def _check_live_packets(spec: FaultSpec, links: str, network: PacketNetwork, targets: Sequence[Target]) -> None:
    if needs_proxy(spec):
        hint = f"; start it {WITH_LINKS}" if links == CLIENT_LINKS else ""
        raise FaultMistake(f"{spec.what} needs the TCP proxy; without it, the toxics are {PACKET_TOXICS}{hint}")
    if spec.source and not set(callers_of(spec.source, targets)) <= network.endpoints:
        raise FaultMistake(f"{spec.what}: {spec.source} has no address of its own in that network; {_NAMESPACES_HINT}")


def no_route(spec: FaultSpec, destination: Victim) -> str:
    """Why a fault with `from` would have no effect."""
    example = f"{{{destination.name}.{'url' if destination.nodes == 1 else 'nodes'}}}"
    return (
        f"{spec.what}: {spec.source} has no reference to the address of {spec.target}, so its connections cannot be "
        f"intercepted; use one such as {example} in its command, env or files"
    )


def _check_disks(spec: FaultSpec, target: Target, wanted: Names | None) -> None:
    """Errors: FaultMistake."""
    names = [member.disk_names for member in target.members]
    if wanted is None or all(name == wanted or (name is not None and wanted == JOURNAL) for name in names):
        return
    how = '`disk = "strict"`' if wanted == STRICT else "`disk = true`"
    live = "" if wanted == STRICT else ", or `swarmproof up --disks`"
    raise FaultMistake(
        f"{spec.kind} {spec.target}: the data of {target.name} is not on a virtual disk; start it with {how} in "
        f"[[target]]{live}"
    )
