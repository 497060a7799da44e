"""The part of the check `targets` for targets elsewhere, such as pods: the users connected to an address of theirs."""

from collections.abc import Iterator, Sequence
from typing import NamedTuple

from swarmproof.judge.case import Case
from swarmproof.judge.verdict import plural
from swarmproof.records._run_info import TargetInfo
from swarmproof.records.evidence import OTHERS, REDIRECTED, Evidence


class Findings(NamedTuple):
    reached: list[str]
    gaps: list[str]
    not_checked: list[str]
    elsewhere: list[str]


def examine(case: Case, recorded: Evidence) -> Findings | None:
    """None if no target has entrances. The workloads of a namespace call each other, so one entrance serves all."""
    every = case.info.targets
    if not (targets := [one for one in every if one.entrances is not None]):
        return None
    used = [address for address, _ in recorded.destinations.most_common() if address != OTHERS]
    chosen = {name for fault in case.faults if fault.took_effect for name in fault.chosen.split(", ")}
    hit = [one.name for one in targets if any(member.name in chosen for member in one.members)]
    reached = [one.name for one in targets if any(_leads_to([one], address) for address in used)]
    groups: dict[tuple[str, ...], list[TargetInfo]] = {}
    for one in targets:
        groups.setdefault(tuple(one.depends_on), []).append(one)
    others = [one for one in every if one.members and one.entrances is None]
    elsewhere = [] if others else [address for address in used if not _leads_to(targets, address)]
    instead = f": the users connected to {', '.join(elsewhere[:3])}, outside the plan" if elsewhere else ""
    found = Findings(reached, [], [], elsewhere)
    for owners, group in groups.items():
        names = [one.name for one in group]
        is_called = any(name in (*names, *owners) for one in others for name in one.depends_on)
        matters = not set(names).isdisjoint(hit) or not (others or reached)
        if used and matters and not is_called and set(names).isdisjoint(reached):
            found.gaps.append(f"{', '.join(names)} received none of the load{instead}")
            continue
        why = "calls between services are not observed" if used else "the users' connections could not be observed"
        unknown = [name for name in names if name not in reached and (name in hit or not used)]
        found.not_checked.extend(f"whether {name} received any of the load: {why}" for name in unknown)
    found.gaps.extend(() if others or found.gaps else _writes_elsewhere(targets, recorded))
    if elsewhere and not found.gaps:
        found.not_checked.append(f"what the users sent to {', '.join(elsewhere[:3])}, outside the plan")
    return found


def _leads_to(targets: Sequence[TargetInfo], address: str) -> bool:
    spellings = {address, f"{address.rpartition(':')[0]}:*"}
    return any(not spellings.isdisjoint(one.entrances or ()) for one in targets)


def _writes_elsewhere(targets: Sequence[TargetInfo], recorded: Evidence) -> Iterator[str]:
    for key, count in recorded.acknowledged_by.most_common():
        servers = [word for word in key.split() if word != REDIRECTED]
        if key != OTHERS and servers and not any(_leads_to(targets, server) for server in servers):
            how = ", after a redirect" if REDIRECTED in key.split() else ""
            yield f"{', '.join(servers)}, outside the plan, acknowledged {plural(count, 'checked write')}{how}"
