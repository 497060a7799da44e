"""How long the kubelet may take to bring a pod back: its back-off, and what the pod's probes and status say."""

from datetime import datetime
from typing import Final

from swarmproof.systems.kubernetes.pod import Pod
from swarmproof.targets.kubernetes_api import Object

#: The kubelet restarts a container at once the first time. Then it waits this long, and twice as long each time.
_FIRST_BACK_OFF_S, _MAX_BACK_OFF_S = 10.0, 300.0
_PROBE_DEFAULTS: Final = {
    "initialDelaySeconds": 0,
    "periodSeconds": 10,
    "timeoutSeconds": 1,
    "successThreshold": 1,
    "failureThreshold": 3,
}


def back_off_s(pod: Pod) -> float:
    """The longest wait before the next restart. The kubelet may have forgotten earlier exits."""
    restarts = max((status["restartCount"] for status in pod.statuses), default=0)
    return min(_FIRST_BACK_OFF_S * 2.0 ** min(restarts - 1, 10), _MAX_BACK_OFF_S) if restarts else 0.0


def start_s(pod: Pod) -> float:
    """How long a ready pod took from its last container's start, in whole seconds by its node's clock."""
    starts = [status["state"].get("running", {}).get("startedAt") for status in pod.statuses]
    started, ready = max(filter(None, starts), default=""), pod.condition("Ready").get("lastTransitionTime")
    if not (started and ready):
        return 0.0
    return max((datetime.fromisoformat(ready) - datetime.fromisoformat(started)).total_seconds(), 0.0)


def readiness_s(pod: Pod, *, after_start: bool) -> float:
    """How long its probes may take to find that it works."""
    total_s = 0.0
    for kind in ("startupProbe", "readinessProbe") if after_start else ("readinessProbe",):
        waits = (
            probe["initialDelaySeconds"] * after_start + _interval_s(probe) * probe["successThreshold"]
            for probe in _probes(pod, kind)
        )
        total_s += max(waits, default=0)
    return total_s


class FailingLiveness:
    """Failures in a row of one pod's liveness probe. No event reports a success, so a missing failure is one."""

    def __init__(self, pod: Pod, at_ns: int) -> None:
        probes = _probes(pod, "livenessProbe") or [_PROBE_DEFAULTS]
        self.interval_s = max(map(_interval_s, probes))
        self._threshold: int = min(probe["failureThreshold"] for probe in probes)
        self._grace_s: float = max(probe.get("terminationGracePeriodSeconds", pod.grace_s) for probe in probes)
        self.first_ns = self._last_ns = at_ns
        self._count = 1

    @property
    def exit_within_s(self) -> float:
        """From the first failure until the kubelet has ended the container."""
        return (self._threshold - 1) * self.interval_s + self._grace_s

    def add(self, at_ns: int) -> None:
        self._last_ns, self._count = at_ns, self._count + 1

    def may_end_it(self, at_ns: int) -> bool:
        stopping_s = self._grace_s if self._count >= self._threshold else 0.0
        return (at_ns - self._last_ns) / 1e9 < 2 * self.interval_s + stopping_s


def _interval_s(probe: Object) -> float:
    return float(probe["periodSeconds"] + probe["timeoutSeconds"])


def _probes(pod: Pod, kind: str) -> list[Object]:
    spec = pod.body["spec"]
    containers = (*spec.get("initContainers", ()), *spec["containers"])
    return [_PROBE_DEFAULTS | container[kind] for container in containers if kind in container]
