"""Decides which addresses outside the cluster the copy of an application gets.

It gets one only together with everything that may restrict access to it. Otherwise a Service becomes a ClusterIP, or,
if the plan asks for the address with `expose` or `ingress`, the plan is refused.
"""

from collections.abc import Iterator, Sequence
from ipaddress import ip_address
from typing import Final, NamedTuple

from swarmproof.systems.kubernetes.definition import Definition, backends_of, ingress_class, shared_rules
from swarmproof.systems.kubernetes.sources import metadata
from swarmproof.systems.kubernetes.sources.manifests import title
from swarmproof.targets.kubernetes_api import ApiError, Cluster, Object

CLUSTER_IP: Final = "ClusterIP"
NODE_PORT: Final = "NodePort"
LOAD_BALANCER: Final = "LoadBalancer"
#: Without an object of these kinds, less runs or less can be reached. Any other kind may be a policy.
_NO_POLICIES: Final = frozenset(
    {
        *("Pod", "ReplicaSet", "ReplicationController", "Deployment", "StatefulSet", "DaemonSet", "Job", "CronJob"),
        *("Service", "Endpoints", "EndpointSlice", "Ingress", "Gateway", "HTTPRoute", "GRPCRoute", "Route"),
        *("ServiceAccount", "Role", "RoleBinding", "ClusterRole", "ClusterRoleBinding", "CustomResourceDefinition"),
        *("ConfigMap", "Secret", "ExternalSecret", "SealedSecret", "Certificate", "Issuer", "ClusterIssuer"),
        *("PersistentVolume", "PersistentVolumeClaim", "StorageClass", "PriorityClass", "PodDisruptionBudget"),
        *("HorizontalPodAutoscaler", "ServiceMonitor", "PodMonitor", "PrometheusRule"),
    }
)
#: A node port would bypass what these ask of the load balancer.
_BALANCER_FIELDS: Final = ("loadBalancerSourceRanges", "loadBalancerClass", "loadBalancerIP")


class ServiceType(NamedTuple):
    name: str
    #: Why it differs from the original's; "" if it does not.
    reason: str = ""


def service_type(name: str, definition: Definition) -> ServiceType:
    body = definition.services[name]
    spec, given = body["spec"], body["spec"].get("type") or CLUSTER_IP
    if given not in (NODE_PORT, LOAD_BALANCER) or _is_exposed(body, definition):
        return ServiceType(given)
    if not _is_used(name, definition):
        return ServiceType(CLUSTER_IP, "the plan does not refer to it")
    annotations = definition.choices.sort(body["metadata"].get("annotations"), metadata.IN_CLUSTER)
    bypassed = [key for key in _BALANCER_FIELDS if spec.get(key)] + annotations.undecided + omitted_policies(definition)
    if given == LOAD_BALANCER:
        bypassed += [key for key in annotations.copied if not metadata.matches(key, metadata.IN_CLUSTER)]
        bypassed += ["allocateLoadBalancerNodePorts"] if spec.get("allocateLoadBalancerNodePorts") is False else []
    if reason := f"a node port might bypass {', '.join(bypassed)}" if bypassed else definition.why_no_node_ports:
        return ServiceType(CLUSTER_IP, f"{reason}, and the plan has no `expose = true`")
    return ServiceType(NODE_PORT, "" if given == NODE_PORT else "a load balancer needs `expose = true`")


def annotations_for(body: Object, definition: Definition) -> metadata.Sorted:
    """Sort those of a Service or an Ingress. They are undecided only where they could guard an outside address."""
    is_routed = body["kind"] == "Ingress" or any(
        body["metadata"]["name"] in backends_of(ingress) for ingress in definition.used_ingresses.values()
    )
    is_entrance = is_routed or _is_exposed(body, definition)
    known = (*metadata.IN_CLUSTER, *(metadata.BALANCER if is_entrance and definition.choices.expose else ()))
    result = definition.choices.sort(body["metadata"].get("annotations"), known, is_routed=is_routed)
    return result if is_entrance else result._replace(undecided=[])


def namespace_metadata(objects: Sequence[Object], section: str, choices: metadata.Choices) -> metadata.Sorted:
    """Sort the "labels" or "annotations" of the manifests' Namespace."""
    given = next((body["metadata"].get(section) for body in objects if body["kind"] == "Namespace"), None)
    return choices.sort(given, metadata.NAMESPACE)


