"""What Kubernetes says about the workers' pods: why one has not started, and why one has ended."""

import re
import threading
from collections.abc import Sequence
from contextlib import suppress
from typing import Final

from swarmproof.core.redaction import redact
from swarmproof.supervisor.launcher.pods.manifest import CONTAINER
from swarmproof.targets.kubernetes_api import Namespace, Object
from swarmproof.targets.runtime.errors import TargetError

#: States of a container from which a run does not wait for it to recover. The first failed pull is retried.
_HOPELESS: Final = frozenset(
    {"ImagePullBackOff", "InvalidImageName", "ErrImageNeverPull", "CreateContainerConfigError", "CreateContainerError"}
)
#: Kubernetes gives these causes only as text.
_REMEDIES: Final = {
    r"must specify[^|]*limits\.cpu|cpu[^|]*[Nn]o limit is specified": "set `cpu_limit` in [load.kubernetes]",
    r"exceeded quota": "use fewer workers, or lower `cpu`, `cpu_limit` or `memory` in [load.kubernetes]",
    r"usage per (Container|Pod) is|equal to cpu limit": "adjust `cpu`, `cpu_limit` or `memory` in [load.kubernetes]",
    r"untolerated taint": "to use tainted nodes, set `tolerations` in [load.kubernetes]",
    r"exec format error|no match for platform": "build the image with the nodes' --platform",
    r"ErrImagePull|ImagePullBackOff": "a private registry needs a Secret, named as `pull_with` in [load.kubernetes]",
}
_RETRY_S: Final = 1.0
_WATCH_FOR_S: Final = 300
_EVENTS_SHOWN: Final = 3
_MESSAGE_CHARS: Final = 400


class PodWatch:
    """The latest state of a Job's pods, including deleted ones, which a later request would no longer find."""

    def __init__(self, namespace: Namespace, selector: str) -> None:
        self._namespace, self._selector = namespace, selector
        self._pods: dict[str, Object] = {}
        self._stopping = threading.Event()
        #: Why the state may be out of date; "" if it is not.
        self.error = ""
        threading.Thread(target=self._watch, name="worker-pods", daemon=True).start()

    def pods(self) -> dict[str, Object]:
        return self._pods.copy()

    def stop(self) -> None:
        self._stopping.set()

    def _watch(self) -> None:
        while not self._stopping.is_set():
            try:
                listed = self._namespace.snapshot("pods", labels=self._selector)
                self.error, version = "", listed["metadata"]["resourceVersion"]
                self._pods.update({pod["metadata"]["name"]: pod for pod in listed["items"]})
                for change, pod in self._namespace.watch("pods", version, labels=self._selector, for_s=_WATCH_FOR_S):
                    if change == "DELETED":
                        pod["metadata"].setdefault("deletionTimestamp", "unknown")
                    if change != "BOOKMARK":
                        self._pods[pod["metadata"]["name"]] = pod
            except TargetError as error:
                self.error = str(error)
            self._stopping.wait(_RETRY_S)


def _state(pod: Object, name: str) -> Object:
    statuses = pod.get("status", {}).get("containerStatuses", ())
    return next((one["state"].get(name, {}) for one in statuses if one["name"] == CONTAINER), {})


def _condition(pod: Object, name: str, status: str) -> Object:
    conditions = pod.get("status", {}).get("conditions", ())
    return next((one for one in conditions if one["type"] == name and one["status"] == status), {})


def _explained(state: Object) -> str:
    message = " ".join(redact(state.get("message", "")).split())[:_MESSAGE_CHARS]
    return ": ".join(filter(None, (state.get("reason"), message)))


def is_running(pod: Object) -> bool:
    return bool(_state(pod, "running")) and not why_ended(pod)


def why_ended(pod: Object) -> str:
    """Why the worker's container has ended or is about to, as a predicate; "" if it is not."""
    ended = _state(pod, "terminated")
    return why_stopped(pod) or (f"ended with code {ended.get('exitCode')} ({_explained(ended)})" if ended else "")


def why_stopped(pod: Object) -> str:
    """Why Kubernetes has ended the container or is about to; "" if it runs, or has exited by itself."""
    ended, status = _state(pod, "terminated"), pod.get("status", {})
    if ended.get("reason") == "OOMKilled":
        return "ran out of memory (OOMKilled); raise `memory` in [load.kubernetes]"
    if disruption := _condition(pod, "DisruptionTarget", "True"):
        return f"was evicted ({_explained(disruption)})"
    if status.get("phase") == "Failed" and status.get("reason"):
        return f"was ended by its node ({_explained(status)})"
    return "was deleted" if pod["metadata"].get("deletionTimestamp") else ""


def why_hopeless(pod: Object) -> str:
    """Why the pod will not run, as a predicate; "" if it still may."""
    waiting = _state(pod, "waiting")
    return f"cannot start ({_explained(waiting)})" if waiting.get("reason") in _HOPELESS else why_ended(pod)


def why_waiting(pod: Object) -> str:
    """What a pod that is not running waits for, as a predicate."""
    if unscheduled := _condition(pod, "PodScheduled", "False"):
        return f"cannot be scheduled ({_explained(unscheduled)})"
    return f"is waiting ({_explained(_state(pod, 'waiting')) or 'Pending'})"


def remedy_for(message: str) -> str:
    """What the user can change if a pod does not start for this reason; "" if that is not known."""
    return next((remedy for pattern, remedy in _REMEDIES.items() if re.search(pattern, message)), "")


def warnings_about(namespace: Namespace, name: str) -> Sequence[str]:
    """The latest warning event of each kind for the Job or pod with this name; none if they cannot be read."""
    events: Sequence[Object] = ()
    with suppress(TargetError):
        events = namespace.list("events", fields=f"involvedObject.name={name},type=Warning")
    ordered = sorted(events, key=lambda event: event.get("lastTimestamp") or event.get("eventTime") or "")
    return list({event.get("reason"): _explained(event) for event in ordered}.values())[-_EVENTS_SHOWN:]
