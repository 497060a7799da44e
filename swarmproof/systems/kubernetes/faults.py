"""The faults that apply to workloads, with what each needs and touches. The preflight and live faults read this."""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from typing import Final

from swarmproof._kubernetes import Permission
from swarmproof.faults._variants import Variant
from swarmproof.faults.schedule import FaultSpec
from swarmproof.systems.kubernetes.agent import container, needs
from swarmproof.systems.kubernetes.agent.signals import Kill, Pause
from swarmproof.systems.kubernetes.deletion import Delete
from swarmproof.targets.base import _FaultUse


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

    def permissions_for(self, use: _FaultUse) -> Sequence[Permission]:
        return self.permissions

    def describe(self, use: _FaultUse) -> Sequence[str]:
        return [self.touches.format(targets=", ".join(use.targets))]

    def why_not(self, spec: FaultSpec) -> str:
        if spec.heal_after_s is not None and self.no_duration:
            return f"{self.no_duration}; leave out its duration (`restart_after` or `for`)"
        refused = [name for name, _ in spec.options if name in self.refused_options]
        return f"leave out `{refused[0]}`: {self.refused_options[refused[0]]}" if refused else ""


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
    "evict": PodFault(
        permissions=[Permission("create", "pods", "eviction")], touches="evict pods of {targets}", no_duration=_REPLACED
    ),
}
