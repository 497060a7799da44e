"""Changes a workload's pod template, and restores the original. After a SIGKILL the guard runs this as a program.

A changed template has an annotation that names the original's ReplicaSet or ControllerRevision. So nothing is copied
from the original, which may hold secrets, and the record comes and goes in the same request as the change.
The original `revisionHistoryLimit` is in a label of the workload, because `kubectl rollout undo` replaces annotations.
"""

import hashlib
import json
import shlex
import sys
import time
from collections.abc import Sequence
from contextlib import suppress
from copy import deepcopy
from pathlib import Path
from typing import Final, NamedTuple

from swarmproof.targets.kubernetes_api import Cluster, Namespace, Object, labels
from swarmproof.targets.runtime.errors import TargetError

ORIGINAL: Final = "swarmproof/original"
_HISTORY: Final = "swarmproof/history-limit"
#: The resource that keeps the earlier templates of each kind of workload.
REVISIONS: Final = {"deployments": "replicasets", "statefulsets": "controllerrevisions"}
#: Added to `revisionHistoryLimit` meanwhile, so that the controller keeps the original.
_MORE_HISTORY: Final = 10_000
#: The guard gives a command a minute.
SETTLED_WITHIN_S: Final = 45.0
_AGAIN_S: Final = 0.5


class Original(NamedTuple):
    run: str
    revision: str
    #: Of the template that the run has set. With another one, somebody else has deployed since.
    digest: str

    @classmethod
    def of(cls, template: Object) -> Original | None:
        with suppress(KeyError, TypeError, ValueError):
            return cls(**json.loads(annotations_of(template)[ORIGINAL]))
        return None

    def describes(self, template: Object) -> bool:
        return self.digest == _digest(template)


class _History(NamedTuple):
    """The run that has raised a workload's `revisionHistoryLimit`, or "", and the limit without that."""

    run: str
    limit: int

    @classmethod
    def of(cls, body: Object) -> _History:
        run, _, before = (body["metadata"].get("labels") or {}).get(_HISTORY, "").rpartition(".")
        limit = body["spec"].get("revisionHistoryLimit", 10)
        is_raised = before.isdecimal() and limit == int(before) + _MORE_HISTORY  # or somebody else has set it since
        return cls(run, int(before) if is_raised else limit)


def runs_to_undo(body: Object) -> set[str]:
    """The runs for which `undo_run` has something to do to this workload."""
    return {_History.of(body).run, _author_of(body["spec"]["template"])} - {""}


def why_left(namespace: Namespace, resource: str, body: Object, run: str = "") -> str:
    """The message about a template that has both the changes of a run (of any, by default) and somebody else's."""
    original = Original.of(template := body["spec"]["template"])
    if original is None or original.describes(template) or run not in ("", original.run):
        return ""
    return (
        f"somebody else has changed the pod template of {body['metadata']['name']} since the run {original.run} did, "
        f"so it is left as it is, with the annotation {ORIGINAL} and any settings of the run; deploy it again without "
        f"them (the earlier template is in {REVISIONS[resource]}/{original.revision}, if the history still has that), "
        f"and {removal_advice(namespace, resource, body)}"
    )


def has_only_annotation(namespace: Namespace, resource: str, body: Object) -> bool:
    """Whether a template that a run has annotated has the original's settings again, as after `kubectl apply`."""
    original = Original.of(template := body["spec"]["template"])
    return original is not None and any(
        one["metadata"]["name"] == original.revision and _template_in(one)["spec"] == template["spec"]
        for one in _revisions(namespace, resource, body)
    )


def removal_advice(namespace: Namespace, resource: str, body: Object) -> str:
    """`kubectl apply` keeps an annotation that it has not set."""
    patch = json.dumps({"spec": {"template": {"metadata": {"annotations": {ORIGINAL: None}}}}}, separators=(",", ":"))
    place = ["--context", namespace.context, "--namespace", namespace.name]
    command = shlex.join(["kubectl", *place, "patch", f"{resource}/{body['metadata']['name']}", "-p", patch])
    return f"remove the annotation, which replaces the pods, with: {command}"


def annotations_of(body: Object) -> dict[str, str]:
    return body.get("metadata", {}).get("annotations") or {}


