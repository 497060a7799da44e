"""What a namespace or its manifests define: workloads, Services and Ingresses, and which of them the plan uses."""

import re
from collections.abc import Mapping, Sequence
from fnmatch import fnmatchcase
from typing import Final, NamedTuple

from swarmproof.core.listing import name_some
from swarmproof.supervisor.plan.literal_braces import choices
from swarmproof.systems.kubernetes.sources.manifests import tables_in, title
from swarmproof.systems.kubernetes.sources.metadata import Choices
from swarmproof.systems.kubernetes.sources.pull_secrets import PullSecret
from swarmproof.targets.base import FaultUse
from swarmproof.targets.kubernetes_api import Cluster, Object

DEPLOYMENT: Final = "Deployment"
STATEFUL_SET: Final = "StatefulSet"
RESOURCES: Final = {DEPLOYMENT: "deployments", STATEFUL_SET: "statefulsets"}
#: These kinds also have pods that keep running, but are no targets.
UNMANAGED: Final = ("Pod", "ReplicaSet", "ReplicationController")
#: Generated names have no vowels.
_SUFFIXES: Final = {DEPLOYMENT: r"(-[b-df-hj-np-tv-xz2-9]{5,10}){0,2}", STATEFUL_SET: r"(-\d+)?"}
_SHOWN: Final = 3
#: Each replica gets a folder and a log.
_MAX_REPLICAS: Final = 1000
_UNEVEN: Final = {"sessionAffinity": "ClientIP", "externalTrafficPolicy": "Local", "internalTrafficPolicy": "Local"}


class WorkloadSpec(NamedTuple):
    """A Deployment or StatefulSet as it was when the plan was read."""

    name: str
    kind: str
    replicas: int
    member_names: Sequence[str]
    #: Replicas are named by this text and a number, which counts from `first_number`.
    prefix: str = ""
    first_number: int = 1
    #: The numbers of replicas that an autoscaler in the manifests may choose.
    autoscaled: range = range(0)

    def member_name(self, index: int) -> str:
        return f"{self.prefix}{self.first_number + index}"

    @property
    def resource(self) -> str:
        return RESOURCES[self.kind]

    def owns(self, pod: Object) -> bool:
        """The ReplicaSet of a Deployment is named after it and the hash of its template."""
        metadata = pod["metadata"]
        owner = (STATEFUL_SET, self.name)
        if self.kind == DEPLOYMENT:
            owner = ("ReplicaSet", f"{self.name}-{metadata.get('labels', {}).get('pod-template-hash')}")
        return any((one["kind"], one["name"]) == owner for one in metadata.get("ownerReferences", ()))

    def may_have_named(self, name: str) -> bool:
        """Whether this may be the name of the workload, or of a ReplicaSet or pod of it."""
        return bool(re.fullmatch(re.escape(self.name) + _SUFFIXES[self.kind], name))


