"""The ephemeral containers in which agents run: what they may do, and how they are added to a pod."""

import secrets
import threading
import time
from collections.abc import Sequence
from contextlib import suppress
from typing import Final, NamedTuple

from swarmproof.core.redaction import redact
from swarmproof.systems.kubernetes.pod import describe_failed_pull, is_failed_pull
from swarmproof.targets.kubernetes_api import ApiError, Namespace, Object, Permission
from swarmproof.targets.kubernetes_api.labels import agent_name
from swarmproof.targets.network.remote_program import LOADER, PYTHON_FLAGS
from swarmproof.targets.runtime.errors import TargetError

DEFAULT_IMAGE: Final = "docker.io/library/python:3.15-slim"
PERMISSIONS: Final = (
    Permission("get", "pods"),
    Permission("patch", "pods", "ephemeralcontainers"),
    Permission("get", "pods", "attach"),
    Permission("create", "pods", "attach"),
)
#: Includes pulling the image.
START_WITHIN_S: Final = 90.0
#: A container that never gets its program exits after this long.
_PROGRAM_WITHIN_S: Final = 20
_POLL_S: Final = 0.2
_EVENTS_SHOWN: Final = 3
_MAX_DETAIL_CHARS: Final = 300
_STILL_STARTING: Final = ("ContainerCreating", "PodInitializing")
_CANNOT_RUN: Final = ("RunContainerError", "StartError")
_IMAGE_ADVICE: Final = "`fault_image` must name an image that the node can pull, with `python3` 3.11 or later"
WITHOUT_AGENT: Final = "the faults `delete`, `evict` and `rollout` need no agent in the pod"
# The agent is a child, because PID 1 would ignore the signals that end it. An ignored SIGTERM would also delay the
# deletion of the pod by its whole grace period.
_BOOTSTRAP: Final = f"""\
import os, signal
if child := os.fork():
    signal.signal(signal.SIGTERM, lambda *_: os.kill(child, signal.SIGTERM))
    os.waitpid(child, 0)
    os._exit(0)
signal.alarm({_PROGRAM_WITHIN_S})
{LOADER}module.main()"""
_INSIDE: Final = f"{__package__}.inside"


class Program(NamedTuple):
    name: str
    capabilities: Sequence[str]
    #: In import order.
    modules: Sequence[str]


PROCESSES: Final = Program("process", ("SYS_PTRACE",), (f"{_INSIDE}.lease", f"{_INSIDE}.tracing"))
TRAFFIC: Final = Program(
    "network",
    ("NET_ADMIN", "NET_RAW"),
    (
        "swarmproof.targets.network.packets",
        "swarmproof.targets.network.impairing",
        "swarmproof.targets.network.interception",
        *(f"{_INSIDE}.{name}" for name in ("lease", "netfilter", "traffic")),
    ),
)


def why_unsupported(pod: Object, program: Program) -> str:
    """Why this program must not run in the pod, or in the pods of this template; "" if it may."""
    spec = pod["spec"]
    for key in ("hostNetwork", "hostPID"):
        if spec.get(key):
            return f"it sets {key}, so a fault could affect the node"
    if (spec.get("os") or {}).get("name") == "windows":
        return "it runs on Windows"
    if program is TRAFFIC:
        if any(":" in one["ip"] for one in pod.get("status", {}).get("podIPs") or ()):
            return "it has an IPv6 address, and network faults support only IPv4"
        names = {one["name"] for key in ("containers", "initContainers") for one in spec.get(key) or ()}
        is_ambient = "ambient.istio.io/redirection" in (pod.get("metadata", {}).get("annotations") or {})
        if is_ambient or names & {"istio-proxy", "linkerd-proxy"}:
            return "a service mesh redirects its traffic, which delayed packets would bypass"
    return ""


