"""Chooses the addresses that Locust gets. Most scenarios take one, as `--host`.

Those in MULTI_TARGET ignore `--host` and need an option per target; its default could reach a server outside the plan.
"""

from collections.abc import Callable, Mapping, Sequence
from pathlib import Path

from swarmproof.core.redaction import redact, remember
from swarmproof.supervisor.launcher.inspection import LocustfileInfo, inspect_locustfile
from swarmproof.supervisor.plan.host_options import (
    HOST_OF_SCENARIO,
    MULTI_TARGET,
    host_option_for,
    preferred_target,
    target_for,
)
from swarmproof.supervisor.plan.outside import addresses_in
from swarmproof.targets.base import Target
from swarmproof.targets.cluster import ClusterTarget
from swarmproof.targets.references import expand
from swarmproof.targets.runtime.errors import TargetError
from swarmproof.targets.stores.systems import RUNS_ELSEWHERE


def hosts_for(
    scenario: str,
    targets: Sequence[Target],
    given: str | None,
    options: Mapping[str, object] | None = None,
    *,
    defines: Callable[[], LocustfileInfo] | None = None,
) -> dict[str, str]:
    """The address options for a built-in scenario, by name. `given` and `options` are those of the plan's [load].

    `defines` returns what the scenario defines, for the classes that the user has added to it.
    Raises TargetError if the scenario has no target, or does not take a `host`.
    """
    targets = _with_address(targets)
    if scenario in MULTI_TARGET:
        hosts = _hosts_of_each(scenario, targets, given, options or {})
        return hosts | (_further_hosts(targets, hosts, options or {}, defines) if defines else {})
    if given is not None:
        return {"host": given}
    wanted = HOST_OF_SCENARIO.get(scenario, ())
    chosen = _first((*wanted, "command"), targets) or (targets[0] if targets and not wanted else None)
    if chosen is None:
        need = f" of kind {' or '.join(wanted)}" if wanted else ""
        raise TargetError(f"the scenario {scenario} has no target; add a [[target]]{need}, or host in [load]")
    return {"host": _default_host(chosen), **(chosen.client_options if scenario == "store_kv" else {})}


def hosts_for_own(
    locustfile: Path,
    targets: Sequence[Target],
    given: str | None,
    options: Mapping[str, object],
    *,
    defines: Callable[[], LocustfileInfo] | None = None,
) -> dict[str, str]:
    """The address options for a user's locustfile: the plan's `host` (`given`), or else the first target's address.

    A file with the name of a built-in scenario prefers that scenario's kind of target, and gets its several host
    options if it defines them all; `defines` returns what it defines. The result is {} if the plan has no address,
    since the user classes may have hosts. The host is empty if those must be published ports of the run.
    """
    if table := MULTI_TARGET.get(locustfile.stem):
        defined = (defines() if defines else inspect_locustfile([locustfile])).options
        if all(f"--{option}" in defined for option in table):
            return hosts_for(locustfile.stem, targets, given, options, defines=defines)
    if given is not None:
        return {"host": given}
    every, targets = targets, _with_address(targets)
    if not targets:
        return {}
    wanted = (*HOST_OF_SCENARIO.get(locustfile.stem, ()), "command")
    try:
        return {"host": _default_host(_first(wanted, targets) or targets[0])}
    except TargetError:
        if any(target.routed_addresses() for target in every):
            return {"host": ""}
        raise


def refuse_unrouted_host(host: str | None, env: Mapping[str, str], targets: Sequence[Target]) -> None:
    """Raise TargetError if the plan's `host`, as written, has no reference and no port that leads to the run."""
    started = [target for target in targets if RUNS_ELSEWHERE not in target.capabilities]
    if not host or not started or not all(target.is_only_routed for target in started):
        return
    routed = {address.rpartition(":")[2] for target in targets for address in target.routed_addresses()}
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
    """The addresses for a scenario with several targets, except for the options that the plan sets itself."""
    table = MULTI_TARGET[scenario]
    if given is not None:
        example = f'{next(iter(table))} = "{given}"'
        raise TargetError(
            f"the scenario {scenario} has several targets and takes no host in [load]; name each in its options "
            f"({', '.join(table)}), such as options = {{ {example} }}"
        )
    written = {name.replace("_", "-") for name in options}
    kinds = {target.name: target.kind for target in targets}
    chosen = {option: target_for(scenario, option, kinds) for option in table if option not in written}
    missing = [table[option] for option, name in chosen.items() if name is None]
    if missing:
        names = ", ".join(" or ".join(kinds) for kinds in missing)
        raise TargetError(f"the scenario {scenario} needs a [[target]] of each kind; missing: {names}")
    addresses = {target.name: target.address for target in targets}
    return {option: addresses[name] for option, name in chosen.items() if name is not None}


def _further_hosts(
    targets: Sequence[Target],
    hosts: Mapping[str, str],
    options: Mapping[str, object],
    defines: Callable[[], LocustfileInfo],
) -> dict[str, str]:
    """The addresses of the other targets, where a class asks for them. Only such a target costs an import."""
    taken = {name.replace("_", "-") for name in (*hosts, *options)}
    others = [target for target in targets if target.address not in (*hosts.values(), *options.values())]
    offers = {host_option_for(target.name).replace("_", "-"): target.address for target in others}
    return {name: address for name, address in offers.items() if name not in taken and f"--{name}" in defines().options}


def _with_address(targets: Sequence[Target]) -> list[Target]:
    """A command without a port, such as a setup step, is not a host. Nor is somebody else's service, unless named."""
    return [target for target in targets if target.address and RUNS_ELSEWHERE not in target.capabilities]


def _first(kinds: Sequence[str], targets: Sequence[Target]) -> Target | None:
    name = preferred_target(kinds, {target.name: target.kind for target in targets})
    return next((target for target in targets if target.name == name), None)
