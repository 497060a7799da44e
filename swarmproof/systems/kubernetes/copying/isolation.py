"""Keeps the copy of an application within its fresh namespace, and out of the way of the real one.

What can be changed without changing the test is rewritten. What could do harm is refused.

Kinds and volumes must be on an allow-list, since an operator can turn any custom resource into something outside the
namespace.
"""

import copy
from collections.abc import Iterator, Sequence
from typing import Final

from swarmproof.core.listing import some_clauses
from swarmproof.systems.kubernetes.copying import exposure, network_policies
from swarmproof.systems.kubernetes.copying.names import Names
from swarmproof.systems.kubernetes.copying.requirements import pod_specs, pull_secrets_of
from swarmproof.systems.kubernetes.definition import RESOURCES, Definition, shared_rules
from swarmproof.systems.kubernetes.sources.kinds import KINDS
from swarmproof.systems.kubernetes.sources.manifests import tables_in, title
from swarmproof.systems.kubernetes.sources.metadata import Choices
from swarmproof.targets.kubernetes_api import Object, labels

_VOLUMES: Final = frozenset(
    {
        "name",
        "emptyDir",
        "configMap",
        "secret",
        "projected",
        "downwardAPI",
        "persistentVolumeClaim",
        "ephemeral",
        "image",
    }
)
_CLOUD_ACCOUNTS: Final = ("eks.amazonaws.com/role-arn", "iam.gke.io/gcp-service-account", "azure.workload.identity/")


def check(objects: Sequence[Object], names: Names) -> None:
    """Errors: ValueError that lists what would reach beyond the namespace."""
    problems = [f"{title(body)} {problem}" for body in objects for problem in dict.fromkeys(_problems(body))]
    if problems:
        advice = 'change that, or leave the object out, as with exclude = ["Kind/name"] or ["Kind"]'
        raise ValueError(f"the manifests would reach beyond the run's namespace: {_listed(problems)}; {advice}")
    if problems := names.problems():
        raise ValueError(reaching_real_stack(problems))


def reaching_real_stack(problems: Sequence[str]) -> str:
    advice = "change that, or list the name in `external` if the run may use it or it is no host"
    return f"the manifests would reach the real stack: {_listed(problems)}; {advice}"


def differences(definition: Definition, names: Names) -> Iterator[str]:
    """Warnings about what is rewritten or shared."""
    changes: dict[str, list[str]] = {}
    for body in definition.objects:
        for change in _rewrite(copy.deepcopy(body), definition, names, "swarmproof"):
            changes.setdefault(change, []).append(title(body))
    for change, titles in changes.items():
        yield f"{', '.join(dict.fromkeys(titles))}: {change}"
    if policies := exposure.omitted_policies(definition):
        yield (
            f"the copy lacks {', '.join(policies)}, so it may be less protected within the cluster than the original; "
            "see `safe_to_omit` and `safe_to_copy`"
        )
    yield from names.warnings()


def namespace_labels(objects: Sequence[Object], choices: Choices | None = None) -> dict[str, str]:
    return exposure.namespace_metadata(objects, "labels", choices or Choices()).copied


def to_create(definition: Definition) -> list[Object]:
    """In order. Unused Ingresses are left out, and the plan's comes after those that may guard a part of it."""
    ingresses = definition.used_ingresses
    others = [body for kind in KINDS if kind != "Ingress" for body in definition.objects if body["kind"] == kind]
    return others + [ingresses[name] for name in sorted(ingresses, key=lambda name: name == definition.ingress)]


def isolated(body: Object, definition: Definition, names: Names, namespace: str, run: str) -> Object:
    """A copy of the object for this namespace."""
    body = copy.deepcopy(body)
    list(_rewrite(body, definition, names, namespace))
    body["metadata"]["labels"] = (body["metadata"].get("labels") or {}) | {labels.RUN: run}
    return body


def host_in(namespace: str, host: str | None) -> str:
    """What replaces a host of an Ingress. No DNS server knows it."""
    return ".".join(filter(None, (host, namespace, "test")))


def _listed(problems: Sequence[str], at_most: int = 5) -> str:
    return some_clauses(problems, at_most)


def _problems(body: Object) -> Iterator[str]:
    kind = body["kind"]
    if kind == "Namespace":
        return
    if kind == "DaemonSet":
        yield "would run on every node"
    elif kind in KINDS and body["apiVersion"].startswith("extensions/"):
        yield f"has an apiVersion that Kubernetes has replaced with {KINDS[kind].rpartition('/')[0]}"
    elif kind not in KINDS or body["apiVersion"].rpartition("/")[0] != "/".join(KINDS[kind].split("/")[:-2]):
        yield "is not known to act only within its namespace"
    for pod in pod_specs(body):
        yield from (f"has {key}" for key in ("hostNetwork", "hostPID", "hostIPC") if pod.get(key))
        yield from ("has a privileged container" for part in tables_in(pod) if part.get("privileged") is True)
        for volume in pod.get("volumes") or ():
            yield from (f"has a volume of type {key}" for key in volume if key not in _VOLUMES)
    for claim in (part for part in tables_in(body.get("spec")) if "accessModes" in part):
        yield from (f"claims an existing volume by {key}" for key in ("volumeName", "selector") if claim.get(key))


