"""Asks the cluster which dotted words in the manifests are addresses in other namespaces."""

from collections.abc import Sequence
from typing import Final

from swarmproof.systems.kubernetes.copying.isolation import reaching_real_stack
from swarmproof.systems.kubernetes.copying.names import Mention, Names
from swarmproof.targets.kubernetes_api import ApiError, Cluster
from swarmproof.targets.runtime.errors import TargetError

#: For a user who may not list namespaces. Each is one request.
MAX_LOOKUPS: Final = 200


def check(cluster: Cluster, names: Names) -> None:
    """Errors: TargetError if a word names an existing namespace, or if that cannot be ruled out."""
    if not (mentions := names.mentions()):
        return
    try:
        existing = {one["metadata"]["name"] for one in cluster.read("/api/v1/namespaces")["items"]}
        undecided: Sequence[Mention] = ()
    except ApiError as error:
        if error.status != 403:
            raise
        # A request would put a piece of a Secret into the cluster's audit log.
        asked = list(dict.fromkeys(one.namespace for one in mentions if not one.is_secret))[:MAX_LOOKUPS]
        existing = {name for name in asked if _exists(cluster, name)}
        undecided = [one for one in mentions if not (one.namespace in asked or one.is_domain or names.is_trusted(one))]
    if real := [str(one) for one in mentions if one.namespace in existing]:
        raise TargetError(reaching_real_stack(list(dict.fromkeys(real))))
    if undecided:
        first = undecided[0]
        why = "pieces of a Secret are not looked up" if first.is_secret else f"only {MAX_LOOKUPS} names are looked up"
        raise TargetError(
            f"{first.owner} ({first.key}) may name a Service in another namespace: the context {cluster.context} may "
            f'not list namespaces, and {why}; permit that, or check the object and add "{first.owner}" to `external`'
        )


def _exists(cluster: Cluster, namespace: str) -> bool:
    try:
        cluster.namespace(namespace).describe()
    except ApiError as error:
        if error.status != 404:
            raise
        return False
    return True
