"""Checks faults against the started targets: a live fault when it is requested, and deploys before the load.

The targets of a planned fault get their links, disks and clocks from the plan, so only a live fault can lack them.
"""

from collections.abc import Iterable, Mapping, Sequence

from swarmproof.faults.command_runner import Commands
from swarmproof.faults.schedule import FaultMistake, FaultSpec
from swarmproof.targets.base import Target
from swarmproof.targets.disks import JOURNAL, STRICT, Names
from swarmproof.targets.network.link_names import CLIENTS
from swarmproof.targets.network.links import Network
from swarmproof.targets.network.packets import PacketNetwork
from swarmproof.targets.runtime.errors import TargetError
lazy from swarmproof.faults.applicability import NAMESPACES_HINT, check_applicable, no_route
lazy from swarmproof.faults.fault import CLIENT_LINKS, WITH_LINKS
lazy from swarmproof.faults.kinds.deployment import prepare_deploy
lazy from swarmproof.faults.kinds.packets import callers_of, network_of
lazy from swarmproof.faults.kinds.sources import client_links
lazy from swarmproof.faults.needs import ResolvedFault, TargetProfile, Wiring, needs_packets, needs_proxy, resolve_fault
lazy from swarmproof.faults.selection import candidates, hit_by
lazy from swarmproof.targets.network.packet_toxics import PACKET_TOXICS


def check_live(
    spec: FaultSpec,
    targets: Sequence[Target],
    link_control: Network | None,
    wiring: Mapping[str, Wiring] | None = None,
) -> None:
    """Raise NoSuchTarget or FaultMistake unless the fault can be injected into the running targets.

    `wiring` says, by target name, how the plan connects them.
    """
    selected = () if spec.is_spike else hit_by(spec.selection, targets)
    profiles = [TargetProfile.of_running(target, (wiring or {}).get(target.name)) for target in targets]
    fault = resolve_fault(spec, profiles)
    check_applicable(fault, profiles)
    if spec.is_conditional or spec.every_s is not None:
        raise FaultMistake(f"{spec.describe()}: a live fault is injected immediately; omit its schedule")
    for target in selected:
        _check_disks(spec, target, fault.disks.get(target.name))
        if fault.needs_clock and any(member.clock is None for member in target.members):
            raise FaultMistake(
                f"{spec.kind} {spec.target}: {target.name} has no virtual clock; start it with `clock = true` in "
                "[[target]], or `swarmproof up --clocks`"
            )
    if fault.links is not None:
        _check_links(fault, fault.links, targets, link_control)


def _check_links(fault: ResolvedFault, links: str, targets: Sequence[Target], link_control: Network | None) -> None:
    """The traffic that the fault acts on must pass through the proxy or a packet network."""
    spec = fault.spec
    names = link_control.names if link_control is not None else set()
    selected = candidates(targets, spec.selection)
    is_proxied = (
        links == CLIENT_LINKS and not needs_packets(spec) and client_links(names, selected, spec.source, targets)
    )
    if not is_proxied and (network := network_of(selected, targets)) is not None:
        _check_packet_network(spec, links, network, targets)
        return
    for target in fault.targets:
        members = set(target.nodes)
        sources = {CLIENTS} if links == CLIENT_LINKS else members
        if not any(name.partition(">")[0] in sources and name.partition(">")[2] in members for name in names):
            raise FaultMistake(
                f"{spec.kind} {spec.target}: {target.name} has no proxied links to its {links}; start it {WITH_LINKS}"
            )
    if spec.source and not client_links(names, selected, spec.source, targets):
        raise FaultMistake(no_route(spec, fault.targets[0].victim))


def _check_packet_network(spec: FaultSpec, links: str, network: PacketNetwork, targets: Sequence[Target]) -> None:
    if needs_proxy(spec):
        hint = f"; start it {WITH_LINKS}" if links == CLIENT_LINKS else ""
        raise FaultMistake(f"{spec.what} needs the TCP proxy; without it, the toxics are {PACKET_TOXICS}{hint}")
    if spec.source and not set(callers_of(spec.source, targets)) <= network.endpoints:
        raise FaultMistake(f"{spec.what}: {spec.source} has no address of its own in that network; {NAMESPACES_HINT}")


def _check_disks(spec: FaultSpec, target: Target, wanted: Names | None) -> None:
    """The target's data must be on the kind of virtual disk that the fault needs."""
    names = [member.disk_names for member in target.members]
    if wanted is None or all(name == wanted or (name is not None and wanted == JOURNAL) for name in names):
        return
    how = '`disk = "strict"`' if wanted == STRICT else "`disk = true`"
    live = "" if wanted == STRICT else ", or `swarmproof up --disks`"
    raise FaultMistake(
        f"{spec.kind} {spec.target}: the data of {target.name} is not on a virtual disk; start it with {how} in "
        f"[[target]]{live}"
    )


def prepare_deploys(specs: Iterable[FaultSpec], targets: Sequence[Target], commands: Commands) -> None:
    """Before the load, find the deploys that cannot work. `specs` are in the order of time. Errors: TargetError."""
    changed: set[Target] = set()
    for spec in dict.fromkeys(specs):
        if (version := spec.version) is None:
            continue
        members = candidates(targets, spec.selection)
        try:
            prepare_deploy(version, members, targets, commands, changed)
        except TargetError as error:
            raise TargetError(f"{spec.kind} {spec.target}: {error}") from error
