"""Finds the address at which a Service answers from this machine."""

import socket
import threading
from collections.abc import Collection, Iterator
from concurrent.futures import ThreadPoolExecutor
from enum import Enum
from typing import Final, NamedTuple

from swarmproof.systems.kubernetes.definition import tcp_ports
from swarmproof.targets.kubernetes_api import Object

_CONNECT_WITHIN_S: Final = 1.5
_MAX_NODES: Final = 3
#: Well below the lifetime of a load balancer's DNS records, which is usually 60 s.
_RESOLVE_EVERY_S: Final = 5.0
_MAX_ADDRESSES: Final = 1000


class PortState(Enum):
    ACCEPTS = "accepts connections"
    REFUSES = "refuses connections"
    SILENT = "does not answer"


class Way(NamedTuple):
    """One address of a Service or an Ingress."""

    kind: str
    host: str
    port: int

    @property
    def address(self) -> str:
        return f"[{self.host}]:{self.port}" if ":" in self.host else f"{self.host}:{self.port}"


def balancer_hosts(body: Object) -> list[str]:
    """Those in the status of a Service or an Ingress."""
    entries = body.get("status", {}).get("loadBalancer", {}).get("ingress", ())
    return [host for one in entries if (host := one.get("ip") or one.get("hostname"))]


def ways_to(service: Object, port: int, nodes: Collection[str]) -> Iterator[Way]:
    """The outermost first, as real traffic comes. `nodes`: the addresses of the nodes that run its pods."""
    spec = service["spec"]
    yield from (Way("LoadBalancer", host, port) for host in balancer_hosts(service))
    yield from (Way("external IP", host, port) for host in spec.get("externalIPs", ()))
    if node_port := tcp_ports(service).get(port, {}).get("nodePort"):
        yield from (Way("NodePort", host, node_port) for host in sorted(nodes)[:_MAX_NODES])
    if spec.get("clusterIP", "None") != "None":
        yield Way("ClusterIP", spec["clusterIP"], port)


def resolved(host: str) -> frozenset[str]:
    """Its numeric addresses; none if it is unknown."""
    try:
        return frozenset(str(one[4][0]) for one in socket.getaddrinfo(host, None, type=socket.SOCK_STREAM))
    except OSError, UnicodeError:
        return frozenset()


class Balancers:
    """Every address that a host has had during the run. A cloud's load balancer changes them as it scales."""

    def __init__(self) -> None:
        self._addresses: dict[str, frozenset[str]] = {}

    def addresses_of(self, host: str) -> frozenset[str]:
        if host not in self._addresses:
            self._addresses[host] = resolved(host)
        return self._addresses[host]

    def refresh(self) -> None:
        for host, known in self._addresses.copy().items():
            if host not in known and len(known) < _MAX_ADDRESSES:
                current = resolved(host)
                self._addresses[host] |= current

    def follow(self, closed: threading.Event) -> None:
        def keep_refreshing() -> None:
            while not closed.wait(_RESOLVE_EVERY_S):
                self.refresh()

        threading.Thread(target=keep_refreshing, name="balancers", daemon=True).start()


def try_all(ways: Collection[Way]) -> dict[Way, PortState]:
    with ThreadPoolExecutor(max(len(ways), 1)) as pool:
        return dict(zip(ways, pool.map(_try, ways), strict=True))


def _try(way: Way) -> PortState:
    try:
        with socket.create_connection((way.host, way.port), _CONNECT_WITHIN_S):
            return PortState.ACCEPTS
    except ConnectionRefusedError:
        return PortState.REFUSES
    except OSError:
        return PortState.SILENT
