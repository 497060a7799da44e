"""Decides whether a fault applies to its targets. Plans, live faults and `explore` all use these rules.

A fault that does not apply is refused before anything is recorded, since it would make the verdict unknown.
"""

from collections.abc import Sequence

from swarmproof.faults.catalogue import CATALOGUE
from swarmproof.faults.fault import CLIENT_LINKS, PEER_LINKS, has_own_network
from swarmproof.faults.needs import ResolvedFault, TargetProfile, Victim, needed_links, needs_packets, needs_proxy
from swarmproof.faults.schedule import FaultMistake, FaultSpec
from swarmproof.faults.selection import split_target
from swarmproof.faults.variants import check_variant
from swarmproof.targets.network.packet_toxics import PACKET_TOXICS, read_toxics
from swarmproof.targets.network.proxy.toxics import needs_frames
from swarmproof.targets.network.proxy.toxics.http import split_http
from swarmproof.targets.stores import systems

_FROM_HINT = "to cut it off from another service, use a partition with from=NAME"
NAMESPACES_HINT = 'start it with network = "namespaces" in the plan'
_ON_THE_WAY = ("link", "partition", "partition-in", "partition-out", "disconnect")
# Selectors that need several nodes.
NODES_FOR = {"follower": 2, "halves": 2, "bridge": 3}


def check_applicable(fault: ResolvedFault, profiles: Sequence[TargetProfile]) -> None:
    """Raise FaultMistake if the fault selects nothing among `profiles`, or its targets do not support it."""
    spec, targets = fault.spec, fault.targets
    if not CATALOGUE[spec.kind].hits_members:
        return
    if not profiles:
        raise FaultMistake(
            f"{spec.kind} {spec.target}: the plan starts no server; add a [[target]] with its command, as "
            "`swarmproof new plan` does"
        )
    if not targets:
        raise FaultMistake(fault.unresolved)
    check_variant(spec, targets)
    clusters = [one for one in targets if one.is_cluster] or [one for one in profiles if one.is_cluster]
    check_fit(spec, [one.victim for one in targets], clusters[0].victim if len(clusters) == 1 else None)
    if fault.node in targets[0].companions:
        _check_companion(fault)
    if fault.links and all(has_own_network(one.capabilities) for one in targets):
        _check_shared_network(fault, profiles)
        return
    if fault.links and all(one.wiring and not one.wiring.has_port for one in targets):
        raise FaultMistake(
            f"{spec.kind} {spec.target}: {targets[0].name} has no known port; for the connections that it makes, "
            f"name the other service as the target and add from={targets[0].name}"
        )
    if spec.source:
        _check_route(fault)


def check_fit(spec: FaultSpec, victims: Sequence[Victim], cluster: Victim | None) -> None:
    """Raise FaultMistake unless the victims have the size and the capabilities that the fault needs.

    `cluster` is the selected cluster, or else the only one.
    """
    fault, what = CATALOGUE[spec.kind], f"{spec.kind} {spec.target}"
    wanted = max(NODES_FOR.get(split_target(spec.target)[0], 1), fault.min_nodes)
    if fault.takes_a_service(dict(spec.options)) and len(victims) > 1:
        raise FaultMistake(f"{what}: name one service: {', '.join(victim.name for victim in victims)}")
    _check_external(spec, victims)
    _check_network(spec, victims)
    _check_http(spec, victims)
    proxied = [victim for victim in victims if not (victim.is_external or _has_packet_peers(victim, cluster))]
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


def _check_external(spec: FaultSpec, victims: Sequence[Victim]) -> None:
    """Nothing is done to a service that the run did not start, by a plugin's fault either."""
    for victim in victims:
        if victim.is_external and (spec.kind not in _ON_THE_WAY or needs_packets(spec) or spec.links == PEER_LINKS):
            raise FaultMistake(
                f"{spec.what}: {victim.name} is external, so faults act only on the TCP connections to it: "
                f"{', '.join(_ON_THE_WAY)}; `link` has all toxics but loss"
            )


