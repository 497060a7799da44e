"""One service of a compose file as a target. Its stack starts and removes the containers."""

from collections.abc import Mapping, Sequence

from swarmproof.records.run.traffic import address_of
from swarmproof.systems.compose.member import ContainerMember
from swarmproof.systems.compose.rollout import ComposeRollout
from swarmproof.systems.compose.stack import Stack
from swarmproof.targets.base import Member, MemberRow, Target
from swarmproof.targets.rollouts import Rollout, Site, Version
from swarmproof.targets.runtime.errors import TargetError


class ServiceTarget(Target):
    kind = "compose"
    is_only_routed = True
    _members: Sequence[ContainerMember]

    def __init__(self, name: str, stack: Stack) -> None:
        self.name, self.stack = name, stack
        self.packet_network = stack.network
        self._members = [member for member in stack.instances.values() if member.service.name == name]
        self.address = _address(self._members)

    def references(self) -> Mapping[str, str]:
        return {key: value for member in self._members for key, value in member.addresses().items()}

    def default_host(self) -> str:
        raise TargetError('[load] needs a host with a service and its inner port, such as host = "http://{web:8080}"')

    def published_addresses(self) -> dict[str, list[str]]:
        routes = self.stack.routes_in_effect
        return {
            member.name: [address_of(one.host or "::", one.port) for one in routes if one.instance == member.name]
            for member in self._members
        }

    def is_in_service(self) -> bool:
        return not all(member.process.has_ended or member.name in self.stack.failed for member in self._members)

    def start(self) -> None:
        pass

    def stop(self) -> None:
        pass

    def _rollout(self, members: Sequence[Member], version: Version, site: Site) -> Rollout:
        return ComposeRollout(self.stack, members, version, site)

    def rows(self) -> list[MemberRow]:
        return [row._replace(address=_address([one])) for row, one in zip(super().rows(), self._members, strict=True)]


def _address(members: Sequence[ContainerMember]) -> str:
    firsts = [next(iter(member.addresses().values())) for member in members if member.ports]
    return f"{members[0].service.ports[0][1]}://{','.join(firsts)}" if firsts else ""
