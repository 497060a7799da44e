"""The targets check: the load reached the plan's targets, so that the other checks are about them."""

from collections.abc import Iterable, Mapping, Sequence
from dataclasses import replace
from typing import Any, Final

from swarmproof.core.redaction import redact
from swarmproof.judge.case import Case
from swarmproof.judge.checks.availability import entrances
from swarmproof.judge.checks.availability.load_path import hit_members, period_of, reach_of, writes_elsewhere
from swarmproof.judge.traffic import idle_pods
from swarmproof.judge.traffic.reach import Reach, Reached
from swarmproof.judge.verdict import NOT_APPLICABLE, UNKNOWN, VALID, Check, Examined
from swarmproof.records.run.run_info import TargetInfo
from swarmproof.records.run.traffic import (
    BY_OTHER_PROCESS,
    BY_UDP,
    BY_UNIX_SOCKET,
    NOT_LOCAL,
    UNIX,
    Traffic,
    host_and_port,
)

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
    found, period = _check_targets(case), period_of(case)
    if period is None or all(one.uneven_load is None for one in case.info.targets):
        return found
    info, shared = case.info, entrances.balanced_with_others(case)
    if not (doubts := list(dict.fromkeys(idle_pods.doubts(info.targets, case.impacts, info.load.users, shared)))):
        return found
    found = found or Check(NAME, *_UNOBSERVED, {}, examined=Examined(period.requests, "requests"))
    found = replace(found, not_checked=(*found.not_checked, *(one.sentence for one in doubts if not one.is_gap)))
    gaps = [*([found.reason] if found.verdict == UNKNOWN else []), *(one.sentence for one in doubts if one.is_gap)]
    return replace(found, verdict=UNKNOWN, reason="; ".join(gaps)) if gaps else found


def _check_targets(case: Case) -> Check | None:
    local, period = _check_traffic(case), period_of(case)
    if period is None or case.latency is None or (found := entrances.examine(case, case.latency.evidence)) is None:
        return local
    if local is None:
        verdict, reason = (VALID, f"the load reached {_listed(found.reached)}") if found.reached else _UNOBSERVED
        if found.undecided and not found.reached:
            verdict, reason = VALID, f"the load went to a shared address of {_listed(found.undecided)}"
        evidence = {"reached": found.reached, "undecided": found.undecided, "other_destinations": found.elsewhere}
        local = Check(NAME, verdict, reason, evidence, examined=Examined(period.requests, "requests"))
    local = replace(local, not_checked=tuple(dict.fromkeys([*local.not_checked, *found.not_checked])))
    gaps = [*([local.reason] if local.verdict == UNKNOWN else []), *found.gaps]
    return replace(local, verdict=UNKNOWN, reason="; ".join(gaps)) if gaps else local


def _check_traffic(case: Case) -> Check | None:
    """From the socket tables of this machine."""
    reach = reach_of(case)
    if reach is None or case.latency is None:
        return None
    traffic, period, recorded = reach.traffic, reach.period, case.latency.evidence
    target_of = {member.name: member.target for member in traffic.members}
    hit = hit_members(case) & target_of.keys()
    hit_targets = {target_of[name] for name in hit}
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
        gaps += writes_elsewhere(recorded, reach.leads_to_member, _listed)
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
    for name in sorted(hit):
        if reach.reached[name] == Reached.PERHAPS and target_of[name] in loaded:
            not_checked.append(f"whether {name} received any of the load: {_why_unknown(traffic, target_of[name])}")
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
