"""Access to a Kubernetes cluster, for the targets, their faults and the worker fleet.

The client library is imported only when a `Cluster` is created, because it is an extra and takes a second to import.
"""

from swarmproof._kubernetes.channel import Channel
from swarmproof._kubernetes.cluster import Cluster
from swarmproof._kubernetes.errors import ApiError, ApiUnreachable
from swarmproof._kubernetes.namespace import Namespace, Object, Permission

__all__ = ["ApiError", "ApiUnreachable", "Channel", "Cluster", "Namespace", "Object", "Permission"]