class Definition:
    """`objects`: the manifests, or what the existing `namespace` has. Errors: ValueError."""

    def __init__(
        self, cluster: Cluster, namespace: str | None, objects: Sequence[Object], chosen: Sequence[str]
    ) -> None:
        self.cluster, self.namespace, self.objects = cluster, namespace, objects
        self.where = f"the namespace {namespace}" if namespace else "the manifests"
        self.services, self.ingresses = self.of_kind("Service"), self.of_kind("Ingress")
        self.workloads = self._workloads(chosen)
        #: The name of the Ingress that the load goes through, or "".
        self.ingress = ""
        #: With manifests: the objects that the plan leaves out, and what else decides how far the copy is exposed.
        self.excluded: Sequence[Object] = ()
        self.choices = Choices()
        self.pull_secrets: Sequence[PullSecret] = ()
        self.why_no_node_ports = ""
        #: Hosts that lead to the existing namespace according to the plan, and those of the manifests' real stack.
        self.public_hosts: Sequence[str] = ()
        self.real_hosts: Sequence[str] = ()
        #: The ports of Services that the plan refers to.
        self.used_ports: set[tuple[str, int]] = set()
        #: The plan's faults on these workloads, and the image of the agents that some of them need.
        self.planned_faults: Sequence[FaultUse] = ()
        self.fault_image = ""
        #: Whether the load goes through a relay pod; None if only when it must.
        self.relay: bool | None = None
        self.relay_labels: Mapping[str, str] = {}
        #: In an existing namespace: what each port of a Service led to when the plan was read.
        self.live_backends: Mapping[tuple[str, int], Sequence[str]] = {}
        self._owners = [_spec_of(body, (), 1) for body in objects if body["kind"] in RESOURCES]
        #: A large namespace asks for each Service once for each workload.
        self._endpoints: dict[tuple[str, int], list[str]] = {}

    @property
    def is_fresh(self) -> bool:
        return self.namespace is None

    @property
    def image_pull_secrets(self) -> list[Object]:
        """The `imagePullSecrets` for any pod in the fresh namespace."""
        return [{"name": secret.name} for secret in self.pull_secrets]

    @property
    def used_ingresses(self) -> dict[str, Object]:
        """The plan's Ingress. A copy also needs the others for its hosts: one may guard a path such as /admin."""
        if not self.ingress:
            return {}
        chosen = self.ingresses[self.ingress]
        return {
            name: body
            for name, body in self.ingresses.items()
            if body is chosen
            or (self.is_fresh and ingress_class(body) == ingress_class(chosen) and shared_rules(body, chosen))
        }

    def of_kind(self, kind: str) -> dict[str, Object]:
        return {one["metadata"]["name"]: one for one in self.objects if one["kind"] == kind}

    def behind(self, service: str, port: int | None = None) -> list[str]:
        """The plan's workloads to which a Service may send connections, at this port or at any."""
        ports = [port] if port else list(tcp_ports(self.services[service])) if service in self.services else []
        for number in (one for one in ports or [0] if (service, one) not in self._endpoints):
            self._endpoints[service, number] = self.endpoints(service, number)
        found = {one for number in ports or [0] for one in self._endpoints[service, number]}
        return [name for name, one in self.workloads.items() if f"{one.kind}/{name}" in found]

    def owner_of(self, pod: Object) -> str:
        """The title of its workload, which need not be one of the plan's; "" if it has none."""
        return next((f"{spec.kind}/{spec.name}" for spec in self._owners if spec.owns(pod)), "")

    def endpoints(self, service: str, port: int) -> list[str]:
        """The titles of all objects whose pods are expected behind this port. The run observes which really are."""
        return list(dict.fromkeys([*self._selected_by(service, port), *self.live_backends.get((service, port), ())]))

    def _selected_by(self, service: str, port: int) -> list[str]:
        if service not in self.services or not (selector := self.services[service]["spec"].get("selector")):
            return []
        kinds = (*RESOURCES, *UNMANAGED)
        bodies = [one for one in self.objects if one["kind"] in kinds and one["spec"].get("replicas") != 0]
        lasting = [body for body in bodies if body["spec"].get("restartPolicy", "Always") == "Always"]
        templates = [(title(body), body["spec"].get("template", body)) for body in lasting]
        selected = [(name, one) for name, one in templates if selector.items() <= _labels_of(one).items()]
        target = tcp_ports(self.services[service]).get(port, {}).get("targetPort")
        # A named port leaves out the pods without it. If none has it, a webhook may still add it to any.
        having = [name for name, one in selected if isinstance(target, str) and target in port_names(one)]
        return having or [name for name, _ in selected]

    def why_shared(self, workload: str, service: str, backends: Sequence[str]) -> str:
        """Which other `backends` of a port may get its connections; "" if there are none."""
        itself = f"{self.workloads[workload].kind}/{workload}"
        others = [backend for backend in backends if backend != itself]
        return f"the Service {service} also leads to {name_some(others, _SHOWN)}" if others else ""

    def why_uneven(self, workload: str) -> str:
        """The setting of a Service that sends one client's connections to only some of its pods; "" if none does."""
        services = [name for name in self.services if workload in self.behind(name)]
        used = [name for name in services if any(name == one for one, _ in self.used_ports)]
        settings = [(name, key, value) for name in used or services for key, value in _UNEVEN.items()]
        found = (
            f"the Service {name} has {key}: {value}"
            for name, key, value in settings
            if self.services[name]["spec"].get(key) == value
        )
        return next(found, "")

    def use_port(self, name: str, port: int) -> None:
        """The plan has `{name:port}`. Errors: ValueError."""
        written = f"{{{name}:{port}}}"
        if name not in self.services:
            fitting = [one for one in self.services if name in self.behind(one)] or list(self.services)
            hint = choices(name, fitting) if fitting else "the load needs one"
            raise ValueError(f"{written}: there is no Service {name!r} in {self.where}; {hint}")
        ports = tcp_ports(self.services[name])
        if port not in ports:
            known = ", ".join(map(str, ports)) or "none"
            raise ValueError(f"{written}: the Service {name} has no TCP port {port}; it has: {known}")
        if not self.behind(name, port):
            raise ValueError(f"{written}: the Service {name} selects none of {', '.join(self.workloads)}")
        self.used_ports.add((name, port))

    def check_services(self) -> None:
        """Errors: AttributeError, KeyError or TypeError if one is malformed."""
        for name, body in self.services.items():
            self.behind(name)
            tcp_ports(body)

    def use_ingress(self, name: str) -> None:
        """Errors: ValueError."""
        if name not in self.ingresses:
            hint = choices(name, self.ingresses) if self.ingresses else "there are none, or they may not be listed"
            raise ValueError(f"ingress: there is no Ingress {name!r} in {self.where}; {hint}")
        if not any(map(self.behind, backends_of(self.ingresses[name]))):
            raise ValueError(f"ingress: {name} leads to none of {', '.join(self.workloads)}")
        rules = self.ingresses[name]["spec"].get("rules") or ()
        if rules and all(rule.get("host", "").startswith("*") for rule in rules):
            raise ValueError(f"ingress: {name} has only wildcard hosts; use one of its Services")
        self.ingress = name

    def _workloads(self, chosen: Sequence[str]) -> dict[str, WorkloadSpec]:
        bodies = [one for one in self.objects if one["kind"] in RESOURCES and one["spec"].get("replicas") != 0]
        names = [one["metadata"]["name"] for one in bodies]
        if not names:
            raise ValueError(f"there is no Deployment or StatefulSet with replicas in {self.where}")
        for name in chosen:
            if name not in names:
                raise ValueError(
                    f"workloads: there is no {name!r} with replicas in {self.where}; {choices(name, names)}"
                )
        bodies = [one for one in bodies if one["metadata"]["name"] in (chosen or names)]
        workloads = {one["metadata"]["name"]: self._workload(one, names) for one in bodies}
        if len(workloads) < len(bodies):
            twice = next(name for name in workloads if names.count(name) > 1)
            raise ValueError(f"a Deployment and a StatefulSet in {self.where} are both called {twice}")
        return workloads

    def _workload(self, body: Object, others: Sequence[str]) -> WorkloadSpec:
        """A copy starts within the limits of its autoscaler, which would otherwise enforce them under load."""
        replicas: int = body["spec"].get("replicas") or 1
        autoscaled = range(0)
        for autoscaler in self.of_kind("HorizontalPodAutoscaler").values():
            spec = autoscaler["spec"]
            if f"{spec['scaleTargetRef']['kind']}/{spec['scaleTargetRef']['name']}" == title(body):
                least, most = spec.get("minReplicas") or 1, spec.get("maxReplicas")
                if not (type(least) is type(most) is int and 1 <= least <= min(most, _MAX_REPLICAS)):
                    raise ValueError(f"{title(autoscaler)} has no valid minReplicas and maxReplicas")
                replicas, autoscaled = min(max(replicas, least), most), range(least, most + 1)
        return _spec_of(body, others, replicas)._replace(autoscaled=autoscaled)


