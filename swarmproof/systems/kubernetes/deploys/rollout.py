"""A rolling restart of a workload. As with `kubectl rollout restart`, its template changes and its controller acts."""

import time
from collections.abc import Callable, Mapping, Sequence
from contextlib import ExitStack
from copy import deepcopy
from datetime import UTC, datetime
from functools import partial
from typing import Final, Protocol

from swarmproof.records.run.deploys import InstanceRun
from swarmproof.systems.kubernetes.definition import STATEFUL_SET, Definition
from swarmproof.systems.kubernetes.deploys import migration, templates
from swarmproof.systems.kubernetes.deploys.changes import Changes
from swarmproof.systems.kubernetes.pod import Pod
from swarmproof.systems.kubernetes.workload import POLL_S, Workload
from swarmproof.targets.kubernetes_api import Object, Permission, registration
from swarmproof.targets.references import Fields
from swarmproof.targets.rollouts import ByController, Site, Version
from swarmproof.targets.runtime.errors import TargetError, TargetNotReady
from swarmproof.targets.runtime.process import LOG_NAME, describe_log

_RESTARTED_AT: Final = "kubectl.kubernetes.io/restartedAt"


class _Stack(Protocol):
    """What a rollout needs of the stack to which its workload belongs."""

    name: str
    run: str
    definition: Definition
    changes: Changes

    def references_in_cluster(self) -> Mapping[str, str]: ...


def permissions_for(definition: Definition, name: str, version: Version) -> list[Permission]:
    """Errors: TargetError if this workload, as the plan found it, cannot be rolled out."""
    spec = definition.workloads[name]
    body = definition.of_kind(spec.kind)[name]
    _check_strategy(body)
    if version.changes or _has_job(version):
        _container_in(body["spec"]["template"], version.container)
    if _has_job(version):
        migration.check_services(body["spec"]["template"], definition.services)
    needed = [Permission("patch", spec.resource), *(migration.PERMISSIONS if _has_job(version) else ())]
    needed += [Permission("delete", "pods")] if spec.kind == STATEFUL_SET else []
    if not definition.is_fresh:
        needed += [Permission(verb, templates.REVISIONS[spec.resource]) for verb in ("list", "delete")]
        needed += registration.PERMISSIONS
    return needed


def containers_without_migration(definition: Definition, name: str, version: Version) -> list[str]:
    """Those that a migration's pod lacks. Any of them could be a worker, which must not run a second time."""
    if not _has_job(version):
        return []
    template = definition.of_kind(definition.workloads[name].kind)[name]["spec"]["template"]
    changed = _container_in(template, version.container)
    return [container["name"] for container in template["spec"]["containers"] if container is not changed]


