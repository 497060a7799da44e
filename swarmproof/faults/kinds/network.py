"""Network faults: partitions, toxics and disconnects.

Traffic from n1 to n2 goes up the link `n1>n2` (n1 connected) and down `n2>n1`. A cut link drops bytes and stays open.
Targets on a packet network get the same faults through `packets.PacketEffect`.
"""

import time
from abc import abstractmethod
from collections.abc import Mapping, Sequence
from contextlib import suppress
from typing import ClassVar

from swarmproof.faults.fault import CLIENT_LINKS, PEER_LINKS, Fault, Injection, NoEffect, implied_links, names_of
from swarmproof.faults.kinds.cuts import count_links, silencing, what_is_lost
from swarmproof.faults.kinds.http import HttpEffect
from swarmproof.faults.kinds.packets import PacketEffect, clients_of, network_of, peers_of, routes_between
from swarmproof.faults.kinds.sources import FROM, client_links
from swarmproof.faults.recipes import Hold, Recipe
from swarmproof.targets.base import Member
from swarmproof.targets.network.link_names import OTHERS, is_client_link
from swarmproof.targets.network.links import Counters
from swarmproof.targets.network.packet_toxics import Loss, acts_on_packets, impairment_of, read_toxics
from swarmproof.targets.network.packets import Impairment, PacketNetwork, Route
from swarmproof.targets.network.proxy.toxics import Toxic, hits_of, is_silent, needs_frames, parse_toxic
from swarmproof.targets.network.proxy.toxics.http import split_http
from swarmproof.targets.runtime.errors import TargetError
from swarmproof.targets.stores import systems

SILENT_FOR_S = 0.3
# A share of what passes, or an amount of bytes, takes its time to be met.
RARE_WITHIN_S = 10.0


class _NetworkFault(Fault):
    """Shared: with `from`, it acts on the client links of that service."""

    acts_on_network = True
    accepts = (FROM,)

    def takes_a_service(self, options: Mapping[str, str]) -> bool:
        return FROM.name in options

    def links_for(self, options: Mapping[str, str]) -> str | None:
        return CLIENT_LINKS if FROM.name in options else self.needs_links

    def silences_in(self, injection: Injection) -> bool:
        return self.silences and not _source_of(injection)


class _LinkFault(_NetworkFault):
    """Shared: toxics on links from `inject` to `end`, and counters as evidence."""

    needs_links = PEER_LINKS
    effect_within_s = 3.0  # a heartbeat passes every 50 ms; a loaded machine takes its time

    def before_injection(self, injection: Injection) -> None:
        if (network := self._packet_network(injection)) is not None:
            network.prepare()

    def inject(self, injection: Injection) -> None:
        if (network := self._packet_network(injection)) is not None:
            self._on_packets(injection, network).apply()
        else:
            self._inject_by_proxy(injection)

    def evidence(self, injection: Injection) -> Sequence[str | None]:
        effect = PacketEffect.of(injection)
        return [effect.evidence()] if effect else self._proxy_evidence(injection)

    def unseen(self, injection: Injection, seen: Sequence[str | None]) -> str:
        effect = PacketEffect.of(injection)
        return names_of(members) if effect and (members := effect.unconfirmed()) else names_of(injection.members)

    def why_unseen(self, injection: Injection) -> str:
        effect = PacketEffect.of(injection)
        return effect.why_unseen() if effect else self._why_unseen_by_proxy(injection)

    def withdraw(self, injection: Injection) -> bool:
        if effect := PacketEffect.of(injection):
            return effect.withdraw()
        if "toxics" not in injection.memory:  # `inject` gave up before it applied any
            return True
        if self._may_have_acted(injection):
            return False
        injection.required_links().withdraw(injection.owner)
        if http := HttpEffect.of(injection):
            http.end()
        return not self._may_have_acted(injection)  # in its last moment

    @staticmethod
    def _may_have_acted(injection: Injection) -> bool:
        """Whether its HTTP rule has selected a request, or anything has happened on a link that has its toxics."""
        before, now = injection.memory["untouched"], injection.required_links().counters()
        is_used = any(before[name] != now[name] for name, toxics in injection.memory["toxics"].items() if toxics)
        return is_used or bool((http := HttpEffect.of(injection)) and http.has_selected())

    def window_s(self, injection: Injection) -> float:
        """A program on a packet network may send its heartbeats rarely, or none."""
        if PacketEffect.of(injection):
            return injection.heal_after_s or RARE_WITHIN_S
        return self._proxy_window_s(injection)

    def end(self, injection: Injection) -> str:
        if effect := PacketEffect.of(injection):
            effect.end()
        elif injection.link_control is not None:
            injection.link_control.withdraw(injection.owner)
        return ""

    def healed(self, members: Sequence[Member]) -> str:
        return f"the links of {names_of(members)} are restored"

    def _packet_network(self, injection: Injection) -> PacketNetwork | None:
        """None selects the proxy. Clients that have a link use it, and so their packets come from the proxy."""
        toxics = read_toxics(injection.toxics)
        if not all(map(acts_on_packets, toxics)):
            return None
        needs_packets = systems.PACKETS in self.requires or any(toxic.kind == Loss.name for toxic in toxics)
        links = links_of(injection) if toxics else self.links_for(injection.options)
        has_links = injection.link_control is not None and injection.link_control.names
        if not needs_packets and links == CLIENT_LINKS and has_links and _client_links(injection):
            return None
        network = network_of(injection.members, injection.targets)
        if network is None and needs_packets:
            raise NoEffect(f"the packets of {names_of(injection.members)} cannot be impaired")
        return network

    @abstractmethod
    def _on_packets(self, injection: Injection, network: PacketNetwork) -> PacketEffect: ...
    @abstractmethod
    def _inject_by_proxy(self, injection: Injection) -> None: ...
    @abstractmethod
    def _proxy_evidence(self, injection: Injection) -> Sequence[str | None]: ...
    @abstractmethod
    def _why_unseen_by_proxy(self, injection: Injection) -> str: ...
    @abstractmethod
    def _proxy_window_s(self, injection: Injection) -> float: ...

    def _apply(self, injection: Injection, toxics: Mapping[str, Sequence[str]]) -> None:
        link_control = injection.required_links(*toxics or [f"of {names_of(injection.members)}"])
        injection.memory.update(toxics=toxics, untouched=link_control.counters())
        # Before the counters are read: what is carried between the reading and the cut would count against it.
        link_control.apply(injection.owner, toxics)
        injection.memory["before"] = link_control.counters()


