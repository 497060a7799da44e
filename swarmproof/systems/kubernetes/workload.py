"""A Deployment or StatefulSet during a run: its pods, the member that each one fills, and whether it is available."""

import threading
import time
from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager, suppress
from pathlib import Path
from typing import Final

from swarmproof.systems.kubernetes.definition import STATEFUL_SET, WorkloadSpec
from swarmproof.systems.kubernetes.member import PodMember
from swarmproof.systems.kubernetes.monitoring import delays
from swarmproof.systems.kubernetes.monitoring.events import Events
from swarmproof.systems.kubernetes.monitoring.incidents import Incidents
from swarmproof.systems.kubernetes.monitoring.logs import Logs
from swarmproof.systems.kubernetes.pod import Exit, Pod
from swarmproof.targets.kubernetes_api import Namespace, Object
from swarmproof.targets.runtime.errors import TargetError, TargetNotReady
from swarmproof.targets.runtime.process import describe_log

POLL_S: Final = 0.05
#: A restarted pod has left its crash loop when it has run twice as long as before, within these limits.
_MIN_UPTIME_S, _MAX_UPTIME_S = 2.0, 10.0


class Workload:
    """The watches call `note_change` and `note_pod`. Any thread may read it."""

    def __init__(
        self,
        spec: WorkloadSpec,
        namespace: Namespace,
        directory: Path,
        *,
        ready_within_s: float,
        logs: Logs,
        events: Events,
        say: Callable[[str], None],
    ) -> None:
        self.name, self.spec, self.namespace, self.ready_within_s = spec.name, spec, namespace, ready_within_s
        #: It grows with the workload. A replica that a scale-down removes stays in it, for the records.
        self.members = [PodMember(name, directory / name, self) for name in spec.member_names]
        #: As the API last described it; empty before the start and after its deletion.
        self.body: Object = {}
        self.incidents = Incidents(self.name, say)
        self.closed = threading.Event()
        self.logs, self.events = logs, events
        self._pods: dict[str, Pod] = {}
        self._lock = threading.RLock()
        self._directory = directory
        #: During a scale-up: how many replicas it had before, and until when the new ones may be starting.
        self._replicas_before, self._growing_until = 0, 0.0
        self._rollouts = 0
        self._expects_template = False
        self._unavailable_since_ns: int | None = None

    @property
    def pods(self) -> list[Pod]:
        """All that exist, including terminating ones and those of a surge, which fill no member."""
        return list(self._pods.values())

    @property
    def replicas(self) -> int:
        """How many it should have now."""
        return int(self.body["spec"].get("replicas", 1)) if self.body else self.spec.replicas

    @property
    def needed_members(self) -> list[PodMember]:
        """Its replicas now. Even at a scale of 0 there is one, without a pod."""
        with self._lock:
            return [member for member in self.members if member.is_needed]

    def select(self, name: str | None) -> list[PodMember]:
        """The replicas that a fault on this name hits. If a scale-down took web1's pod, an added one stands in."""
        with self._lock:
            if name in (None, self.name):
                return self.needed_members
            planned = self.members[: self.spec.replicas]
            removed = [member for member in planned if not member.is_needed]
            added = [member for member in self.needed_members if member not in planned]
            substitutes = {} if self.spec.kind == STATEFUL_SET else dict(zip(removed, added, strict=False))
            return [substitutes.get(member, member) for member in self.members if member.name == name]

    def member_of(self, pod: Pod) -> PodMember | None:
        return next((member for member in self.members if member.pod is pod), None)

    @contextmanager
    def rolling_out(self) -> Iterator[None]:
        """Meanwhile a fault changes its template once, so neither that nor the deletion of its pods is an incident."""
        self._rollouts += 1
        self._expects_template = True
        try:
            yield
        finally:
            self._rollouts -= 1
            self._expects_template = False

    def end_start(self) -> None:
        """From now on, restarts are incidents. An old pod may last have become ready long after its start."""
        starts_s = (delays.start_s(pod) for pod in self.pods if pod.is_ready)
        self.incidents.start_s = min(max(starts_s, default=0.0), self.ready_within_s)
        self.incidents.is_started = True

    def note_failed_liveness(self, pod: Pod) -> None:
        with self._lock:
            self.incidents.note_failed_liveness((self.member_of(pod) or self).name, pod)

    def close(self) -> None:
        """The run is over: end all waits, and report nothing more."""
        self.closed.set()
        self.incidents.is_started = False
        for member in self.members:
            member.process.is_closed = True

    def is_rolling_out(self) -> bool:
        """Whether its controller is still replacing pods. It does not if a rollout is paused or left to the user."""
        spec, status = self.body.get("spec", {}), self.body.get("status", {})
        strategy = spec.get("updateStrategy", {})
        if (
            spec.get("paused")
            or strategy.get("type") == "OnDelete"
            or strategy.get("rollingUpdate", {}).get("partition")
        ):
            return False
        is_seen = status.get("observedGeneration") == self.body.get("metadata", {}).get("generation")
        return not is_seen or status.get("updatedReplicas", 0) < status.get("replicas", 0)

    def is_available(self) -> bool:
        return not self.why_unavailable()

    def why_unavailable(self) -> str:
        """Return "" if it has all its replicas, and each is ready. Those of a scale-up may still be starting."""
        live = [pod for pod in self.pods if pod.is_live]
        if not self.body:
            return f"the {self.spec.kind} does not exist"
        if self._is_only_growing(live):
            return ""
        if unready := [pod for pod in live if not pod.is_ready]:
            return unready[0].why_not_ready()
        if not self.replicas:
            return "it is scaled to 0"
        return f"it has {len(live)} of {self.replicas} pods" if len(live) < self.replicas else ""

    def _is_only_growing(self, live: Sequence[Pod]) -> bool:
        if time.monotonic() > self._growing_until or self._rollouts:
            return False
        unready = [pod for pod in live if not pod.is_ready]
        are_starting = not any(pod.ready_ns or pod.exits for pod in unready)
        return are_starting and 0 < min(self._replicas_before, self.replicas) <= len(live) - len(unready)

    def why_unsettled(self) -> str:
        """As `why_unavailable`, but a restarted pod must also have stayed up for a while."""
        for pod in self.pods:
            needed_s = min(max(_MIN_UPTIME_S, 2 * pod.last_uptime_s), _MAX_UPTIME_S)
            needed_s = needed_s if any(one["restartCount"] > 1 for one in pod.statuses) else _MIN_UPTIME_S
            if pod.is_ready and pod.exits and time.monotonic_ns() - pod.started_ns < needed_s * 1e9:
                return f"pod {pod.name} has not stayed up since it {max(pod.exits.values(), key=lambda one: one.at_ns)}"
        return self.why_unavailable()

    @property
    def unavailable_since_ns(self) -> int | None:
        return self._unavailable_since_ns

    def wait_until(
        self, condition: Callable[[], bool], give_up: Callable[[], bool] = bool, timeout_s: float | None = None
    ) -> None:
        """Wait for `condition`, by default up to `ready_within`. Errors: TargetNotReady, with events and the log."""
        timeout_s = self.ready_within_s if timeout_s is None else timeout_s
        deadline = time.monotonic() + timeout_s
        while not (condition() or give_up() or self.closed.wait(POLL_S)):
            if any(pod.is_live and pod.is_stuck() for pod in self.pods):
                raise self.not_ready("cannot start", "; ")
            if time.monotonic() > deadline:
                raise self.not_ready(f"was not ready within {timeout_s:g} s (see ready_within)", "; ")

    def not_ready(self, what: str, separator: str = "\n    ", since_ns: int = 0) -> TargetNotReady:
        """The error for a workload that does not become ready, with its warning events and the end of a log."""
        leaving = [f"pod {pod.name} is still terminating" for pod in self.pods if pod.is_terminating]
        message = f"{self.name} {what}: {self.why_unsettled() or next(iter(leaving), 'its rollout has not finished')}"
        warnings = self.events.warnings_about(self.name, [pod for pod in self.pods if not pod.is_ready], since_ns)
        message += "".join(separator + line for line in warnings)
        unready = next((member for member in self.members if member.pod and not member.answers()), None)
        if unready and unready.pod and (lines := self.logs.last_output(unready.pod)):
            message += separator + describe_log(unready.process.log_path, lines if "\n" in separator else lines[-1:])
        return TargetNotReady(message)

    def note_change(self, body: Object | None) -> None:
        """None: it was deleted."""
        with self._lock:
            old, self.body = self.body, body or {}
            if old and body:
                before, after = old["spec"].get("replicas"), body["spec"].get("replicas")
                if before != after:
                    self._note_scaling(before, after)
                if old["spec"]["template"] != body["spec"]["template"]:
                    if not self._expects_template:
                        self.incidents.note_new_template()
                    self._expects_template = False
            self._fill_members()
            self._note_availability()

    def _note_scaling(self, before: int, after: int) -> None:
        self.incidents.note_scaling(before, after, is_planned=after in self.spec.autoscaled)
        if after > before and self.incidents.is_started:
            if time.monotonic() > self._growing_until:
                self._replicas_before = before
            self._growing_until = time.monotonic() + self.ready_within_s

    def note_pod(self, body: Object, *, is_gone: bool) -> None:
        pod = self._pods.get(body["metadata"]["uid"])
        if pod and pod.is_live and (is_gone or "deletionTimestamp" in body["metadata"]) and not self._expects_loss(pod):
            with suppress(TargetError):  # a scale-down may reach the other watch later
                self.note_change(self.namespace.get(self.spec.resource, self.name))
        with self._lock:
            if pod is None:
                pod = self._pods[body["metadata"]["uid"]] = Pod(body)
            was_live, was_ready, started_ns, member = pod.is_live, pod.is_ready, pod.started_ns, self.member_of(pod)
            exits = pod.update(body, is_gone=is_gone)
            if is_gone:
                del self._pods[pod.uid]
            if member and pod.started_ns != started_ns and pod.has_started:
                member.process.started_ns = pod.started_ns
            self._note_incidents(member.name if member else self.name, pod, exits, was_live, was_ready)
            if member and not pod.is_live:
                member.process.pod, member.process.ended_ns = None, time.monotonic_ns()
            self._fill_members()
            self.logs.follow(pod, self.log_path_of(pod))
            self._note_availability()

    def log_path_of(self, pod: Pod | None) -> Path:
        """A pod that fills no member writes to the log of its last one, or else of the first."""
        member = self.member_of(pod) if pod else None
        known = self.logs.path_of(pod) if pod else None
        return member.process.log_path if member else known or self.members[0].process.log_path

    def _expects_loss(self, pod: Pod) -> bool:
        return bool(pod.removed_ns or self._rollouts or self.closed.is_set())

    def _note_incidents(self, subject: str, pod: Pod, exits: list[Exit], was_live: bool, was_ready: bool) -> None:
        if pod.is_live:
            for one in exits:
                if one.container not in pod.expected_exits:
                    self.incidents.note_exit(subject, pod, one)
            if was_ready and not (pod.is_ready or exits or pod.expected_exits):
                self.incidents.note_unready(subject, pod)
            pod.expected_exits -= {one.container for one in exits}
        elif was_live and not self._expects_loss(pod):
            is_surplus = sum(one.is_live for one in self.pods) >= self.replicas
            if not (is_surplus and pod.is_terminating):
                self.incidents.note_loss(subject, pod)

    def _fill_members(self) -> None:
        """Give each replica a pod, and follow the workload's scale. A new replica counts once its pod runs."""
        spare = [pod for pod in self.pods if pod.is_live and not self.member_of(pod)]
        for pod in sorted(spare, key=lambda pod: not pod.is_ready):
            if member := self._member_for(pod):
                self._assign(member, pod)
        for index, member in reversed(list(enumerate(self.members))):
            if member.pod is None and member.is_needed:
                count = index + 1 if self.spec.kind == STATEFUL_SET else len(self.needed_members)
                if count > max(self.replicas, 1):
                    member.is_needed = False

    def _member_for(self, pod: Pod) -> PodMember | None:
        """The pod of a StatefulSet has its member's name. Any pod of a Deployment can fill any member."""
        while len(self.members) < min(self.replicas, len(self._pods)):
            name = self.spec.member_name(len(self.members))
            added = PodMember(name, self._directory / name, self)
            added.scaled_ns, added.process.measure = [0], self.members[0].process.measure
            self.members.append(added)
        is_stateful = self.spec.kind == STATEFUL_SET
        may_add = pod.has_started and (is_stateful or len(self.needed_members) < self.replicas)
        vacant = [member for member in self.members if member.pod is None and (member.is_needed or may_add)]
        fitting = [member for member in vacant if member.name == pod.name or not is_stateful]
        return max(fitting, key=lambda member: member.is_needed, default=None)

    def _assign(self, member: PodMember, pod: Pod) -> None:
        slot = member.process
        slot.pod, slot.starts, slot.is_paused = pod, slot.starts + 1, False
        if not member.is_needed:  # the report must not count a scale-up as a restart
            member.is_needed = True
        elif pod.has_started:  # otherwise it would count two
            slot.started_ns = pod.started_ns
        slot.command = [f"pod {pod.name}", *(one["image"] for one in pod.body["spec"]["containers"])]
        self.logs.note(slot.log_path, f"{member.name} is pod {pod.name}")
        self.logs.follow(pod, slot.log_path)

    def _note_availability(self) -> None:
        if sum(pod.is_ready for pod in self.pods) >= self.replicas:
            self._growing_until = 0.0
        is_available = self.is_available()
        self._unavailable_since_ns = None if is_available else self._unavailable_since_ns or time.monotonic_ns()
        self.incidents.note_recovery(is_available=is_available)
