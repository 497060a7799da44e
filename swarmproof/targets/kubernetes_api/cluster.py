"""A cluster, by the name of its context. Outside a namespace, only namespaces themselves can be changed."""

from collections.abc import Iterable, Mapping
from pathlib import Path

from swarmproof.targets.kubernetes_api import labels
from swarmproof.targets.kubernetes_api.api import Api, Query
from swarmproof.targets.kubernetes_api.errors import ApiError
from swarmproof.targets.kubernetes_api.namespace import Namespace, Object, Permission, missing_permissions
from swarmproof.targets.runtime.errors import TargetError

_NAMESPACES = "/api/v1/namespaces"


class Cluster:
    """Creating it reads the kubeconfig and sends nothing. Errors: TargetError."""

    def __init__(self, context: str, kubeconfig: Path | None = None) -> None:
        self.context, self.kubeconfig = context, kubeconfig
        self._api = Api(context, kubeconfig)
        self.server, self.login = self._api.server, self._api.login

    def read(self, path: str, query: Query | None = None) -> Object:
        """GET any path, such as /version or /api/v1/nodes."""
        return self._api.call("GET", path, query)

    def namespace(self, name: str) -> Namespace:
        return Namespace(self._api, name)

    def missing_permissions(self, wanted: Iterable[Permission]) -> list[Permission]:
        """Those that the user lacks for the whole cluster."""
        return missing_permissions(self._api, wanted, "")

    def create_namespace(
        self,
        name: str,
        run: str,
        more_labels: Mapping[str, str] | None = None,
        annotations: Mapping[str, str] | None = None,
    ) -> Namespace:
        """Create a namespace that belongs to this run. An existing one is an error."""
        marks = {**(more_labels or {}), labels.RUN: run, labels.ROLE: "namespace"}
        metadata = {"name": name, "labels": marks, "annotations": dict(annotations or {})}
        self._api.call("POST", _NAMESPACES, body={"metadata": metadata})
        return self.namespace(name)

    def delete_namespace(self, name: str, run: str) -> None:
        """Begin to remove a namespace, if it exists. It is an error if that run did not create it."""
        try:
            metadata = self.namespace(name).describe()["metadata"]
            if metadata.get("labels", {}).get(labels.RUN) != run:
                raise TargetError(f"the namespace {name} does not belong to this run, and is left as it is")
            self._api.call("DELETE", f"{_NAMESPACES}/{name}", body={"preconditions": {"uid": metadata["uid"]}})
        except ApiError as error:
            if error.status not in (404, 409):  # gone, or going
                raise
