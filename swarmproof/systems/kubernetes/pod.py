"""One pod, as the API last described it."""

import time
from contextlib import suppress
from signal import Signals
from typing import Final, NamedTuple

from swarmproof.core.redaction import redact
from swarmproof.targets.kubernetes_api import Object

#: Reasons for waiting that no retry cures.
_HOPELESS: Final = frozenset({"InvalidImageName", "ErrImageNeverPull"})
_PULL_FAILED: Final = ("ErrImagePull", "ImagePullBackOff")
#: A registry may fail briefly, and a missing ConfigMap may be about to be created.
_DOUBTFUL: Final = frozenset({*_PULL_FAILED, "CreateContainerConfigError"})
_DOUBT_S: Final = 15.0
#: The error of a pull repeats the image's name several times before it gives the cause.
_MAX_MESSAGE_CHARS: Final = 2000
#: The reason of the events in which the kubelet repeats why a container is waiting.
FAILED_EVENT: Final = "Failed"


class Exit(NamedTuple):
    """The end of one run of a container."""

    container: str
    code: int
    reason: str
    at_ns: int

    def __str__(self) -> str:
        if self.reason == "OOMKilled":
            return "ran out of memory (OOMKilled)"
        with suppress(ValueError):
            return f"exited with code {self.code} ({Signals(self.code - 128).name})"
        return f"exited with code {self.code}"


