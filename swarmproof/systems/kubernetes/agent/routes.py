"""Turns the routes of a fault into the address pairs that each pod sees. No I/O.

A pod that calls a Service sees its cluster IP, and the called pod may see the node's address instead of the caller's.
So both ends of a route impair whatever they can recognize, and the first to do so marks the packet. The node's own
address is never selected, which spares the kubelet's probes and the load.
"""

from collections.abc import Collection, Iterator, Mapping, Sequence, Set
from typing import NamedTuple

from swarmproof._kubernetes import Object
from swarmproof.network.packets import Impairment, Route
from swarmproof.systems.kubernetes.agent.container import is_ending

#: Stands for any pod that is no endpoint of the run.
OTHER_POD = ""


class Path(NamedTuple):
    """Packets between two addresses. Those of a Service could have taken any of several routes."""

    source: str
    destination: str
    routes: tuple[Route, ...]
    impairment: Impairment


class Place(NamedTuple):
    """A pod in the network. One that fills no member, as in a surge, stands for all members of its workload."""

    endpoints: frozenset[str]
    pod: Object

    @property
    def address(self) -> str:
        return str(self.pod["status"]["podIP"])

    @property
    def key(self) -> tuple[str, str]:
        """A pod whose sandbox is created anew has another network."""
        return self.pod["metadata"]["uid"], self.address

    @property
    def title(self) -> str:
        return f"pod {self.pod['metadata']['name']}"


def backends_of(services: Sequence[Object], pods: Sequence[Object], places: Sequence[Place]) -> dict[str, set[str]]:
    """The endpoints behind each cluster IP that has any."""
    endpoints = {place.pod["metadata"]["uid"]: place.endpoints for place in places}
    found: dict[str, set[str]] = {}
    for service in services:
        address, selector = service["spec"].get("clusterIP") or "", service["spec"].get("selector")
        if "." not in address or not selector:
            continue
        for pod in pods:
            if selector.items() <= (pod["metadata"].get("labels") or {}).items() and not is_ending(pod):
                conditions = pod["status"].get("conditions") or ()
                is_ready = any(one["type"] == "Ready" and one["status"] == "True" for one in conditions)
                if behind := endpoints.get(pod["metadata"]["uid"], {OTHER_POD} if is_ready else ()):
                    found.setdefault(address, set()).update(behind)
    return found


def paths_at(
    here: Place, impairments: Mapping[Route, Impairment], places: Sequence[Place], services: Mapping[str, Set[str]]
) -> Iterator[Path]:
    """The paths of a pod on which every packet has the same impairment."""
    peers = {place.address: place.endpoints for place in places if place.key != here.key}
    for other, behind in (*peers.items(), *services.items()):
        # A Service may lead back to the caller, and that way is never impaired.
        pairs = [(a, b) for a in sorted(here.endpoints) for b in sorted(behind) if a != b or other in services]
        if routes := _alike([Route(a, b) for a, b in pairs], impairments):
            yield Path(here.address, other, routes, impairments[routes[0]])
        if routes := _alike([Route(b, a) for a, b in pairs], impairments):
            yield Path(other, here.address, routes, impairments[routes[0]])


def _alike(routes: Collection[Route], impairments: Mapping[Route, Impairment]) -> tuple[Route, ...]:
    """The routes if all have the same impairment, and otherwise none."""
    found = {impairments.get(route) for route in routes}
    return tuple(routes) if len(found) == 1 and None not in found else ()
