"""Workers in Kubernetes: what is checked before a run creates anything, and where their Job goes."""

import ipaddress
import os
from collections.abc import Sequence
from contextlib import suppress
from pathlib import Path
from typing import Final, Protocol, runtime_checkable

from swarmproof.core.details import wants_details
from swarmproof.core.redaction import redact
from swarmproof.load.fleet.joining.file_list import save_list, where_listed, whole_list, withheld_warning
from swarmproof.load.fleet.joining.files import Bundle, make_bundle, words_in
from swarmproof.protocols.host_forms import HostForm
from swarmproof.report.text.printer import Printer
from swarmproof.supervisor.launcher.inspection import LocustfileInfo
from swarmproof.supervisor.launcher.pods.job import WorkerJob, check_permissions
from swarmproof.supervisor.launcher.remote_workers import RemoteWorkers
from swarmproof.supervisor.launcher.scenarios import is_built_in
from swarmproof.supervisor.load import choose_hosts
from swarmproof.supervisor.load_hosts import environment_for
from swarmproof.supervisor.plan.load_tables import KubernetesTable
from swarmproof.supervisor.resolved import ResolvedPlan
from swarmproof.targets.base import Target
from swarmproof.targets.kubernetes_api import Cluster, Namespace, Object
from swarmproof.targets.runtime.errors import TargetError

#: A locustfile that is imported before the services run gets addresses with this port for its references.
_UNRESOLVED: Final = ":0"


@runtime_checkable
class _InCluster(Protocol):
    """A `kubernetes` target."""

    cluster: Cluster
    #: The URL of the plan's Ingress, or "".
    address: str
    namespace: Namespace
    #: If false, its references are the names of its Services in the cluster.
    needs_local_addresses: bool
    has_remote_workers: bool
    #: The `imagePullSecrets` for pods in its namespace.
    pull_secrets: Sequence[Object]


class PodWorkers:
    """The plan's `[load.kubernetes]`. Creating it chooses the files and prints them. Errors: TargetError."""

    def __init__(self, resolved: ResolvedPlan, table: KubernetesTable, printer: Printer) -> None:
        self._resolved, self._table, self._printer = resolved, table, printer
        load = resolved.plan.load
        if not load.workers:
            raise TargetError("[load.kubernetes] needs the number of workers: set `workers` in [load], or --workers")
        if missing := [name for name in table.variables if name not in os.environ]:
            raise TargetError(f"variables in [load.kubernetes]: {missing[0]} is not set")
        self._defines = self._inspect()
        words = words_in([*load.env.values(), *load.options.values(), *resolved.launch.passed])
        folder = resolved.folder or Path()
        self._bundle = make_bundle(resolved.locustfiles, self._defines, folder, [*load.files, *table.files], words)
        self._print_files(self._bundle)

    def describe(self) -> str:
        """A line for `--dry-run`."""
        table, workers = self._table, self._resolved.plan.load.workers
        place = [f"the {key} {getattr(table, key) or 'of the target'}" for key in ("namespace", "context")]
        return f"workers {workers} × {table.image} as a Job in {place[0]}, with {place[1]}"

    def save_file_list(self, run_folder: Path) -> None:
        save_list(self._bundle, run_folder)

    def check(self, targets: Sequence[Target]) -> None:
        """Before any target starts: refuse a host that pods cannot reach, and check the permissions."""
        plan = self._resolved.plan
        addresses = [*choose_hosts(self._resolved, targets).values()]
        if not addresses:
            addresses = [host for host in self._defines.hosts.values() if _UNRESOLVED not in host]
        addresses += [str(value) for name, value in plan.load.options.items() if name.endswith("host")]
        referring = {name: text for name, text in plan.load.env.items() if "{" in text}
        addresses += [value for name, value in environment_for(referring, targets).items() if value != referring[name]]
        for address in addresses:
            if any(map(is_this_machine, _names_in(address))):
                raise TargetError(
                    f"workers in pods cannot reach {redact(address)}, which is on this machine; load an address that "
                    "the cluster can reach, such as http://SERVICE.NAMESPACE.svc"
                )
        self._namespace = self._choose_namespace(targets)
        check_permissions(self._namespace)

    def job(self, targets: Sequence[Target]) -> WorkerJob:
        """The Job for these started targets, not created yet."""
        addresses = (*choose_hosts(self._resolved, targets).values(), *self._defines.hosts.values())
        names = sorted({name for address in addresses for name in _names_in(address) if not is_this_machine(name)})
        workers = self._resolved.plan.load.workers
        stacks = (one for one in targets if isinstance(one, _InCluster) and one.namespace.name == self._namespace.name)
        logins = [secret for stack in stacks for secret in stack.pull_secrets]
        return WorkerJob(
            self._namespace, self._table, workers, self._bundle, names, say=self._printer.say, pull_secrets=logins
        )

    def _choose_namespace(self, targets: Sequence[Target]) -> Namespace:
        table, folder = self._table, self._resolved.folder or Path()
        stacks = [target for target in targets if isinstance(target, _InCluster)]
        if not (table.context and table.namespace) and len(stacks) != 1:
            raise TargetError(
                "[load.kubernetes] needs `context` and `namespace`, unless the plan has one kubernetes target; "
                "the current context is never assumed"
            )
        context = table.context or stacks[0].cluster.context
        beside = [stack for stack in stacks if stack.cluster.context == context]
        if not (table.namespace or beside):
            raise TargetError("[load.kubernetes] needs a `namespace`, because its context is not that of the target")
        for stack in stacks:
            stack.has_remote_workers = True
        for stack in beside:
            stack.needs_local_addresses = bool(stack.address)  # an Ingress has no name in the cluster
        if beside and not table.kubeconfig:
            cluster = beside[0].cluster
        else:
            cluster = Cluster(context, folder / table.kubeconfig if table.kubeconfig else None)
        return cluster.namespace(table.namespace or beside[0].namespace.name)

    def _inspect(self) -> LocustfileInfo:
        """A script may need its services to be imported. Its source alone then decides which files are sent."""
        if not all(map(is_built_in, self._resolved.locustfiles)):
            with suppress(TargetError):
                return self._resolved.defines
        return LocustfileInfo()

    def _print_files(self, bundle: Bundle) -> None:
        if bundle.sizes:
            self._printer.say(f"the workers get {bundle.describe()}{where_listed(bundle, is_saved=True)}")
        for line in whole_list(bundle) if wants_details() else ():
            self._printer.say(line)
        if bundle.withheld:
            self._printer.warn(withheld_warning(bundle, self._resolved.folder or Path()))
        if missing := bundle.unsent_variables([*self._resolved.plan.load.env, *self._table.variables]):
            self._printer.warn(
                f"the locustfile reads {', '.join(missing)}, which the workers do not get from this shell; "
                "name what they need in `variables` of [load.kubernetes]"
            )


def plan_workers(resolved: ResolvedPlan, table: KubernetesTable, printer: Printer) -> RemoteWorkers:
    """The entry point `pod-workers`."""
    return PodWorkers(resolved, table, printer)


def _names_in(address: str) -> list[str]:
    form = HostForm.parse(address)
    return [node.name.strip("[]").lower() for node in form.nodes] if form else []


def is_this_machine(name: str) -> bool:
    with suppress(ValueError):
        address = ipaddress.ip_address(name)
        return address.is_loopback or address.is_unspecified
    return name.rstrip(".").rpartition(".")[2] == "localhost"
