"""The targets check: the load reached the plan's targets, so that the other checks are about them.

Local processes are judged by their traffic, and pods by the addresses that the users connected to.
"""

from collections.abc import Callable, Collection, Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from typing import Final, NamedTuple, Self

from swarmproof.core.listing import name_some
from swarmproof.core.message import Message
from swarmproof.core.redaction import redact
from swarmproof.judge.assessment import Assessment
from swarmproof.judge.case import Case
from swarmproof.judge.finding import Finding
from swarmproof.judge.traffic import idle_pods
from swarmproof.judge.traffic.addresses import Addresses
from swarmproof.judge.traffic.reach import Reach, Reached
from swarmproof.judge.verdict import NOT_APPLICABLE, UNKNOWN, VALID, Examined, plural
from swarmproof.records.measurements.evidence import OTHERS, REDIRECTED
from swarmproof.records.measurements.latency import OK, LatencyStore
from swarmproof.records.run.run_info import TargetInfo
from swarmproof.records.run.service_kinds import EXIT
from swarmproof.records.run.traffic import BY_OTHER_PROCESS, BY_UDP, BY_UNIX_SOCKET, NOT_LOCAL, UNIX, host_and_port

NAME: Final = "targets"

_WHY_HIDDEN: Final = {
    NOT_LOCAL: "it is not a process on this machine",
    BY_OTHER_PROCESS: "its port belongs to a process that cannot be inspected",
    BY_UNIX_SOCKET: "requests through its Unix socket cannot be counted",
    BY_UDP: "UDP datagrams cannot be traced",
}


@dataclass(slots=True)
class _Coverage:
    targets: dict[str, Reached] = field(default_factory=dict)
    #: Why the run says too little about the targets.
    gaps: list[str] = field(default_factory=list)
    not_checked: list[str] = field(default_factory=list)
    #: The users' destinations outside the plan, and a clause for each one of the targets.
    elsewhere: list[str] = field(default_factory=list)
    outside_calls: list[str] = field(default_factory=list)

    def named(self, level: Reached) -> list[str]:
        return [name for name, found in self.targets.items() if found == level]

    def mention_outside(self) -> None:
        """Add the traffic that left the plan to the first gap, which it may explain, or else to `not_checked`."""
        if self.gaps and (self.elsewhere or self.outside_calls):
            of_users = [f"the users connected to {_addresses(self.elsewhere)}"] if self.elsewhere else []
            self.gaps[0] += f": {name_some(of_users + self.outside_calls)}, outside the plan"
        elif self.elsewhere:
            self.not_checked.append(f"the health of the servers at {_addresses(self.elsewhere)}, outside the plan")


def assess(case: Case) -> Assessment | None:
    """Return None if nothing was observed, or if other checks report that there was no whole load."""
    if case.latency is None or not case.load_size:
        return None
    found, info, shared = _Coverage(), case.info, shared_targets(case)
    if case.traffic:
        _examine_processes(case, case.latency, Reach(case, case.traffic), found)
    if pods := [target for target in info.targets if target.entrances is not None]:
        _examine_pods(case, case.latency, pods, found)
    found.mention_outside()
    next_step = "" if found.gaps else "send the load to a Service that spreads it over only this workload's pods"
    balanced = {name: why for name, why in shared.items() if why}
    for doubt in dict.fromkeys(idle_pods.doubts(info.targets, case.impacts, info.load.all_users, balanced)):
        (found.gaps if doubt.is_gap else found.not_checked).append(doubt.sentence)

    if late := _late_ports(case):
        finding = Finding.of(NAME, UNKNOWN, redact("; ".join([late.sentence, *found.gaps])), late.next_step)
    elif found.gaps:
        finding = Finding.of(NAME, UNKNOWN, redact("; ".join(found.gaps)), next_step)
    elif loaded := found.named(Reached.YES):
        finding = Finding.of(NAME, VALID, redact(f"the load reached {', '.join(loaded)}"))
    elif shared:
        finding = Finding.of(NAME, VALID, redact(f"the load went to a shared address of {', '.join(shared)}"))
    elif case.traffic or pods or found.not_checked:
        finding = Finding.of(NAME, NOT_APPLICABLE, "the way of the load could not be observed")
    else:
        return None
    evidence = {
        "reached": found.named(Reached.YES),
        "unreached": found.named(Reached.NO),
        "undecided": found.named(Reached.PERHAPS),
        "other_destinations": list(map(redact, found.elsewhere)),
    }
    examined, not_checked = Examined(case.load_size, "requests"), tuple(map(redact, dict.fromkeys(found.not_checked)))
    return Assessment(NAME, [finding], evidence, examined=examined, not_checked=not_checked)


def _late_ports(case: Case) -> Message | None:
    """Return the problem if a class's host was replaced, but a target opened that port after it was ready."""
    for class_name, addresses in (case.info.load.replaced_hosts or {}).items():
        for address in addresses:
            if case.traffic and (member := Addresses(case.traffic).member_at(address)):
                return Message(
                    f"the load of {class_name} went to another port, because {member} did not listen at {address} yet",
                    f'give {member} ready = "tcp:{host_and_port(address)[1]}", so that the run waits for that port',
                )
    return None


