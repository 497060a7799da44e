"""Decides which targets of a plan get network namespaces. All others stay on loopback, with the link proxy."""

import re
from collections.abc import Callable, Collection, Mapping
from typing import NamedTuple

from swarmproof.load.startup.launch import Launch
from swarmproof.supervisor.plan.aims import faults_on, target_name, with_links
from swarmproof.supervisor.plan.errors import PlanError
from swarmproof.supervisor.plan.outside import LOCAL_HOSTS, assigned_ports, load_addresses, remote_hosts
from swarmproof.supervisor.plan.schema import Plan
from swarmproof.targets.network.link_names import CLIENTS, PEERS
from swarmproof.targets.network.namespaces.availability import why_unavailable
from swarmproof.targets.network.packets import MAX_NAMESPACES
from swarmproof.targets.stores.systems import NAMESPACES, PACKETS, kinds_with
from swarmproof.targets.tables import TargetTable
lazy from swarmproof.faults.needs import needs_packets, needs_proxy


class NetworkChoice(NamedTuple):
    """The targets to start (`tables`), and the names of those in namespaces, each with the reason (`isolated`)."""

    tables: list[TargetTable]
    isolated: Mapping[str, str]
    warnings: list[str]


def choose_network(
    plan: Plan,
    launch: Launch | None = None,
    *,
    by_hand: bool = False,
    probe: Callable[[], str | None] = why_unavailable,
) -> NetworkChoice:
    """Decide which targets get network namespaces. Raises PlanError if no network supports the plan's faults.

    `by_hand` means that live faults may be injected too. `probe` returns why this machine has no namespaces.
    """
    needs = _Needs(plan, by_hand=by_hand)
    tables = plan.targets_to_start()
    wanted = needs.preferred | needs.required
    if not wanted:
        return NetworkChoice(tables, {}, [])
    isolated = needs.with_sources(wanted)
    if obstacle := _obstacle(plan, launch or Launch(), isolated) or needs.drawback() or probe():
        if needs.required:
            raise PlanError(f"{next(iter(needs.required.values()))} needs network namespaces, but {obstacle}")
        proxied = [table for table in tables if target_name(table) in wanted and _proxies_peers(table)]
        warnings = [
            f"{target_name(table)} "
            f"{'uses the TCP proxy between its nodes' if table in proxied else 'cannot be partitioned'}"
            f", as it gets no network namespaces: {obstacle}"
            for table in tables
            if target_name(table) in wanted and plan.network != "proxy"
        ]
        tables = [with_links(one, {PEERS, *one.link_kinds}) if one in proxied else one for one in tables]
        return NetworkChoice(tables, {}, warnings)
    tables = [
        with_links(one, needs.links_beside_packets(one)) if target_name(one) in isolated else one for one in tables
    ]
    warnings = [f"{host} cannot be reached from the run's network namespaces" for host in remote_hosts(plan)]
    return NetworkChoice(tables, isolated, warnings)


def why_isolation_may_break(plan: Plan, isolated: Collection[str]) -> str | None:
    """Why a plan that works on loopback might not work with these targets in namespaces."""
    if hosts := remote_hosts(plan):
        return f"{hosts[0]} could not be reached from them"
    for table in plan.target:
        texts = " ".join(text for _, text in (*table.templates(), *table.file_templates()))
        if target_name(table) in isolated and texts and "{host}" not in texts and "0.0.0.0" not in texts:
            return f'{target_name(table)} does not use {{host}}; if it listens on 0.0.0.0, set network = "namespaces"'
    return None


def is_all_in_namespaces(plan: Plan) -> bool:
    """Whether the plan's faults isolate every target that can be, as `network = "namespaces"` does."""
    try:
        isolated = choose_network(plan).isolated
    except PlanError:
        return False
    return bool(isolated) and all(target_name(one) in isolated for one in plan.target if NAMESPACES in one.capabilities)


