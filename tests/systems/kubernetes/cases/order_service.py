"""The script and manifests of runs whose workers are pods."""

from pathlib import Path

SERVER = Path(__file__).parents[1] / "order_server.py"
PLAIN = """
from locust import HttpUser, constant, task

class Visitor(HttpUser):
    wait_time = constant(0.2)

    @task
    def look(self):
        self.client.get("/page", timeout=2)
"""


def manifests(image: str) -> dict:
    container = {"name": "web", "image": image, "command": ["python3", "-c", SERVER.read_text()]}
    container["readinessProbe"] = {"tcpSocket": {"port": 8000}, "periodSeconds": 1}
    labels, named = {"app": "web"}, {"metadata": {"name": "web"}}
    pod = {"metadata": {"labels": labels}, "spec": {"containers": [container], "terminationGracePeriodSeconds": 1}}
    deployment = {"selector": {"matchLabels": labels}, "template": pod}
    service = {"selector": labels, "ports": [{"port": 80, "targetPort": 8000}]}
    items = [
        {"apiVersion": "apps/v1", "kind": "Deployment", **named, "spec": deployment},
        {"apiVersion": "v1", "kind": "Service", **named, "spec": service},
    ]
    return {"apiVersion": "v1", "kind": "List", "items": items}
