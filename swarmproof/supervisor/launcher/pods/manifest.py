"""The Job of the workers, and the permissions that it takes. Of the plan, it has only `[load.kubernetes]`."""

import math
from collections.abc import Sequence
from typing import Final

from swarmproof.records.loads.load import DEFAULT_STOP_TIMEOUT_S
from swarmproof.supervisor.launcher.pods.agent import MAIN_SOCKET, SCRATCH
from swarmproof.supervisor.plan.load_tables import KubernetesTable, parse_toleration
from swarmproof.targets.kubernetes_api import Object, Permission, labels

CONTAINER: Final = "worker"
#: As in fleet-role.yaml. Servers before 1.35 ask for `get` when an exec uses a WebSocket.
PERMISSIONS: Final = (
    Permission("create", "jobs"),
    Permission("delete", "jobs"),
    Permission("list", "pods"),
    Permission("watch", "pods"),
    Permission("create", "pods", "exec"),
    Permission("get", "pods", "exec"),
    Permission("list", "events"),
)
#: Kubernetes removes a finished Job after this time, if the supervisor has not.
REMOVED_AFTER_S: Final = 10
#: What a worker that leaves may need beside its stop timeout: for the handover, `on_stop` and its last records.
_LEAVING_S: Final = 30
#: The user of the Dockerfile's image. Kubernetes needs a number to verify that it is not root.
USER: Final = 10001
#: Nothing sets this condition, so a Service that selects the plan's labels sends no requests to the workers.
_NEVER_READY: Final = {"conditionType": "swarmproof/never-ready"}

# The container's main process. It ends when no agent arrives in time, or when the agent ends. SIGTERM, which process 1
# would otherwise ignore, ends it until the agent has come, and is then passed on to that.
MAIN: Final = f"""\
import os, signal, socket, sys
signal.signal(signal.SIGTERM, lambda *_: os._exit(143))
listener = socket.socket(socket.AF_UNIX)
listener.bind({MAIN_SOCKET!r})
listener.listen()
listener.settimeout(int(sys.argv[1]))
try:
    agent, _ = listener.accept()
except socket.timeout:
    sys.exit("no supervisor has connected")
signal.signal(signal.SIGTERM, lambda *_: agent.send(bytes(1)))
listener.close()
sys.exit(agent.recv(1) != bytes(1))
"""


def job_manifest(
    name: str,
    run: str,
    table: KubernetesTable,
    workers: int,
    deadline_s: float,
    *,
    pull_secrets: Sequence[Object] = (),
    stop_timeout_s: float = 0.0,
) -> Object:
    """The Job, which Kubernetes ends after `deadline_s` in any case. Its pods meet the `restricted` security level."""
    metadata = {"labels": table.labels | {labels.RUN: run, labels.ROLE: "worker"}, "annotations": table.annotations}
    container = {
        "name": CONTAINER,
        "image": table.image,
        "command": ["python3", "-c", MAIN, str(math.ceil(table.start_within))],
        "env": [{"name": "HOME", "value": SCRATCH}, {"name": "PYTHONUNBUFFERED", "value": "1"}],
        "resources": {
            "requests": {"cpu": table.cpu, "memory": table.memory},
            "limits": {"memory": table.memory, **({"cpu": table.cpu_limit} if table.cpu_limit else {})},
        },
        "securityContext": {
            "allowPrivilegeEscalation": False,
            "capabilities": {"drop": ["ALL"]},
            "readOnlyRootFilesystem": True,
        },
        "volumeMounts": [{"name": "scratch", "mountPath": SCRATCH}],
        "terminationMessagePolicy": "FallbackToLogsOnError",
    }
    pod = {
        "restartPolicy": "Never",
        "automountServiceAccountToken": False,
        "enableServiceLinks": False,
        "terminationGracePeriodSeconds": math.ceil(max(stop_timeout_s, DEFAULT_STOP_TIMEOUT_S)) + _LEAVING_S,
        "nodeSelector": table.node_selector,
        "imagePullSecrets": [{"name": table.pull_with}] if table.pull_with else list(pull_secrets),
        "tolerations": [parse_toleration(taint) for taint in table.tolerations],
        "readinessGates": [_NEVER_READY] if table.labels else [],
        "securityContext": {
            "runAsNonRoot": True,
            "runAsUser": USER,
            "runAsGroup": USER,
            "seccompProfile": {"type": "RuntimeDefault"},
        },
        "containers": [container],
        "volumes": [{"name": "scratch", "emptyDir": {}}],
    }
    return {
        "apiVersion": "batch/v1",
        "kind": "Job",
        "metadata": {"name": name, **metadata},
        "spec": {
            "completions": workers,
            "parallelism": workers,
            # A failed pod is not replaced, and does not end the others.
            "completionMode": "Indexed",
            "backoffLimitPerIndex": 0,
            "activeDeadlineSeconds": math.ceil(deadline_s),
            "ttlSecondsAfterFinished": REMOVED_AFTER_S,
            "template": {"metadata": metadata, "spec": pod},
        },
    }
