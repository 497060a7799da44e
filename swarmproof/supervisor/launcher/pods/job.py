"""The life of the workers' Job: the preflight, the start of its pods, and its removal."""

import json
import secrets
import time
from collections.abc import Callable, Iterator, Mapping, Sequence
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Final, NoReturn

from swarmproof.core.redaction import redact
from swarmproof.load.fleet.joining.files import Bundle
from swarmproof.load.startup.jobs import GATEWAY_VARIABLE
from swarmproof.supervisor.launcher.last_words import last_words
from swarmproof.supervisor.launcher.pods import status
from swarmproof.supervisor.launcher.pods.agent import installation
from swarmproof.supervisor.launcher.pods.gateway import PodGateway
from swarmproof.supervisor.launcher.pods.manifest import CONTAINER, PERMISSIONS, job_manifest
from swarmproof.supervisor.launcher.pods.session import COMMAND, AgentConnection
from swarmproof.supervisor.launcher.pods.worker import PodWorker
from swarmproof.supervisor.launcher.remote_workers import RemoteWorker
from swarmproof.supervisor.plan.load_tables import KubernetesTable
from swarmproof.targets.kubernetes_api import ApiError, Namespace, Object, labels, registration
from swarmproof.targets.runtime.errors import TargetError, TargetNotStarted

#: The Job's deadline, beyond the start and the run time. The final reads need its pods too.
OVERTIME_S: Final = 3600.0
#: The deadline of a load without a run time.
ENDLESS_S: Final = 24 * 3600.0
#: How long a pod's creation may be refused, as by a quota. The pods of the previous run may still count.
REFUSED_FOR_S: Final = 15.0
#: How long to wait for Kubernetes to say why a pod has ended.
REPORTED_WITHIN_S: Final = 8.0
_POLL_S: Final = 0.05
_EVENTS_EVERY_S: Final = 2.0
#: How many pods are connected to, or get their files, at once.
_AT_ONCE: Final = 16
_REBUILD: Final = "`swarmproof new workers` writes a Dockerfile that matches this machine; build it with a new tag"


def check_permissions(namespace: Namespace) -> None:
    """Raise TargetError unless the user may run workers in the namespace."""
    if missing := namespace.missing_permissions((*PERMISSIONS, *registration.PERMISSIONS)):
        raise TargetError(
            f"the context {namespace.context!r} may not {', '.join(map(str, missing))} in the namespace "
            f"{namespace.name}; the workers need fleet-role.yaml, which `swarmproof new workers` writes"
        )