def hosts_of(ingress: Object) -> list[str]:
    """Without wildcards."""
    hosts = (rule.get("host") for rule in ingress["spec"].get("rules") or ())
    return list(dict.fromkeys(host for host in hosts if host and not host.startswith("*")))


def ingress_class(ingress: Object) -> str:
    annotations = ingress["metadata"].get("annotations") or {}
    return str(annotations.get("kubernetes.io/ingress.class") or ingress["spec"].get("ingressClassName") or "")


def shared_rules(ingress: Object, other: Object) -> list[Object]:
    """The rules of `ingress` for hosts that `other` serves too."""
    hosts = [rule.get("host") or "" for rule in other["spec"].get("rules") or [{}]]
    rules = ingress["spec"].get("rules") or ()
    return [rule for rule in rules if any(fnmatchcase(rule.get("host") or "", host) for host in hosts)]


def has_tls(ingress: Object, host: str) -> bool:
    entries = ingress["spec"].get("tls") or ()
    return any(fnmatchcase(host, pattern) for entry in entries for pattern in entry.get("hosts") or ["*"])


def backends_of(ingress: Object) -> list[str]:
    """The names of its Services."""
    return [part["service"]["name"] for part in tables_in(ingress["spec"]) if "service" in part]


def tcp_ports(service: Object) -> dict[int, Object]:
    ports = service["spec"].get("ports") or ()
    return {one["port"]: one for one in ports if one.get("protocol", "TCP") == "TCP"}


def _spec_of(body: Object, others: Sequence[str], replicas: int) -> WorkloadSpec:
    name, kind = body["metadata"]["name"], body["kind"]
    if kind == STATEFUL_SET:
        spec = WorkloadSpec(name, kind, replicas, (), f"{name}-", (body["spec"].get("ordinals") or {}).get("start", 0))
    else:
        is_ambiguous = name[-1].isdigit() or any(other.removeprefix(name).isdecimal() for other in others)
        spec = WorkloadSpec(name, kind, replicas, (), f"{name}." if is_ambiguous else name)
    is_numbered = kind == STATEFUL_SET or replicas > 1
    return spec._replace(member_names=[spec.member_name(index) for index in range(replicas)] if is_numbered else [name])


def _labels_of(pod: Object) -> Mapping[str, str]:
    return (pod.get("metadata") or {}).get("labels") or {}


def port_names(pod: Object) -> list[str]:
    return [part.get("name", "") for part in tables_in(pod.get("spec")) if "containerPort" in part]
