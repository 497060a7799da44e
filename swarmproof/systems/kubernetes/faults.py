"""The faults that apply to workloads, with what each needs and touches. The preflight and live faults read this."""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from typing import Final

from swarmproof.faults.kinds.deploy_options import version_of
from swarmproof.faults.schedule import FaultSpec
from swarmproof.faults.selection import split_target
from swarmproof.faults.variants import Variant
from swarmproof.systems.kubernetes.agent import container, needs
from swarmproof.systems.kubernetes.definition import Definition
from swarmproof.systems.kubernetes.deletion import Delete
from swarmproof.systems.kubernetes.deploys import rollout
from swarmproof.systems.kubernetes.signals import Kill, Pause
from swarmproof.targets.base import FaultUse
from swarmproof.targets.kubernetes_api import Permission
from swarmproof.targets.rollouts import shown_command
from swarmproof.targets.runtime.errors import TargetError


@dataclass(frozen=True, kw_only=True)
class PodFault(Variant):
    """Override the methods if the answers depend on the options."""

    #: What it needs in the namespace, beyond reading.
    permissions: Sequence[Permission]
    #: For the preflight. `{targets}` are the names of the workloads.
    touches: str
    #: Why it cannot have a duration; "" if it can.
    no_duration: str = ""
    #: Options of the catalogue's kind that cannot hold, each with the reason.
    refused_options: Mapping[str, str] = field(default_factory=dict)

    def permissions_for(self, use: FaultUse, definition: Definition) -> Sequence[Permission]:
        return self.permissions

    def describe(self, use: FaultUse, definition: Definition) -> Sequence[str]:
        return [self.touches.format(targets=", ".join(use.targets))]

    def why_not(self, spec: FaultSpec) -> str:
        if spec.heal_after_s is not None and self.no_duration:
            return f"{self.no_duration}; leave out its duration (`restart_after` or `for`)"
        refused = [name for name, _ in spec.options if name in self.refused_options]
        return f"leave out `{refused[0]}`: {self.refused_options[refused[0]]}" if refused else ""


class _Rollout(PodFault):
    def permissions_for(self, use: FaultUse, definition: Definition) -> Sequence[Permission]:
        """Errors: TargetError if the workload cannot be rolled out."""
        name = use.targets[0]
        try:
            if split_target(use.selector)[0] not in (name, "all"):
                raise TargetError(f"a rollout replaces all pods; name the workload {name}")
            return rollout.permissions_for(definition, name, version_of(use.options))
        except TargetError as error:
            raise TargetError(f"{use.kind} {name}: {error}") from error

    def describe(self, use: FaultUse, definition: Definition) -> Sequence[str]:
        version = version_of(use.options)
        where = "on this machine" if version.migrates_locally else "as a Job"
        steps = [f"run `{shown_command(words)}` {where}, which cannot be undone" for words in version.migration]
        if others := ", ".join(rollout.containers_without_migration(definition, use.targets[0], version)):
            steps.append(f"leave {others} out of that Job; only init containers and native sidecars are kept")
        return [*steps, *super().describe(use, definition)]


_REPLACED: Final = "Kubernetes replaces a pod at once, and the fault ends when the new one is ready"

FAULTS: Final[Mapping[str, PodFault]] = {
    "kill": PodFault(
        fault=Kill(),
        permissions=container.PERMISSIONS,
        touches="kill the containers of {targets}, which adds to their restart counts",
        no_duration="the kubelet decides when to restart a container, and the fault ends when the pod is ready",
        refused_options={"cut_links": "it needs a cluster with a leader; use a partition before the kill"},
    ),
    "pause": PodFault(fault=Pause(), permissions=container.PERMISSIONS, touches="pause the containers of {targets}"),
    **dict.fromkeys(
        needs.NETWORK_FAULTS,
        PodFault(
            permissions=[*container.PERMISSIONS, Permission("list", "services")],
            touches="impair the packets between {targets} and other pods",
        ),
    ),
    "term": PodFault(
        fault=Delete(),
        permissions=[Permission("delete", "pods")],
        touches="delete pods of {targets}",
        no_duration=_REPLACED,
        refused_options={
            **dict.fromkeys(("signal", "main_only"), "the kubelet sends the image's stop signal to the main process"),
            "exit_within": "the pod's terminationGracePeriodSeconds decides that",
        },
    ),
    "rolling-restart": _Rollout(
        permissions=(),
        touches="change the pod template of {targets}, and in an existing namespace restore it with another rollout",
        no_duration="the controller replaces the pods, and the fault ends when all new ones are ready",
        refused_options={
            "signal": "the kubelet sends the image's stop signal to the main process",
            "exit_within": "the pod's terminationGracePeriodSeconds decides that",
            "interval": "the workload's minReadySeconds decides that",
        },
    ),
    "evict": PodFault(
        permissions=[Permission("create", "pods", "eviction")], touches="evict pods of {targets}", no_duration=_REPLACED
    ),
}
