"""Applies the recipes to a plan: which fault can be injected into which service, and why the others are left out."""

import functools
import re
from collections.abc import Iterator, Mapping, Sequence, Set
from dataclasses import dataclass, replace
from itertools import takewhile
from string import Formatter
from typing import Final

from swarmproof.faults.catalogue import CATALOGUE
from swarmproof.faults.recipes import Hold, Recipe
from swarmproof.faults.schedule import FaultMistake, FaultSpec, parse_fault
from swarmproof.faults.variants import implementation, variants_of
from swarmproof.records.run.fault_traits import SPIKE
from swarmproof.supervisor.plan.errors import PlanError
from swarmproof.supervisor.plan.fault_table import FaultTable
from swarmproof.supervisor.plan.networks import choose_network, why_isolation_may_break
from swarmproof.supervisor.plan.schema import Plan
from swarmproof.supervisor.search.explore.fixed_rate import SPIKE_FACTOR
from swarmproof.supervisor.search.explore.recipes import ranked_recipes
from swarmproof.targets.fuse import disk
from swarmproof.targets.stores.systems import DATA, HTTP, LEADER, kinds_with
from swarmproof.targets.tables import TargetTable

AT_FIXED_RATE: Final = ", at a fixed rate"
_why_no_disks = functools.cache(disk.why_unavailable)


@dataclass(frozen=True)
class FaultCandidate:
    """One fault on one service, without its times. `label` leaves out the service's name where it can."""

    service: str
    label: str
    spec: FaultSpec
    hold: Hold
    #: How many processes the service has.
    size: int = 1
    #: Why it is not tried.
    excluded: str = ""
    #: Whether it runs at a fixed rate, to start an overload that might outlast it.
    is_trigger: bool = False

    @property
    def replaces_leader(self) -> bool:
        """Whether a cluster with automatic failover must elect another leader if the fault lasts long enough."""
        return self.label in ("kill leader", "pause leader", "partition leader")


def candidates_of(plan: Plan, parents: Set[str], *, all_faults: bool) -> list[FaultCandidate]:
    """By recipe, then by service with clusters first. `parents`: the processes that were seen to have children."""
    plan = plan.model_copy(update={"fault": []})
    tables = sorted(services_of(plan), key=lambda table: not table.cluster_size)
    words = [_words(plan, table, parents) for table in tables]
    found = []
    for kind, recipe, system in _recipes_for(tables):
        for table, values in zip(tables, words, strict=True):
            if system != (table.kind if implementation(kind, [table]) is not CATALOGUE[kind] else ""):
                continue
            for text in _filled(f"{kind} {recipe.arguments}", values):
                if (candidate := _candidate(plan, table, text, recipe)) is not None:
                    is_optional = recipe.optional and not (all_faults or candidate.excluded)
                    why = f"{recipe.optional}; --all-faults includes it" if is_optional else candidate.excluded
                    found.append(replace(candidate, excluded=why))
    return found


def with_triggers(
    candidates: Sequence[FaultCandidate], *, has_rate: bool = False, excluded: str = ""
) -> list[FaultCandidate]:
    """Add a pause of each service and a spike, both at a fixed rate, after the first kills and pauses of leaders.

    If the plan `has_rate`, its ordinary pauses are those triggers.
    """
    pauses: dict[str, FaultCandidate] = {}
    for candidate in candidates:
        if candidate.spec.kind == "pause" and not candidate.excluded:
            pauses.setdefault(candidate.service, candidate)
    spec = parse_fault(f"{SPIKE} factor={SPIKE_FACTOR} @0s for 1s")
    added = [FaultCandidate(spec.target, spec.what, spec, Hold.FAILOVER)]
    if has_rate:
        candidates = [replace(candidate, is_trigger=candidate in pauses.values()) for candidate in candidates]
    else:
        added = [replace(trigger, label=trigger.label + AT_FIXED_RATE) for trigger in (*pauses.values(), *added)]
    first = list(takewhile(lambda one: one.spec.kind == "kill" or one.label == "pause leader", candidates))
    added = [replace(trigger, is_trigger=True, excluded=excluded) for trigger in added]
    return [*first, *added, *candidates[len(first) :]]


