"""Its [[target]] table, and the tables that it adds to the plan: one for each workload."""

from collections.abc import Mapping, Sequence, Set
from pathlib import Path
from typing import Final, Literal, Self
from weakref import WeakValueDictionary

from pydantic import Field, PrivateAttr, model_validator

from swarmproof.systems.kubernetes import preflight
from swarmproof.systems.kubernetes.agent.container import DEFAULT_IMAGE
from swarmproof.systems.kubernetes.agent.needs import callees_of
from swarmproof.systems.kubernetes.copying import exposure, hooks, isolation, neighbours, requirements
from swarmproof.systems.kubernetes.copying.names import Names
from swarmproof.systems.kubernetes.definition import RESOURCES, Definition, WorkloadSpec
from swarmproof.systems.kubernetes.monitoring import endpoints
from swarmproof.systems.kubernetes.permissions import lacking, require
from swarmproof.systems.kubernetes.sources import rendering
from swarmproof.systems.kubernetes.sources.destination import Destination
from swarmproof.systems.kubernetes.sources.manifests import read_manifests, remember_secrets, title
from swarmproof.systems.kubernetes.sources.metadata import Choices
from swarmproof.systems.kubernetes.sources.pull_secrets import parse_pull_secrets
from swarmproof.systems.kubernetes.stack import Stack
from swarmproof.systems.kubernetes.target import WorkloadTarget
from swarmproof.targets.base import Context, FaultUse, Target
from swarmproof.targets.kubernetes_api import ApiError, Cluster, Namespace, Object, Permission
from swarmproof.targets.rollouts import Version
from swarmproof.targets.runtime.errors import TargetError
from swarmproof.targets.runtime.guard import Guard
from swarmproof.targets.tables import Duration, PathText, TargetTableBase

#: The tables of one namespace share a stack within each supervisor.
_stacks: WeakValueDictionary[tuple[Definition, Guard], Stack] = WeakValueDictionary()
_LISTED: Final = {**RESOURCES, "Service": "services", "Ingress": "ingresses"}
_ONLY_WITH_MANIFESTS: Final = (
    "helm_values",
    "helm_release",
    "enable_helm",
    "exclude",
    "external",
    "pull_with",
    *Choices._fields,
)


