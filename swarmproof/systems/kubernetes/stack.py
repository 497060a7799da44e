"""The target that owns a run's namespace: it creates or joins it, follows it, and removes what it has created.

The objects of the manifests are created, never applied as patches, so they cannot change an existing object.
"""

import json
import secrets
import threading
import time
from collections.abc import Callable, Collection, Mapping, Sequence
from contextlib import suppress
from functools import partial
from pathlib import Path
from typing import Final

from swarmproof.load.startup import host_table
from swarmproof.records.run.observations import Observation
from swarmproof.records.run.run_info import Absence
from swarmproof.records.run.service_kinds import FAILED_HARNESS, UNHEALTHY_AT_END
from swarmproof.systems.kubernetes import cleanup, kubeconfig, preflight
from swarmproof.systems.kubernetes.agent.agents import Agents
from swarmproof.systems.kubernetes.copying import exposure, isolation
from swarmproof.systems.kubernetes.copying.names import Names
from swarmproof.systems.kubernetes.definition import UNMANAGED, Definition
from swarmproof.systems.kubernetes.deploys.changes import Changes
from swarmproof.systems.kubernetes.entrances import Entrances
from swarmproof.systems.kubernetes.jobs import Jobs
from swarmproof.systems.kubernetes.monitoring import endpoints
from swarmproof.systems.kubernetes.monitoring.events import Events, describe, is_failed_liveness
from swarmproof.systems.kubernetes.monitoring.logs import Logs
from swarmproof.systems.kubernetes.monitoring.usage import Meter
from swarmproof.systems.kubernetes.monitoring.watch import Watch
from swarmproof.systems.kubernetes.relay.forwarding import Relay
from swarmproof.systems.kubernetes.slot import Slot
from swarmproof.systems.kubernetes.sources.kinds import KINDS
from swarmproof.systems.kubernetes.sources.manifests import tables_in, title
from swarmproof.systems.kubernetes.workload import POLL_S, Workload
from swarmproof.targets.base import Context, FaultUse, Target
from swarmproof.targets.kubernetes_api import ApiError, Object, labels
from swarmproof.targets.kubernetes_api.registration import Registration
from swarmproof.targets.runtime.errors import TargetError, TargetNotReady, TargetNotStarted
from swarmproof.targets.runtime.process import LOG_NAME

_IMPORT_ROOT: Final = Path(__file__).parents[3]
#: Without a readiness probe a pod is ready at once, even if it is about to crash.
_READY_FOR_S: Final = 1.0
_AGAIN_S: Final = 0.25
_CONFIRM_WITHIN_S: Final = 3.0


