"""A running container's place in its networks."""

from collections.abc import Mapping
from ipaddress import IPv4Network
from typing import Any, NamedTuple


class Interface(NamedTuple):
    address: str
    subnet: str
    gateway: str
    has_ipv6: bool


def interfaces_in(inspection: Mapping[str, Any]) -> list[Interface]:
    """Empty unless it has a network namespace of its own: a sidecar must never join the host's."""
    mode = inspection["HostConfig"]["NetworkMode"]
    if mode == "host" or mode.startswith(("container:", "ns:")):
        return []
    found = []
    for one in (inspection["NetworkSettings"]["Networks"] or {}).values():
        if address := one.get("IPAddress"):
            subnet = IPv4Network((address, one["IPPrefixLen"]), strict=False)
            found.append(Interface(address, str(subnet), one.get("Gateway", ""), bool(one.get("GlobalIPv6Address"))))
    return found
