"""Chooses the addresses that Locust gets. Most scenarios take one, as `--host`.

Those in MULTI_TARGET ignore `--host` and need an option per target; its default could reach a server outside the plan.
"""

from collections.abc import Mapping, Sequence
from pathlib import Path

from swarmproof.plan.outside import addresses_in
from swarmproof.redaction import redact, remember
from swarmproof.runtime.errors import TargetError
from swarmproof.stores.systems import SYSTEMS
from swarmproof.targets.base import Target
from swarmproof.targets.cluster import ClusterTarget
from swarmproof.targets.references import expand


def _kinds_by_scenario() -> tuple[dict[str, tuple[str, ...]], dict[str, dict[str, tuple[str, ...]]]]:
    single: dict[str, tuple[str, ...]] = {}
    several: dict[str, dict[str, tuple[str, ...]]] = {}
    for kind, system in sorted(SYSTEMS.usable().items(), key=lambda item: item[1].rank):
        for scenario, _, option in (entry.partition(":") for entry in system.scenarios):
            table, key = (several.setdefault(scenario, {}), option) if option else (single, scenario)
            table[key] = (*table.get(key, ()), kind)
    return single, several


# Scenario -> the kinds of target that its --host means; and scenario -> the same for each of its host options.
HOST_OF_SCENARIO, MULTI_TARGET = _kinds_by_scenario()


def hosts_for(
    scenario: str, targets: Sequence[Target], given: str | None, options: Mapping[str, object] | None = None
) -> dict[str, str]:
    """Option name -> address for Locust. `given` is the plan's `host`, `options` are its own options of the scenario.

    Errors: TargetError when the scenario has no target, or `host` says nothing to it.
    """
    targets = _with_address(targets)
    if scenario in MULTI_TARGET:
        return _hosts_of_each(scenario, targets, given, options or {})
    if given is not None:
        return {"host": given}
    wanted = HOST_OF_SCENARIO.get(scenario, ())
    chosen = _first((*wanted, "command"), targets) or (targets[0] if targets and not wanted else None)
    if chosen is None:
        need = f" of kind {' or '.join(wanted)}" if wanted else ""
        raise TargetError(f"the scenario {scenario} has no target; add a [[target]]{need}, or host in [load]")
    return {"host": _default_host(chosen), **(chosen.client_options if scenario == "store_kv" else {})}


def hosts_for_own(
    locustfile: Path, targets: Sequence[Target], given: str | None, options: Mapping[str, object]
) -> dict[str, str]:
    """As `hosts_for`, of a user's own locustfile: whatever it is called, it talks to the host or the first target.

    Its name only says which target comes first. A copy of a scenario with several targets still has its options.
    {} where the plan names nothing: its classes may have hosts. The host is empty if theirs must be routed ones.
    """
    table = MULTI_TARGET.get(locustfile.stem)
    if table is not None:
        text = locustfile.read_text("utf-8", "replace")
        if all(option.replace("-", "_") in text for option in table):
            return hosts_for(locustfile.stem, targets, given, options)
    if given is not None:
        return {"host": given}
    every, targets = targets, _with_address(targets)
    if not targets:
        return {}
    wanted = (*HOST_OF_SCENARIO.get(locustfile.stem, ()), "command")
    try:
        return {"host": _default_host(_first(wanted, targets) or targets[0])}
    except TargetError:
        if any(target._routed_addresses() for target in every):
            return {"host": ""}
        raise


def _refuse_unrouted_host(host: str | None, env: Mapping[str, str], targets: Sequence[Target]) -> None:
    """Containers are reached only by references and published ports. `host`: as written. Errors: TargetError."""
    if not host or not targets or any(target.kind != "compose" for target in targets):
        return
    routed = {address.rpartition(":")[2] for target in targets for address in target._routed_addresses()}
    ports = {str(address.port) for address in addresses_in(host) if address.port}
    if ports and not ports & routed and not any("{" in text for text in (host, *env.values())):
        raise TargetError(
            f"the host {redact(host)} does not lead to the run, since its services publish no such port; use a service "
            'and its inner port, such as host = "http://{web:8080}"'
        )


def environment_for(env: Mapping[str, str], targets: Sequence[Target]) -> dict[str, str]:
    """`[load] env` with its references replaced. Errors: TargetError."""
    by_name = {target.name: target for target in targets}
    variables = {name: expand(text, by_name) for name, text in env.items()}
    remember(variables)
    return variables


def _default_host(target: Target) -> str:
    """Most clients take one address, and loading only the first instance would hide the faults of the others."""
    if target.kind == "command" and len(target.members) > 1 and not isinstance(target, ClusterTarget):
        raise TargetError(
            f"{target.name} has {len(target.members)} instances, so [load] needs a host: that of a proxy in front of "
            f'them, or host = "{{{target.members[0].name}.url}}"'
        )
    return target.default_host()


def _hosts_of_each(
    scenario: str, targets: Sequence[Target], given: str | None, options: Mapping[str, object]
) -> dict[str, str]:
    """The addresses of a scenario with several targets; options that the plan has already are left to it."""
    table = MULTI_TARGET[scenario]
    if given is not None:
        example = f'{next(iter(table))} = "{given}"'
        raise TargetError(
            f"the scenario {scenario} has several targets and takes no host in [load]; name each in its options "
            f"({', '.join(table)}), such as options = {{ {example} }}"
        )
    told = {name.replace("_", "-") for name in options}
    chosen = {option: _first(kinds, targets) for option, kinds in table.items() if option not in told}
    missing = [table[option] for option, target in chosen.items() if target is None]
    if missing:
        names = ", ".join(" or ".join(kinds) for kinds in missing)
        raise TargetError(f"the scenario {scenario} needs a [[target]] of each kind; missing: {names}")
    return {option: target.address for option, target in chosen.items() if target is not None}


def _with_address(targets: Sequence[Target]) -> list[Target]:
    """A command without a port, such as a setup step, is not a host."""
    return [target for target in targets if target.address]


def _first(kinds: Sequence[str], targets: Sequence[Target]) -> Target | None:
    """The target of the first of these kinds that there is."""
    return next((target for kind in kinds for target in targets if target.kind == kind), None)
