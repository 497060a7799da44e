"""Turns the routes of a fault into the address pairs that each pod sees. No I/O.

A pod that calls a Service sees its cluster IP, and the called pod may see the node's address instead of the caller's.
So both ends of a route impair whatever they can recognize, and the first to do so marks the packet. The node's own
address is never selected, which spares the kubelet's probes and the load.
"""

from collections.abc import Iterator, Mapping, Sequence, Set
from typing import NamedTuple

from swarmproof.systems.kubernetes.agent.container import is_ending
from swarmproof.targets.kubernetes_api import Object
from swarmproof.targets.network.packets import Impairment, Route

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


def routes_for_added(name: str, replicas: Set[str], impairments: Mapping[Route, Impairment]) -> dict[Route, Impairment]:
    """Extend a fault to a replica that was added to `replicas`. It is treated like the least affected of them."""
    counts = {replica: sum(replica in route for route in impairments) for replica in sorted(replicas)}
    models = [replica for replica, count in counts.items() if count == min(counts.values())]
    return {
        Route(*(name if end == model else end for end in route)): impairment
        for model in models
        for route, impairment in impairments.items()
        if model in route and name not in route
    }


def paths_at(
    here: Place,
    faults: Mapping[int, Mapping[Route, Impairment]],
    places: Sequence[Place],
    services: Mapping[str, Set[str]],
) -> Iterator[tuple[int, Path]]:
    """The paths that this pod impairs, each with the owner of its fault."""
    peers = {place.address: place.endpoints for place in places if place.key != here.key}
    for other, behind in (*peers.items(), *services.items()):
        # A Service may lead back to the caller, and that way is never impaired.
        pairs = [(a, b) for a in sorted(here.endpoints) for b in sorted(behind) if a != b or other in services]
        outgoing, incoming = tuple(Route(a, b) for a, b in pairs), tuple(Route(b, a) for a, b in pairs)
        for source, destination, routes in ((here.address, other, outgoing), (other, here.address, incoming)):
            found = {owner: {impairments.get(route) for route in routes} for owner, impairments in faults.items()}
            # Only the pods behind a Service can apply a fault on some of them, and the mark would keep them from it.
            if other in services and any(len(kinds) > 1 for kinds in found.values()):
                continue
            for owner, kinds in found.items():
                if len(kinds) == 1 and (impairment := kinds.pop()) is not None:
                    yield owner, Path(source, destination, routes, impairment)
