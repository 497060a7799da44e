"""Whether a fault can be done to what it is aimed at: known before anything is injected, for plans and live requests.

A fault that was recorded and could never be done would make the verdict unknown.
"""

from collections.abc import Sequence
from typing import NamedTuple

from swarmproof.aliases import keep_released_names
from swarmproof.faults.catalogue import CATALOGUE
from swarmproof.faults.fault import (
    CLIENT_LINKS,
    PEER_LINKS,
    WITH_FRAMED_PEERS,
    WITH_FRAMES,
    WITH_PEER_LINKS,
    default_links,
)
from swarmproof.faults.schedule import FaultMistake, FaultSpec
from swarmproof.faults.selection import hit_by, split_target
from swarmproof.network.links import CLIENTS, Network
from swarmproof.network.proxy.toxics import merge_toxics, needs_frames
from swarmproof.targets.base import Target
from swarmproof.targets.clocks import why_out_of_reach
from swarmproof.targets.cluster import ClusterTarget
from swarmproof.targets.disks import JOURNAL, STRICT, Names

# Kinds of target that tell how far their log is ahead of what is committed.
WITH_IN_FLIGHT = ("raft",)


class Victim(NamedTuple):
    """A target that a fault would hit: its kind, how many nodes it has (1 for a server), whether its data is known."""

    kind: str
    nodes: int
    has_data: bool = True
    name: str = ""


def needed_links(spec: FaultSpec, victims: Sequence[Victim]) -> str | None:
    """Which links of its victims a fault acts on; None for most."""
    if spec.kind != "link":
        return CATALOGUE[spec.kind].links_for(dict(spec.options))
    found = {default_links(victim.kind, victim.nodes) for victim in victims}
    return spec.links or (PEER_LINKS if PEER_LINKS in found else CLIENT_LINKS)


def needed_disk(spec: FaultSpec, victim: Victim) -> Names | None:
    """The kind of disk on which a fault finds the data of this victim; None for most."""
    return CATALOGUE[spec.kind].disk_for(victim.kind, dict(spec.options))


# Selectors and kinds that need several nodes.
NODES_FOR = {"follower": 2, "halves": 2, "bridge": 3, "kill-election": 2}


def check_fit(spec: FaultSpec, victims: Sequence[Victim], cluster: Victim | None) -> None:
    """Whether the kind, its links and its toxics fit `victims`; `cluster` has the history. Errors: FaultMistake."""
    selector, _ = split_target(spec.target)
    wanted = max(NODES_FOR.get(selector, 1), NODES_FOR.get(spec.kind, 1))
    if cluster is not None and cluster.nodes < wanted:
        raise FaultMistake(
            f"{spec.kind} {spec.target} would have nothing to hit: it takes {wanted} nodes, and there "
            f"are {cluster.nodes}"
        )
    can_hit = CATALOGUE[spec.kind].kinds
    if can_hit and not all(victim.kind in can_hit for victim in victims):
        kinds = ", ".join(dict.fromkeys(victim.kind for victim in victims))
        raise FaultMistake(f"{spec.kind} needs a target of kind {' or '.join(can_hit)}; {spec.target} is {kinds}")
    without_data = [victim.name for victim in victims if not victim.has_data]
    if CATALOGUE[spec.kind].needs_data and without_data:
        who = "it" if without_data[0] in ("", spec.target) else without_data[0]
        raise FaultMistake(
            f"{spec.kind} {spec.target}: nobody knows where {who} keeps its data; name the folder as `data` in its "
            "[[target]]"
        )
    if CATALOGUE[spec.kind].needs_clock:
        for victim in victims:
            why = why_out_of_reach(victim.kind)
            if why:
                raise FaultMistake(f"{spec.kind} {spec.target}: {why}")
    if spec.in_flight is not None and (cluster is None or cluster.kind not in WITH_IN_FLIGHT):
        known = f"{cluster.kind} does not tell how many" if cluster is not None else "there is no leader here"
        raise FaultMistake(
            f"{spec.kind} {spec.target}: in_flight counts the writes that the leader of a raft target has not "
            f"committed yet, and {known}; use at, every or after_operations"
        )
    links = needed_links(spec, victims)
    if links == PEER_LINKS and not all(victim.kind in WITH_PEER_LINKS and victim.nodes > 1 for victim in victims):
        instead = "; use links = clients" if spec.kind == "link" else ""
        raise FaultMistake(
            f"{spec.kind} {spec.target}: only a cluster of several nodes has links between them{instead}"
        )
    toxics = merge_toxics(spec.toxics)
    framed = WITH_FRAMED_PEERS if links == PEER_LINKS else WITH_FRAMES
    if needs_frames(toxics) and not all(victim.kind in framed for victim in victims):
        kinds = ", ".join(dict.fromkeys(victim.kind for victim in victims if victim.kind not in framed))
        raise FaultMistake(
            f"{spec.kind} {spec.target}: duplicate, reorder, swap and a share of drop need a stream of length-prefixed "
            f"frames, as {links} of {', '.join(framed)} have; {kinds} has none"
        )
    if links == PEER_LINKS and any(toxic.kind == "swap" for toxic in toxics):
        raise FaultMistake(
            f"link {spec.target}: swap exchanges frames of two connections, and a link between nodes has one; use "
            "reorder, or links = clients"
        )


def check_live(spec: FaultSpec, targets: Sequence[Target], link_control: Network | None) -> None:
    """Whether the fault can be done to targets that run, with the links that they have. Errors: FaultMistake."""
    hit = hit_by(spec.target, targets)
    clusters = [target for target in (*hit, *targets) if isinstance(target, ClusterTarget)]
    victims = [
        Victim(target.kind, len(target.members), all(member.data is not None for member in target.members), target.name)
        for target in hit
    ]
    check_fit(spec, victims, Victim(clusters[0].kind, len(clusters[0].members)) if clusters else None)
    if spec.is_conditional or spec.every_s is not None:
        raise FaultMistake(f"{spec.describe()}: a live fault is injected immediately; omit its schedule")
    for target, victim in zip(hit, victims, strict=True):
        _check_disks(spec, target, needed_disk(spec, victim))
        if CATALOGUE[spec.kind].needs_clock and any(member.clock is None for member in target.members):
            raise FaultMistake(
                f"{spec.kind} {spec.target}: {target.name} has no clocks of its own; start it with `clock = true` in "
                "[[target]], or `swarmproof up --clocks`"
            )
    links = needed_links(spec, victims)
    if links is None:
        return
    names = link_control.names if link_control is not None else set()
    for target in hit:
        members = {member.name for member in target.members}
        sources = {CLIENTS} if links == CLIENT_LINKS else members
        if not any(name.partition(">")[0] in sources and name.partition(">")[2] in members for name in names):
            raise FaultMistake(
                f"{spec.kind} {spec.target}: {target.name} has no links of its {links} to act on; start it with links "
                "(`links = true` in [[target]], or `swarmproof up --links`)"
            )


def _check_disks(spec: FaultSpec, target: Target, wanted: Names | None) -> None:
    """Errors: FaultMistake."""
    names = [member.disk_names for member in target.members]
    if wanted is None or all(name == wanted or (name is not None and wanted == JOURNAL) for name in names):
        return
    how = '`disk = "strict"`' if wanted == STRICT else "`disk = true`"
    live = "" if wanted == STRICT else ", or `swarmproof up --disks`"
    raise FaultMistake(
        f"{spec.kind} {spec.target}: the data of {target.name} is on no disk that it can reach; start it with {how} in "
        f"[[target]]{live}"
    )


keep_released_names(__name__)
