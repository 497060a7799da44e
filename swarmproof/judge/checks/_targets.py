"""The targets check: the load reached the plan's targets, so that the other checks are about them."""

from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import replace
from typing import Any, Final

from swarmproof.judge import _idle_pods
from swarmproof.judge._command_traffic import CommandPeriods
from swarmproof.judge._reach import Period, Reach, Reached
from swarmproof.judge.case import Case
from swarmproof.judge.checks import _entrances
from swarmproof.judge.verdict import NOT_APPLICABLE, UNKNOWN, VALID, Check, Examined, plural
from swarmproof.records._run_info import TargetInfo
from swarmproof.records._traffic import (
    BY_OTHER_PROCESS,
    BY_UDP,
    BY_UNIX_SOCKET,
    NOT_LOCAL,
    UNIX,
    Traffic,
    host_and_port,
)
from swarmproof.records.evidence import OTHERS, REDIRECTED, Evidence
from swarmproof.redaction import redact

NAME: Final = "targets"
#: Addresses in one sentence; the evidence has all.
SHOWN: Final = 3
_UNOBSERVED: Final = (NOT_APPLICABLE, "the way of the load could not be observed")

_WHY_HIDDEN: Final = {
    NOT_LOCAL: "it is not a process on this machine",
    BY_OTHER_PROCESS: "its port belongs to a process that cannot be inspected",
    BY_UNIX_SOCKET: "requests through its Unix socket cannot be counted",
    BY_UDP: "UDP datagrams cannot be traced",
}


def check(case: Case) -> Check | None:
    found, period = _check_targets(case), _period(case)
    if period is None or all(one.uneven_load is None for one in case.info.targets):
        return found
    if not (doubts := list(dict.fromkeys(_idle_pods.doubts(case.info.targets, case.impacts, case.info.load.users)))):
        return found
    found = found or Check(NAME, *_UNOBSERVED, {}, examined=Examined(period.requests, "requests"))
    found = replace(found, not_checked=(*found.not_checked, *(one.sentence for one in doubts if not one.is_gap)))
    gaps = [*([found.reason] if found.verdict == UNKNOWN else []), *(one.sentence for one in doubts if one.is_gap)]
    return replace(found, verdict=UNKNOWN, reason="; ".join(gaps)) if gaps else found


def _check_targets(case: Case) -> Check | None:
    local, period = _check_traffic(case), _period(case)
    if period is None or case.latency is None or (found := _entrances.examine(case, case.latency.evidence)) is None:
        return local
    if local is None:
        verdict, reason = (VALID, f"the load reached {_listed(found.reached)}") if found.reached else _UNOBSERVED
        evidence = {"reached": found.reached, "other_destinations": found.elsewhere}
        local = Check(NAME, verdict, reason, evidence, examined=Examined(period.requests, "requests"))
        local = replace(local, not_checked=tuple(found.not_checked))
    gaps = [*([local.reason] if local.verdict == UNKNOWN else []), *found.gaps]
    return replace(local, verdict=UNKNOWN, reason="; ".join(gaps)) if gaps else local


