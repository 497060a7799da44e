"""The nodes as Deployments behind Services, and their logs as kubectl reads them."""

from tests.support.processes import ROOT
from tests.systems.kubernetes import images
from tests.systems.kubernetes.cluster import apply, kubectl, objects


def deploy(namespace: str, commands: dict[str, list[str]], port: int) -> None:
    files = ("tests/support/truth/server.py", "tests/support/truth/store.py", "tests/systems/clusters/node.py")
    code = images.copy_layer({f"/app/{file}": ROOT / file for file in files})
    image = images.make_image("local/ground-truth:1", [images.python_layer(), code], WorkingDir="/app")
    ports = [{"name": protocol.lower(), "protocol": protocol, "port": port} for protocol in ("TCP", "UDP")]
    services, deployments = [], []
    for name, command in commands.items():
        probe = {"tcpSocket": {"port": port}, "periodSeconds": 1, "timeoutSeconds": 5}
        pod = {"containers": [{"name": "node", "image": image, "command": command, "readinessProbe": probe}]}
        template = {"metadata": {"labels": {"node": name}}, "spec": pod}
        spec = {"selector": {"matchLabels": {"node": name}}, "template": template}
        deployments.append({"apiVersion": "apps/v1", "kind": "Deployment", "metadata": {"name": name}, "spec": spec})
        spec = {"selector": {"node": name}, "ports": ports}
        services.append({"apiVersion": "v1", "kind": "Service", "metadata": {"name": name}, "spec": spec})
    apply({"apiVersion": "v1", "kind": "List", "items": services + deployments}, namespace)


def log_lines(namespace: str) -> list[str]:
    """Of all pods, including the container before a restart."""
    lines = []
    for pod in objects("pods", namespace):
        (status,) = pod["status"]["containerStatuses"]
        assert status["restartCount"] <= 1
        for previous in ["true"] * status["restartCount"] + ["false"]:
            arguments = (pod["metadata"]["name"], "--container=node", f"--previous={previous}")
            lines += kubectl("logs", *arguments, namespace=namespace).splitlines()
    return lines
