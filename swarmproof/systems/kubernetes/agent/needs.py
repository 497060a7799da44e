"""Which pods need which agent for a fault, and whether they can have it."""

import re
from collections.abc import Sequence
from typing import Final

from swarmproof.systems.kubernetes.agent.container import (
    PROCESSES,
    TRAFFIC,
    WITHOUT_AGENT,
    Containers,
    Program,
    is_ending,
    why_unsupported,
)
from swarmproof.systems.kubernetes.copying.isolation import namespace_labels
from swarmproof.systems.kubernetes.definition import Definition, WorkloadSpec
from swarmproof.targets.base import FaultUse
from swarmproof.targets.kubernetes_api import Object
from swarmproof.targets.runtime.errors import TargetError

NETWORK_FAULTS: Final = ("partition", "partition-in", "partition-out", "reject", "link")
#: The first label of what may be a host: `db`, `db:5432`, `postgres://app@db.shop.svc/orders`, `--host=db`.
_HOST: Final = re.compile(r"(?:^|//|[@=,])([a-z][-a-z0-9]*)(?=$|[./,]|:\d)")


def program_for(kind: str) -> Program | None:
    return TRAFFIC if kind in NETWORK_FAULTS else PROCESSES if kind in ("kill", "pause") else None


def network_endpoints(definition: Definition) -> set[str]:
    """The members that network faults can reach. A partition from all others leaves out the rest."""
    able = [one for one in definition.workloads.values() if not why_unsupported(_template(definition, one), TRAFFIC)]
    return {name for workload in able for name in workload.member_names}


def members_for(definition: Definition, fault: FaultUse) -> set[str]:
    """The members whose pods may need an agent."""
    selected = {name for target in fault.targets for name in _members_named(definition, target)}
    if fault.selector in selected:
        selected = {fault.selector}
    if program_for(fault.kind) is not TRAFFIC:
        return selected
    return selected | (_members_named(definition, fault.source) if fault.source else network_endpoints(definition))


def workloads_for(definition: Definition, fault: FaultUse) -> list[WorkloadSpec]:
    members = members_for(definition, fault)
    return [one for one in definition.workloads.values() if members.intersection(one.member_names)]


def describe(definition: Definition, faults: Sequence[FaultUse]) -> list[str]:
    """The preflight's lines about the agents."""
    lines = []
    for program in (PROCESSES, TRAFFIC):
        members = {name for one in faults if program_for(one.kind) is program for name in members_for(definition, one)}
        if members:
            names = [name for one in definition.workloads.values() for name in _names_for(one, members)]
            lasting = "" if definition.is_fresh else "; its entry cannot be removed until the pod is replaced"
            lines.append(
                f"add an ephemeral container ({definition.fault_image}, as root with "
                f"{' and '.join(program.capabilities)}) to the pods of {', '.join(names)}{lasting}"
            )
    return lines


def check(definition: Definition, fault: FaultUse) -> None:
    """Raise TargetError if a pod cannot have the agent. Admission is tried where pods exist, and nothing is changed."""
    if (program := program_for(fault.kind)) is None:
        return
    workloads = workloads_for(definition, fault)
    for workload in workloads:
        if why := why_unsupported(_template(definition, workload), program):
            raise TargetError(
                f"{fault.what}: this fault does not apply to {workload.name}, because {why}; {WITHOUT_AGENT}"
            )
    if definition.namespace is None:
        level = namespace_labels(definition.objects, definition.choices).get("pod-security.kubernetes.io/enforce")
        if level in ("baseline", "restricted"):
            raise TargetError(
                f"{fault.what}: its agent needs {' and '.join(program.capabilities)}, which the Pod Security level "
                f"{level} of the manifests' Namespace forbids; {WITHOUT_AGENT}"
            )
    else:
        containers = Containers(definition.cluster.namespace(definition.namespace), "check", definition.fault_image)
        pods = [pod for pod in containers.namespace.list("pods") if not is_ending(pod)]
        for workload in workloads:
            if pod := next(filter(workload.owns, pods), None):
                containers.check(pod, program)


def callees_of(definition: Definition, workload: WorkloadSpec) -> set[str]:
    """The other workloads whose Service it names as a host, in its containers or in a ConfigMap that it mentions."""
    spec = _template(definition, workload)["spec"]
    texts = [word for one in spec["containers"] for key in ("command", "args") for word in one.get(key) or ()]
    texts += [variable.get("value") for one in spec["containers"] for variable in one.get("env") or ()]
    for name, config in definition.of_kind("ConfigMap").items():
        texts += (config.get("data") or {}).values() if f"'name': {name!r}" in repr(spec) else ()
    hosts = {host for text in texts if isinstance(text, str) for host in _HOST.findall(text)}
    return {name for service in hosts & definition.services.keys() for name in definition.behind(service)} - {
        workload.name
    }


def _names_for(workload: WorkloadSpec, members: set[str]) -> list[str]:
    """Those of its members that are among these, or its own name if all are."""
    found = [name for name in workload.member_names if name in members]
    return [workload.name] if len(found) == len(workload.member_names) else found


def _members_named(definition: Definition, name: str) -> set[str]:
    workloads = definition.workloads.values()
    return {member for one in workloads for member in one.member_names if name in (one.name, member)}


def _template(definition: Definition, workload: WorkloadSpec) -> Object:
    template: Object = definition.of_kind(workload.kind)[workload.name]["spec"]["template"]
    return template
