"""The part of the check `targets` for targets elsewhere, such as pods: the users connected to an address of theirs."""

from collections.abc import Sequence
from typing import NamedTuple

from swarmproof.judge.case import Case
from swarmproof.judge.checks.availability.load_path import hit_members, writes_elsewhere
from swarmproof.records.measurements.evidence import OTHERS, Evidence
from swarmproof.records.run.run_info import TargetInfo


class Findings(NamedTuple):
    reached: list[str]
    #: Those with which the users' addresses are shared, so that they may have had all of the load or none.
    undecided: list[str]
    gaps: list[str]
    not_checked: list[str]
    elsewhere: list[str]


def examine(case: Case, recorded: Evidence) -> Findings | None:
    """None if no target has entrances. The workloads of a namespace call each other, so one entrance serves all."""
    every = case.info.targets
    if not (targets := [one for one in every if one.entrances is not None]):
        return None
    used = _destinations(recorded)
    chosen = hit_members(case)
    hit = [one.name for one in targets if any(member.name in chosen for member in one.members)]
    entered = [one.name for one in targets if any(_leads_to([one], address) for address in used)]
    shared = _shared(targets, used)
    reached = [name for name in entered if name not in shared]
    groups: dict[tuple[str, ...], list[TargetInfo]] = {}
    for one in targets:
        groups.setdefault(tuple(one.depends_on), []).append(one)
    others = [one for one in every if one.members and one.entrances is None]
    elsewhere = [] if others else [address for address in used if not _leads_to(targets, address)]
    instead = f": the users connected to {', '.join(elsewhere[:3])}, outside the plan" if elsewhere else ""
    found = Findings(reached, list(shared), [], [], elsewhere)
    for owners, group in groups.items():
        names = [one.name for one in group]
        is_called = any(name in (*names, *owners) for one in others for name in one.depends_on)
        matters = not set(names).isdisjoint(hit) or not (others or entered)
        if used and matters and not is_called and set(names).isdisjoint(entered):
            found.gaps.append(f"{', '.join(names)} received none of the load{instead}")
            continue
        why = "calls between services are not observed" if used else "the users' connections could not be observed"
        unknown = [name for name in names if name not in reached and (name in hit or name in shared or not used)]
        for name in unknown:
            because = shared.get(name, why) or "the users' address also leads to other workloads"
            found.not_checked.append(f"whether {name} received any of the load: {because}")
    if not (others or found.gaps):
        found.gaps.extend(writes_elsewhere(recorded, lambda server, *_: _leads_to(targets, server), ", ".join))
    if elsewhere and not found.gaps:
        found.not_checked.append(f"what the users sent to {', '.join(elsewhere[:3])}, outside the plan")
    return found


def balanced_with_others(case: Case) -> dict[str, str]:
    """The targets that the users addressed only through a Service with other pods, each with a clause about that."""
    shared = _shared(case.info.targets, _destinations(case.latency.evidence)) if case.latency else {}
    return {name: why for name, why in shared.items() if why}


def _destinations(recorded: Evidence) -> list[str]:
    return [address for address, _ in recorded.destinations.most_common() if address != OTHERS]


def _shared(targets: Sequence[TargetInfo], used: Sequence[str]) -> dict[str, str]:
    """The targets whose used entrances all lead elsewhere too, with the reason from `shared_entrances`."""
    found = {}
    for target in targets:
        others = [one for one in targets if one is not target]
        addresses = [one for one in used if _leads_to([target], one)]
        if addresses and all(one in target.shared_entrances or _leads_to(others, one) for one in addresses):
            found[target.name] = next(filter(None, map(target.shared_entrances.get, addresses)), "")
    return found


def _leads_to(targets: Sequence[TargetInfo], address: str) -> bool:
    spellings = {address, f"{address.rpartition(':')[0]}:*"}
    return any(not spellings.isdisjoint(one.entrances or ()) for one in targets)