class _Cut(_LinkFault):
    """Shared by the partitions: who is not heard by whom. `_silenced` says so."""

    requires: ClassVar[Sequence[str]] = (systems.PEER_LINKS,)
    #: What is dropped on the links of a service: `up` is what it sends to the target.
    directions: ClassVar[Sequence[str]] = ("up", "down")
    impairment = Impairment(loss=1.0)

    def _on_packets(self, injection: Injection, network: PacketNetwork) -> PacketEffect:
        if source := injection.options.get(FROM.name):
            sides = f"{source} | {', '.join(member.name for member in injection.members)}"
            between = routes_between(injection.members, clients_of(injection, network))
            routes = [route for route, directions in between.items() if directions & set(self.directions)]
        else:
            routes = [Route(*pair) for pair in self._silenced(injection) if set(pair) <= network.endpoints]
            sides = injection.memory["words"].replace(";", ", while")  # a semicolon separates observations
        return PacketEffect(injection, network, dict.fromkeys(routes, self.impairment), f"cut {sides}")

    def _inject_by_proxy(self, injection: Injection) -> None:
        if source := _source_of(injection):
            injection.memory["words"] = f"{source} | {', '.join(member.name for member in injection.members)}"
            drops = tuple(f"{way}:drop" for way in self.directions)
            self._apply(injection, dict.fromkeys(_client_links(injection), drops))
            if FROM.name not in injection.options:  # as with `from`, the evidence comes only with the next request
                injection.in_force_ns = time.monotonic_ns()
        else:
            self._apply(injection, silencing(self._silenced(injection), injection.required_links().names))

    def _proxy_window_s(self, injection: Injection) -> float:
        """Unlike nodes, services send no heartbeats."""
        return (injection.heal_after_s or RARE_WITHIN_S) if _source_of(injection) else self.effect_within_s

    def _why_unseen_by_proxy(self, injection: Injection) -> str:
        source = _source_of(injection)
        return f"there was no traffic on the connections of {source}" if source else ""

    def _proxy_evidence(self, injection: Injection) -> Sequence[str | None]:
        before: Mapping[str, Counters] = injection.memory["before"]
        seen = what_is_lost(injection.memory["toxics"], before, injection.required_links())
        return [f"{seen[0]} ({injection.memory['words']}): {seen[1]}" if seen else None]

    def _silenced(self, injection: Injection) -> list[tuple[str, str]]:
        raise NotImplementedError


