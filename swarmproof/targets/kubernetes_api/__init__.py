"""Access to a Kubernetes cluster, for the targets, their faults and the worker fleet.

The client library is imported only when a `Cluster` is created, because it is an extra and takes a second to import.
"""

from swarmproof.targets.kubernetes_api.channel import Channel
from swarmproof.targets.kubernetes_api.cluster import Cluster
from swarmproof.targets.kubernetes_api.errors import ApiError, ApiUnreachable
from swarmproof.targets.kubernetes_api.namespace import Namespace, Object, Permission

__all__ = ["ApiError", "ApiUnreachable", "Channel", "Cluster", "Namespace", "Object", "Permission"]
