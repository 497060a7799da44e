"""Turns a plan's [load] table and the addresses of its targets into the `LoadSpec` that Locust is started with."""

import socket
from collections.abc import Sequence
from pathlib import Path

from swarmproof.core.network.local_hosts import leads_to_loopback
from swarmproof.load.startup.jobs import STATED_TCP_VARIABLE
from swarmproof.protocols.default_schemes import SCHEME_OF_SCENARIO
from swarmproof.protocols.host_forms import with_scheme
from swarmproof.supervisor.launcher.locust_process import LoadSpec
from swarmproof.supervisor.launcher.scenarios import is_built_in
from swarmproof.supervisor.load_hosts import environment_for, hosts_for, hosts_for_own, refuse_unrouted_host
from swarmproof.supervisor.plan.outside import LOCAL_HOSTS, addresses_in
from swarmproof.supervisor.plan.schema import Plan
from swarmproof.supervisor.request import RunRequest
from swarmproof.supervisor.resolved import ResolvedPlan
from swarmproof.targets.base import Target
from swarmproof.targets.network.linked_hosts import through_links
from swarmproof.targets.references import expand
from swarmproof.targets.runtime.errors import TargetError
from swarmproof.targets.runtime.process import ChildProcess


def describe_load(request: RunRequest, scenario: Path, targets: Sequence[Target]) -> LoadSpec:
    """The load that the request asks for, on these started targets."""
    resolved, load = request.resolved, request.plan.load
    hosts = choose_hosts(resolved, targets)
    links = {port: link for target in targets for port, link in target.links.items()}
    if load.host is not None and "host" in hosts:
        hosts["host"] = through_links(hosts["host"], links)
    addresses: list[str] = []
    if not is_built_in(scenario) and load.host is None and "host" in hosts:
        known = (one for target in targets for one in (target.address, *target.routed_addresses()))
        addresses = [hosts.pop("host"), *filter(None, known)]  # a command may have no port
    elif not is_built_in(scenario) and "host" in hosts and _leaves_scheme_open(request.plan):
        addresses = [hosts["host"]]
    env = environment_for(load.env, targets)
    if addresses and _states_tcp(request.plan, targets, addresses[0]):
        env[STATED_TCP_VARIABLE] = "1"
    return LoadSpec(
        scenario,
        users=load.users,
        spawn_rate=load.spawn_rate,
        run_time_s=load.run_time,
        warm_up_s=load.warm_up or 0.0,
        has_faults=bool(resolved.schedule),
        rate=load.schedule(),
        arrivals=load.arrivals,
        arrivals_seed=request.plan.seed,
        max_lateness_s=load.max_lateness,
        iterations=load.iterations,
        class_loads=load.class_loads,
        last_deadline_s=resolved.last_deadline_s,
        workers=load.workers,
        web_port=resolved.web_port if request.web else None,
        hosts=hosts,
        targets=addresses,
        portless_targets=[target.name for target in targets if target.kind == "command" and not target.address],
        listed_addresses=[target.address for target in targets if target.address],
        links=links,
        target_pids=lambda: _local_pids(targets),
        is_host_fixed=any(target.why_missed_by(None) is not None for target in targets),
        launch=request.launch,
        options=load.locust_options,
        target_options=_target_options(targets, [*hosts.values(), *addresses, *env.values(), *load.options.values()]),
        has_claim=request.plan.stated_claims is not None,
        env=env,
        files=resolved.locustfiles,
        folder=resolved.folder or Path(),
        worker_files=load.files,
    )


def _target_options(targets: Sequence[Target], given: Sequence[object]) -> dict[str, Sequence[str]]:
    """The `fitting_options` of the targets that the load is given, as far as they agree."""
    named = set(_places_in(" ".join(map(str, given))))
    found: dict[str, set[tuple[str, ...]]] = {}
    for target in targets:
        if target.fitting_options and named.intersection(_places_in(target.address)):
            for name, values in target.fitting_options.items():
                found.setdefault(name, set()).add(tuple(values))
    return {name: choices.pop() for name, choices in found.items() if len(choices) == 1}


def _places_in(text: str) -> list[tuple[str, int | None]]:
    return [("localhost" if one.host in LOCAL_HOSTS else one.host, one.port) for one in addresses_in(text)]


def _local_pids(targets: Sequence[Target]) -> list[int]:
    processes = (member.process for target in targets for member in target.members)
    return [pid for process in processes if isinstance(process, ChildProcess) for pid in process.pids()]


def choose_hosts(resolved: ResolvedPlan, targets: Sequence[Target]) -> dict[str, str]:
    """Locust's address options, such as `host`, and their values. Raises TargetError."""
    load, scenario = resolved.plan.load, resolved.scenario
    refuse_unrouted_host(load.host, load.env, targets)
    graph = resolved.services.graph
    if not graph.references(load.host or "", ("load", "host")):
        _check_literal_host(load.host, targets)
    host = load.host and expand(load.host, {target.name: target for target in targets})
    if not is_built_in(scenario):
        return hosts_for_own(scenario, targets, host, load.options, defines=lambda: resolved.defines)
    hosts = hosts_for(scenario.stem, targets, host, load.options, defines=lambda: resolved.defines)
    if scenario.stem in SCHEME_OF_SCENARIO and _leaves_scheme_open(resolved.plan):
        hosts["host"] = with_scheme(hosts["host"], [SCHEME_OF_SCENARIO[scenario.stem]])
    return hosts


def _leaves_scheme_open(plan: Plan) -> bool:
    """Whether the load has no host, or one that begins with a reference, such as `{app.url}` or `{web:8080}/rpc`."""
    return plan.load.host is None or plan.load.host.startswith("{")


def _states_tcp(plan: Plan, targets: Sequence[Target], address: str) -> bool:
    """Whether the load's address has tcp:// from a key of its target, and not by default."""
    names = {plan.services.graph.owner(reference) for reference in plan.check_references()}
    names |= {target.name for target in targets if target.address == address}
    tables = [table for table in plan.target if (table.name or table.kind) in names]
    return address.startswith("tcp://") and any(table.model_fields_set & {"host", "url"} for table in tables)


def _check_literal_host(host: str | None, targets: Sequence[Target]) -> None:
    """It is enough that it leads to one of the targets that check it, such as one of two namespaces."""
    reasons = {target: reason for target in targets if (reason := target.why_missed_by(host)) is not None}
    kinds = {target.kind for target in reasons}
    others = [target for target in targets if target.members and target.kind not in kinds]
    if reasons and all(reasons.values()) and not (others and _may_lead_to(others, host)):
        raise TargetError(next(iter(reasons.values())))


def _may_lead_to(targets: Sequence[Target], host: str | None) -> bool:
    """Whether it names only this machine and the hosts of these targets."""
    known = {"0.0.0.0", socket.gethostname().lower(), *(name for one in targets for name in _names_in(one.address))}
    return all(
        name in known or name.endswith("localhost") or name.startswith("127.") or leads_to_loopback(name)
        for name in _names_in(host or "")
    )


def _names_in(address: str) -> list[str]:
    return [one.host.strip("[]") for one in addresses_in(address if "://" in address else f"tcp://{address}")]
