"""Network faults on a packet network: which routes they impair, and the packet counts that prove their effect."""

import time
from collections.abc import Collection, Mapping, Sequence

from swarmproof.faults.fault import Injection, NoEffect
from swarmproof.faults.kinds.sources import FROM
from swarmproof.faults.selection import candidates
from swarmproof.targets.base import Member, Target
from swarmproof.targets.network.link_names import CLIENTS
from swarmproof.targets.network.packets import Impairment, PacketCounts, PacketNetwork, Route, total
from swarmproof.targets.runtime.node import State


def network_of(members: Sequence[Member], targets: Sequence[Target]) -> PacketNetwork | None:
    """The packet network that has all of these members, if there is one."""
    names = {member.name for member in members}
    networks = (target.packet_network for target in targets)
    return next((network for network in networks if network is not None and names <= network.endpoints), None)


def callers_of(source: str | None, targets: Sequence[Target]) -> list[str]:
    """The endpoints that `from` names; without it, the clients. Errors: NoSuchTarget."""
    return [member.name for member in candidates(targets, f"all of {source}")] if source else [CLIENTS]


def peers_of(injection: Injection, network: PacketNetwork) -> list[str]:
    """The nodes of the selected cluster, or else all services of the network. Includes the selected ones."""
    if cluster := injection.choice.cluster:
        return [member.name for member in cluster.members]
    return sorted(network.endpoints - {CLIENTS})


def clients_of(injection: Injection, network: PacketNetwork) -> list[str]:
    """The source of the fault, or else everything outside the selected targets."""
    if source := injection.options.get(FROM.name):
        return callers_of(source, injection.targets)
    homes = [target for target in injection.targets if set(target.members) & set(injection.members)]
    return sorted(network.endpoints - {member.name for target in homes for member in target.members})


def routes_between(members: Sequence[Member], others: Collection[str]) -> dict[Route, set[str]]:
    """Each route with its directions: `up` leads to one of `members`, and `down` comes from one."""
    routes: dict[Route, set[str]] = {}
    for member in members:
        for other in others:
            if other != member.name:
                routes.setdefault(Route(other, member.name), set()).add("up")
                routes.setdefault(Route(member.name, other), set()).add("down")
    return routes


class PacketEffect:
    """The impairments of one injection. `label` introduces the counts."""

    def __init__(
        self, injection: Injection, network: PacketNetwork, impairments: Mapping[Route, Impairment], label: str
    ) -> None:
        self._injection = injection
        self._network = network
        self._impairments = {route: how for route, how in impairments.items() if how != Impairment()}
        self._label = label
        cluster = injection.choice.cluster
        self._leader = cluster.member_of(leader.node).name if cluster and (leader := cluster.leader()) else None

    @staticmethod
    def of(injection: Injection) -> PacketEffect | None:
        return injection.memory.get("packets")

    def apply(self) -> None:
        """Errors: NoEffect, TargetError."""
        if not self._impairments:
            raise NoEffect(f"{self._label}: there is nothing to impair")
        self._injection.memory["packets"] = self
        seed = self._injection.rng.getrandbits(32)
        self._injection.postponed_to_ns = self._network.apply(self._injection.owner, self._impairments, seed)
        self._injection.in_force_ns = time.monotonic_ns()

    def evidence(self) -> str | None:
        """None until each kind of impairment has met a packet, at every selected node that should have traffic."""
        counts = self._network.counts(self._injection.owner)
        if self._missing(counts) or self._unconfirmed(counts):
            return None
        return f"{self._label}: {describe(total(counts.values()))}"

    def unconfirmed(self) -> list[Member]:
        """The selected nodes that still lack evidence."""
        return self._unconfirmed(self._network.counts(self._injection.owner))

    def why_unseen(self) -> str:
        counts = self._network.counts(self._injection.owner)
        name = next((member.name for member in self._unconfirmed(counts)), None)
        seen = total(counts.get(route, PacketCounts()) for route in self._routes_of(name))
        where = f"on the affected routes of {name}" if name else "on the affected routes"
        if not any(seen):
            return f"no packet was sent {where}"
        fates = " or ".join(self._missing(counts, name)) or "affected in time"
        return f"no packet was {fates} {where} ({describe(seen)})"

    def withdraw(self) -> bool:
        """Heal if it has met no packet, and return whether that held to the end. Errors: TargetError."""
        owner = self._injection.owner
        if self._network.interruptions(owner) or any(total(self._network.counts(owner).values())):
            return False
        self.end()
        return not any(self._injection.figures.get(f"packets_{fate}") for fate in PacketCounts._fields)

    def end(self) -> None:
        """Heal, and record the final counts. Errors: TargetError."""
        for event in self._network.interruptions(self._injection.owner):
            self._injection.report(event)
        if routes := self._network.withdraw(self._injection.owner):
            counts = total(routes.values())
            self._injection.figures.update({f"packets_{fate}": count for fate, count in counts._asdict().items()})
            if any(counts):
                idle = [member.name for member in self._injection.members if self._missing(routes, member.name)]
                note = f" (no effect seen on {', '.join(idle)})" if idle else ""
                self._injection.report(f"{self._label}: {describe(counts)} in total{note}")

    def _unconfirmed(self, counts: Mapping[Route, PacketCounts]) -> list[Member]:
        return [one for one in self._injection.members if self._missing(counts, one.name) and not self._may_idle(one)]

    def _may_idle(self, member: Member) -> bool:
        if member.process.state is not State.RUNNING:
            return True
        if self._leader is None:  # a split selects sides, and the node may be on that of an unknown leader
            return self._injection.selector == "halves"
        # Followers and clients may talk only to the leader. If that is selected too, its packets are the evidence.
        with_leader = any(one.name == self._leader for one in self._injection.members)
        return with_leader and not any(self._leader in route for route in self._routes_of(member.name))

    def _routes_of(self, name: str | None) -> list[Route]:
        return [route for route in self._impairments if name is None or name in route]

    def _missing(self, by_route: Mapping[Route, PacketCounts], name: str | None = None) -> list[str]:
        """What has not yet happened to a packet on the routes of this node, or on any route."""
        routes = self._routes_of(name)
        counts = total(by_route.get(route, PacketCounts()) for route in routes)
        asked = [self._impairments[route] for route in routes]
        missing = {
            "dropped": not counts.dropped and any(how.loss for how in asked),
            "rejected": not counts.rejected and any(how.reject for how in asked),
            "delayed": not counts.delayed and any(how.loss < 1 and (how.delay_s or how.jitter_s) for how in asked),
        }
        return [fate for fate, is_missing in missing.items() if is_missing]


def describe(counts: PacketCounts) -> str:
    """`12 packets dropped, 97 passed`."""
    fates = ("dropped", "rejected", "delayed", "passed", "lost because a queue was full")
    parts: list[str] = []
    for count, fate in zip(counts, fates, strict=True):
        if count:
            parts.append(f"{count:,} {'' if parts else 'packet ' if count == 1 else 'packets '}{fate}")
    return ", ".join(parts)