def omitted_policies(definition: Definition) -> list[str]:
    """Name what the copy lacks, and what may restrict access to any of its pods."""
    found = [f"the Namespace's `{key}`" for key in _undecided_in_namespace(definition)]
    for body in definition.excluded:
        is_bare = body["kind"] == "Namespace" and not any(map(body["metadata"].get, ("labels", "annotations")))
        is_cleared = not {body["kind"], title(body)}.isdisjoint(definition.choices.safe_to_omit)
        if not (body["kind"] in _NO_POLICIES or is_bare or is_cleared):
            found.append(title(body))
    return found


def check(definition: Definition) -> None:
    """Errors: ValueError if the copy would have an address that the plan asks for without all its restrictions."""
    if problems := list(_problems(definition)):
        raise ValueError(
            f"the copy could be more exposed than the original: {'; '.join(problems)}. List what restricts nothing in "
            "`safe_to_omit`, and a label or annotation that takes nothing from the real stack in `safe_to_copy`"
        )


def check_nodes(definition: Definition) -> Iterator[str]:
    """Withhold the node ports if they may be public, and yield a line for each Service that loses them."""
    names = [name for name in definition.services if service_type(name, definition).name == NODE_PORT]
    if names and not definition.choices.expose:
        definition.why_no_node_ports = _why_nodes_may_be_public(definition.cluster)
        if definition.why_no_node_ports:
            yield from (f"Service/{name}: {describe(service_type(name, definition))}" for name in names)


def describe(changed: ServiceType) -> str:
    return f"the copy is a {changed.name}, because {changed.reason}"


def _why_nodes_may_be_public(cluster: Cluster) -> str:
    try:
        nodes = cluster.read("/api/v1/nodes")["items"]
    except ApiError as error:
        if error.status != 403:
            raise
        return f"the context {cluster.context} may not list nodes to see whether their addresses are public"
    for node in nodes:
        for entry in node.get("status", {}).get("addresses", ()):
            if entry["type"] in ("InternalIP", "ExternalIP") and ip_address(entry["address"]).is_global:
                return f"the node {node['metadata']['name']} has a public address"
    return ""


def _problems(definition: Definition) -> Iterator[str]:
    exposed = [body for body in definition.services.values() if _is_exposed(body, definition)]
    if (exposed or definition.ingress) and (policies := omitted_policies(definition)):
        yield f"it would be reachable from outside without {', '.join(policies)}"
    # A key with a prefix is addressed to a controller, such as that of a mesh, which also guards inner addresses.
    elif keys := [key for key in _undecided_in_namespace(definition) if "/" in key]:
        yield f"the Namespace has {', '.join(keys)}, whose effect is unknown"
    for body in (*definition.services.values(), *definition.used_ingresses.values()):
        keys = annotations_for(body, definition).undecided
        if balancer := [key for key in keys if metadata.matches(key, metadata.BALANCER)]:
            yield f"{title(body)} configures a load balancer with {balancer[0]}, which needs `expose = true`"
        if unknown := [key for key in keys if key not in balancer]:
            yield f"{title(body)} has {', '.join(unknown)}, whose effect is unknown"
    for body in exposed:
        if body["spec"].get("loadBalancerIP") and "loadBalancerIP" not in definition.choices.safe_to_omit:
            yield f"{title(body)} cannot keep its loadBalancerIP, and another address may be less protected"
    if definition.ingress:
        yield from _omitted_ingresses(definition)


def _omitted_ingresses(definition: Definition) -> Iterator[str]:
    chosen = definition.ingresses[definition.ingress]
    others = [body for name, body in definition.ingresses.items() if name not in definition.used_ingresses]
    for body in (*others, *(body for body in definition.excluded if body["kind"] == "Ingress")):
        # No class means the cluster's default, which may be the other one's.
        may_be_merged = len({ingress_class(body), ingress_class(chosen)} - {""}) < 2
        if may_be_merged and shared_rules(body, chosen) and title(body) not in definition.choices.safe_to_omit:
            yield f"{title(body)} is left out, and may guard a part of a host of {title(chosen)}"


def _undecided_in_namespace(definition: Definition) -> list[str]:
    return [
        key
        for section in ("labels", "annotations")
        for key in namespace_metadata(definition.objects, section, definition.choices).undecided
    ]


def _is_used(service: str, definition: Definition) -> bool:
    return any(service == name for name, _ in definition.used_ports)


def _is_exposed(service: Object, definition: Definition) -> bool:
    is_outer = service["spec"].get("type") in (NODE_PORT, LOAD_BALANCER)
    return definition.choices.expose and is_outer and _is_used(service["metadata"]["name"], definition)
