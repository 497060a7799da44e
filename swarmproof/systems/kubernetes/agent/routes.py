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


def backends_of(services: Sequence[Object], pods: Sequence[Object], names: Mapping[str, str]) -> dict[str, set[str]]:
    """The endpoints behind each cluster IP that has any. `names`: the endpoint of each pod, by UID."""
    found: dict[str, set[str]] = {}
    for service in services:
        address, selector = service["spec"].get("clusterIP") or "", service["spec"].get("selector")
        if "." not in address or not selector:
            continue
        for pod in pods:
            if selector.items() <= (pod["metadata"].get("labels") or {}).items() and not is_ending(pod):
                name = names.get(pod["metadata"]["uid"], OTHER_POD)
                conditions = pod["status"].get("conditions") or ()
                if name or any(one["type"] == "Ready" and one["status"] == "True" for one in conditions):
                    found.setdefault(address, set()).add(name)
    return found


def paths_at(
    name: str, address: str, impairments: Mapping[Route, Impairment], peers: Mapping[str, Set[str]]
) -> Iterator[Path]:
    """The impaired paths of the endpoint's pod with this address. `peers`: the endpoints behind each address."""
    for other, behind in peers.items():
        if routes := _alike([Route(name, one) for one in sorted(behind)], impairments):
            yield Path(address, other, routes, impairments[routes[0]])
        if routes := _alike([Route(one, name) for one in sorted(behind)], impairments):
            yield Path(other, address, routes, impairments[routes[0]])


def _alike(routes: Collection[Route], impairments: Mapping[Route, Impairment]) -> tuple[Route, ...]:
    """The routes if all have the same impairment, and otherwise none."""
    found = {impairments.get(route) for route in routes}
    return tuple(routes) if len(found) == 1 and None not in found else ()
