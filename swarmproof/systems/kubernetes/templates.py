"""Changes a workload's pod template, and restores the original. After a SIGKILL the guard runs this as a program.

A changed template has an annotation that names the original's ReplicaSet or ControllerRevision. So nothing is copied
from the original, which may hold secrets, and the record comes and goes in the same request as the change.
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

from swarmproof._kubernetes import Cluster, Namespace, Object, labels
from swarmproof.runtime.errors import TargetError

ORIGINAL: Final = "swarmproof/original"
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
    history_limit: int
    #: Of the pod spec that the run has set. With another one, somebody else has deployed since.
    digest: str

    @classmethod
    def of(cls, template: Object) -> "Original | None":
        with suppress(KeyError, TypeError, ValueError):
            return cls(**json.loads(annotations_of(template)[ORIGINAL]))
        return None

    def describes(self, template: Object) -> bool:
        return self.digest == _digest(template)


def annotations_of(body: Object) -> dict[str, str]:
    return body.get("metadata", {}).get("annotations") or {}


def annotated(template: Object, name: str, value: str) -> Object:
    return template | {"metadata": template["metadata"] | {"annotations": annotations_of(template) | {name: value}}}


def replace_template(
    namespace: Namespace, resource: str, body: Object, template: Object, *, dry_run: bool = False
) -> Object:
    """Return the changed workload. It is an error if its template is no longer that of `body`."""
    before, limit = body["spec"]["template"], body["spec"].get("revisionHistoryLimit", 10)
    if original := Original.of(template):
        limit = original.history_limit + _MORE_HISTORY
    elif original := Original.of(before):
        limit = original.history_limit
    patch = [
        {"op": "test", "path": "/spec/template", "value": before},
        {"op": "replace", "path": "/spec/template", "value": template},
        {"op": "add", "path": "/spec/revisionHistoryLimit", "value": limit},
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
        limit = known.history_limit if known else body["spec"].get("revisionHistoryLimit", 10)
        known = Original(run, same[0]["metadata"]["name"], limit, "")
    stored = replace_template(namespace, resource, body, template, dry_run=True)["spec"]["template"]  # with defaults
    return annotated(template, ORIGINAL, json.dumps(known._replace(digest=_digest(stored))._asdict()))


def restore(namespace: Namespace, resource: str, name: str, run: str) -> None:
    """Ask for the template from before that run, if it has another.

    Errors: TargetError. It is left as it is if somebody else has changed it since.
    """
    body = namespace.get(resource, name)
    original = Original.of(body["spec"]["template"]) if body else None
    if body is None or original is None or original.run != run:
        return
    if not original.describes(body["spec"]["template"]):
        namespace.patch(resource, name, {"spec": {"revisionHistoryLimit": original.history_limit}}, how="merge")
        raise TargetError(
            f"somebody else has changed {name} since the run did, so it is left as it is, and may still have the "
            f"run's settings; its template from before the run is in {REVISIONS[resource]}/{original.revision}"
        )
    found = [one for one in _revisions(namespace, resource, body) if one["metadata"]["name"] == original.revision]
    if not found:
        raise TargetError(f"cannot restore {name}: {REVISIONS[resource]}/{original.revision} is gone")
    replace_template(namespace, resource, body, _template_in(found[0]))


def settle(namespace: Namespace, resource: str, name: str, run: str, within_s: float) -> None:
    """After `restore`: wait until no pod has a template of that run, and remove those from the revision history.

    Otherwise `kubectl rollout undo` would deploy one of them. Errors: TargetError.
    """
    deadline = time.monotonic() + within_s
    while body := namespace.get(resource, name):
        status, pods = body["status"], [one for one in namespace.list("pods") if _is_of(one, run, name)]
        is_seen = status.get("observedGeneration") == body["metadata"]["generation"]
        is_rolled = status.get("readyReplicas", 0) >= body["spec"]["replicas"]
        if is_seen and is_rolled and not pods:
            for revision in _revisions(namespace, resource, body):
                if (original := Original.of(_template_in(revision))) and original.run == run:
                    namespace.delete(REVISIONS[resource], revision["metadata"]["name"])
            return
        if is_seen and resource == "statefulsets":
            remove_unready(namespace, pods)
        if time.monotonic() > deadline:
            raise TargetError(f"{name} has its original template again, but was not ready within {within_s:g} s")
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


def _digest(template: Object) -> str:
    return hashlib.sha256(json.dumps(template["spec"], sort_keys=True).encode()).hexdigest()[:16]


def _main(context: str, kubeconfig: str, name: str, run: str, lease: str, workloads: str) -> None:  # noqa: PLR0917
    namespace = Cluster(context, Path(kubeconfig) if kubeconfig else None).namespace(name)
    undo_run(namespace, run, json.loads(workloads))
    namespace.delete("leases", lease)


if __name__ == "__main__":
    _main(*sys.argv[1:])
