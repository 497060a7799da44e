"""Manifests of autoscalers and hooks."""

from tests.systems.kubernetes.images import BUSYBOX
from tests.systems.kubernetes.target_manifests import named


def autoscaler(name: str, least: int, most: int) -> dict:
    target = {"apiVersion": "apps/v1", "kind": "Deployment", "name": name}
    spec = {"scaleTargetRef": target, "minReplicas": least, "maxReplicas": most}
    return named("HorizontalPodAutoscaler", name, "autoscaling/v2", spec=spec)


def hook(name: str, events: str) -> dict:
    """A short-lived pod with the labels of `web`."""
    container = {"name": "hook", "image": BUSYBOX, "command": ["true"]}
    pod = named("Pod", name, spec={"restartPolicy": "Never", "containers": [container]})
    pod["metadata"] |= {"labels": {"app": "web"}, "annotations": {"helm.sh/hook": events}}
    return pod