def annotated(template: Object, name: str, value: str) -> Object:
    return template | {"metadata": template["metadata"] | {"annotations": annotations_of(template) | {name: value}}}


def replace_template(
    namespace: Namespace, resource: str, body: Object, template: Object, *, run: str = "", dry_run: bool = False
) -> Object:
    """Return the changed workload. It is an error if its template is no longer that of `body`.

    With `run`, the workload keeps all its revisions until that run is undone.
    """
    patch: list[Object] = [
        {"op": "test", "path": "/spec/template", "value": body["spec"]["template"]},
        {"op": "replace", "path": "/spec/template", "value": template},
    ]
    if run:
        limit = _History.of(body).limit
        patch += [] if body["metadata"].get("labels") else [{"op": "add", "path": "/metadata/labels", "value": {}}]
        patch += [
            {"op": "add", "path": f"/metadata/labels/{_HISTORY.replace('/', '~1')}", "value": f"{run}.{limit}"},
            {"op": "add", "path": "/spec/revisionHistoryLimit", "value": limit + _MORE_HISTORY},
        ]
    return namespace.patch(resource, body["metadata"]["name"], patch, how="json", dry_run=dry_run)


def with_original(namespace: Namespace, resource: str, body: Object, template: Object, run: str) -> Object:
    """`template` with the record of what `body` had before this run's first change. Nothing is changed yet."""
    name, current = body["metadata"]["name"], body["spec"]["template"]
    known = Original.of(current)
    if known and known.describes(current):
        if known.run != run:
            raise TargetError(
                f"{name} has the pod template of the run {known.run}; if that has ended, run: "
                f"swarmproof clean --context {namespace.context} --namespace {namespace.name}"
            )
    else:
        same = [one for one in _revisions(namespace, resource, body) if _template_in(one) == current]
        if not same:
            raise TargetError(f"none of the {REVISIONS[resource]} of {name} has its template, to restore it from")
        known = Original(run, same[0]["metadata"]["name"], "")
    stored = replace_template(namespace, resource, body, template, dry_run=True)["spec"]["template"]  # with defaults
    return annotated(template, ORIGINAL, json.dumps(known._replace(digest=_digest(stored))._asdict()))


def restore(namespace: Namespace, resource: str, name: str, run: str) -> None:
    """Ask for the history limit from before that run, and for the template unless somebody else has changed it.

    Errors: TargetError.
    """
    if (body := namespace.get(resource, name)) is None:
        return
    gone = ""
    if (original := Original.of(body["spec"]["template"])) and _author_of(body["spec"]["template"]) == run:
        found = [one for one in _revisions(namespace, resource, body) if one["metadata"]["name"] == original.revision]
        if found:
            body = replace_template(namespace, resource, body, _template_in(found[0]))
        else:
            gone = original.revision
    if (history := _History.of(body)).run == run:
        namespace.patch(resource, name, {"spec": {"revisionHistoryLimit": history.limit}}, how="merge")
    if gone:
        raise TargetError(f"{name} keeps the run's pod template, because {REVISIONS[resource]}/{gone} is gone")


def settle(namespace: Namespace, resource: str, name: str, run: str, within_s: float) -> None:
    """After `restore`: wait until no pod has a template of that run, and remove those from the revision history.

    Otherwise `kubectl rollout undo` would deploy one of them. The label goes last, so that `clean` can take over.
    Errors: TargetError, also if the template still has changes of the run.
    """
    deadline = time.monotonic() + within_s
    while body := namespace.get(resource, name):
        left, status = why_left(namespace, resource, body, run), body["status"]
        revisions = _revisions(namespace, resource, body)
        ours = {one["metadata"]["name"] for one in revisions if _author_of(_template_in(one)) == run}
        # Somebody else's pods inherit the annotation with the template.
        pods = [one for one in namespace.list("pods") if _is_of(one, run, name)]
        pods = [one for one in pods if not left or _revision_of(one, name) in ours]
        is_seen = status.get("observedGeneration") == body["metadata"]["generation"]
        if is_seen and not pods:
            for revision in ours:
                namespace.delete(REVISIONS[resource], revision)
            if _History.of(body).run == run:
                namespace.patch(resource, name, {"metadata": {"labels": {_HISTORY: None}}}, how="merge")
            if left:
                raise TargetError(left)
            if status.get("readyReplicas", 0) >= body["spec"]["replicas"]:
                return
        if is_seen and resource == "statefulsets":
            remove_unready(namespace, pods)
        if time.monotonic() > deadline:
            what = "still has pods of the run" if pods else "was not ready"
            raise TargetError("; ".join(filter(None, [left, f"{name} {what} {within_s:g} s after it was restored"])))
        time.sleep(_AGAIN_S)


