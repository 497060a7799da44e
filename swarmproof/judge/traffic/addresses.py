"""Finds the member of a target that listens at an address."""

from swarmproof.core.network.local_hosts import leads_to_loopback
from swarmproof.records.run.traffic import UNIX, Traffic, address_of, host_and_port


class Addresses:
    """The listening sockets of a run. One that is bound to all interfaces matches every address of this machine."""

    def __init__(self, traffic: Traffic) -> None:
        self._local_hosts = traffic.local_hosts
        #: The member at each bound address; "" for another program.
        self.bound = dict.fromkeys(traffic.other_listeners, "")
        self.bound |= {address: member.name for member in traffic.members for address in member.addresses}

    def member_at(self, address: str) -> str | None:
        """Return the member that gets connections to this address; "" for another program, None if unknown."""
        host, port = host_and_port(address)
        if address.startswith(UNIX) or not port.isdecimal() or not self.is_local(address):
            return self.bound.get(address)
        host = {"0.0.0.0": "127.0.0.1", "::": "::1"}.get(host, host)
        hosts = (host, "::") if ":" in host else (host, "0.0.0.0", "::")
        names = (self.bound.get(address_of(bound, int(port))) for bound in hosts)
        return next((name for name in names if name is not None), None)

    def is_local(self, address: str) -> bool:
        host = host_and_port(address)[0]
        return address.startswith(UNIX) or leads_to_loopback(host) or host in self._local_hosts
