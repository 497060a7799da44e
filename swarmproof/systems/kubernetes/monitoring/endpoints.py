"""What each Service has really led to, according to its EndpointSlices.

A user who may not read those gets an estimate from the labels of the live pods.
"""

import threading
from collections import defaultdict
from collections.abc import Iterator
from typing import Final

from swarmproof.systems.kubernetes.definition import Definition, port_names, tcp_ports
from swarmproof.systems.kubernetes.pod import Pod
from swarmproof.targets.kubernetes_api import Namespace, Object, Permission, labels

SLICES: Final = "endpointslices"
PERMISSIONS: Final = (Permission("list", SLICES), Permission("watch", SLICES))
#: For each port. A CronJob adds a pod with each of its runs.
_MAX_BACKENDS: Final = 1000
#: A slice may still name a pod that is gone, so the owners of so many pods are remembered.
_MAX_PODS: Final = 50_000

#: A Service and one of its ports.
Port = tuple[str, int]


class Endpoints:
    """A backend is the title of a workload or of another pod, or an address. Safe to use from several threads."""

    def __init__(self, definition: Definition) -> None:
        self._definition, self._lock = definition, threading.Lock()
        #: Whether `note_slice` is called.
        self.has_slices = False
        #: By the title of a pod, that of its workload.
        self._owners: dict[str, str] = {}
        #: By the uid of the slice or pod that shows them.
        self._current: dict[str, list[tuple[Port, str]]] = {}
        self._seen: defaultdict[Port, set[str]] = defaultdict(set)

    def backends(self) -> dict[Port, list[str]]:
        """All that each port has had since `forget_past`."""
        with self._lock:
            return {port: self._resolved(port) for port in self._seen}

    def behind(self, service: str, port: int) -> list[str]:
        with self._lock:
            return self._resolved((service, port))

    def forget_past(self) -> None:
        """Pods that have left before the load, such as those of Jobs, get none of it."""
        with self._lock:
            self._seen.clear()
            for entries in self._current.values():
                self._add(entries)

    def note_pod(self, body: Object, is_gone: bool = False) -> None:
        pod = Pod(body)
        if owner := self._definition.owner_of(body):
            with self._lock:
                self._owners[f"Pod/{pod.name}"] = owner
                if len(self._owners) > _MAX_PODS:
                    del self._owners[next(iter(self._owners))]
        if not self.has_slices:
            is_backend = pod.is_live and not (is_gone or labels.is_migration(pod.labels))
            self._update(pod.uid, [(port, f"Pod/{pod.name}") for port in self._selecting(pod) if is_backend])

    def note_slice(self, body: Object, is_gone: bool = False) -> None:
        name = body["metadata"].get("labels", {}).get("kubernetes.io/service-name")
        if name not in self._definition.services:
            return
        served = {port.get("name") or "" for port in body.get("ports") or ()}
        ports = tcp_ports(self._definition.services[name])
        numbers = [number for number, port in ports.items() if (port.get("name") or "") in served]
        backends = [] if is_gone else list(_ready_backends(body))
        self._update(body["metadata"]["uid"], [((name, number), backend) for number in numbers for backend in backends])

    def _selecting(self, pod: Pod) -> Iterator[Port]:
        for name, service in self._definition.services.items():
            selector = service["spec"].get("selector")
            if selector and selector.items() <= pod.labels.items():
                for number, port in tcp_ports(service).items():
                    if not isinstance(target := port.get("targetPort"), str) or target in port_names(pod.body):
                        yield name, number

    def _update(self, uid: str, entries: list[tuple[Port, str]]) -> None:
        with self._lock:
            self._current.pop(uid, None)
            if entries:
                self._current[uid] = entries
                self._add(entries)

    def _add(self, entries: list[tuple[Port, str]]) -> None:
        for port, backend in entries:
            if len(self._seen[port]) < _MAX_BACKENDS:
                self._seen[port].add(self._owners.get(backend, backend))

    def _resolved(self, port: Port) -> list[str]:
        """A slice may have named a pod before the watch of pods did."""
        return sorted({self._owners.get(backend, backend) for backend in self._seen.get(port, ())})


def read_backends(definition: Definition, namespace: Namespace) -> dict[Port, list[str]]:
    """What the Services lead to now. Templates lack the labels that pods get later, such as that of a primary."""
    missing = namespace.missing_permissions([*PERMISSIONS, Permission("list", "pods")])
    endpoints = Endpoints(definition)
    endpoints.has_slices = not missing
    for pod in () if Permission("list", "pods") in missing else namespace.list("pods"):  # the preflight names that
        endpoints.note_pod(pod)
    for endpoint_slice in () if missing else namespace.list(SLICES):
        endpoints.note_slice(endpoint_slice)
    return endpoints.backends()


def _ready_backends(endpoint_slice: Object) -> Iterator[str]:
    for endpoint in endpoint_slice.get("endpoints") or ():
        if endpoint.get("conditions", {}).get("ready") is not False:
            target = endpoint.get("targetRef", {})
            yield f"Pod/{target.get('name')}" if target.get("kind") == "Pod" else endpoint["addresses"][0]