class KubernetesTable(TargetTableBase):
    """The Deployments and StatefulSets of one namespace. `{SERVICE:PORT}` is the address of a Service."""

    kind: Literal["kubernetes"]
    context: str = Field(min_length=1)
    """The context in the kubeconfig. The current one is never assumed."""
    kubeconfig: PathText | None = None
    """The kubeconfig, relative to the plan. Default: `$KUBECONFIG`, or `~/.kube/config`."""
    manifests: list[PathText] = Field([], max_length=256)
    """Files, folders, charts and kustomizations. They are applied to a fresh namespace, which is removed afterwards."""
    helm_values: list[PathText] = Field([], max_length=256)
    """Values files for the charts in `manifests`. Later ones take precedence."""
    helm_release: str | None = Field(None, pattern=r"^[a-z0-9][-a-z0-9.]*$")
    """The release name with which those charts are rendered. Default: each chart's name."""
    enable_helm: bool = False
    """Lets Kustomize render `helmCharts`. It runs Helm, and downloads missing charts beside the kustomization."""
    namespace: str | None = Field(None, min_length=1)
    """An existing namespace, instead of `manifests`. Faults need its label `swarmproof/faults=allowed`."""
    ingress: str | None = None
    """The Ingress that the load goes through. `{kubernetes.url}` is its first host, and the default `host`."""
    public_hosts: list[str] = Field([])
    """With `namespace`: hosts that lead to it in a way that swarmproof cannot see, such as through a CDN."""
    workloads: list[str] = Field([])
    """With `namespace`: use only these Deployments and StatefulSets. Default: all that have replicas."""
    exclude: list[str] = Field([])
    """With `manifests`: objects to leave out, as `"Kind/name"` or `"Kind"`."""
    external: list[str] = Field([])
    """With `manifests`: hosts outside the namespace that its pods may use, such as `"mail.tools.svc"`."""
    pull_with: str | list[str] = Field([])
    """With `manifests`: pull Secrets to copy from the cluster for all pods of the run, as `"NAMESPACE/NAME"`."""
    expose: bool = False
    """With `manifests`: the Services that the plan uses keep their type and restrictions, and may become public."""
    safe_to_copy: list[str] = Field([])
    """With `manifests`: keys of annotations and Namespace labels that take nothing from the real stack."""
    safe_to_omit: list[str] = Field([])
    """With `manifests`: such keys, and objects in `exclude`, that restrict nothing."""
    ready_within: Duration = Field(120.0, gt=0)
    """How long the workloads may take to become ready, at the start and after a fault."""
    fault_image: str = Field(DEFAULT_IMAGE, pattern=r"^\S+$")
    """An image with `python3` 3.11 or later. `kill`, `pause`, network faults and the relay run it."""
    relay: bool | None = None
    """Whether Services are reached through a relay pod. Default: those that do not answer from this machine."""
    relay_labels: dict[str, str] = Field({})
    """Labels for the relay's pod, such as those that a NetworkPolicy admits."""

    _definition: Definition | None = PrivateAttr(None)
    _names: Names | None = PrivateAttr(None)
    _excluded: list[Object] = PrivateAttr([])
    _source_warnings: list[str] = PrivateAttr([])
    _unused_hooks: list[str] = PrivateAttr([])

    @model_validator(mode="after")
    def _consistent(self) -> Self:
        if bool(self.manifests) == bool(self.namespace):
            raise ValueError("give either `manifests`, for a fresh namespace, or an existing `namespace`")
        if self.clock or self.links:
            raise ValueError("`clock` and `links` do not apply to pods")
        for key in ("workloads", "public_hosts") if self.manifests else _ONLY_WITH_MANIFESTS:
            if getattr(self, key):
                raise ValueError(f"`{key}` applies only with `{'namespace' if self.manifests else 'manifests'}`")
        if both := sorted({*self.safe_to_copy} & {*self.safe_to_omit}):
            raise ValueError(f"{both[0]} is in both `safe_to_copy` and `safe_to_omit`")
        return self

    @property
    def definition(self) -> Definition:
        self.read_files(Path())  # a table that is not part of a plan has not read them yet
        assert self._definition is not None
        return self._definition

    def read_files(self, folder: Path) -> None:
        if self._definition is not None:
            return
        try:
            cluster = Cluster(self.context, (folder / self.kubeconfig).absolute() if self.kubeconfig else None)
            if self.namespace:
                objects = _existing(cluster.namespace(self.namespace))
            else:
                objects = self._read_manifests(folder, Destination(cluster))
            definition = Definition(cluster, self.namespace, objects, self.workloads)
            definition.public_hosts = [host.lower() for host in self.public_hosts]
            definition.real_hosts = self._names.real_hosts if self._names else ()
            definition.fault_image = self.fault_image
            definition.relay, definition.relay_labels = self.relay, self.relay_labels
            definition.excluded = self._excluded
            definition.pull_secrets = parse_pull_secrets(self.pull_with, objects)
            definition.choices = Choices(self.expose, self.safe_to_copy, self.safe_to_omit)
            if self.namespace:
                definition.live_backends = endpoints.read_backends(definition, cluster.namespace(self.namespace))
            if self.ingress:
                definition.use_ingress(self.ingress)
            if self._names:  # whatever is malformed shows now, before the run
                definition.check_services()
                exposure.check(definition)
                list(isolation.differences(definition, self._names))
                requirements.missing(definition)
            self._definition = definition
        except TargetError as error:
            raise ValueError(str(error)) from error
        except (AttributeError, KeyError, TypeError) as error:
            if self.namespace:
                raise
            raise ValueError("the manifests are malformed; check them with `kubectl apply --dry-run=server`") from error

    def _read_manifests(self, folder: Path, destination: Destination) -> list[Object]:
        helm = rendering.HelmOptions([folder / file for file in self.helm_values], self.helm_release, self.enable_helm)
        objects = read_manifests(folder, self.manifests, helm, destination)
        self._source_warnings = list(rendering.bypassed_kustomizations([folder / path for path in self.manifests]))
        self._source_warnings += destination.warnings
        known = {name for one in objects for name in (one["kind"], title(one))}
        if unknown := [name for name in self.exclude if name not in known]:
            raise ValueError(f"exclude: the manifests have no {unknown[0]}")
        self._unused_hooks = [title(body) for body in objects if not hooks.is_installed(body)]
        objects = list(filter(hooks.is_installed, objects))
        self._excluded = [body for body in objects if body["kind"] in self.exclude or title(body) in self.exclude]
        objects = [body for body in objects if body not in self._excluded]
        self._names = Names(objects, self.external)
        isolation.check(objects, self._names)
        return objects

    def parts(self) -> Sequence[TargetTableBase]:
        return [WorkloadTable.of(self, spec) for spec in self.definition.workloads.values()]

    @property
    def member_names(self) -> list[str]:
        return []

    @property
    def reference_fields(self) -> tuple[str, ...]:
        return ("context", "namespace", *(["url"] if self.ingress else []))

    @property
    def instance_fields(self) -> Mapping[str, tuple[str, ...]]:
        """The Services whose names are not those of targets."""
        taken = {self.name or self.kind, *self.definition.workloads}
        return {name: () for name in self.definition.services if name not in taken}

    @property
    def has_inner_ports(self) -> bool:
        return True

    def publish(self, name: str, port: int) -> None:
        self.definition.use_port(name, port)
        if self.expose:
            exposure.check(self.definition)

    def warnings(self, faults: Mapping[str, str]) -> list[str]:
        if not self._names:
            return []
        return [
            *self._source_warnings,
            *isolation.differences(self.definition, self._names),
            *requirements.warnings(self.definition),
        ]

    def preflight_faults(self, faults: Sequence[FaultUse]) -> list[str]:
        self.definition.planned_faults = [fault for fault in faults if preflight.concerns(self.definition, fault)]
        lines = preflight.check_plan(self.definition, self.namespace or "swarmproof-new", faults)
        if self._names:
            neighbours.check(self.definition.cluster, self._names)
        for secret in self.definition.pull_secrets:
            require(self.definition, "swarmproof-new", [Permission("create", "secrets")])
            secret.read(self.definition.cluster)
            lines.append(f"  will copy the registry login {secret} into it")
        unused = sorted(self.definition.ingresses.keys() - self.definition.used_ingresses.keys())
        if unused and self.definition.is_fresh:
            lines.append(f"  will leave out the Ingress {', '.join(unused)}, which the plan's `ingress` does not name")
        if self._unused_hooks:
            lines.append(
                f"  will leave out the hooks that `helm install` does not run: {', '.join(self._unused_hooks)}"
            )
        return lines

    def build(self, context: Context) -> Stack:
        key, name = (self.definition, context.guard), self.name or self.kind
        stack = _stacks.get(key) or Stack(name, self.definition, self._names, context, self.ready_within)
        return _stacks.setdefault(key, stack)