class PodRollout(ByController):
    def __init__(self, stack: _Stack, workload: Workload, version: Version, site: Site) -> None:
        super().__init__(version, site)
        self._stack, self._workload, self._namespace = stack, workload, workload.namespace
        self._resource = workload.spec.resource
        self._inside = version.expanded({**site.targets, stack.name: Fields(stack.references_in_cluster())})
        #: It marks the pods of the new version, and makes its template unlike every earlier one.
        self._stamp = datetime.now(UTC).isoformat()
        self._run_to_undo = "" if stack.definition.is_fresh else stack.run
        self._old: Object = {}
        #: The workload after the last request, and whether that asked for the new version.
        self._asked: Object = {}
        self._wants_new = True
        self._began_ns = 0
        self._expecting = ExitStack()
        self._pods: dict[str, Pod] = {}
        self._runs: dict[str, InstanceRun] = {}

    def prepare(self) -> None:
        """The server checks the changes, including its admission policies."""
        body = self._read()
        self._replace(body, self._new_template(body), dry_run=True)
        for words in self._inside.migration if _has_job(self.version) else ():
            self._namespace.create("jobs", self._job(body, words), dry_run=True)

    def is_change(self) -> bool:
        template = self._read()["spec"]["template"]
        return bool(self._changed(template)["spec"] != template["spec"])

    def migrate(self, give_up: Callable[[], bool]) -> None:
        if not _has_job(self.version):
            super().migrate(give_up)
            return
        for words in self._inside.migration:
            why_stopped = partial(self._why_stopped, time.monotonic() + self.version.migrate_within_s, give_up)
            with self._stack.changes.changing(self._workload):
                job = self._namespace.create("jobs", self._job(self._read(), words))
            if failure := migration.await_job(self._workload, job, self.site.directory / LOG_NAME, why_stopped):
                raise self._migration_error(words, failure)

    def begin(self, *, is_new: bool) -> str:
        body, stack, self._began_ns = self._read(), self._stack, time.monotonic_ns()
        if is_new:
            self._old, template = body["spec"]["template"], self._new_template(body)
        elif body["spec"]["template"] == self._asked["spec"]["template"]:
            template = self._old
        else:
            raise TargetError(f"somebody else has changed the pod template of {self._workload.name}")
        with ExitStack() as expecting, stack.changes.changing(self._workload):
            expecting.enter_context(self._workload.rolling_out())
            self._pods |= {pod.uid: pod for pod in self._workload.pods}
            self._asked = self._replace(body, template)
            self.requested_ns = self._namespace.last_sent_ns
            self._expecting, self._wants_new = expecting.pop_all(), is_new
        return f"the {self._workload.spec.kind} has a new pod template (generation {_generation(self._asked)})"

    def follow(self, instances: list[InstanceRun], report: Callable[[str], None], give_up: Callable[[], bool]) -> None:
        workload = self._workload
        within_s = (self._wants_new and self.version.ready_within_s) or workload.ready_within_s
        waits_s = within_s + self._asked["spec"].get("minReadySeconds", 0)
        deadline = time.monotonic() + waits_s
        with self._expecting:
            while not (give_up() or workload.closed.wait(POLL_S)):
                pods = workload.pods
                is_done = self._is_done(pods)
                for event in self._note(pods, instances):
                    report(event)
                    deadline = time.monotonic() + waits_s
                self.check_new()
                if is_done:
                    self._check_image()
                    return
                self._check(pods, deadline, within_s)

    def check_new(self) -> None:
        if not (self._wants_new and self.version.changes):
            return
        for uid, run in self._runs.items():
            pod = self._pods[uid]
            if run.is_new and pod.is_live and (ends := [one for one in pod.exits.values() if one.at_ns > run.from_ns]):
                run.to_ns = ends[0].at_ns
                raise self._failure("did not stay up", pod, f"pod {pod.name} {ends[0]} after it was ready")

    def _is_done(self, pods: Sequence[Pod]) -> bool:
        workload = self._workload
        if not workload.body or _generation(workload.body) < _generation(self._asked):
            return False
        is_replaced = all(self._is_wanted(pod) for pod in pods if pod.is_live or pod.is_terminating)
        return is_replaced and not (workload.is_rolling_out() or workload.why_unsettled())

    def _note(self, pods: Sequence[Pod], instances: list[InstanceRun]) -> list[str]:
        """Record the pods that have become ready or have ended, and describe that."""
        self._pods |= {pod.uid: pod for pod in pods}
        events = []
        for pod in self._pods.values():
            age = "new" if self._is_new(pod) else "old"
            if (run := self._runs.get(pod.uid)) is None and pod.ready_ns:
                run = self._runs[pod.uid] = InstanceRun(pod.name, self._is_new(pod), pod.ready_ns)
                instances.append(run)
                events += [f"the {age} pod {pod.name} is ready"] if self._is_wanted(pod) else []
            if run and run.to_ns is None and (ended_ns := _ended_ns(pod)):
                run.to_ns = ended_ns
                events.append(f"the {age} pod {pod.name} {pod.describe_end()}")
        return events

    def _check(self, pods: Sequence[Pod], deadline: float, within_s: float) -> None:
        """Errors: TargetError if waiting is pointless."""
        workload, body = self._workload, self._workload.body
        is_current = bool(body) and _generation(body) >= _generation(self._asked)
        if not body or (is_current and body["spec"]["template"] != self._asked["spec"]["template"]):
            raise TargetError(f"somebody else has changed or deleted {workload.name}")
        is_seen = is_current and body["status"].get("observedGeneration") == _generation(body)
        if is_seen and not self._wants_new and workload.spec.kind == STATEFUL_SET:
            templates.remove_unready(self._namespace, [pod.body for pod in pods if self._is_new(pod)])
        unready = [pod for pod in pods if self._is_wanted(pod) and pod.is_live and not pod.is_ready]
        grace_s = max((pod.grace_s for pod in pods if pod.is_terminating), default=0.0)
        if stuck := [pod for pod in unready if pod.is_stuck()]:
            raise self._failure("cannot start", stuck[0])
        if time.monotonic() > deadline + grace_s:
            what = f"made no progress for {within_s:g} s (ready_within)"
            raise self._failure(what, unready[0]) if unready else workload.not_ready(what, since_ns=self._began_ns)

    def _check_image(self) -> None:
        """Only the pods show whether another tag names the same image. Errors: TargetError."""
        if not (self._wants_new and self.version.image):
            return
        old, new = (_container_in(one, self.version.container) for one in (self._old, self._asked["spec"]["template"]))
        ids: dict[bool, set[str]] = {True: set(), False: set()}
        for pod in self._pods.values():
            ids[self._is_new(pod)] |= {one["imageID"] for one in pod.statuses if one["name"] == new["name"]} - {""}
        if new | {"image": old["image"]} == old and ids[True] and ids[True] == ids[False]:
            raise TargetError(f"it changed nothing, because {new['image']} is the same image as {old['image']}")

    def _failure(self, what: str, pod: Pod, why: str = "") -> TargetError:
        workload = self._workload
        why = why or pod.why_not_ready()
        lines = [
            f"{workload.name} {what}: {why}",
            *workload.events.warnings_about(workload.name, [pod], self._began_ns),
        ]
        if output := workload.logs.last_output(pod):
            lines.append(describe_log(workload.log_path_of(pod), output))
        return TargetNotReady("\n    ".join(lines))

    def _is_new(self, pod: Pod) -> bool:
        return templates.annotations_of(pod.body).get(_RESTARTED_AT) == self._stamp

    def _is_wanted(self, pod: Pod) -> bool:
        return self._is_new(pod) == self._wants_new

    def _read(self) -> Object:
        if (body := self._namespace.get(self._resource, self._workload.name)) is None:
            raise TargetError(f"{self._workload.name} no longer exists")
        _check_strategy(body)
        return body

    def _replace(self, body: Object, template: Object, *, dry_run: bool = False) -> Object:
        run = self._run_to_undo
        return templates.replace_template(self._namespace, self._resource, body, template, run=run, dry_run=dry_run)

    def _new_template(self, body: Object) -> Object:
        template = templates.annotated(self._changed(body["spec"]["template"]), _RESTARTED_AT, self._stamp)
        if self._stack.definition.is_fresh:
            return template
        return templates.with_original(self._namespace, self._resource, body, template, self._stack.run)

    def _changed(self, template: Object) -> Object:
        template, new = deepcopy(template), self._inside
        if not new.changes:
            return template
        container = _container_in(template, new.container)
        container["image"] = new.image or container["image"]
        if new.command and list(new.command) != [*container.get("command", ()), *container.get("args", ())]:
            container["command"] = list(new.command)
            container.pop("args", None)
        if new.env:
            # A variable keeps its place, because later ones may refer to it. The server omits an empty value.
            given = {name: {"name": name} | ({"value": value} if value else {}) for name, value in new.env.items()}
            container["env"] = list(({one["name"]: one for one in container.get("env", ())} | given).values())
        return template

    def _job(self, body: Object, words: Sequence[str]) -> Object:
        template = self._changed(body["spec"]["template"])
        container = _container_in(template, self.version.container)
        return migration.job_for(template, container, words, self._stack.run, self.version.migrate_within_s)


