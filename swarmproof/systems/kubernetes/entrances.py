"""How the load gets into the namespace: the address behind each reference, and all others that lead to a workload."""

import time
from collections.abc import Callable, Iterator, Mapping
from functools import partial
from typing import Final

from swarmproof.core.redaction import redact
from swarmproof.records.run.traffic import address_of
from swarmproof.supervisor.plan.outside import addresses_in
from swarmproof.systems.kubernetes.addresses import (
    Balancers,
    PortState,
    Way,
    balancer_hosts,
    resolved,
    try_all,
    ways_to,
)
from swarmproof.systems.kubernetes.copying import exposure
from swarmproof.systems.kubernetes.copying.isolation import host_in
from swarmproof.systems.kubernetes.definition import Definition, backends_of, has_tls, hosts_of, tcp_ports
from swarmproof.systems.kubernetes.monitoring.endpoints import Endpoints
from swarmproof.systems.kubernetes.relay.forwarding import RELAY, Relay
from swarmproof.systems.kubernetes.workload import Workload
from swarmproof.targets.kubernetes_api import Namespace, Object
from swarmproof.targets.runtime.errors import TargetNotReady

#: The rules for a new Service take a moment to reach the nodes.
REACHABLE_WITHIN_S: Final = 10.0
_AGAIN_S: Final = 0.25
_FLEET: Final = "run the load's workers in the cluster, with [load.kubernetes]"
_USE_REFERENCE: Final = 'use a Service and its port, such as host = "http://{web:80}", or set `ingress`'


def _selector_of(service: Object | None) -> Mapping[str, str]:
    return (service["spec"].get("selector") or {}) if service else {}


