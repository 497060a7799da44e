"""Removes the namespace that a run has created. After a SIGKILL the guard runs this as a program."""

import shlex
import sys
import time
from contextlib import suppress
from pathlib import Path
from typing import Final

from swarmproof.targets.kubernetes_api import ApiError, Cluster, Namespace
from swarmproof.targets.runtime.errors import TargetError

GONE_WITHIN_S: Final = 45.0
_AGAIN_S: Final = 0.2
#: Their data is about to be removed, so a graceful exit gains nothing. With 0, nobody would wait for their end.
_GRACE_S: Final = 1


def remove_namespace(cluster: Cluster, name: str, run: str) -> None:
    """Delete it, and wait until its pods are gone. Kubernetes removes the rest within seconds.

    Errors: TargetError, also if that run did not create it.
    """
    cluster.delete_namespace(name, run)
    namespace, deadline, deleted = cluster.namespace(name), time.monotonic() + GONE_WITHIN_S, set[str]()
    with suppress(ApiError):  # this only hastens what has been asked for
        while pods := [pod["metadata"]["name"] for pod in namespace.list("pods")]:
            for pod in set(pods) - deleted:
                namespace.delete("pods", pod, grace_s=_GRACE_S)
                deleted.add(pod)
            if time.monotonic() > deadline:
                raise TargetError(f"the namespace {name} is being deleted, but pod {pods[0]} is still there")
            time.sleep(_AGAIN_S)


def describe_retained_volumes(cluster: Cluster, namespace: Namespace) -> str:
    """Name the volumes that will outlast the namespace; "" if none will. They are the cluster's, so we leave them."""
    try:
        bound = filter(None, (claim["spec"].get("volumeName") for claim in namespace.list("persistentvolumeclaims")))
        volumes = {name: cluster.read(f"/api/v1/persistentvolumes/{name}")["spec"] for name in bound}
    except TargetError:
        return f"the volumes of {namespace.name} could not be read; any with the reclaim policy Retain will remain"
    if retained := [name for name, spec in volumes.items() if spec.get("persistentVolumeReclaimPolicy") == "Retain"]:
        return (
            "these PersistentVolumes have the reclaim policy Retain, and stay Released with the run's data until you "
            f"delete them and their storage: {', '.join(retained)}"
        )
    return ""


def command_for(cluster: Cluster, name: str, run: str) -> str:
    """A shell command that calls `remove_namespace`."""
    kubeconfig = [str(cluster.kubeconfig.absolute())] if cluster.kubeconfig else []
    return shlex.join([sys.executable, "-m", __name__, name, run, cluster.context, *kubeconfig])


if __name__ == "__main__":
    remove_namespace(Cluster(sys.argv[3], Path(sys.argv[4]) if sys.argv[4:] else None), sys.argv[1], sys.argv[2])