class Pod:
    """Times are those at which the watch reported a change, on the monotonic clock."""

    def __init__(self, body: Object) -> None:
        self.body = body
        self.name: str = body["metadata"]["name"]
        self.uid: str = body["metadata"]["uid"]
        #: When a fault asked for its removal, and when it was gone.
        self.removed_ns = 0
        self.gone_ns: int | None = None
        #: The containers whose next exit a fault has caused. An entry is removed when that exit is seen.
        self.expected_exits: set[str] = set()
        #: The latest exit of each container.
        self.exits: dict[str, Exit] = {}
        #: When a container last started, and when the pod last became ready.
        self.started_ns = time.monotonic_ns()
        self.ready_ns = self.started_ns if self.is_ready else 0
        #: How long it had run before its latest exit.
        self.last_uptime_s = 0.0
        self._ended_runs = set(self._terminations())
        self._doubtful_since: float | None = None
        #: By container. During the back-off that follows, an older kubelet no longer gives the cause.
        self._pull_errors: dict[str, Object] = {}

    @property
    def ip(self) -> str:
        return str(self.body.get("status", {}).get("podIP", ""))

    @property
    def labels(self) -> Object:
        return dict(self.body["metadata"].get("labels", {}))

    @property
    def statuses(self) -> list[Object]:
        """Those of its init containers and containers."""
        status = self.body.get("status", {})
        return [*status.get("initContainerStatuses", ()), *status.get("containerStatuses", ())]

    @property
    def is_terminating(self) -> bool:
        return self.gone_ns is not None or "deletionTimestamp" in self.body["metadata"]

    @property
    def is_live(self) -> bool:
        """Whether it counts as one of its workload's replicas."""
        return not self.is_terminating and self.body.get("status", {}).get("phase") not in ("Failed", "Succeeded")

    @property
    def has_started(self) -> bool:
        """Whether all its containers are running."""
        containers = self.body.get("status", {}).get("containerStatuses", ())
        return bool(containers) and all("running" in one["state"] for one in containers)

    @property
    def is_ready(self) -> bool:
        """The condition Ready may be updated later than the state of a container."""
        return self.is_live and self.has_started and self.condition("Ready").get("status") == "True"

    @property
    def cannot_pull(self) -> bool:
        return any(is_failed_pull(status["state"].get("waiting", {})) for status in self.statuses)

    @property
    def grace_s(self) -> float:
        return float(self.body["spec"].get("terminationGracePeriodSeconds", 30))

    def update(self, body: Object, *, is_gone: bool = False) -> list[Exit]:
        """Return the exits that are new. An init container that has succeeded is none."""
        now_ns, was_ready, running = time.monotonic_ns(), self.is_ready, self._running()
        self.body = body
        for status in self.statuses:
            if (waiting := status["state"].get("waiting", {})).get("reason") == "ErrImagePull":
                self._pull_errors[status["name"]] = waiting
        ended = {run: one for run, one in self._terminations().items() if run not in self._ended_runs}
        self._ended_runs = set(self._terminations())
        steps = {one["name"] for one in body["spec"].get("initContainers", ()) if one.get("restartPolicy") != "Always"}
        exits = [Exit(name, one["exitCode"], one.get("reason", ""), now_ns) for (name, _), one in ended.items()]
        exits = [one for one in exits if one.code or one.container not in steps]
        self.exits |= {one.container: one for one in exits}
        if exits:
            self.last_uptime_s = (now_ns - self.started_ns) / 1e9
        if self._running() - running:
            self.started_ns = now_ns
        if is_gone:
            self.gone_ns = now_ns
        if self.is_ready and (exits or not was_ready):
            self.ready_ns = now_ns
        return exits

    def describe_end(self) -> str:
        """How its containers ended. The worst exit stands for all."""
        last = [one for one in self.exits.values() if one.at_ns >= self.removed_ns]
        if not last or (worst := max(last, key=lambda one: one.code)).reason == "ContainerStatusUnknown":
            return "ended"
        waited_s = (worst.at_ns - self.removed_ns) / 1e9
        if worst.code == 128 + Signals.SIGKILL and worst.reason != "OOMKilled" and waited_s >= self.grace_s:
            return f"was killed at the end of its grace period of {self.grace_s:g} s"
        return str(worst)

    def why_lost(self) -> str:
        """Why it is no longer live."""
        status = self.body.get("status", {})
        if not self.is_terminating:
            return f"failed ({_explain(status)})"
        disruption = self.condition("DisruptionTarget")
        return f"was removed ({disruption.get('reason')})" if disruption.get("status") == "True" else "was deleted"

    def why_not_ready(self) -> str:
        if (scheduled := self.condition("PodScheduled")).get("status") == "False":
            return f"pod {self.name} cannot be scheduled ({_explain(scheduled)})"
        for status in self.statuses:
            if is_failed_pull(waiting := status["state"].get("waiting", {})):
                cause = describe_failed_pull(self._pull_errors.get(status["name"], waiting))
                return f"container {status['name']} of pod {self.name} {cause}"
        for one in self.statuses:
            name, state = one["name"], one["state"]
            if name in self.exits and (one["restartCount"] or "terminated" in state) and "running" not in state:
                return f"container {name} of pod {self.name} {self.exits[name]}, after {one['restartCount']} restarts"
            if "waiting" in state and state["waiting"].get("reason") != "PodInitializing":
                return f"container {name} of pod {self.name} is waiting ({_explain(state['waiting'])})"
        if unready := [one["name"] for one in self.statuses if "running" in one["state"] and not one["ready"]]:
            return f"container {unready[0]} of pod {self.name} is running, but not ready"
        return f"pod {self.name} is not ready"

    def is_stuck(self) -> bool:
        """Whether waiting for it is pointless. Call it repeatedly."""
        reasons = {one["state"].get("waiting", {}).get("reason") for one in self.statuses}
        if not reasons & _DOUBTFUL:
            self._doubtful_since = None
            return bool(reasons & _HOPELESS)
        self._doubtful_since = self._doubtful_since or time.monotonic()
        return time.monotonic() - self._doubtful_since > _DOUBT_S

    def condition(self, kind: str) -> Object:
        return next((one for one in self.body.get("status", {}).get("conditions", ()) if one["type"] == kind), {})

    def _running(self) -> set[str]:
        return {one.get("containerID", "") for one in self.statuses if "running" in one["state"]}

    def _terminations(self) -> dict[tuple[str, str], Object]:
        """By container and run. A quick restart shows only as `lastState`."""
        return {
            (one["name"], ended.get("containerID", "")): ended
            for one in self.statuses
            for state in (one.get("lastState", {}), one["state"])
            if (ended := state.get("terminated"))
        }


def is_failed_pull(waiting: Object) -> bool:
    """`waiting`: that state of a container."""
    return waiting.get("reason") in _PULL_FAILED


def describe_failed_pull(waiting: Object) -> str:
    advice = "a private registry needs a pull Secret, which `pull_with` copies into a fresh namespace"
    return f"cannot pull its image ({_explain(waiting)}); {advice}"


def _explain(state: Object) -> str:
    text = ": ".join(filter(None, (state.get("reason"), state.get("message"))))
    return " ".join(redact(text).split())[:_MAX_MESSAGE_CHARS]
