"""Whether a host is this machine's loopback, by how it is written. No name is resolved: DNS could lie."""

import ipaddress
from functools import lru_cache


@lru_cache(maxsize=1_024)  # the traffic watch asks about each connection
def is_loopback(host: str) -> bool:
    """Whether only this machine can reach what listens at this name or address."""
    try:
        return ipaddress.ip_address(host.strip("[]")).is_loopback
    except ValueError:
        return host == "localhost"


def leads_to_loopback(host: str) -> bool:
    """Whether a connection to this host goes to loopback, as that to the unspecified address does too."""
    return is_loopback(host) or host in ("0.0.0.0", "::")