def _recipes_for(tables: Sequence[TargetTable]) -> list[tuple[str, Recipe, str]]:
    """By rank: the kind of fault, a recipe, and the kind of target if it is from that system's own implementation."""
    found = [(kind, recipe, "") for kind, recipe in ranked_recipes()]
    for system in dict.fromkeys(table.kind for table in tables):
        own = {kind: one.fault for kind, one in (variants_of(system) or {}).items() if one.fault}
        found += [(kind, recipe, system) for kind, fault in own.items() for recipe in fault.recipes or ()]
    return sorted(found, key=lambda entry: entry[1].rank)


def services_of(plan: Plan) -> list[TargetTable]:
    return [table for table in plan.target if table.names_among(plan.target)]


def why_impossible(plan: Plan, specs: Sequence[FaultSpec]) -> str:
    """Why these faults, each of which fits its target, cannot be injected in one run on this machine; or ""."""
    changed = plan.model_copy(update={"fault": list(map(FaultTable.from_spec, specs))})
    try:
        network = choose_network(changed)
    except PlanError as error:
        return str(error).removeprefix(specs[0].what).lstrip(": ")
    if network.isolated and plan.network != "namespaces" and (why := why_isolation_may_break(plan, network.isolated)):
        return f"needs network namespaces, but {why}"
    for table, written in zip(network.tables, plan.target, strict=True):
        if table.disk_names and not written.disk_names and (why := _why_no_disks()):
            return why
    return ""


def _words(plan: Plan, table: TargetTable, parents: Set[str]) -> dict[str, list[str]]:
    """The values of each placeholder."""
    name, nodes = table.name or table.kind, table.names_among(plan.target)
    size = table.cluster_size or 0
    roles = {"majority": size >= 3, "bridge": size >= 3, "halves": size >= 4}
    roles |= dict.fromkeys(("leader", "follower"), size >= 2 and LEADER in table.capabilities)
    of = f" of {name}" if sum(bool(one.cluster_size) for one in plan.target) > 1 else ""
    words = {role: [f"{role}{of}"] for role, exists in roles.items() if exists}
    routes = plan.services.routes
    callers = {
        other.name or other.kind: other
        for other in services_of(plan)
        if routes.get(other.names_among(plan.target)[0], set()) & {name, *table.instance_fields}
        or name in other.callees
    }
    return words | {
        "name": [name],
        "main": words.get("leader", nodes[:1] if len(nodes) > 1 else [name]),
        "several": [f"all of {name}"] if len(nodes) > 1 else [],
        "caller": list(callers),
        "http_caller": [caller for caller, other in callers.items() if _speaks_http(other, table)],
        "parent": nodes[:1] if nodes[0] in parents and not size else [],
        "companion": table.companions[:1],
    }


def _speaks_http(caller: TargetTable, service: TargetTable) -> bool:
    """Whether the service is known to, or the caller is given its address as `http://127.0.0.1:{NAME.port}`."""
    names = "|".join(map(re.escape, (service.name or service.kind, *service.instance_fields)))
    url = re.compile(rf"\bhttp://[^\s/]*\{{(?:{names})\.(?:port|nodes)\}}")
    texts = (text for _, text in (*caller.templates(), *caller.file_templates()))
    return HTTP in service.capabilities or any(map(url.search, texts))


def _filled(template: str, words: Mapping[str, Sequence[str]]) -> Iterator[str]:
    keys = [key for _, key, _, _ in Formatter().parse(template) if key]
    if all(words.get(key) for key in keys):
        first = {key: words[key][0] for key in keys}
        yield from (template.format_map(first | {keys[-1]: last}) for last in words[keys[-1]])


def _candidate(plan: Plan, table: TargetTable, text: str, recipe: Recipe) -> FaultCandidate | None:
    """None if the service has no such thing as the fault acts on."""
    name = table.name or table.kind
    try:
        spec = parse_fault(f"{text} @0s")
        lacks_folder = set(CATALOGUE[spec.kind].requires) - set(table.capabilities) == {DATA}
        if not (lacks_folder and table.kind in kinds_with(DATA)):
            plan.services.aims.check(FaultTable.from_spec(spec))
    except FaultMistake:
        return None
    if DATA in CATALOGUE[spec.kind].requires and getattr(table, "data", None) is not None:
        why = "it could damage the existing folder that `data` names"
    elif lacks_folder and table.kind in kinds_with(DATA):
        why = "swarmproof does not control its files; let each instance keep them in {data}"
    else:
        why = why_impossible(plan, [spec])
    label = text.replace(f" of {name}", "") + (", restarted at once" if recipe.hold is Hold.BRIEF else "")
    return FaultCandidate(name, label, spec, recipe.hold, len(table.names_among(plan.target)), why)