class Containers:
    """Adds the agents' containers for one run. Errors: TargetError."""

    def __init__(self, namespace: Namespace, run: str, image: str) -> None:
        self.namespace, self._run, self._image = namespace, run, image
        #: Set when the run ends. Nothing is added from then on.
        self.closed = threading.Event()
        self._first = threading.Lock()
        self._has_started = False
        self._bad_image: TargetError | None = None

    def check(self, pod: Object, program: Program) -> None:
        """Ask whether the container would be admitted. This changes nothing."""
        self._add(pod, program, "", "", dry_run=True)

    def start(self, pod: Object, program: Program, argument: str, beside: str = "") -> str:
        """Return the container's name once it runs. `beside`: the container whose processes it must see."""
        with self._first:  # alone, so that a bad image leaves its entry in only one pod
            if not self._has_started:
                if self._bad_image:
                    raise self._bad_image
                name = self._start(pod, program, argument, beside)
                self._has_started = True
                return name
        return self._start(pod, program, argument, beside)

    def _start(self, pod: Object, program: Program, argument: str, beside: str) -> str:
        name, deadline = self._add(pod, program, argument, beside), time.monotonic() + START_WITHIN_S
        while not self.closed.wait(_POLL_S):
            if (now := self.current(pod)) is None:
                raise self._failure(pod, program, "the pod is being deleted")
            statuses = now["status"].get("ephemeralContainerStatuses") or ()
            state: Object = next((one["state"] for one in statuses if one["name"] == name), {})
            if "running" in state:
                return name
            stuck = state.get("terminated") or state.get("waiting") or {}
            if is_failed_pull(stuck):
                self._bad_image = self._failure(
                    pod, program, f"the agent (`fault_image`) {describe_failed_pull(stuck)}"
                )
                raise self._bad_image
            if (reason := stuck.get("reason")) and reason not in _STILL_STARTING:
                detail = redact(f" ({stuck['message'][:_MAX_DETAIL_CHARS]})" if stuck.get("message") else "")
                error = self._failure(pod, program, f"{reason}{detail}; {_IMAGE_ADVICE}{self._events(pod, name)}")
                self._bad_image = error if "Image" in reason or reason in _CANNOT_RUN else None
                raise error
            if time.monotonic() > deadline:
                why = f"its container did not start within {START_WITHIN_S:g} s{self._events(pod, name)}"
                self._bad_image = self._failure(pod, program, why)
                raise self._bad_image
        raise self._failure(pod, program, "the run has ended")

    def current(self, pod: Object) -> Object | None:
        """The pod as it is now; None if it is gone or being deleted."""
        now = self.namespace.get("pods", pod["metadata"]["name"])
        is_same = now is not None and now["metadata"]["uid"] == pod["metadata"]["uid"]
        return now if is_same and now is not None and not is_ending(now) else None

    def _add(self, pod: Object, program: Program, argument: str, beside: str, *, dry_run: bool = False) -> str:
        if why := "the run has ended" if self.closed.is_set() else why_unsupported(pod, program):
            raise self._failure(pod, program, why)
        name = agent_name(self._run, f"{program.name}{secrets.token_hex(2)}")
        container = {
            "name": name,
            "image": self._image,
            "imagePullPolicy": "IfNotPresent",
            "command": ["python3", *PYTHON_FLAGS, _BOOTSTRAP, argument],
            "stdin": True,
            "stdinOnce": True,
            "targetContainerName": beside,
            "securityContext": {
                "capabilities": {"drop": ["ALL"], "add": list(program.capabilities)},
                # Kubernetes gives added capabilities only to root.
                "runAsUser": 0,
                "runAsNonRoot": False,
                "allowPrivilegeEscalation": False,
                "readOnlyRootFilesystem": True,
            },
        }
        change = {"metadata": {"uid": pod["metadata"]["uid"]}, "spec": {"ephemeralContainers": [container]}}
        try:
            self.namespace.patch("pods", pod["metadata"]["name"], change, sub="ephemeralcontainers", dry_run=dry_run)
        except ApiError as error:
            needs = f"it needs an ephemeral container that runs as root with {' and '.join(program.capabilities)}"
            why = f"{needs}, and Kubernetes refuses that: {error.detail}; {WITHOUT_AGENT}"
            raise self._failure(pod, program, why) from error
        return name

    def _events(self, pod: Object, container: str) -> str:
        events: Sequence[Object] = ()
        with suppress(TargetError):
            events = self.namespace.list("events", fields=f"involvedObject.uid={pod['metadata']['uid']},type=Warning")
        ours = [one for one in events if container in one["involvedObject"].get("fieldPath", "")]
        return redact("".join(f"\n    {one.get('reason')}: {one.get('message')}" for one in ours[:_EVENTS_SHOWN]))

    @staticmethod
    def _failure(pod: Object, program: Program, why: str) -> TargetError:
        return TargetError(f"{program.name} faults cannot be injected into the pod {pod['metadata']['name']}: {why}")


def is_ending(pod: Object) -> bool:
    return bool(pod["metadata"].get("deletionTimestamp")) or pod["status"].get("phase") in ("Succeeded", "Failed")