def remove_unready(namespace: Namespace, pods: Sequence[Object]) -> None:
    """A StatefulSet does not replace a pod that never became ready, even after its template was reverted."""
    for pod in pods:
        conditions = {one["type"]: one["status"] for one in pod.get("status", {}).get("conditions", ())}
        if conditions.get("Ready") != "True" and "deletionTimestamp" not in pod["metadata"]:
            namespace.delete("pods", pod["metadata"]["name"], uid=pod["metadata"]["uid"])


def undo_run(
    namespace: Namespace, run: str, workloads: Sequence[tuple[str, str]], within_s: float = SETTLED_WITHIN_S
) -> None:
    """Restore each (resource, name), even if another fails, and remove the run's migrations. Errors: TargetError."""
    problems, restored, deadline = [], [], time.monotonic() + within_s
    for resource, name in workloads:
        try:
            restore(namespace, resource, name, run)
            restored.append((resource, name))
        except TargetError as error:
            problems.append(str(error))
    with suppress(TargetError):  # a plan without migrations need not be allowed to, and they expire by themselves
        for job in namespace.list("jobs", labels=f"{labels.RUN}={run},{labels.ROLE}=migration"):
            namespace.delete("jobs", job["metadata"]["name"])
    for resource, name in restored:
        try:
            settle(namespace, resource, name, run, max(round(deadline - time.monotonic()), 1))
        except TargetError as error:
            problems.append(str(error))
    if problems:
        raise TargetError("; ".join(problems))


def command_for(cluster: Cluster, namespace: str, run: str, lease: str, workloads: Sequence[tuple[str, str]]) -> str:
    """A shell command that calls `undo_run`, and then removes the run's registration."""
    kubeconfig = str(cluster.kubeconfig.absolute()) if cluster.kubeconfig else ""
    arguments = [cluster.context, kubeconfig, namespace, run, lease, json.dumps(workloads)]
    return shlex.join([sys.executable, "-m", __name__, *arguments])


def _revisions(namespace: Namespace, resource: str, body: Object) -> list[Object]:
    owner, found = body["metadata"]["uid"], namespace.list(REVISIONS[resource])
    return [one for one in found if any(ref["uid"] == owner for ref in one["metadata"].get("ownerReferences", ()))]


def _template_in(revision: Object) -> Object:
    """As its workload had it."""
    template: Object = deepcopy(revision.get("data", revision)["spec"]["template"])
    template.pop("$patch", None)
    template["metadata"].get("labels", {}).pop("pod-template-hash", None)
    return template


def _is_of(pod: Object, run: str, workload: str) -> bool:
    original = Original.of(pod)
    return original is not None and original.run == run and original.revision.rpartition("-")[0] == workload


def _revision_of(pod: Object, workload: str) -> str:
    marks = pod["metadata"].get("labels") or {}
    return str(marks.get("controller-revision-hash") or f"{workload}-{marks.get('pod-template-hash')}")


def _author_of(template: Object) -> str:
    """The run that has set exactly this template; "" if none has."""
    original = Original.of(template)
    return original.run if original and original.describes(template) else ""


def _digest(template: Object) -> str:
    notes = {name: value for name, value in annotations_of(template).items() if name != ORIGINAL}
    whole = template | {"metadata": template["metadata"] | {"annotations": notes}}
    return hashlib.sha256(json.dumps(whole, sort_keys=True).encode()).hexdigest()[:16]


def _main(context: str, kubeconfig: str, name: str, run: str, lease: str, workloads: str) -> None:  # noqa: PLR0917
    namespace = Cluster(context, Path(kubeconfig) if kubeconfig else None).namespace(name)
    undo_run(namespace, run, json.loads(workloads))
    namespace.delete("leases", lease)


if __name__ == "__main__":
    _main(*sys.argv[1:])