class Partition(_Cut):
    name = "partition"
    summary = "network partition that isolates the selected nodes; halves and bridge split the cluster"
    recipes: Sequence[Recipe] = (
        Recipe("{main}", rank=30),
        Recipe("{name} from={caller}", rank=120),
        Recipe("{follower}", rank=160),
        Recipe("{bridge}", rank=180),
        Recipe("{halves}", rank=190),
    )
    selectors: ClassVar[Sequence[str]] = ("leader", "follower", "node", "halves", "bridge")

    def _silenced(self, injection: Injection) -> list[tuple[str, str]]:
        members, everybody = _sides(injection)
        if injection.selector == "bridge":
            (bridge,) = members
            others = [name for name in everybody if name != bridge]
            injection.rng.shuffle(others)
            left, right = others[: len(others) // 2], others[len(others) // 2 :]
            injection.memory["words"] = f"{', '.join(left)} | {', '.join(right)}; {bridge} reaches both"
        else:
            left, right = members, [name for name in everybody if name not in members]
            injection.memory["words"] = f"{', '.join(left)} | {', '.join(right)}"
            right = [*right, OTHERS]
        return [pair for a in left for b in right for pair in ((a, b), (b, a))]


class Reject(Partition):
    name = "reject"
    summary = "partition that refuses traffic: TCP connections are reset, and UDP gets port unreachable"
    recipes = (Recipe("{main}", rank=220),)
    requires = (systems.PACKETS,)
    impairment = Impairment(reject=True)


class PartitionOut(_Cut):
    name = "partition-out"
    summary = "one-way partition: drops the node's traffic to its peers"
    recipes = (
        Recipe("{name} from={caller}", rank=70),  # a lost reply provokes retries
        Recipe("{main}", rank=110),
    )
    directions = ("down",)
    selectors: ClassVar[Sequence[str]] = ("leader", "follower", "node")

    def _silenced(self, injection: Injection) -> list[tuple[str, str]]:
        victims, everybody = _sides(injection)
        injection.memory["words"] = f"from {', '.join(victims)}"
        return [(victim, other) for victim in victims for other in (*everybody, OTHERS) if other not in victims]


class PartitionIn(_Cut):
    name = "partition-in"
    summary = "one-way partition: drops the node's traffic from its peers"
    recipes = (Recipe("{main}", rank=100),)
    directions = ("up",)
    selectors: ClassVar[Sequence[str]] = ("leader", "follower", "node")

    def _silenced(self, injection: Injection) -> list[tuple[str, str]]:
        victims, everybody = _sides(injection)
        injection.memory["words"] = f"to {', '.join(victims)}"
        return [(other, victim) for victim in victims for other in (*everybody, OTHERS) if other not in victims]


class Toxics(_LinkFault):
    name = "link"
    summary = "toxics on the links of the selected nodes: latency, jitter, drop, stall, reset, status, replace ..."
    recipes = (
        Recipe("{name} replace=503 from={http_caller}", rank=65),
        Recipe("{name} status=503 from={http_caller}", rank=115),
        Recipe("{main} latency=200ms", rank=200),
        Recipe("{main} loss=10%", rank=210),
    )
    selectors: ClassVar[Sequence[str]] = ("leader", "follower", "node", "all")
    heals_from_injection = True  # its effect may take a while to be seen; it does not last longer for that

    def _on_packets(self, injection: Injection, network: PacketNetwork) -> PacketEffect:
        between_nodes = links_of(injection) == PEER_LINKS
        toxics = read_toxics(injection.toxics, both_ways=between_nodes)
        routes = routes_between(injection.members, (peers_of if between_nodes else clients_of)(injection, network))
        impairments = {route: impairment_of(toxics, directions) for route, directions in routes.items()}
        return PacketEffect(injection, network, impairments, " ".join(injection.toxics))

    def _inject_by_proxy(self, injection: Injection) -> None:
        link_control, victims = injection.required_links(), {member.name for member in injection.choice.members}
        peers = [name for name in link_control.names if not is_client_link(name) and victims & set(name.split(">"))]
        names = _client_links(injection) if links_of(injection) == CLIENT_LINKS else sorted(peers)
        rule, others = split_http(injection.toxics)
        texts = [_with_direction(text, self._default_direction(injection)) for text in others]
        injection.memory["asked"] = _acting(dict(zip(others, map(parse_toxic, texts), strict=True)))
        unframed = [name for name in names if name not in link_control.framed]
        if unframed and needs_frames(toxic for text in texts for toxic in parse_toxic(text)):
            raise NoEffect(
                f"{', '.join(injection.toxics)}: the link {unframed[0]} does not carry length-prefixed frames"
            )
        self._apply(injection, dict.fromkeys(names, texts))
        if rule is not None:
            HttpEffect(injection, rule, names)

    def _proxy_evidence(self, injection: Injection) -> Sequence[str | None]:
        """One text for each toxic that has really done something since the injection."""
        asked: Mapping[str, Sequence[Toxic]] = injection.memory["asked"]
        now = injection.required_links().counters()
        seen: dict[str, str | None] = {}
        for text, hits in self._hits_by_link(injection, now).items():
            touched, links = sum(count > 0 for count in hits), count_links(injection.memory["toxics"])
            acted = "acted" if sum(hits) == 1 else f"acted {sum(hits)} times"  # the total follows at the heal
            seen[text] = f"{text} {acted} on {touched} of {links}" if touched else None
        silent = [toxic for toxics in asked.values() for toxic in toxics if is_silent(toxic)]
        if silent:
            words = self._silence(injection, now, sorted({toxic.direction for toxic in silent}))
            for text, toxics in asked.items():
                if any(map(is_silent, toxics)):
                    seen[text] = seen[text] and words and f"{text}: {words}"
        if http := HttpEffect.of(injection):
            seen[http.rule.text] = http.evidence()
        injection.memory["unseen"] = [text for text, said in seen.items() if said is None]
        return list(seen.values())

    def end(self, injection: Injection) -> str:
        """How often they acted in all: the effect is seen as soon as there is any."""
        counted = {}
        if "before" in injection.memory:
            with suppress(NoEffect, TargetError):
                hits = self._hits_by_link(injection, injection.required_links().counters())
                asked = injection.memory["asked"]
                counted = {text: sum(hits[text]) for text in asked if not any(map(is_silent, asked[text]))}
        http = HttpEffect.of(injection)
        try:
            totals = http.end() if http else ""
        finally:
            super().end(injection)
        if http:
            http.wait_for_retries()
        told = ", ".join(f"{text} acted {count} times" for text, count in counted.items() if count > 1)
        return totals + (f"; until the heal, {told}" if told else "")

    def unseen(self, injection: Injection, seen: Sequence[str | None]) -> str:
        return f"{super().unseen(injection, seen)} ({', '.join(injection.memory.get('unseen', injection.toxics))})"

    def _why_unseen_by_proxy(self, injection: Injection) -> str:
        if (http := HttpEffect.of(injection)) and (why := http.why_unseen()):
            return why
        now = injection.required_links().counters()
        if any(now[name]["accepted"] for name in injection.memory["toxics"]):
            return "no request was sent" if http and not http.evidence() else ""
        return "no connection has used its link; a client that connects to the target's own port bypasses it"

    def _proxy_window_s(self, injection: Injection) -> float:
        rule, others = split_http(injection.toxics)
        if rule is not None:  # requests must not be answered for longer than was asked
            return injection.heal_after_s or RARE_WITHIN_S
        toxics = [toxic for text in others for toxic in parse_toxic(text)]
        later_s = max((toxic.delay_s for toxic in toxics if toxic.kind == "reset"), default=0.0)
        rare = any(toxic.share < 1 or toxic.kind == "limit_data" for toxic in toxics)
        return max((RARE_WITHIN_S if rare else self.effect_within_s) + later_s, injection.heal_after_s or 0.0)

    def silences_in(self, injection: Injection) -> bool:
        cuts = (one.share >= 1 if one.kind == Loss.name else is_silent(one) for one in read_toxics(injection.toxics))
        return links_of(injection) == PEER_LINKS and any(cuts)

    @staticmethod
    def _hits_by_link(injection: Injection, now: Mapping[str, Counters]) -> dict[str, list[int]]:
        names, before = injection.memory["toxics"], injection.memory["before"]
        return {
            text: [sum(_hits(toxic, before[name], now[name]) for toxic in toxics) for name in names]
            for text, toxics in injection.memory["asked"].items()
        }

    @staticmethod
    def _default_direction(injection: Injection) -> str:
        """Where a toxic acts that does not say so: on what nodes tell each other, and on what clients are answered."""
        if links_of(injection) != PEER_LINKS:
            return "down"
        cluster = injection.choice.cluster
        return "up" if cluster is not None and systems.PEER_FRAMES in cluster.capabilities else "both"

    @staticmethod
    def _silence(injection: Injection, now: Mapping[str, Counters], directions: Sequence[str]) -> str | None:
        """Nothing is carried for a while: on links between nodes a heartbeat passes every 50 ms."""
        names = injection.memory["toxics"]
        carried = [now[name][f"{direction}_bytes"] for name in names for direction in directions]
        if injection.memory.get("carried") != carried:
            injection.memory["carried"], injection.memory["silent_since"] = carried, time.monotonic()
            return None
        if time.monotonic() - injection.memory["silent_since"] < SILENT_FOR_S:
            return None
        return f"{count_links(names)} carried nothing for {SILENT_FOR_S:g} s"


class Disconnect(_NetworkFault):
    name = "disconnect"
    summary = "resets all client connections of the selected nodes; clients can reconnect immediately"
    recipes = (Recipe("{main}", Hold.NONE, rank=130),)
    selectors: ClassVar[Sequence[str]] = ("leader", "follower", "node", "all")
    needs_links = CLIENT_LINKS
    silences = False
    is_instant = True

    def inject(self, injection: Injection) -> None:
        names = _client_links(injection) or [f"to {names_of(injection.members)}"]
        injection.memory["reset"] = injection.required_links(*names).reset_connections(names)

    def evidence(self, injection: Injection) -> Sequence[str | None]:
        count = injection.memory["reset"]
        return [f"{count} connections were reset" if count else None]

    def why_unseen(self, injection: Injection) -> str:
        return "it had no open connection"

    def withdraw(self, injection: Injection) -> bool:
        return not injection.memory.get("reset")

    def healed(self, members: Sequence[Member]) -> str:
        return ""


def links_of(injection: Injection) -> str:
    """Peers or clients: as asked for, or what the victims have."""
    if _source_of(injection) or split_http(injection.toxics)[0] is not None:
        return CLIENT_LINKS
    cluster, network = injection.choice.cluster, network_of(injection.members, injection.targets)
    if network is not None and CLIENT_LINKS not in network.endpoints:
        return injection.links or PEER_LINKS
    return injection.links or (
        implied_links(cluster.capabilities, len(cluster.members)) if cluster is not None else CLIENT_LINKS
    )


def _source_of(injection: Injection) -> str:
    """Whose connections the fault is limited to: those of `from`, or all that are made to an external service."""
    is_external = any(member.is_external for member in injection.members)
    return injection.options.get(FROM.name, "its clients" if is_external else "")


def _client_links(injection: Injection) -> list[str]:
    source = injection.options.get(FROM.name)
    return client_links(injection.required_links().names, injection.members, source, injection.targets)


def _sides(injection: Injection) -> tuple[list[str], list[str]]:
    if (network := network_of(injection.members, injection.targets)) is not None:
        return [member.name for member in injection.members], peers_of(injection, network)
    cluster = injection.choice.cluster
    if cluster is None:
        raise NoEffect("a partition needs a cluster")
    return [member.name for member in injection.choice.members], [member.name for member in cluster.members]


def _with_direction(text: str, default: str) -> str:
    """As it is written where that says a direction, or where the toxic acts on whole connections."""
    if len(parse_toxic(text)) > 1 or ":" in text.partition("=")[0]:
        return text
    return f"{default}:{text}"


def _acting(asked: Mapping[str, list[Toxic]]) -> Mapping[str, Sequence[Toxic]]:
    """Without those that cannot do anything beside the others: nothing is delayed where everything is lost."""
    toxics = [toxic for toxics in asked.values() for toxic in toxics]
    silenced = {toxic.direction for toxic in toxics if is_silent(toxic)}
    # A reset ends the connection, so it counts once for both directions.
    asked = {text: parts[:1] if _ends_connections(parts[0]) else parts for text, parts in asked.items()}
    at_once = [text for text, parts in asked.items() if _ends_connections(parts[0]) and not parts[0].delay_s]
    if at_once:
        return {text: asked[text] for text in at_once}
    acting = {
        text: [part for part in parts if part.kind == "reset" or is_silent(part) or part.direction not in silenced]
        for text, parts in asked.items()
    }
    return {text: parts for text, parts in acting.items() if parts}


def _ends_connections(toxic: Toxic) -> bool:
    return toxic.kind == "reset" and not toxic.mid_reply


def _hits(toxic: Toxic, before: Counters, now: Counters) -> int:
    """How often it has acted since; of a stall, in how many connections something is held back at the moment."""
    name = hits_of(toxic.direction, toxic.kind)
    return now.get(name, 0) - (before.get(name, 0) if toxic.kind != "stall" else 0)