class _Needs:
    """By target, why it cannot do without namespaces (`required`), or is better off with them (`preferred`)."""

    def __init__(self, plan: Plan, *, by_hand: bool) -> None:
        self._plan, self._faults = plan, plan.resolved_faults()
        self.required: dict[str, str] = {}
        self.preferred: dict[str, str] = {}
        for table in plan.target:
            if NAMESPACES in table.capabilities:
                self._consider(table, by_hand=by_hand)
        if plan.network == "namespaces" and not self.required:
            raise PlanError(f'network = "namespaces" needs a target of kind {" or ".join(kinds_with(NAMESPACES))}')

    def _consider(self, table: TargetTable, *, by_hand: bool) -> None:
        name, faults = target_name(table), faults_on(table, self._faults)
        between_nodes = [fault.spec for fault in faults if fault.links == PEERS]
        reasons = [fault.spec.what for fault in faults if needs_packets(fault.spec)]
        reasons += [] if _proxies_peers(table) else [spec.what for spec in between_nodes]
        reasons += ['network = "namespaces"'] if self._plan.network == "namespaces" else []
        proxied = next(filter(needs_proxy, between_nodes), None)
        if proxied and reasons:
            why = f"{reasons[0]} needs network namespaces" if _proxies_peers(table) else f"those of {name} bypass it"
            raise PlanError(
                f"{proxied.what} needs the TCP proxy between the nodes, but {why}; "
                "namespaces support latency, jitter, loss and drop"
            )
        if reasons:
            self.required[name] = reasons[0]
        elif proxied:
            return
        elif between_nodes:
            self.preferred[name] = between_nodes[0].what
        elif table.kind == "command" and (table.cluster_size or 0) > 1 and (by_hand or PEERS in table.link_kinds):
            self.preferred[name] = "faults injected by hand"

    def drawback(self) -> str | None:
        """Why optional namespaces are better not used."""
        return None if self.required else why_isolation_may_break(self._plan, self.preferred)

    def with_sources(self, wanted: Mapping[str, str]) -> dict[str, str]:
        """Add the source of each fault on an isolated target: only a separate address distinguishes its packets."""
        isolated = dict(wanted)
        pending = [target_name(table) for table in self._plan.target if target_name(table) in wanted]
        while pending:
            name = pending.pop()
            for spec, source in ((fault.spec, fault.source) for fault in self._faults if fault.affects(name)):
                if source is None or needs_proxy(spec) or source.name in isolated:
                    continue
                if NAMESPACES not in source.capabilities:
                    raise PlanError(f"{spec.what}: a target of kind {source.kind} cannot have a network namespace")
                isolated[source.name] = spec.what
                pending.append(source.name)
        return isolated

    def links_beside_packets(self, table: TargetTable) -> set[str]:
        """An isolated target keeps its client links only if the plan asks for them, or a fault needs the proxy."""
        (written,) = (one for one in self._plan.target if target_name(one) == target_name(table))
        is_needed = any(needs_proxy(fault.spec) for fault in faults_on(written, self._faults))
        return {CLIENTS} if is_needed or CLIENTS in written.link_kinds else set()


def _obstacle(plan: Plan, launch: Launch, isolated: Mapping[str, str]) -> str | None:
    """The setting of the plan or the command line that rules out namespaces; None if there is none."""
    if plan.network == "proxy":
        return 'the plan has network = "proxy"'
    nodes = sum(len(table.names_among(plan.target)) for table in plan.target if target_name(table) in isolated)
    if nodes > MAX_NAMESPACES:
        return f"at most {MAX_NAMESPACES} processes can have one, and {nodes} would need one"
    if launch.expect_workers:
        return "workers that you start cannot reach the nodes in them; use --workers instead of --expect-workers"
    if plan.load.kubernetes:
        return "workers in Kubernetes cannot reach the nodes in them"
    if launch.web_host not in LOCAL_HOSTS:
        return "the web UI is then served only on 127.0.0.1; remove --web-host and use an SSH tunnel"
    if _metrics_host(plan, launch) not in LOCAL_HOSTS:
        return "metrics are then served only on 127.0.0.1; remove --metrics-host and use an SSH tunnel"
    for table in plan.target:
        if PACKETS in table.capabilities and NAMESPACES not in table.capabilities:
            return f"{target_name(table)} has a network of its own, which cannot be reached from them"
        if table.outside_address and table.outside_address[0] not in LOCAL_HOSTS:
            return f"the external target {target_name(table)} cannot be reached from them; use a tunnel on 127.0.0.1"
    moved = {
        port: target_name(one) for one in plan.target if target_name(one) in isolated for port in assigned_ports([one])
    }
    for host, port in load_addresses(plan):
        if host not in LOCAL_HOSTS:
            return f"the load's host {host} cannot be reached from them; use a reference, or a tunnel on 127.0.0.1"
        if port in moved:
            return f"{moved[port]} is then not at {host}:{port}; use {{{moved[port]}.nodes}} in the load's host"
    if both := assigned_ports(plan.target) & set(plan.forward_ports):
        return f"port {min(both)} is both in forward_ports and assigned to a target"
    return None


def _metrics_host(plan: Plan, launch: Launch) -> str:
    options = [f"--{name.replace('_', '-')}={value}" for name, value in plan.load.options.items()]
    given: list[str] = re.findall(r"--metrics-host[= ](\S+)", " ".join([*options, *launch.passed]))
    return given[-1] if given else LOCAL_HOSTS[0]


def _proxies_peers(table: TargetTable) -> bool:
    return bool(getattr(table, "proxies_peers", False))
