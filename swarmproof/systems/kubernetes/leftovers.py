"""`swarmproof clean --context`: finds what runs have left in a cluster, and removes it if they have ended."""

import time
from collections import defaultdict
from collections.abc import Callable, Iterator, Sequence
from contextlib import suppress
from dataclasses import dataclass, field
from functools import partial
from typing import Final, NamedTuple

from swarmproof.core.process_identity import process_namespace
from swarmproof.systems.kubernetes.agent.inside.lease import KILLED_AFTER_S, LEASE_S
from swarmproof.systems.kubernetes.cleanup import remove_namespace
from swarmproof.systems.kubernetes.deploys import templates
from swarmproof.targets.kubernetes_api import ApiError, Cluster, Namespace, Object, labels, registration
from swarmproof.targets.runtime.errors import TargetError

#: Another machine's clock may be wrong, so its run has ended only if it also misses these renewals.
_SILENT_FOR_S: Final = 3 * registration.RENEW_EVERY_S
_FORBIDDEN: Final = 403
_OURS: Final = f"{labels.RUN},{labels.ROLE}"


class _Leftover(NamedTuple):
    title: str
    remove: Callable[[], object]


@dataclass
class _Run:
    """One run's traces in one namespace."""

    mark: str
    namespace: Namespace
    leftovers: list[_Leftover] = field(default_factory=list)
    leases: list[Object] = field(default_factory=list)

    def why_active(self) -> str:
        notes = [registration.note_of(lease) for lease in self.leases]
        if not notes or None in notes:
            return "it has no registration that would show whether it has ended"
        return next(filter(None, (note.why_active() for note in notes if note)), "")

    def is_foreign(self) -> bool:
        here = process_namespace()
        return any(not here or note.namespace != here for note in map(registration.note_of, self.leases) if note)