def _examine_processes(case: Case, latency: LatencyStore, reach: Reach, found: _Coverage) -> None:
    members, levels = reach.members.values(), found.targets
    for member in members:
        levels[member.target] = max(levels.get(member.target, Reached.NO), reach.reached[member.name])
    listening = {member.target for member in members if member.addresses}
    missed = [name for name in found.named(Reached.NO) if name in listening]
    if _knows_addresses(reach):
        _add_other_destinations(case, reach, found)
    found.outside_calls = [f"{flow.caller} sent data to {flow.address}" for flow in reach.outside_calls()]
    needed = _add_gaps(case, latency, reach, missed, found)
    found.not_checked += [f"{name}: it received none of the load" for name in missed if name not in needed]
    found.not_checked += _unproven_members(case, reach, levels, listening)
    levels |= {name: Reached.PERHAPS for name in found.named(Reached.NO) if name not in listening}


def _knows_addresses(reach: Reach) -> bool:
    """A container's published ports may have other numbers for the users than the plan knows."""
    return not any(NOT_LOCAL in member.hidden for member in reach.members.values())


def _add_other_destinations(case: Case, reach: Reach, found: _Coverage) -> None:
    found.elsewhere = reach.elsewhere
    exited = {observation.subject for observation in case.observations if observation.kind == EXIT}
    dead = [member.name for member in reach.members.values() if member.name in exited and not member.addresses]
    if dead and (local := list(filter(reach.is_local, found.elsewhere))):
        found.elsewhere = [address for address in found.elsewhere if address not in local]
        why = "it exited before it was seen to listen"
        found.not_checked.append(f"whether {_addresses(local)} belongs to {name_some(dead)}: {why}")


def _add_gaps(case: Case, latency: LatencyStore, reach: Reach, missed: Sequence[str], found: _Coverage) -> list[str]:
    """Add why the load may have gone elsewhere. Return those of the `missed` targets that a gap names."""
    members, levels = reach.members.values(), found.targets
    hit = sorted({member.target for member in members if member.name in case.hit_members})
    if needed := [name for name in missed if name in hit or not any(levels.values())]:
        found.gaps.append(f"{', '.join(needed)} received none of the load")
        return needed
    if not _knows_addresses(reach):
        return []
    if server := _killed_unnoticed(case, reach):
        found.gaps.append(
            f"no request noticed that {server} was down, and {reach.unobserved}, so the load may have gone elsewhere"
        )
    elif not reach.unobserved and any(member.addresses for member in members):
        strayed = (name for name in hit if reach.got_only_strays(name, latency.outcomes()[OK]))
        found.gaps += [f"{name} received almost none of the load" for name in strayed]
        found.gaps += _writes_elsewhere(latency, reach.leads_to_member)
        if latency.evidence.acknowledged_by and (needed := _unconnected(case.info.targets, levels, missed)):
            doubt = "and no loaded target refers to it, so the checked writes may have gone to another server"
            found.gaps.append(f"{', '.join(needed)} received none of the load, {doubt}")
    return needed


def _unproven_members(
    case: Case, reach: Reach, levels: Mapping[str, Reached], listening: Collection[str]
) -> Iterator[str]:
    """Yield what is not known about the members whose load matters. A target that had none is reported as a whole."""
    for member in reach.members.values():
        level, is_loaded = reach.reached[member.name], levels[member.target] == Reached.YES
        matters = member.name in case.hit_members or (member.addresses and Reached.YES not in levels.values())
        is_worker = listening and member.target not in listening and not is_loaded
        is_missed = member.target in listening and levels[member.target] == Reached.NO
        if not matters or is_worker or level == Reached.YES or is_missed:
            continue
        if is_loaded and level == Reached.NO:
            yield f"{member.name} under load: only other instances of {member.target} had any"
        else:
            reasons = [reach.unobserved, *map(_WHY_HIDDEN.get, member.hidden), "" if listening else "it has no port"]
            why = next(filter(None, reasons), "its traffic could not be told from idle traffic")
            yield f"whether {member.name if is_loaded else member.target} received any of the load: {why}"


def _killed_unnoticed(case: Case, reach: Reach) -> str:
    """Return the plan's only server if nothing shows that it had the load: no socket, connection or harmed request."""
    servers = [member for member in reach.members.values() if member.addresses]
    if not (case.traffic and case.traffic.unobserved) or len(servers) != 1 or reach.entry_members():
        return ""
    server = servers[0]
    has_replicas = sum(member.target == server.target for member in reach.members.values()) > 1
    hits = [impact for impact in case.impacts if server.name in impact.fault.members]
    is_killed = any(hit.fault.ends_nodes and not hit.fault.traits.acts_in_turn for hit in hits)
    is_noticed = any(hit.outage_s != 0 or any(hit.harmed_until_s.values()) for hit in hits)
    return server.target if is_killed and not (is_noticed or has_replicas) else ""


