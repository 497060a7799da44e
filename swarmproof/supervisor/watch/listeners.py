"""Which member of a run listens where."""

import os
import re
from collections.abc import Iterable, Mapping, Sequence
from contextlib import suppress
from typing import Final

from swarmproof.core.network.local_hosts import leads_to_loopback
from swarmproof.records.run.traffic import (
    BY_OTHER_PROCESS,
    BY_UDP,
    BY_UNIX_SOCKET,
    NOT_LOCAL,
    UNIX,
    Listener,
    address_of,
    host_and_port,
)
from swarmproof.targets.base import Target
from swarmproof.targets.network.links import LinkPlan
from swarmproof.targets.runtime.process import ChildProcess

#: Where the kernel chooses ports. An unconnected UDP socket there is a client's, unless the plan names its port.
_FIRST_EPHEMERAL_PORT: Final = 32768
_PLACE: Final = re.compile(r"(?:^|[/@,])(\[[\da-f:]+\]|[\w.-]+):(\d{1,5})(?=[,/?]|$)")


class Listeners:
    """The plan's addresses, completed by what the members are seen to listen on. Restarts do not remove any."""

    def __init__(self, targets: Sequence[Target], links: Iterable[LinkPlan]) -> None:
        owners = {companion.name: target.name for target in targets for companion in target.companions}
        self.nodes = {member.name: member.process for target in targets for member in target.members}
        self._targets = {one.name: owners.get(target.name, target.name) for target in targets for one in target.members}
        self._planned: dict[str, list[tuple[str, int]]] = {}
        for target in targets:
            shown = {row.name: row.address for row in target.rows()}
            for member in target.members:
                places = [(host.strip("[]"), int(port)) for host, port in _PLACE.findall(shown.get(member.name, ""))]
                self._planned[member.name] = [member.endpoint] if member.endpoint else places
        self._is_certain = {one.name for target in targets for one in target.members if one.endpoint}
        self._links = list(links)
        self._published = {name: found for one in targets for name, found in one.published_addresses().items()}
        self._external = [one.name for target in targets for one in target.selectable_members if one.is_external]
        self._seen: dict[str, set[str]] = {name: set() for name in self.nodes}
        self._hidden: dict[str, set[str]] = {name: set() for name in self.nodes}
        self.ports = frozenset(port for places in self._planned.values() for _, port in places)
        self.ports |= {link.port for link in self._links}

    def add_tcp(self, name: str, host: str, port: int) -> None:
        self._seen[name].add(address_of(host, port))
        self.ports |= {port}

    def add_udp(self, name: str, host: str, port: int) -> None:
        if port < _FIRST_EPHEMERAL_PORT or port in self.ports:
            self._seen[name].add(address_of(host, port))
            self._hidden[name].add(BY_UDP)

    def add_unix(self, name: str, pid: int, path: str) -> str:
        """Returns its address."""
        if not path.startswith("@"):
            with suppress(OSError):
                path = os.path.realpath(os.path.join(os.readlink(f"/proc/{pid}/cwd"), path))
        self._seen[name].add(UNIX + path)
        self._hidden[name].add(BY_UNIX_SOCKET)
        return UNIX + path

    def members(self) -> list[Listener]:
        found = [self._member(name) for name in self.nodes]
        by_address = {address: member for member in found for address in member.addresses}
        for one in found:
            one.addresses = sorted({*one.addresses, *self._published.get(one.name, ())})
        for link in self._links:
            if link.outside is None and (member := _at(by_address, link.upstream_host, link.upstream_port)):
                member.addresses = sorted({*member.addresses, address_of(link.host, link.port)})
        for name in self._external:  # the run sees no more of it than its links
            links = [link for link in self._links if link.name.partition(">")[2] == name]
            found.append(Listener(name, name, sorted(address_of(link.host, link.port) for link in links), []))
        return found

    def _member(self, name: str) -> Listener:
        addresses, hidden = set(self._seen[name]), set(self._hidden[name])
        ports = {host_and_port(address)[1] for address in addresses if not address.startswith(UNIX)}
        # Without an endpoint, the address is only what the users are given, which may be another server's.
        for host, port in self._planned[name] if name in self._is_certain or not ports else ():
            if str(port) not in ports:
                is_here = leads_to_loopback(host)
                addresses.add(address_of("::" if is_here else host, port))
                hidden.add(BY_OTHER_PROCESS if is_here else NOT_LOCAL)
        if not isinstance(self.nodes[name], ChildProcess):
            hidden.add(NOT_LOCAL)
        return Listener(name, self._targets[name], sorted(addresses), sorted(hidden))


def _at(members: Mapping[str, Listener], host: str, port: int) -> Listener | None:
    return next(filter(None, (members.get(address_of(one, port)) for one in (host, "0.0.0.0", "::"))), None)