class WorkloadTable(TargetTableBase):
    """One Deployment or StatefulSet. It is derived from the namespace, and never written in a plan."""

    _whole: KubernetesTable = PrivateAttr()
    _spec: WorkloadSpec = PrivateAttr()

    @classmethod
    def of(cls, whole: KubernetesTable, spec: WorkloadSpec) -> Self:
        table = cls.model_construct(kind=whole.kind, name=spec.name, depends_on=[whole.name or whole.kind])
        table._whole, table._spec = whole, spec
        return table

    @property
    def member_names(self) -> list[str]:
        return list(self._spec.member_names)

    @property
    def reference_fields(self) -> tuple[str, ...]:
        return ()

    @property
    def has_inner_ports(self) -> bool:
        return True

    @property
    def own_networks(self) -> Set[str]:
        return {f"{self._whole.name or self.kind}/pods"}

    @property
    def callees(self) -> Set[str]:
        return callees_of(self._whole.definition, self._spec)

    def publish(self, name: str, port: int) -> None:
        self._whole.publish(name, port)

    def warnings(self, faults: Mapping[str, str]) -> list[str]:
        definition, name = self._whole.definition, self._spec.name
        ports = [one for one in sorted(definition.used_ports) if name in definition.behind(*one)]
        reasons = [definition.why_shared(name, service, definition.endpoints(service, port)) for service, port in ports]
        if not (faults and reasons and all(reasons)):
            return []
        return [
            f"{name} may get no load, because {reasons[0]}; the verdict will be unknown after a deploy of it, or a "
            "fault that has no effect on the clients; send load through a Service that selects only its pods"
        ]

    def why_uneven(self) -> str:
        return self._whole.definition.why_uneven(self._spec.name)

    def check_version(self, version: Version) -> None:
        """All options apply. The preflight checks them against the workload."""

    def build(self, context: Context) -> Target:
        return WorkloadTarget(self._spec.name, self._whole.build(context))


def _existing(namespace: Namespace) -> list[Object]:
    """Its workloads, Services and Ingresses. Only a plan that uses an Ingress must be able to list those."""
    needed = [Permission("get", "namespaces"), *(Permission("list", one) for one in _LISTED.values())]
    missing = namespace.missing_permissions(needed)
    if required := [one for one in missing if one.resource != "ingresses"]:
        raise lacking(namespace.context, required, f"in the namespace {namespace.name}")
    try:
        namespace.describe()
    except ApiError as error:
        if error.status == 404:
            raise TargetError(f"the context {namespace.context} has no namespace {namespace.name}") from error
        raise
    kinds = {kind: resource for kind, resource in _LISTED.items() if Permission("list", resource) not in missing}
    objects = [one | {"kind": kind} for kind, resource in kinds.items() for one in namespace.list(resource)]
    for body in objects:
        remember_secrets(body)
    return objects