def _unconnected(described: Sequence[TargetInfo], levels: Mapping[str, Reached], missed: Sequence[str]) -> list[str]:
    """The missed targets that no references join to a loaded one, as when a proxy names another server."""
    connected = {name for name, level in levels.items() if level != Reached.NO}
    connected |= {target.name for target in described if target.in_load_env}
    for _ in described:
        for target in described:
            if connected & (group := {target.name, *target.depends_on}):
                connected |= group
    return [name for name in missed if name not in connected]


class _Workloads(NamedTuple):
    """What is known about the way of the load to the plan's workloads."""

    #: The users' destinations.
    used: list[str]
    #: The workloads that one of those leads to, and that a fault hit.
    entered: list[str]
    hit: set[str]
    #: See `shared_targets`.
    shared: dict[str, str]
    #: The plan's targets that are no workloads.
    others: list[TargetInfo]

    @classmethod
    def of(cls, case: Case, pods: Sequence[TargetInfo]) -> Self:
        used = [address for address, _ in case.destinations.most_common()]
        return cls(
            used,
            entered=[target.name for target in pods if any(_leads_to([target], address) for address in used)],
            hit={target.name for target in pods if any(member.name in case.hit_members for member in target.members)},
            shared=shared_targets(case),
            others=[target for target in case.info.targets if target.members and target.entrances is None],
        )

    def lack_load(self, names: Sequence[str], owners: Sequence[str]) -> bool:
        """Whether the workloads of one namespace needed load, and had none. An entrance of one serves all."""
        called = {name for target in self.others for name in target.depends_on}
        is_missed = self.used and set(self.entered).isdisjoint(names) and called.isdisjoint([*names, *owners])
        return bool(is_missed and (self.hit.intersection(names) or not (self.others or self.entered)))

    def doubt_about(self, name: str) -> str:
        """Return why it is not known whether a workload had load; "" if it is, or if that does not matter."""
        if name in self.shared:
            return self.shared[name] or "the users' address also leads to other workloads"
        if not self.used:
            return "the users' connections could not be observed"
        return "calls between services are not observed" if name in self.hit and name not in self.entered else ""


def _examine_pods(case: Case, latency: LatencyStore, pods: Sequence[TargetInfo], found: _Coverage) -> None:
    workloads = _Workloads.of(case, pods)
    found.targets |= {name: Reached.PERHAPS if name in workloads.shared else Reached.YES for name in workloads.entered}
    for owners in dict.fromkeys(tuple(target.depends_on) for target in pods):
        names = [target.name for target in pods if tuple(target.depends_on) == owners]
        if workloads.lack_load(names, owners):
            found.gaps.append(f"{', '.join(names)} received none of the load")
        else:
            doubts = ((name, workloads.doubt_about(name)) for name in names)
            found.not_checked += [f"whether {name} received any of the load: {why}" for name, why in doubts if why]
    if not workloads.others:
        found.elsewhere = [address for address in workloads.used if not _leads_to(pods, address)]
        found.gaps += _writes_elsewhere(latency, lambda server, *_: _leads_to(pods, server))


def shared_targets(case: Case) -> dict[str, str]:
    """Return the workloads whose used entrances all lead elsewhere too, with a clause if a Service has other pods."""
    found, targets = {}, case.info.targets
    for target in targets:
        others = [other for other in targets if other is not target]
        used = [address for address, _ in case.destinations.most_common() if _leads_to([target], address)]
        if used and all(address in target.shared_entrances or _leads_to(others, address) for address in used):
            found[target.name] = next(filter(None, map(target.shared_entrances.get, used)), "")
    return found


def _leads_to(targets: Sequence[TargetInfo], address: str) -> bool:
    return any(target.is_entered_at(address) for target in targets)


def _writes_elsewhere(latency: LatencyStore, leads_to_plan: Callable[[str, int, bool], bool]) -> Iterator[str]:
    """`leads_to_plan` gets a server, how many of a ledger's writes it acknowledged, and whether after a redirect."""
    for key, count in latency.evidence.acknowledged_by.most_common():
        servers, is_redirected = [word for word in key.split() if word != REDIRECTED], REDIRECTED in key.split()
        if key != OTHERS and servers and not any(leads_to_plan(server, count, is_redirected) for server in servers):
            how = " after a redirect" if is_redirected else ""
            yield f"{plural(count, 'checked write')} went to {_addresses(servers)}{how}, and to no target"


def _addresses(addresses: Sequence[str]) -> str:
    """A client of `localhost` tries ::1 too, which is left out beside 127.0.0.1."""
    twins = {address.replace("127.0.0.1:", "[::1]:") for address in addresses if address.startswith("127.0.0.1:")}
    return name_some([address.removeprefix(UNIX) for address in addresses if address not in twins])