def _rewrite(body: Object, definition: Definition, names: Names, namespace: str) -> Iterator[str]:
    """Change the object, and yield a warning for each change that its author might not expect."""
    kind, name = body["kind"], body["metadata"]["name"]
    if kind == "Namespace" or (kind == "Ingress" and name not in definition.used_ingresses):
        return
    # The rest is what `kubectl get -o yaml` adds.
    body["metadata"] = {key: one for key, one in body["metadata"].items() if key in ("name", "labels", "annotations")}
    body.pop("status", None)
    annotations = body["metadata"]["annotations"] = body["metadata"].get("annotations") or {}
    annotations.pop("kubectl.kubernetes.io/last-applied-configuration", None)
    # Some controllers copy an annotated Secret or ConfigMap into other namespaces.
    if kind in ("Secret", "ConfigMap"):
        body["metadata"]["annotations"] = {
            key: value
            for key, value in annotations.items()
            if key.startswith("kubernetes.io/") or key in definition.choices.safe_to_copy
        }
    if kind in ("Service", "Ingress"):
        kept = body["metadata"]["annotations"] = exposure.annotations_for(body, definition).copied
        if omitted := [key for key in annotations if key not in kept]:
            yield f"these annotations are left out: {_listed(omitted)}"
    if kind == "ServiceAccount" and any(key.startswith(_CLOUD_ACCOUNTS) for key in annotations):
        yield "it asks for the same cloud account as the real stack"
    if kind == "Ingress":
        yield from _rewrite_ingress(body, definition, namespace)
    elif names.rewrite(body, namespace):
        yield "addresses in the application's own namespace are changed to the run's"
    if kind == "Service":
        yield from _rewrite_service(body["spec"], exposure.service_type(name, definition))
    if kind == "NetworkPolicy" and names.home:
        _rewrite_policy(body.get("spec") or {}, definition, names, namespace)
    if kind == "RoleBinding":
        _rewrite_subjects(body.get("subjects") or (), definition, names, namespace)
    if kind in RESOURCES and body["spec"].get("replicas") != 0:
        body["spec"]["replicas"] = definition.workloads[name].replicas
    yield from _rewrite_pods(body, definition)


def _rewrite_pods(body: Object, definition: Definition) -> Iterator[str]:
    for pod in pod_specs(body):
        # Every pod gets them, because an agent's image is pulled with the Secrets of the pod that it joins.
        given = pull_secrets_of(pod, definition)
        if added := [secret for secret in definition.image_pull_secrets if secret not in given]:
            pod["imagePullSecrets"] = given + added
        if [port.pop("hostPort") for port in tables_in(pod) if "containerPort" in port and port.get("hostPort")]:
            yield "hostPort is left out"
        if [pod.pop(key) for key in ("priorityClassName", "priority") if key in pod]:
            yield "the priority is left out, so that its pods preempt no others"
        if pod.get("hostAliases"):
            yield "hostAliases may lead its pods to the real stack"


def _rewrite_policy(spec: Object, definition: Definition, names: Names, namespace: str) -> None:
    declared = [
        body for body in (*definition.objects, *definition.excluded) if title(body) == f"Namespace/{names.home}"
    ]
    given = (declared[0]["metadata"].get("labels") or {}) if declared else {}
    original = given | {network_policies.NAME_LABEL: names.home}
    fresh = namespace_labels(definition.objects, definition.choices) | {network_policies.NAME_LABEL: namespace}
    network_policies.move(spec, original, fresh, may_call_original=names.may_call_home)


def _rewrite_subjects(subjects: Sequence[Object], definition: Definition, names: Names, namespace: str) -> None:
    """An account of the copy must not get the rights of its namesake in another namespace."""
    accounts = ("default", *definition.of_kind("ServiceAccount"))
    for subject in subjects:
        is_local = not names.home or subject.get("namespace") in (None, "", names.home)
        if subject.get("kind") == "ServiceAccount" and subject.get("name") in accounts and is_local:
            subject["namespace"] = namespace


def _rewrite_service(spec: Object, new_type: exposure.ServiceType) -> Iterator[str]:
    if spec.get("clusterIP") != "None":
        spec.pop("clusterIP", None)
    spec.pop("clusterIPs", None)
    fixed = [key for key in ("externalIPs", "loadBalancerIP", "healthCheckNodePort") if spec.pop(key, None)]
    fixed += ["nodePort"] if [port.pop("nodePort") for port in spec.get("ports") or () if "nodePort" in port] else []
    if fixed:
        yield f"Kubernetes chooses its addresses, instead of the given {' and '.join(fixed)}"
    if new_type.reason:
        spec["type"] = new_type.name
        for key in [key for key in spec if "loadbalancer" in key.lower()]:
            del spec[key]
        if new_type.name == exposure.CLUSTER_IP:
            spec.pop("externalTrafficPolicy", None)
        yield exposure.describe(new_type)


def _rewrite_ingress(body: Object, definition: Definition, namespace: str) -> Iterator[str]:
    """A rule without a host, or a default backend, would take requests that are meant for others."""
    spec = body["spec"]
    if body["metadata"]["name"] != definition.ingress:
        spec["rules"] = shared_rules(body, definition.ingresses[definition.ingress])
        spec.pop("defaultBackend", None)
    rules = spec["rules"] = spec.get("rules") or []
    if backend := spec.pop("defaultBackend", None):
        rules += [] if rules else [{}]
        for rule in rules:
            paths = rule.setdefault("http", {}).setdefault("paths", [])
            if not any(one.get("path", "/") == "/" for one in paths):
                paths.append({"path": "/", "pathType": "Prefix", "backend": backend})
    for rule in rules:
        rule["host"] = host_in(namespace, rule.get("host"))
    yield "its controller serves the copy, under hosts with the suffix .NAMESPACE.test"
    for entry in spec.get("tls") or ():
        renamed = [host_in(namespace, host) for host in entry.get("hosts") or ()]
        entry["hosts"] = renamed or [rule["host"] for rule in rules]
        yield "its certificate does not cover those hosts; set insecure = True, or in an HttpUser pass verify=False"