class WorkerJob:
    """After `start`, `sessions` has a connection to each pod, which has the files and waits for its worker's job."""

    def __init__(
        self,
        namespace: Namespace,
        table: KubernetesTable,
        workers: int,
        bundle: Bundle,
        loaded_names: Sequence[str],
        *,
        say: Callable[[str], None],
        pull_secrets: Sequence[Object] = (),
    ) -> None:
        self.table, self.bundle, self._pull_secrets = table, bundle, pull_secrets
        self.sessions: list[AgentConnection] = []
        self.gateway = PodGateway(self.sessions)
        # The host names that the users load must mean the same to the master as to the pods.
        self.master_environment: Mapping[str, str] = {GATEWAY_VARIABLE: json.dumps([self.gateway.url, loaded_names])}
        self._namespace, self.size, self._say = namespace, workers, say
        self._run = secrets.token_hex(4)
        self.name = f"swarmproof-workers-{self._run}"
        self._selector = f"{labels.RUN}={self._run},{labels.ROLE}=worker"
        self._watch: status.PodWatch | None = None
        self._registration: registration.Registration | None = None
        self._may_exist = False

    def start(self, run_time_s: float | None, stop_timeout_s: float = 0.0) -> None:
        """Create the Job, and wait until every pod can run a worker. Errors: TargetError. Call `close` in any case."""
        table, namespace = self.table, self._namespace
        self._say(
            f"creating the Job {self.name} in the namespace {namespace.name} of the context {namespace.context}: "
            f"{self.size} × {table.image}, each with {table.cpu} CPU and {table.memory} of memory"
        )
        deadline = time.monotonic() + table.start_within
        lifetime_s = table.start_within + (ENDLESS_S if run_time_s is None else run_time_s + OVERTIME_S)
        try:
            self._registration = registration.Registration(namespace, self._run)
        except ApiError as error:
            raise TargetNotStarted(f"cannot use the namespace {namespace.name}: {error.detail}") from error
        job = job_manifest(
            self.name,
            self._run,
            table,
            self.size,
            lifetime_s,
            pull_secrets=self._pull_secrets,
            stop_timeout_s=stop_timeout_s,
        )
        self._may_exist = True
        try:
            namespace.create("jobs", job)
        except ApiError as error:
            self._may_exist = error.status >= 500
            raise TargetNotStarted(f"cannot create the workers' Job: {error.detail}") from error
        self._watch = status.PodWatch(namespace, self._selector)
        expected = installation()
        pool = ThreadPoolExecutor(_AT_ONCE)
        try:
            # Each pod is connected to as soon as it runs, so that it ends soon if this process is killed.
            connecting = [pool.submit(self._connect, pod) for pod in self._running_pods(self._watch, deadline)]
            for future in connecting:
                self._check(future.result(), expected, deadline)
            list(pool.map(lambda session: session.send_files(self.bundle.archive), self.sessions))
        finally:
            pool.shutdown(wait=False, cancel_futures=True)
        self.sessions.sort(key=lambda session: int(session.pod.split("-")[-2]))

    def workers(
        self,
        directories: Sequence[Path],
        env: Mapping[str, str],
        master_port: int,
        on_end: Callable[[RemoteWorker], None],
    ) -> Sequence[RemoteWorker]:
        return [
            PodWorker(
                directory, self.bundle, session, self.why_stopped, env=env, master_port=master_port, on_end=on_end
            )
            for directory, session in zip(directories, self.sessions, strict=True)
        ]

    def why_ended(self, pod: str, *, within_s: float = REPORTED_WITHIN_S) -> str:
        """Wait until Kubernetes says why a pod has ended, and return that as a predicate; "" if it does not."""
        deadline = time.monotonic() + within_s
        while self._watch and not (reason := status.why_ended(self._watch.pods()[pod])):
            if time.monotonic() > deadline:
                return ""
            time.sleep(_POLL_S)
        return reason

    def why_stopped(self, pod: str) -> str:
        """The same, but "" for a container that has exited by itself."""
        return status.why_stopped(self._watch.pods()[pod]) if self._watch and self.why_ended(pod) else ""

    def close(self) -> None:
        """End the workers and remove the Job. It can be called again."""
        self.gateway.close()
        for session in self.sessions:
            session.close()
        if self._watch:
            self._watch.stop()
        may_exist, self._may_exist = self._may_exist, False
        registered, self._registration = self._registration, None
        try:
            if may_exist:
                self._namespace.delete("jobs", self.name)
                may_exist = False
        except TargetError as error:
            self._say(f"the Job {self.name} could not be removed, and will remove itself: {error}")
        if registered:
            registered.end(is_clean=not may_exist)

    def _running_pods(self, watch: status.PodWatch, deadline: float) -> Iterator[str]:
        """Yield the name of each pod when it runs. Errors: TargetError."""
        running: set[str] = set()
        events_due, refused_at = time.monotonic() + _EVENTS_EVERY_S, None
        while len(running) < self.size:
            pods, now = watch.pods(), time.monotonic()
            for name, pod in pods.items():
                if reason := status.why_hopeless(pod):
                    self._fail(f"the worker pod {name} {reason}", name)
                if name not in running and status.is_running(pod):
                    running.add(name)
                    yield name
            if len(pods) < self.size and now > events_due:
                events_due = now + _EVENTS_EVERY_S
                if status.warnings_about(self._namespace, self.name):
                    refused_at = refused_at or now
                    if now - refused_at > REFUSED_FOR_S:
                        self._fail(f"Kubernetes created only {len(pods)} of {self.size} worker pods", self.name)
            if now > deadline and len(running) < self.size:
                late = f"{len(running)} of {self.size} worker pods started within {self.table.start_within:g} s"
                if waiting := sorted(pods.keys() - running):
                    self._fail(f"{late}: {waiting[0]} {status.why_waiting(pods[waiting[0]])}", waiting[0])
                self._fail(f"{late}: {watch.error or 'the others were not created'}", self.name)
            time.sleep(_POLL_S)

    def _fail(self, message: str, subject: str) -> NoReturn:
        events = status.warnings_about(self._namespace, subject)
        new = [event for event in events if event.partition(": ")[2] not in message]
        message += f"; events: {' | '.join(new)}" if new else ""
        raise TargetNotStarted("; ".join(filter(None, (message, status.remedy_for(message)))))

    def _connect(self, pod: str) -> AgentConnection:
        session = AgentConnection(pod, self._namespace.execute(pod, CONTAINER, [*COMMAND]))
        self.sessions.append(session)
        if not self._may_exist:  # `close` has been called meanwhile
            session.close()
        return session

    def _check(self, session: AgentConnection, expected: Mapping[str, str], deadline: float) -> None:
        """Raise TargetError unless the pod has this machine's swarmproof and Locust."""
        image = self.table.image
        if not session.has_answered.wait(max(REPORTED_WITHIN_S, deadline - time.monotonic())):
            self._fail(f"the worker pod {session.pod} did not answer within {self.table.start_within:g} s", session.pod)
        if session.installation is None:
            output = last_words(redact(session.errors.decode(errors="replace")).splitlines())
            if session.errors:
                raise TargetNotStarted(f"the image {image} needs Python 3.15 or later as `python3`; it wrote: {output}")
            self._fail(f"the worker pod {session.pod} {self.why_ended(session.pod) or 'did not answer'}", session.pod)
        if difference := _difference(session.installation, expected):
            raise TargetNotStarted(f"the image {image} {difference}; {_REBUILD}")


def _difference(found: Mapping[str, str], expected: Mapping[str, str]) -> str:
    if "source" not in found:
        return "has no swarmproof that `python3` can import"
    for name in ("swarmproof", "locust"):
        if name in expected and found.get(name) != expected[name]:
            theirs = f"{name} {found[name]}" if name in found else f"no {name}"
            return f"has {theirs}, and this machine has {name} {expected[name]}"
    if found["source"] != expected["source"]:
        return f"has another build of swarmproof (source {found['source']}; here {expected['source']})"
    return ""