class Entrances:
    def __init__(
        self,
        definition: Definition,
        namespace: Namespace,
        workloads: Mapping[str, Workload],
        relay: Relay | None = None,
    ) -> None:
        self._definition, self._namespace, self._workloads = definition, namespace, workloads
        self._relay = relay
        self.balancers = Balancers()
        #: For each port of a Service that the plan uses, and for its Ingress.
        self.ways: dict[tuple[str, int], Way] = {}
        self.ingress_way: Way | None = None
        #: As the API has them; None before `read`.
        self._services: dict[str, Object] | None = None
        self._ingresses = definition.ingresses
        self.endpoints = Endpoints(definition)
        #: The Services that were seen with another selector than at first.
        self._switched: set[str] = set()
        #: By Service and port. A NodePort remains an entrance when the pods have left that node.
        self._known_ways: dict[tuple[str, int], dict[Way, None]] = {}

    @property
    def url(self) -> str:
        """That of the plan's Ingress; "" without one."""
        if not (name := self._definition.ingress):
            return ""
        body = self._definition.ingresses[name]
        host = next(iter(hosts_of(body)), "")
        scheme = "https" if any(has_tls(used, host) for used in self._definition.used_ingresses.values()) else "http"
        if self._definition.is_fresh:
            return f"{scheme}://{host_in(self._namespace.name, host)}"
        return f"{scheme}://{host or next(iter(balancer_hosts(body)), name)}"

    def host_table(self) -> dict[str, str]:
        """Names that the load must resolve to the Ingress's address, or, as those of the real stack, to nothing."""
        definition, table = self._definition, {}
        if definition.is_fresh:
            table = dict.fromkeys(definition.real_hosts, "")
        if definition.ingress and self.ingress_way:
            hosts = hosts_of(definition.ingresses[definition.ingress])
            hosts = [host_in(self._namespace.name, one) for one in [*hosts, ""]] if definition.is_fresh else hosts
            table |= dict.fromkeys(hosts, self.ingress_way.host)
        return table

    def read(self) -> None:
        """Errors: TargetError."""
        self._services = self._by_name("services")
        if self._definition.ingress:
            self._ingresses = self._by_name("ingresses")

    def _by_name(self, resource: str) -> dict[str, Object]:
        return {one["metadata"]["name"]: one for one in self._namespace.list(resource)}

    def compare_selectors(self) -> None:
        """Errors: TargetError."""
        now = self._by_name("services")
        before = self._services or {}
        self._switched |= {name for name in before if _selector_of(before[name]) != _selector_of(now.get(name))}

    def find(self, deadline: float, check_cancelled: Callable[[], None]) -> Iterator[str]:
        """Wait until each address that the plan uses answers, and yield lines about it. Errors: TargetError."""
        patience = time.monotonic() + REACHABLE_WITHIN_S
        deadline = max(deadline, patience)

        def wait_for(attempt: Callable[[], Way | None]) -> Way:
            while (way := attempt()) is None:
                check_cancelled()
                time.sleep(_AGAIN_S)
                self.read()
            return way

        for name, port in sorted(self._definition.used_ports):
            way = self.ways[name, port] = wait_for(partial(self._find_service, name, port, patience, deadline))
            self._known_ways.setdefault((name, port), {})[way] = None
            what = "a relay through the API server to" if way.kind == RELAY else f"the {way.kind} of"
            yield f"{{{name}:{port}}} is {way.address}, {what} the Service {name}"
        if self._relay and not self._relay.is_used:
            self._relay.close()
            if self._relay.has_started:
                yield "the relay pod was not needed, and is removed"
        if self.url:
            self.ingress_way = wait_for(
                partial(self._find_ingress, deadline if self._definition.is_fresh else patience)
            )
            yield f"{self.url} is {self.ingress_way.address}, the address of the Ingress {self._definition.ingress}"

    def of(self, workload: str) -> list[str]:
        """Every numeric address that is known to lead to this workload. A port of `*` is any."""
        pods = [address_of(pod.ip, 0)[:-1] + "*" for pod in self._workloads[workload].pods if pod.ip]
        return list(dict.fromkeys([*(address for address, _ in self._routes_to(workload)), *pods]))

    def shared_by(self, workload: str) -> dict[str, str]:
        """For `TargetInfo.shared_entrances`."""
        shared: dict[str, str] = {}
        for address, why in self._routes_to(workload):
            if why is not None:
                shared[address] = shared.get(address) or why
        return shared

    def _routes_to(self, workload: str) -> Iterator[tuple[str, str | None]]:
        """Each address with its entry in `shared_by`, or None if it leads to no other pods."""
        definition, routes = self._definition, list[tuple[Way, str | None]]()
        reasons: dict[str, list[str]] = {}
        for name, body in (self._services or {}).items():
            for port in (one for one in tcp_ports(body) if workload in definition.behind(name, one)):
                reasons.setdefault(name, []).append(why := self._why_shared(workload, name, port))
                ways = self._known_ways.setdefault((name, port), {})
                ways.update(dict.fromkeys(ways_to(body, port, self._nodes_behind(name))))
                routes += [(way, why or None) for way in ways]
        chosen = [
            ingress
            for name, ingress in self._ingresses.items()
            if name in definition.used_ingresses or not (definition.is_fresh or definition.ingress)
        ]
        for ingress in chosen:
            for host in balancer_hosts(ingress) if reasons.keys() & backends_of(ingress) else ():
                backends = [name for one in chosen if host in balancer_hosts(one) for name in backends_of(one)]
                why = next((one for name in backends for one in reasons.get(name, ()) if one), "")
                is_alone = not why and all(definition.behind(name) == [workload] for name in backends)
                routes += [(Way("Ingress", host, port), None if is_alone else why) for port in (80, 443)]
        return ((address_of(ip, way.port), why) for way, why in routes for ip in self.balancers.addresses_of(way.host))

    def _why_shared(self, workload: str, service: str, port: int) -> str:
        if service in self._switched:
            return f"the selector of the Service {service} changed during the run"
        return self._definition.why_shared(workload, service, self.endpoints.behind(service, port))

    def why_missed_by(self, host: str | None) -> str:
        """`host`: that of the load, which has no reference. Return "" if it may lead to the namespace."""
        definition = self._definition
        if host is None:
            has_address = definition.ingress or definition.used_ports  # as the default, or in `[load] env`
            return "" if has_address else f"[load] needs a host that leads to {definition.where}; {_USE_REFERENCE}"
        if definition.is_fresh:
            return f"the host {redact(host)} cannot lead to the run's fresh namespace; {_USE_REFERENCE}"
        for name, port in (
            addresses_in(host if "://" in host else f"tcp://{host}") if self._services is not None else ()
        ):
            if not self._leads_here(name.strip("[]"), port):
                return (
                    f"the host {redact(host)} is not the address of a Service or an Ingress in {definition.where}; "
                    f"{_USE_REFERENCE}, or, if it leads there in another way, add {name!r} to `public_hosts`"
                )
        return ""

    def _leads_here(self, name: str, port: int | None) -> bool:
        """An Ingress controller serves many namespaces, so its address alone proves nothing."""
        if name in self._definition.public_hosts or name in self.host_table():
            return True
        ips, workloads, known = resolved(name), self._workloads, self.balancers.addresses_of
        self.balancers.refresh()
        ways = [way for one in self._services or () for behind in workloads for way in self._ways_through(one, behind)]
        if any(port in (way.port, None) and ips & known(way.host) for way in ways):
            return True
        return any(
            (name in hosts_of(one) or not hosts_of(one)) and any(ips & known(host) for host in balancer_hosts(one))
            for one in self._ingresses.values()
        )

    def _ways_through(self, service: str, workload: str) -> Iterator[Way]:
        if self._services and workload in self._definition.behind(service):
            for port in tcp_ports(self._services[service]):
                yield from ways_to(self._services[service], port, self._nodes_behind(service))

    def _nodes_behind(self, service: str) -> set[str]:
        pods = [pod for name in self._definition.behind(service) for pod in self._workloads[name].pods]
        return {node for pod in pods if (node := pod.body["status"].get("hostIP"))}

    def _find_service(self, name: str, port: int, patience: float, deadline: float) -> Way | None:
        """None: ask again. Errors: TargetError."""
        definition, relay, now = self._definition, self._relay, time.monotonic()
        if (body := (self._services or {}).get(name)) is None:
            raise TargetNotReady(f"the Service {name} no longer exists")
        ways = [] if definition.relay else list(ways_to(body, port, self._nodes_behind(name)))
        answers, relayed = try_all(ways), None
        is_balanced = bool(ways) and body["spec"].get("type") == "LoadBalancer"
        awaits_balancer = is_balanced and definition.is_fresh and now < deadline
        if relay and not (_accepting(answers) or awaits_balancer):
            relayed = relay.probe(body, port)
            if relayed is PortState.ACCEPTS:
                answers = try_all(ways) if definition.is_fresh else answers  # it may not have worked yet before
                if not _accepting(answers):
                    return relay.listen(body, port)
        # A new Service may answer at one address before another. The outermost should get the load.
        if way := _accepting(answers):
            return way if way.kind == ways[0].kind or now > patience or not definition.is_fresh else None
        is_refused = PortState.REFUSES in ([relayed] if relayed else answers.values())
        if relay and relayed:  # its pod may have taken all that time to start, and needs routes too
            patience = max(patience, relay.started_s + REACHABLE_WITHIN_S)
        if awaits_balancer or now < patience or (definition.is_fresh and is_refused and now < deadline):
            return None
        raise TargetNotReady(self._why_unreachable(name, port, answers, relayed))

    def _why_unreachable(
        self, name: str, port: int, answers: Mapping[Way, PortState], relayed: PortState | None
    ) -> str:
        what, definition = f"port {port} of the Service {name}", self._definition
        if relayed:
            advice = "check that its pods listen on its targetPort"
            if not definition.is_fresh:
                advice += "; if a NetworkPolicy admits only some pods, set `relay_labels` in the [[target]]"
            return f"{what} {relayed.value}, even from a relay pod in its namespace; {advice}"
        text = f"{what} cannot be reached from this machine" + ("" if definition.relay else f" ({_listed(answers)})")
        if self._relay:
            text += f", and a relay pod cannot be used: {self._relay.obstacle}"
        advice = "expose it as a NodePort or LoadBalancer"
        if definition.is_fresh and (changed := exposure.service_type(name, definition)).reason:
            advice = f"change its type ({exposure.describe(changed)})"
        if PortState.REFUSES in answers.values():
            advice = f"check that its pods listen on its targetPort, {advice}"
        return f"{text}. Without a relay, {advice}, or {_FLEET}"

    def _find_ingress(self, deadline: float) -> Way | None:
        """None: ask again. Errors: TargetError."""
        name, port = self._definition.ingress, 443 if self.url.startswith("https") else 80
        if (body := self._ingresses.get(name)) is None:
            raise TargetNotReady(f"the Ingress {name} no longer exists")
        answers = try_all([Way("address", host, port) for host in balancer_hosts(body)])
        if (way := _accepting(answers)) or time.monotonic() < deadline:
            return way
        raise TargetNotReady(
            f"the Ingress {name} cannot be reached from this machine ({_listed(answers)}); remove `ingress`, and use a "
            'Service and its port, such as host = "http://{web:80}"'
        )


def _accepting(answers: Mapping[Way, PortState]) -> Way | None:
    return next((way for way, answer in answers.items() if answer is PortState.ACCEPTS), None)


def _listed(answers: Mapping[Way, PortState]) -> str:
    tried = (f"its {way.kind} {way.address} {answer.value}" for way, answer in answers.items())
    return "; ".join(tried) or "it has no address"
