"""Finds the address at which a Service answers from this machine. A port-forward would stick to one pod."""

import socket
from collections.abc import Collection, Iterator
from concurrent.futures import ThreadPoolExecutor
from enum import Enum
from functools import lru_cache
from typing import Final, NamedTuple

from swarmproof.systems.kubernetes.definition import tcp_ports
from swarmproof.targets.kubernetes_api import Object

_CONNECT_WITHIN_S: Final = 1.5
_MAX_NODES: Final = 3


class Answer(Enum):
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


@lru_cache(maxsize=256)
def resolved(host: str) -> frozenset[str]:
    """Its numeric addresses; none if it is unknown."""
    try:
        return frozenset(str(one[4][0]) for one in socket.getaddrinfo(host, None, type=socket.SOCK_STREAM))
    except (OSError, UnicodeError):
        return frozenset()


def try_all(ways: Collection[Way]) -> dict[Way, Answer]:
    with ThreadPoolExecutor(max(len(ways), 1)) as pool:
        return dict(zip(ways, pool.map(_try, ways), strict=True))


def _try(way: Way) -> Answer:
    try:
        with socket.create_connection((way.host, way.port), _CONNECT_WITHIN_S):
            return Answer.ACCEPTS
    except ConnectionRefusedError:
        return Answer.REFUSES
    except OSError:
        return Answer.SILENT
