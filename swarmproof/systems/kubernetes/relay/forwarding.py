"""The relay of one run: its loopback ports, where they lead, and a new pod whenever the tunnel has broken."""

import random
import socket
import threading
import time
from collections.abc import Mapping
from contextlib import suppress
from functools import partial
from typing import Final

from swarmproof.records.run.observations import Observation
from swarmproof.systems.kubernetes.addresses import PortState, Way
from swarmproof.systems.kubernetes.definition import Definition, tcp_ports
from swarmproof.systems.kubernetes.permissions import require
from swarmproof.systems.kubernetes.pod import Pod
from swarmproof.systems.kubernetes.relay.health import Health
from swarmproof.systems.kubernetes.relay.job import RelayJob
from swarmproof.systems.kubernetes.relay.listener import Listener
from swarmproof.systems.kubernetes.relay.manifest import PERMISSIONS
from swarmproof.systems.kubernetes.relay.session import Session
from swarmproof.systems.kubernetes.workload import Workload
from swarmproof.targets.base import Context
from swarmproof.targets.kubernetes_api import Namespace, Object
from swarmproof.targets.runtime.errors import TargetError
from swarmproof.targets.runtime.sockets.loopback import LOOPBACK

#: The kind of a `Way` through it.
RELAY: Final = "relay"
_FIRST_RETRY_S, _LAST_RETRY_S = 1.0, 30.0


class Relay:
    """It creates nothing before the first `probe`. A `service` is as the API has it."""

    def __init__(
        self,
        definition: Definition,
        namespace: Namespace,
        run: str,
        context: Context,
        workloads: Mapping[str, Workload],
    ) -> None:
        self._definition, self._namespace, self._workloads = definition, namespace, workloads
        self._cancelled, self._lock, self._health = threading.Event(), threading.Lock(), Health()
        self._job = RelayJob(definition, namespace, run, context.guard, self._cancelled)
        self._say = context.say
        self._session: Session | None = None
        self._listeners: list[Listener] = []
        #: When its first pod was ready, on the monotonic clock; 0 before.
        self.started_s = 0.0
        #: Why it cannot be used; "" if it may.
        self.obstacle = "the plan has `relay = false`" if definition.relay is False else ""

    @property
    def has_started(self) -> bool:
        return self._session is not None

    @property
    def is_used(self) -> bool:
        return bool(self._listeners)

    def probe(self, service: Object, port: int) -> PortState | None:
        """Return how the Service answers the relay's pod; None if there is an `obstacle`."""
        if not (self._session or self.obstacle):
            try:
                self._start(service)
            except TargetError as error:
                self.obstacle = str(error)
        if self._session is None:
            return None
        address = self._destination(service, port)
        return self._session.probe(*address) if address else PortState.REFUSES

    def listen(self, service: Object, port: int) -> Way:
        """Return a new address that leads to this port, which has accepted a `probe`."""
        self._listeners.append(Listener(partial(self._carry, service, port), self._health))
        return Way(RELAY, LOOPBACK, self._listeners[-1].port)

    def observations(self, subject: str, load_start_ns: int, load_end_ns: int) -> list[Observation]:
        return self._health.observations(subject, load_start_ns, load_end_ns) if self.is_used else []

    def limits(self) -> list[str]:
        return self._health.limits() if self.is_used else []

    def cancel_start(self) -> None:
        self._cancelled.set()

    def close(self) -> None:
        self.cancel_start()
        for listener in self._listeners:
            listener.close()
        with self._lock:
            self._job.remove()

    def _start(self, service: Object) -> None:
        require(self._definition, self._namespace.name, PERMISSIONS)
        others = (pod for workload in self._workloads.values() for pod in workload.pods if pod.is_ready)
        if not (pods := [pod.body for pod in (*self._ready_behind(service), *others)]):
            raise TargetError("no pod is ready")
        self._say(f"starting a relay pod to reach the Service {service['metadata']['name']}")
        self._replace_pod(pods)
        self.started_s = time.monotonic()
        threading.Thread(target=self._keep_running, args=(pods,), name="relay restarts", daemon=True).start()

    def _replace_pod(self, pods: list[Object]) -> None:
        with self._lock:
            self._job.remove()
            if not self._cancelled.is_set():
                self._session = self._job.start(pods, self._health)

    def _keep_running(self, pods: list[Object]) -> None:
        """The test is spoiled by then, but its final reads and the later tests of `up` need not be."""
        pause_s = _FIRST_RETRY_S
        while self._session and self._session.ended.wait() and not self._cancelled.wait(pause_s):
            pause_s = min(2 * pause_s, _LAST_RETRY_S)
            with suppress(TargetError):
                self._replace_pod(pods)
                pause_s = _FIRST_RETRY_S

    def _carry(self, service: Object, port: int, client: socket.socket) -> None:
        if self._session and (address := self._destination(service, port)):
            self._session.carry(client, *address)
        else:
            self._health.note_refusal()
            client.close()

    def _destination(self, service: Object, port: int) -> tuple[str, int] | None:
        """A headless Service leaves the choice of a pod to its clients."""
        if (address := service["spec"].get("clusterIP", "None")) != "None":
            return address, port
        target = tcp_ports(service)[port].get("targetPort", port)
        found = [(pod.ip, number) for pod in self._ready_behind(service) if (number := _port_of(pod, target))]
        return random.choice(found) if found else None

    def _ready_behind(self, service: Object) -> list[Pod]:
        workloads = (self._workloads[name] for name in self._definition.behind(service["metadata"]["name"]))
        selector = (service["spec"].get("selector") or {}).items()
        return [
            pod for workload in workloads for pod in workload.pods if pod.is_ready and selector <= pod.labels.items()
        ]


def _port_of(pod: Pod, target: int | str) -> int | None:
    if isinstance(target, int):
        return target
    ports = (port for container in pod.body["spec"]["containers"] for port in container.get("ports", ()))
    return next((port["containerPort"] for port in ports if port.get("name") == target), None)