class Cleaner:
    """`only`: the mark of one run. `force`: also remove what an active run has. Errors: TargetError."""

    def __init__(self, cluster: Cluster, say: Callable[[str], None], *, only: str, force: bool, dry_run: bool) -> None:
        self._cluster, self._say = cluster, say
        self._only, self._force, self._dry_run = only, force, dry_run
        self._problems: list[str] = []
        self._has_left_any = False

    def clean(self, name: str | None) -> None:
        """Clean one namespace, or all that runs may have used."""
        described = [self._cluster.namespace(name).describe()] if name else self._namespaces()
        runs = [run for one in described for run in self._runs_in(one) if self._only in ("", run.mark)]
        reasons = [run.why_active() for run in runs]
        if not self._force and any(run.is_foreign() and not why for run, why in zip(runs, reasons, strict=True)):
            time.sleep(_SILENT_FOR_S)
            reasons = [why or _why_renewed(run) for run, why in zip(runs, reasons, strict=True)]
        for run, why in zip(runs, reasons, strict=True):
            if why and not self._force:
                self._say(f"{_title(run)}: skipped, because {why}; --run {run.mark} --force removes it")
            else:
                self._remove(run)
        if not (runs or self._has_left_any):
            self._say(
                f"nothing to remove in {f'the namespace {name}' if name else f'the context {self._cluster.context}'}"
            )
        for one in described:
            if not _creator_of(one):
                self._report_agents(self._cluster.namespace(one["metadata"]["name"]))
        if self._problems:
            raise TargetError(f"the cleanup is incomplete: {'; '.join(self._problems)}")

    def _namespaces(self) -> list[Object]:
        """Those that a run has created or is registered in, and those that allow faults."""
        try:
            everything = self._cluster.read("/api/v1/namespaces")["items"]
            leases = self._cluster.read("/apis/coordination.k8s.io/v1/leases", {"labelSelector": _OURS})["items"]
        except ApiError as error:
            if error.status != _FORBIDDEN:
                raise
            raise TargetError(
                f"the context {self._cluster.context} may not search all namespaces; give --namespace"
            ) from None
        used = {lease["metadata"]["namespace"] for lease in leases}
        return [
            one
            for one in everything
            if one["metadata"]["name"] in used
            or _creator_of(one)
            or _labels(one).get(labels.FAULTS) == labels.FAULTS_ALLOWED
        ]

    def _runs_in(self, described: Object) -> Iterator[_Run]:
        if described["metadata"].get("deletionTimestamp"):
            return
        namespace, runs = self._cluster.namespace(described["metadata"]["name"]), dict[str, _Run]()

        def run_of(mark: str) -> _Run:
            return runs.setdefault(mark, _Run(mark, namespace))

        leases = self._list(namespace, "leases", _OURS)
        if mark := _creator_of(described):
            # Whoever is registered there, such as the run's workers, would be removed with it.
            is_registered = any(_labels(lease)[labels.RUN] == mark for lease in leases)
            remove = partial(remove_namespace, self._cluster, namespace.name, mark)
            yield _Run(mark, namespace, [_Leftover("the namespace", remove)], [*leases] if is_registered else [])
            return
        for lease in leases:
            run_of(_labels(lease)[labels.RUN]).leases.append(lease)
        for job in self._list(namespace, "jobs", _OURS):
            run_of(_labels(job)[labels.RUN]).leftovers.append(_deletion(namespace, "jobs", "Job", job))
        for resource in templates.REVISIONS:
            for body in self._list(namespace, resource, ""):
                name, marks = body["metadata"]["name"], templates.runs_to_undo(body)
                for one in sorted(marks):
                    undo = partial(templates.undo_run, namespace, one, [(resource, name)])
                    run_of(one).leftovers.append(_Leftover(f"its changes to {resource}/{name}", undo))
                if not marks:
                    self._report_template(namespace, resource, body)
        for run in runs.values():  # last, so that a failed cleanup can be repeated
            run.leftovers += [_deletion(namespace, "leases", "Lease", lease) for lease in run.leases]
        yield from runs.values()

    def _report_template(self, namespace: Namespace, resource: str, body: Object) -> None:
        """One that somebody else has derived from a run's is theirs to change."""
        if not (left := templates.why_left(namespace, resource, body, self._only)):
            return
        self._has_left_any = True
        with suppress(ApiError):  # without the history, the run's settings may still be there
            if templates.has_only_annotation(namespace, resource, body):
                advice, name = templates.removal_advice(namespace, resource, body), body["metadata"]["name"]
                self._say(
                    f"{namespace.name}: {name} has its earlier settings, but still {templates.ORIGINAL}; {advice}"
                )
                return
        self._problems.append(f"{namespace.name}: {left}")

    def _remove(self, run: _Run) -> None:
        for leftover in run.leftovers:
            try:
                if not self._dry_run:
                    leftover.remove()
            except TargetError as error:
                self._problems.append(f"{_title(run)}: {leftover.title}: {error}")
                return
            self._say(f"{_title(run)}: {'would remove' if self._dry_run else 'removed'} {leftover.title}")

    def _report_agents(self, namespace: Namespace) -> None:
        """Kubernetes can neither stop nor remove an ephemeral container."""
        pods: defaultdict[str, list[str]] = defaultdict(list)
        for pod in self._list(namespace, "pods", ""):
            statuses = {one["name"]: one["state"] for one in pod["status"].get("ephemeralContainerStatuses") or ()}
            for name in (one["name"] for one in pod["spec"].get("ephemeralContainers") or ()):
                if (mark := labels.run_of_agent(name)) and self._only in ("", mark):
                    pods[next(iter(statuses.get(name) or ["waiting"]))].append(pod["metadata"]["name"])
        texts = {
            "running": f"are running, and end with their faults within {LEASE_S + KILLED_AFTER_S:g} s of their run",
            "waiting": "have not started, and the kubelet keeps trying until the pod is replaced",
            "terminated": "have exited; their entries cannot be removed until the pod is replaced",
        }
        for state, text in texts.items():
            if names := pods[state]:
                self._say(f"{namespace.name}: agents ({len(names)}) in {', '.join(sorted(set(names)))} {text}")

    def _list(self, namespace: Namespace, resource: str, selector: str) -> Sequence[Object]:
        try:
            return namespace.list(resource, labels=selector)
        except ApiError as error:
            if error.status != _FORBIDDEN:
                raise
            self._say(f"{namespace.name}: {resource} were not examined, because the context may not list them")
            return ()


def _why_renewed(run: _Run) -> str:
    for lease in run.leases:
        now = run.namespace.get("leases", lease["metadata"]["name"])
        if now and now["metadata"]["resourceVersion"] != lease["metadata"]["resourceVersion"]:
            return "it is running on another machine"
    return ""


def _deletion(namespace: Namespace, resource: str, kind: str, body: Object) -> _Leftover:
    name = body["metadata"]["name"]
    return _Leftover(f"the {kind} {name}", partial(namespace.delete, resource, name, uid=body["metadata"]["uid"]))


def _creator_of(described: Object) -> str:
    """The mark of the run that created a namespace; "" for any other namespace."""
    return _labels(described).get(labels.RUN, "") if _labels(described).get(labels.ROLE) == "namespace" else ""


def _labels(body: Object) -> dict[str, str]:
    return body["metadata"].get("labels") or {}


def _title(run: _Run) -> str:
    return f"run {run.mark} in {run.namespace.name}"