class Stack(Target):
    """Faults and the fleet use `cluster`, `namespace`, `run` and `workloads`, which exist before the start."""

    kind = "kubernetes"
    _members = ()

    def __init__(
        self, name: str, definition: Definition, names: Names | None, around: Context, ready_within_s: float
    ) -> None:
        self.name, self.definition, self.cluster, self.guard = name, definition, definition.cluster, around.guard
        #: The value of the label `labels.RUN` on what this run creates.
        self.run = secrets.token_hex(5)
        self.namespace = self.cluster.namespace(definition.namespace or f"swarmproof-{self.run}")
        #: Whether the Services must answer from this machine. Otherwise references get their names in the cluster.
        self.needs_local_addresses = True
        self.has_remote_workers = False
        self.pull_secrets = definition.image_pull_secrets
        self.changes = Changes(self.cluster, self.namespace, self.run, self.guard, is_fresh=definition.is_fresh)
        self._names, self._around, self._ready_within_s = names, around, ready_within_s
        self._closed, self._cancelled = threading.Event(), threading.Event()
        self._logs, self._events = Logs(self.namespace, self._closed), Events()
        self._log_path = around.nodes_dir / name / LOG_NAME
        shared = {"ready_within_s": ready_within_s, "logs": self._logs, "events": self._events, "say": around.say}
        self.workloads = {
            spec.name: Workload(spec, self.namespace, around.nodes_dir, **shared)  # type: ignore[arg-type]
            for spec in definition.workloads.values()
        }
        self.agents = Agents(definition, self.namespace, self.run, self.workloads)
        self._registration: Registration | None = None
        self._relay = Relay(definition, self.namespace, self.run, around, self.workloads)
        self.entrances = Entrances(definition, self.namespace, self.workloads, self._relay)
        self.address = self.entrances.url
        self._jobs = Jobs(definition.of_kind("Job"), self.namespace, self._logs, self._events, self._log_path)
        self._meter = Meter(self.cluster, self.namespace, self._slots, self._closed)
        self._watches: list[Watch] = []
        self._cleanup = cleanup.command_for(self.cluster, self.namespace.name, self.run)
        self._lock = threading.RLock()  # `stop` must not overtake a start that is still creating things
        self._exists = self._is_listing = False

    def references(self) -> Mapping[str, str]:
        if not self.needs_local_addresses:
            return self.references_in_cluster()
        return self._fields() | {f"{name}:{port}": way.address for (name, port), way in self.entrances.ways.items()}

    def references_in_cluster(self) -> Mapping[str, str]:
        """As `references`, for a client in any pod of the cluster: `web:80` is `web.NAMESPACE.svc:80`."""
        used = self.definition.used_ports
        return self._fields() | {f"{name}:{port}": f"{name}.{self.namespace.name}.svc:{port}" for name, port in used}

    def address_of(self, workload: str) -> str:
        """That of the first Service which the plan uses and which leads to it; "" if there is none."""
        found, used = self.references(), sorted(self.definition.used_ports)
        keys = [f"{name}:{port}" for name, port in used if workload in self.definition.behind(name, port)]
        return next((f"tcp://{found[key]}" for key in keys if key in found), "")

    def _slots(self) -> list[Slot]:
        return [member.process for workload in self.workloads.values() for member in workload.members]

    def _fields(self) -> dict[str, str]:
        fields = {"context": self.cluster.context, "namespace": self.namespace.name}
        return fields | ({"url": self.address} if self.address else {})

    def is_relayed(self) -> bool:
        return self._relay.is_used

    def routed_addresses(self) -> list[str]:
        return [f"tcp://{way.address}" for way in self.entrances.ways.values()]

    def _route_ports(self, taken: Collection[int], *, has_outside_workers: bool) -> None:
        self.has_remote_workers |= has_outside_workers
        if "KUBECONFIG" not in self.guard.environment:  # with several namespaces, the first
            file = self._log_path.with_name("kubeconfig")
            self.guard.environment |= kubeconfig.environment_for(self.cluster, self.namespace.name, file)

    def why_missed_by(self, host: str | None) -> str:
        return self.entrances.why_missed_by(host)

    def permit_fault(self, fault: FaultUse) -> None:
        preflight.check_fault(self.definition, self.namespace.name, fault)
        self.agents.note_injection(fault)

    def limits(self) -> list[str]:
        stated = [f"whether {host} leads to {self.definition.where}" for host in self.definition.public_hosts]
        pods = [
            f"the health of the {kind} {name}, which is no workload"
            for kind in UNMANAGED
            for name in self.definition.of_kind(kind)
        ]
        return [*self._relay.limits(), *stated, *pods, self._meter.limit(), *self._logs.omissions.values()]

    def start(self) -> None:
        with self._lock:
            try:
                if self._names is not None:
                    self._create_namespace()
                self._start_watching()
                if self._names is not None:
                    self._create_objects(self._names)
                deadline = time.monotonic() + self._ready_within_s
                self._await_workloads(deadline)
                self._find_entrances(deadline)
                self._meter.start()
                self.agents.start()
                self.entrances.endpoints.forget_past()
                for workload in self.workloads.values():
                    workload.end_start()
            except BaseException:
                with suppress(TargetError):  # the next call reports it
                    self.stop()
                raise

    def cancel_start(self) -> None:
        self._cancelled.set()
        self._relay.cancel_start()
        self.agents.close()

    def stop(self) -> None:
        self.cancel_start()
        with self._lock:
            self._closed.set()
            self._relay.close()
            for workload in self.workloads.values():
                workload.close()
            if self._registration:
                self._registration.end(is_clean=False)  # it goes with the namespace
            self.changes.undo(self._around.say)
            if self._exists:
                has_claims = any("accessModes" in part for part in tables_in(list(self.definition.objects)))
                volumes = cleanup.describe_retained_volumes(self.cluster, self.namespace) if has_claims else ""
                cleanup.remove_namespace(self.cluster, self.namespace.name, self.run)
                self._exists = False
                self.guard.run_when_killed(self._cleanup, _IMPORT_ROOT, wanted=False)
                if volumes:
                    self._around.say(volumes)

    def not_restored(self) -> str:
        return self.changes.problem

    def _create_namespace(self) -> None:
        for line in exposure.check_nodes(self.definition):
            self._around.say(line)
        self.guard.run_when_killed(self._cleanup, _IMPORT_ROOT)
        self._exists = True
        objects, choices = self.definition.objects, self.definition.choices
        more = isolation.namespace_labels(objects, choices) | {labels.FAULTS: labels.FAULTS_ALLOWED}
        annotations = exposure.namespace_metadata(objects, "annotations", choices).copied
        self.cluster.create_namespace(self.namespace.name, self.run, more, annotations)
        self._registration = Registration(self.namespace, self.run)
        self._around.say(f"created the namespace {self.namespace.name}")

    def _create_objects(self, names: Names) -> None:
        definition = self.definition
        logins = [secret.read(self.cluster) for secret in definition.pull_secrets]
        for login in logins:
            login["metadata"]["labels"] = {labels.RUN: self.run}
        copies = [
            isolation.isolated(body, definition, names, self.namespace.name, self.run)
            for body in isolation.to_create(definition)
        ]
        for body in (*logins, *copies):
            self._check_cancelled()
            resource = f"{body['apiVersion']}/{KINDS[body['kind']].rpartition('/')[2]}"
            try:
                self.namespace.create(resource, body)
            except ApiError as error:
                # The explanation for a Secret may quote a value that is too short to be recognized.
                why = f"status {error.status}; try it with kubectl" if body["kind"] == "Secret" else error.detail
                raise TargetNotStarted(f"Kubernetes refused {title(body)}: {why}") from None

    def _start_watching(self) -> None:
        resources = sorted({one.spec.resource for one in self.workloads.values()})
        notes: dict[str, Callable[[Object, bool], None]] = {
            name: partial(self._note_workload, name) for name in resources
        }
        notes |= {"pods": self._note_pod, "events": self._note_event}
        if not self.namespace.missing_permissions(endpoints.PERMISSIONS):
            self.entrances.endpoints.has_slices = True
            notes[endpoints.SLICES] = self.entrances.endpoints.note_slice
        self._is_listing = True
        for resource, note in notes.items():
            self._watches.append(Watch(self.namespace, resource, note, self._closed))
            self._watches[-1].start()
        self._is_listing = self._logs.skips_history = False

    def _note_workload(self, resource: str, body: Object, is_gone: bool) -> None:
        if (workload := self.workloads.get(body["metadata"]["name"])) and workload.spec.resource == resource:
            workload.note_change(None if is_gone else body)

    def _note_pod(self, body: Object, is_gone: bool) -> None:
        self.entrances.endpoints.note_pod(body, is_gone)
        if workload := next((one for one in self.workloads.values() if one.spec.owns(body)), None):
            workload.note_pod(body, is_gone=is_gone)
        elif self.definition.is_fresh and labels.ROLE not in body["metadata"].get("labels", {}):
            self._jobs.note_pod(body, is_gone=is_gone)

    def _note_event(self, event: Object, is_gone: bool) -> None:
        if is_gone:
            return
        about = event.get("involvedObject", {})
        name = str(about.get("name"))
        owners = [one for one in self.workloads.values() if one.spec.may_have_named(name)]
        workload = max(owners, key=lambda one: len(one.name), default=None)
        pod = next((pod for pod in workload.pods if pod.name == name), None) if workload else None
        # An event from before the run matters only if it may explain why that very pod is not ready.
        is_current = not self._is_listing or (pod and pod.uid == about.get("uid") and not pod.is_ready)
        if event.get("type") == "Warning" and (workload or self.definition.is_fresh) and is_current:
            self._events.note_warning(event, workload.name if workload else "")
        if workload and pod and not self._is_listing and is_failed_liveness(event):
            workload.note_failed_liveness(pod)
        if not self._is_listing and (workload or self.definition.is_fresh):
            self._logs.note(workload.log_path_of(pod) if workload else self._log_path, describe(event))

    def _check_cancelled(self) -> None:
        if self._cancelled.is_set():
            raise TargetNotStarted(f"the start of {self.name} was cancelled")

    def _await_workloads(self, deadline: float) -> None:
        """Until all are ready at once, and the manifests' Jobs have completed."""
        ready_since, timeout = time.monotonic(), f"within {self._ready_within_s:g} s (ready_within)"
        while True:
            self._check_cancelled()
            now, is_late = time.monotonic(), time.monotonic() > deadline
            unready = [one for one in self.workloads.values() if one.why_unsettled() or one.is_rolling_out()]
            if stuck := [one for one in unready if any(pod.is_live and pod.is_stuck() for pod in one.pods)]:
                raise stuck[0].not_ready("cannot start")
            has_jobs = not self._jobs.are_complete(timeout if is_late else "")
            if is_late and (gaps := [gap for watch in self._watches for gap in watch.gaps()]) and unready:
                raise TargetNotReady(f"cannot follow the namespace {self.namespace.name}: {gaps[-1].why}")
            if is_late and unready:
                raise unready[0].not_ready(f"was not ready {timeout}")
            if unready or has_jobs:
                ready_since = now
            elif now - ready_since >= _READY_FOR_S or not self.definition.is_fresh:
                return
            time.sleep(_AGAIN_S if has_jobs else POLL_S)

    def _find_entrances(self, deadline: float) -> None:
        self.entrances.read()
        self.entrances.balancers.follow(self._closed)
        if self.has_remote_workers:
            self._relay.obstacle = "remote workers cannot reach its port, which is on this machine's loopback"
        for line in self.entrances.find(deadline, self._check_cancelled) if self.needs_local_addresses else ():
            self._around.say(line)
        if table := self.entrances.host_table():
            table |= json.loads(self.guard.environment.get(host_table.VARIABLE, "{}"))
            self.guard.environment[host_table.VARIABLE] = json.dumps(table)

    def absences(self) -> Sequence[Absence]:
        return [absence for workload in self.workloads.values() for absence in workload.incidents.absences()]

    def _observe(self, load_start_ns: int, load_end_ns: int, deadline: float) -> Sequence[Observation]:
        workloads = self.workloads.values()
        while any(one.why_unsettled() for one in workloads) and time.monotonic() < deadline:
            time.sleep(POLL_S)
        problems = [gap.why for watch in self._watches for gap in watch.gaps() if gap.to_ns > load_start_ns]
        try:
            for watch in self._watches if not problems else ():
                if watch.resource != "events":
                    watch.confirm(_CONFIRM_WITHIN_S)
            if not problems:
                self.entrances.compare_selectors()
        except TargetError as error:
            problems.append(str(error))
        found = [one for workload in workloads for one in workload.incidents.observations(load_start_ns, load_end_ns)]
        found += self._events.observations(load_start_ns, load_end_ns)
        found += self._relay.observations(self.name, load_start_ns, load_end_ns)
        self.entrances.balancers.refresh()
        if problems:
            text = f"the pods in {self.namespace.name} could not be watched all the time: {problems[0]}"
            return [*found, Observation(FAILED_HARNESS, self.name, text)]
        for workload in workloads:
            if why := workload.why_unsettled():
                text = f"{workload.name} was not fully available at the end: {why}"
                since_ns = min(workload.unavailable_since_ns or load_end_ns, load_end_ns)
                found.append(Observation(UNHEALTHY_AT_END, workload.name, text, since_ns, load_end_ns))
        return found
