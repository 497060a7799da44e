"""Makes `kubectl` in the plan's commands use the run's context and namespace, not the current ones."""

import json
import os
from pathlib import Path

from swarmproof.targets.kubernetes_api import Cluster


def environment_for(cluster: Cluster, namespace: str, file: Path) -> dict[str, str]:
    """Write a kubeconfig without credentials, which precedes the user's own. Errors: OSError."""
    files = [str(Path(one).expanduser().absolute()) for one in cluster.login.files.split(os.pathsep) if one]
    name = f"swarmproof/{namespace}"
    context = {"name": name, "context": {**cluster.login.names, "namespace": namespace}}
    config = {"apiVersion": "v1", "kind": "Config", "current-context": name, "contexts": [context]}
    file.parent.mkdir(parents=True, exist_ok=True)
    file.write_text(json.dumps(config | {"clusters": [], "users": []}) + "\n")
    return {"KUBECONFIG": os.pathsep.join([str(file.absolute()), *files])}
