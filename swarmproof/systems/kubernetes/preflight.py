"""Decides whether a plan or a fault may act on the cluster, and says what it will touch. It changes nothing."""

from collections import Counter
from collections.abc import Iterator, Sequence
from typing import Final

from swarmproof.faults.kinds.commands import COMMAND
from swarmproof.systems.kubernetes.agent import needs
from swarmproof.systems.kubernetes.copying import isolation
from swarmproof.systems.kubernetes.definition import Definition
from swarmproof.systems.kubernetes.faults import FAULTS
from swarmproof.systems.kubernetes.permissions import lacking, require
from swarmproof.systems.kubernetes.relay import manifest as relay
from swarmproof.systems.kubernetes.sources.kinds import KINDS
from swarmproof.targets.base import FaultUse
from swarmproof.targets.kubernetes_api import Permission, labels, registration
from swarmproof.targets.runtime.errors import TargetError

_NAMESPACES: Final = [Permission(verb, "namespaces") for verb in ("create", "get", "delete")]


def check_plan(definition: Definition, namespace: str, faults: Sequence[FaultUse]) -> list[str]:
    """Return the lines that say what will be touched. `namespace` need not exist yet. Errors: TargetError."""
    faults = [fault for fault in faults if concerns(definition, fault)]
    if faults:
        _check_label(definition)
    if definition.is_fresh and (missing := definition.cluster.missing_permissions(_NAMESPACES)):
        raise lacking(definition.cluster.context, missing, "in the cluster, as `manifests` requires")
    needed = [*_to_run(definition), *(one for fault in faults for one in _permissions(fault, definition))]
    require(definition, namespace, needed)
    for fault in faults:
        needs.check(definition, fault)
    cluster = definition.cluster
    where = f"the existing namespace {namespace}" if definition.namespace else "a fresh namespace"
    lines = [f"read {', '.join(definition.workloads)}, with their pods, logs and events"]
    if definition.is_fresh:
        counts = Counter(one["kind"] for one in isolation.to_create(definition))
        made = ", ".join(f"{count} {kind}" for kind, count in counts.items())
        lines = [f"create the namespace with {made}, and delete it at the end"]
    lines += dict.fromkeys(line for fault in faults for line in _describe(fault, definition))
    lines += needs.describe(definition, faults)
    lines += _check_relay(definition, namespace)
    return [f"Kubernetes context {cluster.context} ({cluster.server}), {where}:", *(f"  will {one}" for one in lines)]


def check_fault(definition: Definition, namespace: str, fault: FaultUse) -> None:
    """Before each injection, so that removing the label stops further faults. Errors: TargetError."""
    if concerns(definition, fault):
        _check_label(definition)
        require(definition, namespace, _permissions(fault, definition))
        if fault not in definition.planned_faults:
            needs.check(definition, fault)


def concerns(definition: Definition, fault: FaultUse) -> bool:
    return fault.kind == COMMAND or not definition.workloads.keys().isdisjoint(fault.targets)


def _check_relay(definition: Definition, namespace: str) -> list[str]:
    """Only the start shows whether it is needed, so its permissions are required only with `relay = true`."""
    if definition.relay is False or not definition.used_ports:
        return []
    for name, service in definition.services.items():
        if (selector := service["spec"].get("selector")) and selector.items() <= definition.relay_labels.items():
            raise TargetError(f"relay_labels: the Service {name} would send requests to the relay; use other labels")
    if definition.relay:
        require(definition, namespace, relay.PERMISSIONS)
        return ["run a relay pod for the load"]
    if missing := definition.cluster.namespace(namespace).missing_permissions(relay.PERMISSIONS):
        return [f"run no relay pod, because the context may not {', '.join(map(str, missing))}"]
    return ["run a relay pod if the load cannot reach a Service directly"]


def _check_label(definition: Definition) -> None:
    if (name := definition.namespace) is None:
        return
    found = definition.cluster.namespace(name).describe()["metadata"].get("labels", {})
    if found.get(labels.FAULTS) != labels.FAULTS_ALLOWED:
        raise TargetError(
            f"faults are not allowed in the namespace {name}; to allow them, run: kubectl --context "
            f"{definition.cluster.context} label namespace {name} {labels.FAULTS}={labels.FAULTS_ALLOWED}"
        )


def _to_run(definition: Definition) -> Iterator[Permission]:
    workloads = {one.resource for one in definition.workloads.values()}
    yield from (Permission(verb, one) for one in ("pods", "events", *sorted(workloads)) for verb in ("list", "watch"))
    yield from (Permission("get", one) for one in sorted(workloads))
    yield from (Permission("get", "pods", "log"), Permission("list", "services"))
    if definition.ingress:
        yield Permission("list", "ingresses")
    yield from registration.PERMISSIONS if definition.is_fresh else ()
    for body in isolation.to_create(definition) if definition.is_fresh else ():
        yield Permission("create", KINDS[body["kind"]])
        if body["kind"] == "Job":
            yield Permission("list", "jobs")


def _permissions(fault: FaultUse, definition: Definition) -> Sequence[Permission]:
    return () if fault.kind == COMMAND else FAULTS[fault.kind].permissions_for(fault, definition)


def _describe(fault: FaultUse, definition: Definition) -> Sequence[str]:
    if fault.kind == COMMAND:
        return [f"run `{fault.options['command']}`, whose effects swarmproof cannot limit"]
    return FAULTS[fault.kind].describe(fault, definition)
