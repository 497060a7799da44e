"""The cluster for which charts are rendered. It is only read, and only if there is a chart."""

from collections.abc import Sequence
from contextlib import suppress
from functools import cached_property
from typing import Final, NamedTuple

from swarmproof.core.listing import name_some
from swarmproof.systems.kubernetes.sources.kinds import KINDS
from swarmproof.targets.kubernetes_api import ApiError, Cluster
from swarmproof.targets.runtime.errors import TargetError

#: Helm learns only of these. Otherwise a chart would add custom resources, for which its plan is refused.
_COPIED_GROUPS: Final = frozenset(resource.partition("/")[0] for resource in KINDS.values())


class Capabilities(NamedTuple):
    version: str
    #: As in Helm's `.Capabilities.APIVersions`: both `policy/v1` and `policy/v1/PodDisruptionBudget`.
    apis: set[str]
    #: Named as their CustomResourceDefinitions would be: `widgets.example.com`.
    resources: set[str]


class Destination:
    """Without a cluster, Helm uses its defaults."""

    def __init__(self, cluster: Cluster | None = None) -> None:
        self._cluster = cluster
        #: How the rendered charts may differ from what `helm install` creates.
        self.warnings: list[str] = []

    @cached_property
    def capabilities(self) -> Capabilities | None:
        """None if the cluster does not answer, since a plan can be read without it."""
        try:
            return _discover(self._cluster) if self._cluster else None
        except TargetError as error:
            self.warnings.append(f"charts are rendered without the cluster's version and APIs: {error}")
            return None

    def helm_flags(self, prefix: str = "--") -> list[str]:
        if not (found := self.capabilities):
            return []
        apis = sorted(api for api in found.apis if api.partition("/")[0] in _COPIED_GROUPS)
        return [f"{prefix}kube-version={found.version}", *(f"{prefix}api-versions={api}" for api in apis)]

    def note_definitions(self, chart: str, names: Sequence[str]) -> None:
        """Warn of the CustomResourceDefinitions that `helm install` would add to the cluster."""
        if self.capabilities and (missing := [name for name in names if name not in self.capabilities.resources]):
            self.warnings.append(
                f"the cluster lacks {name_some(missing)} from crds/ of {chart}, and a run installs nothing "
                "cluster-wide; if the application needs them, install them yourself (`helm show crds` prints them)"
            )


def _discover(cluster: Cluster) -> Capabilities:
    found = Capabilities(cluster.read("/version")["gitVersion"], {"v1"}, set())
    groups = cluster.read("/apis").get("groups") or ()
    found.apis.update(version["groupVersion"] for group in groups for version in group["versions"])
    for api in sorted(found.apis):
        group = api.rpartition("/")[0]
        with suppress(ApiError):  # Helm, too, goes on if an extension's server is down
            for resource in cluster.read(f"/apis/{api}" if group else f"/api/{api}").get("resources") or ():
                found.apis.add(f"{api}/{resource['kind']}")
                found.resources.add(f"{resource['name']}.{group}")
    return found
