"""Starts and removes the relay's pod. After a SIGKILL the guard runs this as a program.

Without the guard, a pod that has started exits when its tunnel ends, and Kubernetes removes the Job and its Lease.
"""

import secrets
import shlex
import sys
import threading
import time
from collections.abc import Callable, Sequence
from contextlib import ExitStack, suppress
from pathlib import Path
from typing import Final

from swarmproof.core.redaction import redact
from swarmproof.systems.kubernetes.agent.container import START_WITHIN_S
from swarmproof.systems.kubernetes.definition import Definition
from swarmproof.systems.kubernetes.pod import Pod
from swarmproof.systems.kubernetes.relay import manifest
from swarmproof.systems.kubernetes.relay.health import Health
from swarmproof.systems.kubernetes.relay.session import COMMAND, Session
from swarmproof.targets.kubernetes_api import ApiError, Cluster, Namespace, Object
from swarmproof.targets.kubernetes_api.registration import Registration
from swarmproof.targets.runtime.errors import TargetError
from swarmproof.targets.runtime.guard import Guard

_IMPORT_ROOT: Final = Path(__file__).parents[4]
_POLL_S: Final = 0.2
#: For a pod's removal, and for a changed quota to take effect.
_SETTLED_WITHIN_S: Final = 5.0
_STILL_STARTING: Final = (None, "ContainerCreating", "PodInitializing")


class _BadImage(TargetError):
    """Another image may work."""


class _NotAdmitted(TargetError):
    """Another size may work."""


class RelayJob:
    """One pod at a time, for one thread at a time. Setting `cancelled` ends a start."""

    def __init__(
        self, definition: Definition, namespace: Namespace, run: str, guard: Guard, cancelled: threading.Event
    ) -> None:
        self._definition, self._namespace, self._run = definition, namespace, run
        self._guard, self._cancelled = guard, cancelled
        self._undo = ExitStack()
        #: The one that has worked.
        self._image = ""

    def start(self, pods: Sequence[Object], health: Health) -> Session:
        """`pods`: those of the application, beginning with one that gets load. Errors: TargetError."""
        images = [self._image] if self._image else manifest.images_for(self._definition, pods)
        sizes, failures = list(manifest.SIZES), list[str]()
        refusals: list[str] = []
        while images and sizes:
            try:
                session = self._try(images[0], sizes[0], pods[0], health)
            except TargetError as error:
                self.remove()
                if isinstance(error, _BadImage):
                    failures.append(f"{images.pop(0)}: {error}")
                elif isinstance(error, _NotAdmitted):
                    refusals.append(str(error))
                    sizes.pop(0)
                else:
                    raise
            else:
                self._image = images[0]
                return session
        if images:
            raise TargetError(f"Kubernetes refuses its pod ({refusals[0]})")
        advice = "set `fault_image` in the [[target]] to an image with `python3` that the nodes can pull"
        raise TargetError(f"no image works ({'; '.join(failures)}); {advice}")

    def remove(self) -> None:
        """Idempotent."""
        with suppress(TargetError):  # the pod ends by itself
            self._undo.close()

    def _try(self, image: str, size: Object, backend: Object, health: Health) -> Session:
        name = f"swarmproof-{self._run}-relay-{secrets.token_hex(2)}"
        pod_labels = {**self._definition.relay_labels, **manifest.marks(self._run)}
        self._create(manifest.job_for(name, pod_labels, image, size, backend), size)
        channel = self._namespace.execute(self._await_pod(name), manifest.CONTAINER, [*COMMAND, name])
        try:
            session = Session(channel, health)
        except TargetError as error:
            raise _BadImage(str(error)) from error
        self._undo.callback(session.close)
        return session

    def _create(self, job: Object, size: Object) -> None:
        name, cluster = job["metadata"]["name"], self._definition.cluster
        if self._definition.is_fresh:
            self._make_room(name, size)
        else:
            kubeconfig = [str(cluster.kubeconfig.absolute())] if cluster.kubeconfig else []
            words = [sys.executable, "-m", __name__, self._namespace.name, name, cluster.context, *kubeconfig]
            self._guard.run_when_killed(shlex.join(words), _IMPORT_ROOT)
            self._undo.callback(self._guard.run_when_killed, shlex.join(words), _IMPORT_ROOT, wanted=False)
        self._undo.callback(self._delete, name)
        try:
            created = self._namespace.create("jobs", job)
        except ApiError as error:
            raise TargetError(f"Kubernetes refuses its Job ({error.detail})") from error
        if not self._definition.is_fresh:
            self._undo.callback(Registration(self._namespace, self._run, created).end)

    def _make_room(self, job: str, size: Object) -> None:
        """Only in a copy, whose policies and quotas belong to the run."""
        policies = "networking.k8s.io/v1/networkpolicies"
        for number, spec in enumerate(manifest.policies_for(self._definition, self._run)):
            metadata = {"name": f"{job}-{number}", "labels": manifest.marks(self._run)}
            self._namespace.create(policies, {"metadata": metadata, "spec": spec})
            self._undo.callback(self._namespace.delete, policies, f"{job}-{number}")
        for name, body in self._definition.of_kind("ResourceQuota").items():
            spec = body.get("spec") or {}
            if spec.get("hard") and not (spec.get("scopes") or spec.get("scopeSelector")):
                with suppress(ApiError, ValueError):  # there may be room anyway
                    self._set_quota(name, manifest.enlarged(spec["hard"], size))
                    self._undo.callback(self._set_quota, name, spec["hard"])

    def _set_quota(self, name: str, limits: Object) -> None:
        wanted = self._namespace.patch("resourcequotas", name, {"spec": {"hard": limits}})["spec"]["hard"]
        _settle(lambda: (self._namespace.get("resourcequotas", name) or {}).get("status", {}).get("hard") == wanted)

    def _delete(self, name: str) -> None:
        self._namespace.delete("jobs", name)
        if not (self._definition.is_fresh and self._cancelled.is_set()):  # the namespace's removal waits then
            _settle(lambda: not self._pods_of(name))

    def _pods_of(self, job: str) -> Sequence[Object]:
        return self._namespace.list("pods", labels=f"job-name={job}")

    def _await_pod(self, job: str) -> str:
        deadline = time.monotonic() + START_WITHIN_S
        while not self._cancelled.wait(_POLL_S):
            pod = next(map(Pod, self._pods_of(job)), None)
            if pod is None:
                for event in self._namespace.list("events", fields=f"involvedObject.name={job},reason=FailedCreate"):
                    raise _NotAdmitted(redact(event.get("message", "")))
            elif pod.has_started:
                return pod.name
            else:
                _check_image(pod)
            if time.monotonic() > deadline:
                why = pod.why_not_ready() if pod else "its Job has no pod"
                raise TargetError(f"it did not start within {START_WITHIN_S:g} s: {why}")
        raise TargetError("the run is ending")


def _check_image(pod: Pod) -> None:
    state: Object = next((status["state"] for status in pod.statuses if status["name"] == manifest.CONTAINER), {})
    if "terminated" in state:
        raise _BadImage("it cannot run python3")
    if (reason := state.get("waiting", {}).get("reason")) not in _STILL_STARTING:
        raise _BadImage(reason)


def _settle(condition: Callable[[], bool]) -> None:
    deadline = time.monotonic() + _SETTLED_WITHIN_S
    while not condition() and time.monotonic() < deadline:
        time.sleep(_POLL_S)


if __name__ == "__main__":
    Cluster(sys.argv[3], Path(sys.argv[4]) if sys.argv[4:] else None).namespace(sys.argv[1]).delete("jobs", sys.argv[2])
