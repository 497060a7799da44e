"""Ranks the ports of an application's Services as the entry for its load, by what the manifests declare."""

import re
from collections.abc import Iterator
from typing import Final, NamedTuple

from swarmproof.commands.new.compose import HTTP_PORTS, HTTPS_PORTS, OTHER_PORTS
from swarmproof.systems.kubernetes.agent.needs import callees_of
from swarmproof.systems.kubernetes.definition import Definition, tcp_ports
from swarmproof.systems.kubernetes.sources.manifests import tables_in, title
from swarmproof.targets.kubernetes_api import Object

#: The scheme that a word in a port's name or appProtocol stands for. `tcp` is often used for HTTP too.
_SCHEMES: Final = {
    **dict.fromkeys(("http", "http2", "h2c", "ws", "web"), "http"),
    **dict.fromkeys(("https", "wss"), "https"),
    "grpc": "grpc",
    **dict.fromkeys(("amqp", "mqtt", "smtp", "ssh", "dns", "mongo", "mysql", "postgres", "postgresql", "redis"), "tcp"),
}
#: Words in the names of Services and ports that are meant for operators.
_AUXILIARY: Final = frozenset({"admin", "management", "metrics", "prom", "exporter", "health", "debug", "canary"})
#: Also the patterns that match every path, such as `/*` and `/?(.*)`.
_ROOT_PATH: Final = re.compile(r"\W*")


class Entry(NamedTuple):
    """`reason`: the strongest evidence that clients enter here."""

    service: str
    port: int
    scheme: str
    reason: str

    @property
    def url(self) -> str:
        return f"{self.scheme}://{{{self.service}:{self.port}}}"


class _Route(NamedTuple):
    """`port` is the number or name of the Service's port. `share` is its part of the path's requests."""

    source: str
    path: str
    service: str
    port: int | str | None
    is_fallback: bool = False
    share: float = 1.0

    @property
    def rank(self) -> tuple[bool, bool, float]:
        return not _ROOT_PATH.fullmatch(self.path), self.is_fallback, -self.share


class _Rank(NamedTuple):
    """The lowest comes first."""

    has_other_protocol: bool
    has_no_route: bool
    route: tuple[float, ...]
    is_auxiliary: bool
    is_internal: bool
    is_headless: bool
    is_called: bool
    calls_none: bool
    has_undeclared_protocol: bool
    has_unusual_number: bool


def rank_entries(definition: Definition, client_scheme: str = "http") -> list[Entry]:
    """Return the ports that lead to a workload, the likeliest for this client first."""
    wanted = ("grpc",) if client_scheme.startswith("grpc") else ("http", "https")
    routes = sorted(_routes(definition), key=lambda route: route.rank)
    # A workload without a Service, such as a load generator, is a client and says nothing about the layers.
    served = {name for service in definition.services for name in definition.behind(service)}
    callees = {name: callees_of(definition, definition.workloads[name]) for name in served}
    ranked = []
    for service, body in definition.services.items():
        for number, port in tcp_ports(body).items():
            if not (workloads := definition.behind(service, number)):
                continue
            ours = (
                one for one in routes if one.service == service and one.port in (number, port.get("name") or number)
            )
            route, declared = next(ours, None), _declared_scheme(port)
            scheme = declared or _usual_scheme(number, port, route) or wanted[0]
            rank = _Rank(
                has_other_protocol=scheme not in wanted,
                has_no_route=route is None,
                route=route.rank if route else (),
                is_auxiliary=not _AUXILIARY.isdisjoint(_words(f"{service} {port.get('name')}")),
                is_internal=body["spec"].get("type") not in ("LoadBalancer", "NodePort"),
                is_headless=body["spec"].get("clusterIP") == "None",
                is_called=any(workloads[0] in names for names in callees.values()),
                calls_none=not callees[workloads[0]],
                has_undeclared_protocol=not declared,
                has_unusual_number=number not in HTTP_PORTS,
            )
            ranked.append((rank, Entry(service, number, scheme, _reason(rank, route, body, scheme))))
    return [entry for _, entry in sorted(ranked, key=lambda pair: pair[0])]


def _reason(rank: _Rank, route: _Route | None, service: Object, scheme: str) -> str:
    if route:
        return f"{route.source} sends {route.path} to it"
    if not rank.is_internal:
        return f"it is a {service['spec']['type']}"
    if not rank.is_called and not rank.calls_none:
        return "its pods name other Services, and none of those names it"
    return "a guess from the port's number" if rank.has_undeclared_protocol else f"its port is declared as {scheme}"


def _words(name: str) -> list[str]:
    return re.findall(r"[a-z0-9]+", name.lower())


def _declared_scheme(port: Object) -> str:
    words = (word for key in ("appProtocol", "name", "targetPort") for word in _words(str(port.get(key))))
    schemes = [(word, _SCHEMES[word]) for word in words if word in _SCHEMES]
    is_grpc = ("grpc", "grpc") in schemes and schemes[0][0] in ("h2c", "http2")
    return "grpc" if is_grpc else schemes[0][1] if schemes else ""


def _usual_scheme(number: int, port: Object, route: _Route | None) -> str:
    if route and route.source.startswith("GRPCRoute/"):
        return "grpc"
    if number in HTTPS_PORTS and port.get("targetPort") not in HTTP_PORTS:  # or a load balancer ends TLS
        return "https"
    return "tcp" if number in OTHER_PORTS and not route else ""


def _routes(definition: Definition) -> Iterator[_Route]:
    for body in definition.objects:
        if body["kind"] == "Ingress":
            yield from _ingress_routes(body)
        elif body["kind"] in ("HTTPRoute", "GRPCRoute"):
            yield from _gateway_routes(body)


def _ingress_routes(ingress: Object) -> Iterator[_Route]:
    for part in tables_in(ingress["spec"]):
        if service := (part.get("backend") or part.get("defaultBackend") or {}).get("service"):
            port = service["port"].get("number") or service["port"].get("name")
            yield _Route(title(ingress), part.get("path") or "/", service["name"], port, "defaultBackend" in part)


def _gateway_routes(route: Object) -> Iterator[_Route]:
    parents = route["spec"].get("parentRefs") or [{}]
    if all(parent.get("kind", "Gateway") in ("Service", "Server") for parent in parents):  # a mesh's inner traffic
        return
    for rule in route["spec"].get("rules") or ():
        backends = [one for one in rule.get("backendRefs") or () if one.get("weight", 1) > 0]
        total = sum(backend.get("weight", 1) for backend in backends)
        for match in rule.get("matches") or [{}]:
            path = (match.get("path") or {}).get("value") or "/"
            is_conditional = bool(match.get("headers") or match.get("queryParams"))
            for backend in (one for one in backends if one.get("kind", "Service") == "Service"):
                share = backend.get("weight", 1) / total
                yield _Route(title(route), path, backend["name"], backend.get("port"), is_conditional, share)