def _check_traffic(case: Case) -> Check | None:
    """From the socket tables of this machine."""
    traffic, period = case._traffic, _period(case)
    if traffic is None or period is None or case.latency is None:
        return None
    commands = CommandPeriods(case.faults, traffic.to_ns)
    traffic = commands.removed_from(traffic)
    if commands.cover(period.start_ns, period.end_ns):
        traffic = replace(traffic, unobserved=traffic.unobserved or "the plan's commands ran throughout the load")
    recorded = case.latency.evidence
    target_of = {member.name: member.target for member in traffic.members}
    hit = {name for fault in case.faults if fault.took_effect for name in fault.chosen.split(", ")} & target_of.keys()
    hit_targets = {target_of[name] for name in hit}
    probed = hit_targets & {one.name for one in case.info.targets if one.cluster}
    destinations = {one: count for one, count in recorded.destinations.items() if one != OTHERS}
    reach = Reach(traffic, destinations, period, probed)
    targets = {member.target: Reached.NO for member in traffic.members}
    for name, level in reach.reached.items():
        targets[reach.members[name].target] = max(targets[reach.members[name].target], level)
    loaded = [name for name, level in targets.items() if level == Reached.YES]
    listening = {member.target for member in traffic.members if member.addresses}
    missed = [name for name, level in targets.items() if level == Reached.NO and name in listening]
    is_all_missed = max(targets.values(), default=Reached.NO) == Reached.NO
    accused = [name for name in missed if is_all_missed or name in hit_targets]
    # A container's published ports may have other numbers for the users than the plan knows.
    knows_addresses = not any(NOT_LOCAL in member.hidden for member in traffic.members)
    elsewhere = reach.elsewhere if knows_addresses else []

    gaps = []
    if accused:
        faults = "" if is_all_missed else f", so {'its' if len(accused) == 1 else 'their'} faults prove nothing"
        gaps.append(f"{_listed(accused)} received none of the load{faults}{_instead(reach, elsewhere)}")
    elif knows_addresses and not traffic.unobserved and listening:
        successes = case.latency.outcomes()[0]
        for name in sorted(hit_targets):
            members = [one for one in reach.direct if reach.direct[one] and target_of[one] == name]
            if members and all(reach.got_only_strays(one, successes // len(members)) for one in members):
                gaps.append(f"{name} received almost none of the load{_instead(reach, elsewhere)}")
        gaps += _writes_elsewhere(reach, recorded)
        if not gaps and recorded.acknowledged_by and (apart := _unconnected(case.info.targets, targets, missed)):
            gaps.append(
                f"{_listed(apart)} received none of the load, and no loaded target refers to it, so the checked writes "
                f"may have gone to another server{_instead(reach, elsewhere)}"
            )

    not_checked = [f"{name}: it received none of the load" for name in missed if name not in accused]
    for name, level in targets.items():
        if level == Reached.PERHAPS and name in listening and (name in hit_targets or not loaded):
            not_checked.append(f"whether {name} received any of the load: {_why_unknown(traffic, name)}")
    if not listening and hit:
        not_checked.append(f"whether {_listed(sorted(hit_targets))} received any of the load: no target has a port")
    idle = [name for name in sorted(hit) if reach.reached[name] == Reached.NO and reach.members[name].target in loaded]
    not_checked += [f"{name} under load: only other instances of {reach.members[name].target} had any" for name in idle]
    if elsewhere and not gaps:
        not_checked.append(f"what the users sent to {_listed(elsewhere, SHOWN)}, outside the plan")

    evidence: dict[str, Any] = {
        "reached": loaded,
        "unreached": missed,
        "undecided": [name for name in targets if name not in (*loaded, *missed)],
        "other_destinations": [redact(address) for address in elsewhere],
    }
    if gaps:
        verdict, reason = UNKNOWN, "; ".join(gaps)
    elif loaded:
        verdict, reason = VALID, f"the load reached {_listed(loaded)}"
    else:
        verdict, reason = _UNOBSERVED
    examined = Examined(period.requests, "requests")
    return Check(
        NAME, verdict, redact(reason), evidence, examined=examined, not_checked=tuple(map(redact, not_checked))
    )


def _period(case: Case) -> Period | None:
    """None for a load that did not end or made no request, which other checks report."""
    start_ns, end_ns = case.info.load.start_ns, case.info.load.end_ns
    requests = sum(case.latency.outcomes()[:3]) if case.latency else 0
    if start_ns is None or end_ns is None or not (requests or case.operations):
        return None
    first_fault_ns = min([end_ns, *(fault.requested_ns for fault in case.faults)])
    return Period(start_ns, end_ns, first_fault_ns, requests or case.operations)


def _unconnected(described: Sequence[TargetInfo], targets: Mapping[str, Reached], missed: Sequence[str]) -> list[str]:
    """The missed targets that no references join to a loaded one, as when a proxy names another server."""
    connected = {name for name, level in targets.items() if level != Reached.NO}
    connected |= {one.name for one in described if one.in_load_env}
    for _ in described:
        for one in described:
            if connected & (group := {one.name, *one.depends_on}):
                connected |= group
    return [name for name in missed if name not in connected]


def _instead(reach: Reach, elsewhere: Sequence[str]) -> str:
    """Where the load went, as far as that is known."""
    parts = [f"the users connected to {_listed(elsewhere, SHOWN)}"] if elsewhere else []
    parts += [f"{name} sent data to {address}" for name, address in reach.outside_calls()[:SHOWN]]
    return f": {' and '.join(parts)}, outside the plan" if parts else ""


def _writes_elsewhere(reach: Reach, recorded: Evidence) -> Iterator[str]:
    """Ledger writes that only servers outside the plan acknowledged."""
    for key, count in recorded.acknowledged_by.most_common():
        servers = [word for word in key.split() if word != REDIRECTED]
        if key == OTHERS or any(map(reach.member_at, servers)):
            continue
        # A gateway to which a target redirects would pass the request back to where the users began.
        candidates = list(reach.direct) if REDIRECTED in key.split() else list(reach.members)
        if not any(reach.may_be_forwarded(server, count, candidates) for server in servers):
            how = ", after a redirect" if REDIRECTED in key.split() else ""
            yield f"{_listed(servers)}, outside the plan, acknowledged {plural(count, 'checked write')}{how}"


def _why_unknown(traffic: Traffic, target: str) -> str:
    hidden = {way for member in traffic.members if member.target == target for way in member.hidden}
    reasons = [traffic.unobserved, *(why for way, why in _WHY_HIDDEN.items() if way in hidden)]
    return next(filter(None, reasons), "its traffic could not be told from idle traffic")


def _listed(names: Iterable[str], at_most: int | None = None) -> str:
    """A client of `localhost` tries ::1 too, which is left out beside 127.0.0.1."""
    names = list(names)
    names = [one for one in names if not one.startswith("[::1]") or f"127.0.0.1:{host_and_port(one)[1]}" not in names]
    shown = [one.removeprefix(UNIX) for one in names[:at_most]]
    shown += [f"{len(names) - len(shown)} more"] if len(names) > len(shown) else []
    return " and ".join([", ".join(shown[:-1]), shown[-1]]) if len(shown) > 1 else "".join(shown)
