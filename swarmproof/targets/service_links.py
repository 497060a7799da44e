"""Gives each process its own links to the targets that it refers to, so that a fault can spare all other clients."""

import re
from collections.abc import Mapping, Sequence, Set
from functools import cache
from typing import Final

from swarmproof.targets.base import Member, Target
from swarmproof.targets.network.link_names import CLIENTS, link_name, service_link
from swarmproof.targets.network.links import Network
from swarmproof.targets.references import Referable

_PORT: Final = re.compile(r"(?:^|(?<=[:=,]))\d+(?![\w.@])")


class Rerouted:
    """A target whose references have other ports."""

    def __init__(self, target: Target, ports: Mapping[int, int]) -> None:
        self.members: Sequence[Member] = target.members
        self._target = target
        self._ports = {str(old): str(new) for old, new in ports.items()}

    def references(self) -> Mapping[str, str]:
        return {
            field: _PORT.sub(lambda port: self._ports.get(port[0], port[0]), value)
            for field, value in self._target.references().items()
        }


class ServiceLinks:
    """`routes`: for each process, the targets and instances to whose address it refers."""

    def __init__(self, network: Network, routes: Mapping[str, Set[str]]) -> None:
        self._network = network
        self._routes = routes
        self._branch = cache(network.branch)

    def seen_by(self, source: str, targets: Mapping[str, Referable]) -> Mapping[str, Referable]:
        """`targets`, with the ports that `source` must use for those that have client links. Errors: TargetError."""
        seen = dict(targets)
        for name, target in targets.items():
            if isinstance(target, Target) and (ports := self._ports(source, target)):
                seen[name] = Rerouted(target, ports)
        return seen

    def _ports(self, source: str, target: Target) -> dict[int, int]:
        ports: dict[int, int] = {}
        for member in target.selectable_members:
            link = link_name(CLIENTS, member.name)
            if link in self._network.names and {target.name, member.name} & self._routes.get(source, set()):
                ports |= self._branch(link, service_link(source, member.name))
        return ports
