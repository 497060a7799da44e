"""One workload as a target. Its stack starts and follows it."""

from collections.abc import Mapping, Sequence

from swarmproof.systems.kubernetes.deploys.rollout import PodRollout
from swarmproof.systems.kubernetes.member import PodMember
from swarmproof.systems.kubernetes.stack import Stack
from swarmproof.targets.base import Member, MemberRow, Target
from swarmproof.targets.rollouts import Rollout, Site, Version
from swarmproof.targets.runtime.errors import TargetError


class WorkloadTarget(Target):
    kind = "kubernetes"
    _members: Sequence[PodMember]

    def __init__(self, name: str, stack: Stack) -> None:
        self.name, self.stack, self.workload = name, stack, stack.workloads[name]
        self._members = self.workload.members
        self.address = ""
        self.packet_network = stack.agents.network

    def select_members(self, name: str | None) -> Sequence[Member]:
        return self.workload.select(name)

    def references(self) -> Mapping[str, str]:
        """The stack has the addresses of all Services."""
        return {}

    def default_host(self) -> str:
        raise TargetError('[load] needs a host with a Service and its port, such as host = "http://{web:80}"')

    def load_entrances(self) -> list[str] | None:
        return None if self.stack.definition.public_hosts else self.stack.entrances.of(self.name)

    def shared_entrances(self) -> Mapping[str, str]:
        return self.stack.entrances.shared_by(self.name)

    def start(self) -> None:
        self.address = self.stack.address_of(self.name)

    def stop(self) -> None:
        pass

    def _rollout(self, members: Sequence[Member], version: Version, site: Site) -> Rollout:
        return PodRollout(self.stack, self.workload, version, site)

    def rows(self) -> list[MemberRow]:
        return [
            row._replace(state=_state_of(member), role=f"pod {pod.name}" if (pod := member.pod) else "")
            for row, member in zip(super().rows(), self._members, strict=False)
            if member.is_needed
        ]


def _state_of(member: PodMember) -> str:
    if member.pod is None:
        return "no pod"
    return member.process.state.value if member.answers() or member.process.is_paused else "not ready"
