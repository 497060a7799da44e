"""The CPU time and memory of pods, from the metrics API or else from the kubelets. Both renew them every 10 to 60 s."""

import threading
import time
from collections.abc import Callable, Collection, Iterator, Sequence
from contextlib import suppress
from typing import Final, NamedTuple

lazy from kubernetes.utils import parse_quantity  # an extra

from swarmproof.systems.kubernetes.slot import Slot
from swarmproof.targets.kubernetes_api import Cluster, Namespace, labels
from swarmproof.targets.runtime.errors import TargetError
from swarmproof.targets.runtime.node import Usage

_POLL_S: Final = 5.0
#: A summary covers all pods of its node.
_MAX_NODES: Final = 20


class _Figures(NamedTuple):
    cores: float
    memory_bytes: int


class Meter:
    """The sampler wants CPU time since the last start, so the latest rate is integrated over time."""

    def __init__(
        self, cluster: Cluster, namespace: Namespace, slots: Callable[[], Sequence[Slot]], closed: threading.Event
    ) -> None:
        self._cluster, self._namespace, self._slots, self._closed = cluster, namespace, slots, closed
        self._figures: dict[str, _Figures] = {}
        #: Those from before the load, which would pass for measurements of it until they are renewed.
        self._idle: dict[str, _Figures] = {}
        #: For each slot: its latest start, when it was last read, and its CPU time until then.
        self._totals: dict[Slot, tuple[int, float, float]] = {}
        self._has_source = self._has_figures = False

    def start(self) -> None:
        for source in (self._from_metrics_api, self._from_kubelets):
            if self._poll(source):
                self._has_source, self._idle = True, self._figures
                for slot in self._slots():
                    slot.measure = self._measure
                threading.Thread(target=self._follow, args=(source,), name="pod-usage", daemon=True).start()
                return

    def limit(self) -> str:
        """For the limits of the verdict."""
        if self._has_figures:
            return "brief peaks of the pods' CPU and memory: Kubernetes measures them every 10 to 60 s"
        why = (
            "measured none during the load"
            if self._has_source
            else "gives neither metrics.k8s.io nor the kubelet's summary"
        )
        return f"the pods' CPU and memory: the cluster {why}"

    def _follow(self, source: Callable[[], Iterator[tuple[str, _Figures]]]) -> None:
        while not self._closed.wait(_POLL_S):
            self._poll(source)

    def _poll(self, source: Callable[[], Iterator[tuple[str, _Figures]]]) -> bool:
        with suppress(TargetError, KeyError, ValueError):
            self._figures = dict(source())
            return True
        self._figures = {}
        return False

    def _measure(self, slot: Slot) -> Usage | None:
        now, pod = time.monotonic(), slot.pod
        started_ns, read_at, cpu_s = self._totals.get(slot, (0, now, 0.0))
        figures = self._figures.get(pod.name) if pod else None
        figures = None if pod and figures == self._idle.get(pod.name) else figures
        cpu_s = (cpu_s if started_ns == slot.started_ns else 0.0) + (figures.cores * (now - read_at) if figures else 0)
        self._totals[slot] = (slot.started_ns, now, cpu_s)
        self._has_figures |= figures is not None
        return Usage(cpu_s, figures.memory_bytes) if figures else None

    def _from_metrics_api(self) -> Iterator[tuple[str, _Figures]]:
        for pod in self._namespace.list("metrics.k8s.io/v1beta1/pods"):
            own = [one for one in pod["containers"] if not labels.run_of_agent(one["name"])]
            cores, size = (sum(parse_quantity(one["usage"][key]) for one in own) for key in ("cpu", "memory"))
            yield pod["metadata"]["name"], _Figures(float(cores), int(size))

    def _from_kubelets(self) -> Iterator[tuple[str, _Figures]]:
        pods = [pod for slot in self._slots() if (pod := slot.pod)]
        uids: Collection[str] = {pod.uid for pod in pods}
        for node in sorted({pod.body["spec"].get("nodeName", "") for pod in pods} - {""})[:_MAX_NODES]:
            summary = self._cluster.read(f"/api/v1/nodes/{node}/proxy/stats/summary", {"only_cpu_and_memory": True})
            for pod in summary.get("pods") or ():
                rate, size = pod.get("cpu", {}).get("usageNanoCores"), pod.get("memory", {}).get("workingSetBytes")
                if pod["podRef"]["uid"] in uids and rate is not None and size:
                    for agent in (one for one in pod.get("containers") or () if labels.run_of_agent(one["name"])):
                        rate = max(rate - agent.get("cpu", {}).get("usageNanoCores", 0), 0)
                        size = max(size - agent.get("memory", {}).get("workingSetBytes", 0), 0)
                    yield pod["podRef"]["name"], _Figures(rate / 1e9, size)
