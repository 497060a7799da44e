"""Manifests for the server in target_app.py."""

import json
from pathlib import Path

APP = Path(__file__).with_name("target_app.py").read_text()


def named(kind: str, name: str, version: str = "v1", **fields) -> dict:
    return {"apiVersion": version, "kind": kind, "metadata": {"name": name}, **fields}


def workload(name: str, replicas: int = 1, kind: str = "Deployment", pod: dict | None = None, **container) -> dict:
    probe = {
        "httpGet": {"path": "/ready", "port": 8000},
        "periodSeconds": 1,
        "failureThreshold": 1,
        "timeoutSeconds": 5,
    }
    app = {"name": "app", "image": "local/python:1", "command": ["python3", "-c", APP], "readinessProbe": probe}
    template = {"metadata": {"labels": {"app": name}}, "spec": {"containers": [app | container], **(pod or {})}}
    spec = {"replicas": replicas, "selector": {"matchLabels": {"app": name}}, "template": template}
    return named(kind, name, "apps/v1", spec=spec)


def service(name: str, app: str = "", **spec) -> dict:
    return named(
        "Service", name, spec={"selector": {"app": app or name}, "ports": [{"port": 80, "targetPort": 8000}]} | spec
    )


def listed(*objects: dict) -> dict:
    return {"apiVersion": "v1", "kind": "List", "items": list(objects)}


def write_kubeconfig(file: Path, context: str) -> Path:
    """For plans that are only read. Its server is on loopback, at a port where nothing can listen."""
    cluster = {"name": "none", "cluster": {"server": "https://127.0.0.1:0"}}
    entry = {"name": context, "context": {"cluster": "none", "user": "none"}}
    file.write_text(json.dumps({"clusters": [cluster], "users": [{"name": "none", "user": {}}], "contexts": [entry]}))
    return file
