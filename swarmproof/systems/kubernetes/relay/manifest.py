"""The relay's Job, and what lets it into a copy of the manifests. No I/O."""

from collections.abc import Iterator, Sequence
from typing import Final

lazy from kubernetes.utils import parse_quantity  # an extra

from swarmproof.systems.kubernetes.definition import Definition, tcp_ports
from swarmproof.targets.kubernetes_api import Object, Permission, labels, registration
from swarmproof.targets.network.remote_program import PYTHON_FLAGS

CONTAINER: Final = "relay"
PERMISSIONS: Final = (
    *(Permission(verb, "jobs") for verb in ("create", "delete")),
    *(Permission(verb, "pods", "exec") for verb in ("create", "get")),
    *registration.PERMISSIONS,
)
#: Tried in this order while a quota or LimitRange refuses the pod. The last takes the namespace's defaults.
SIZES: Final[Sequence[Object]] = (
    {"requests": {"cpu": "100m", "memory": "64Mi"}, "limits": {"cpu": "1", "memory": "512Mi"}},
    {key: {"cpu": "100m", "memory": "64Mi"} for key in ("requests", "limits")},
    {},
)
_MAX_IMAGES: Final = 4
_NOBODY: Final = 65534
#: Long enough to read why its pod has failed.
_REMOVED_AFTER_S: Final = 5
#: The container's main process. It ends with the relay's program, or if that does not arrive.
MAIN: Final = """\
import os, signal, socket, sys
signal.signal(signal.SIGTERM, lambda *_: os._exit(0))
listener = socket.socket(socket.AF_UNIX)
listener.bind(chr(0) + sys.argv[1])
listener.listen()
listener.settimeout(30)
listener.accept()[0].recv(1)
"""


def marks(run: str) -> dict[str, str]:
    return {labels.RUN: run, labels.ROLE: "relay"}


def images_for(definition: Definition, pods: Sequence[Object]) -> list[str]:
    """A cluster that cannot pull `fault_image` has the application's images, which may contain Python."""
    images = [container["image"] for pod in pods for container in pod["spec"]["containers"]]
    return list(dict.fromkeys([definition.fault_image, *images]))[:_MAX_IMAGES]


def job_for(name: str, pod_labels: Object, image: str, size: Object, backend: Object) -> Object:
    """Its pod meets the `restricted` security level, and can run wherever the pod `backend` can."""
    container = {
        "name": CONTAINER,
        "image": image,
        "imagePullPolicy": "IfNotPresent",
        "command": ["python3", *PYTHON_FLAGS, MAIN, name],
        "workingDir": "/",
        "resources": size,
        "securityContext": {
            "allowPrivilegeEscalation": False,
            "capabilities": {"drop": ["ALL"]},
            "readOnlyRootFilesystem": True,
        },
    }
    given = backend["spec"]
    # With `internalTrafficPolicy: Local`, a Service answers only on the nodes of its pods.
    node = {"matchFields": [{"key": "metadata.name", "operator": "In", "values": [given["nodeName"]]}]}
    preferred = {"preferredDuringSchedulingIgnoredDuringExecution": [{"weight": 100, "preference": node}]}
    pod = {key: given[key] for key in ("nodeSelector", "tolerations", "imagePullSecrets") if key in given} | {
        "affinity": {"nodeAffinity": preferred},
        "restartPolicy": "Never",
        "automountServiceAccountToken": False,
        "enableServiceLinks": False,
        "terminationGracePeriodSeconds": 1,
        "securityContext": {
            "runAsNonRoot": True,
            "runAsUser": given.get("securityContext", {}).get("runAsUser") or _NOBODY,
            "seccompProfile": {"type": "RuntimeDefault"},
        },
        "containers": [container],
    }
    return {
        "apiVersion": "batch/v1",
        "kind": "Job",
        "metadata": {"name": name, "labels": pod_labels},
        "spec": {
            "backoffLimit": 0,
            "ttlSecondsAfterFinished": _REMOVED_AFTER_S,
            "template": {"metadata": {"labels": pod_labels}, "spec": pod},
        },
    }


def policies_for(definition: Definition, run: str) -> Iterator[Object]:
    """Yield the specs of NetworkPolicies that admit only the relay, and only to the ports that the plan uses.

    A policy isolates the pods that it selects, so these select none that the manifests leave open.
    """
    relay = {"podSelector": {"matchLabels": marks(run)}}
    given = [body.get("spec") or {} for body in definition.of_kind("NetworkPolicy").values()]
    if given:
        yield relay | {"policyTypes": ["Egress"], "egress": [{}]}
    isolated = [
        spec.get("podSelector") or {} for spec in given if "Ingress" in (spec.get("policyTypes") or ["Ingress"])
    ]
    for name, port in sorted(definition.used_ports):
        service = definition.services[name]
        behind = [{"key": key, "operator": "In", "values": [text]} for key, text in service["spec"]["selector"].items()]
        rule = {"from": [relay], "ports": [{"port": tcp_ports(service)[port].get("targetPort") or port}]}
        for selector in isolated:
            both = selector | {"matchExpressions": [*(selector.get("matchExpressions") or ()), *behind]}
            yield {"podSelector": both, "policyTypes": ["Ingress"], "ingress": [rule]}


def enlarged(quota: Object, size: Object) -> Object:
    """Return a quota's limits plus the relay's share, which the application may need for a surge or a replacement."""
    share = dict.fromkeys(("pods", "count/pods", "count/jobs.batch"), "1") | size.get("requests", {})
    share |= {f"{section}.{name}": amount for section in size for name, amount in size[section].items()}
    return {
        key: f"{round((parse_quantity(amount) + parse_quantity(share[key])) * 1000)}m" if key in share else amount
        for key, amount in quota.items()
    }