def _has_job(version: Version) -> bool:
    return bool(version.migration) and not version.migrates_locally


def _generation(body: Object) -> int:
    return int(body["metadata"]["generation"])


def _ended_ns(pod: Pod) -> int | None:
    """When a pod that is being removed stopped running. Its object may stay a little longer."""
    has_ended = not pod.is_live and not any("running" in one["state"] for one in pod.statuses)
    last_ns = max((one.at_ns for one in pod.exits.values() if one.at_ns > pod.ready_ns), default=None)
    return (last_ns if has_ended else None) or pod.gone_ns


def _check_strategy(body: Object) -> None:
    name, strategy = body["metadata"]["name"], body["spec"].get("updateStrategy") or {}
    if body["spec"].get("paused"):
        raise TargetError(f"the rollouts of {name} are paused; resume them with `kubectl rollout resume`")
    if strategy.get("type") == "OnDelete" or (strategy.get("rollingUpdate") or {}).get("partition"):
        raise TargetError(f"the updateStrategy of {name} leaves pods as they are (OnDelete or partition); use `term`")


def _container_in(template: Object, name: str) -> Object:
    """The named container, or the only one, or the one that kubectl would choose by its annotation."""
    containers: dict[str, Object] = {one["name"]: one for one in template["spec"]["containers"]}
    name = name or templates.annotations_of(template).get("kubectl.kubernetes.io/default-container", "")
    if name in containers or (not name and len(containers) == 1):
        return containers[name or next(iter(containers))]
    raise TargetError(f"name the container to change as `container`: one of {', '.join(containers)}")