def _check_http(spec: FaultSpec, victims: Sequence[Victim]) -> None:
    if (rule := split_http(spec.toxics)[0]) is None:
        return
    for victim in victims:
        # The clients of the built-in stores and servers have protocols of their own.
        is_built_in = not systems.SYSTEMS.plugin(victim.kind) and systems.SYSTEMS[victim.kind].protocol
        if is_built_in or systems.NOT_HTTP in victim.offers:
            raise FaultMistake(
                f"{spec.what}: {rule.kind} needs HTTP/1 without TLS, and the clients of {victim.name or victim.kind} "
                "use another protocol; use a toxic such as reset or stall"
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
            hint = NAMESPACES_HINT if systems.NAMESPACES in victim.offers else hint
            raise FaultMistake(f"{spec.what}: the packets of {name} cannot be impaired; {hint}")
        if has_own_network(victim.offers) and split_http(spec.toxics)[0] is not None:
            raise FaultMistake(
                f"{spec.what}: HTTP errors cannot be injected into containers or pods; to make the calls to {name} "
                "fail, use `reject` or `kill`, and to make them time out, `partition`, `pause` or `link` with latency"
            )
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
        if capability == systems.DATA:
            hint = f"that is not possible for the kind {victim.kind}, only for {', '.join(kinds)}"
            if victim.kind in kinds:
                hint = "name the folder as `data` in its [[target]]"
            raise FaultMistake(
                f"{what}: this fault acts on the stored files of {victim.name or victim.kind}, "
                f"so swarmproof must control its data folder; {hint}"
            )
        if capability == systems.PEER_LINKS:
            hint += f"; {_FROM_HINT}"
        elif capability == systems.CLOCK:
            hint = "programs that bypass the C library, such as those written in Go, cannot be given a clock skew"
        raise FaultMistake(f"{what}: {victim.name or victim.kind} lacks the capability {capability!r}; {hint}")


def _check_companion(fault: ResolvedFault) -> None:
    """A companion process has neither the links nor the capabilities of its cluster."""
    kind, name = fault.spec.kind, fault.node
    if lacking := ["links"] if fault.links else CATALOGUE[kind].requires:
        raise FaultMistake(f"{kind} {name}: {name} is not a node of the cluster, and has no {lacking[0]}")


def _source_of(fault: ResolvedFault) -> TargetProfile:
    if fault.source is None:
        raise FaultMistake(fault.unresolved)
    return fault.source


def _check_shared_network(fault: ResolvedFault, profiles: Sequence[TargetProfile]) -> None:
    """The selected containers must share a network with the source, or else with any other container."""
    spec, targets = fault.spec, list(fault.targets)
    others = [one for one in profiles if targets != [one] or len(one.nodes) > 1]
    if spec.source:
        others = [_source_of(fault)]
        if others == targets and (fault.source_node == fault.node or len(targets[0].nodes) == 1):
            raise FaultMistake(f"{spec.what}: `from` must name another service than {spec.source}")
    pairs = [(one.wiring, other.wiring) for one in targets for other in others]
    if not any(one is None or other is None or one.networks & other.networks for one, other in pairs):
        raise FaultMistake(
            f"{spec.what}: {fault.node or targets[0].name} shares no network with "
            f"{spec.source or 'another service'}; network faults act only within a compose network or a namespace"
        )


def _check_route(fault: ResolvedFault) -> None:
    """The source must be given the address of the named node, or else of any node of the target."""
    source, target = _source_of(fault), fault.targets[0]
    if source is target:
        raise FaultMistake(f"{fault.spec.what}: `from` must name another service than {target.name}")
    if source.wiring is None or target.wiring is None:
        return
    referred = source.wiring.routes.get(fault.source_node or source.nodes[0], set())
    if referred.isdisjoint([target.name, *([fault.node] if fault.node else target.wiring.instances)]):
        raise FaultMistake(no_route(fault.spec, target.victim))


def no_route(spec: FaultSpec, destination: Victim) -> str:
    """The error message for a fault with `from` whose source is not given the destination's address."""
    example = f"{{{destination.name}.{'url' if destination.nodes == 1 else 'nodes'}}}"
    return (
        f"{spec.what}: {spec.source} has no reference to the address of {spec.target}, so its connections cannot be "
        f"intercepted; use one such as {example} in its command, env or files"
    )
