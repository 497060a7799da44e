"""Makes the ports that the compose file publishes lead to the run's containers, never to the user's real stack.

Where it can, the run redirects its own processes' connections. Otherwise it takes those ports of the machine itself.
"""

import errno
import json
import os
import socket
from collections.abc import Collection, Iterator, Mapping, Sequence
from contextlib import ExitStack, suppress
from typing import Final, NamedTuple

from swarmproof.core.listing import name_some
from swarmproof.systems.compose.engine import Engine, EngineError
from swarmproof.systems.compose.files.bypass import published_by
from swarmproof.systems.compose.files.definition import Definition
from swarmproof.targets.base import LOOPBACK, accepts
from swarmproof.targets.network.redirect_trial import why_unavailable
from swarmproof.targets.runtime.errors import TargetNotStarted
from swarmproof.targets.runtime.sockets.redirects import CLOSED_VARIABLE, Redirect

#: It makes `docker compose exec` in a script reach the run's project.
PROJECT_VARIABLE: Final = "COMPOSE_PROJECT_NAME"
_SHOWN: Final = 6


class Route(NamedTuple):
    """A published port. `instance` is the container that gets its traffic, or empty if the run has none."""

    protocol: str
    host: str
    port: int
    service: str
    inner: int
    instance: str


def routes_of(definition: Definition) -> list[Route]:
    """The plan's own settings come before the other ways in which the stack may have been started."""
    routes: dict[tuple[str, str, int], Route] = {}
    for one in definition.real.published:
        service = definition.services.get(one.service)
        is_served = service is not None and not service.is_job and (one.inner, one.protocol) in service.ports
        instances = list(service.instances) if service and is_served else [""]
        for number, port in enumerate(one.ports):  # Docker gives replicas the ports of a range in order
            route = Route(one.protocol, one.host, port, one.service, one.inner, instances[number % len(instances)])
            if route[:3] not in routes or (route.instance and not routes[route[:3]].instance):
                routes[route[:3]] = route
    return list(routes.values())


def redirects_for(routes: Sequence[Route], ports: Mapping[str, Mapping[int, int]]) -> list[Redirect]:
    """`ports`: container -> inner port -> its port on loopback."""
    return [Redirect(*route[:3], ports[route.instance][route.inner] if route.instance else 0) for route in routes]


def describe(routes: Sequence[Route]) -> Iterator[str]:
    """Lines for the console."""
    if served := [f"{one.port} to {one.instance}:{one.inner}" for one in routes if one.instance]:
        yield f"for the load, this machine's ports lead to the run: {_some(served)}"
    others = [one for one in routes if not one.instance and not any(_serves(other, one) for other in routes)]
    if others:
        yield f"for the load, these ports are closed: {_some([f'{one.port} ({one.service})' for one in others])}"


def _serves(route: Route, other: Route) -> bool:
    return bool(route.instance) and (route.protocol, route.port) == (other.protocol, other.port)


def _some(items: Collection[str]) -> str:
    return name_some(list(dict.fromkeys(items)), _SHOWN)


def take_ports(routes: Sequence[Route], why: str, held: ExitStack) -> list[Route]:
    """Bind the ports that no container serves, until `held` closes. Returns the routes that the engine must publish.

    `why`: why connections cannot be redirected. Errors: TargetNotStarted if a port is in use.
    """
    _refuse_if_in_use(routes, why)
    chosen: dict[tuple[str, int], Route] = {}
    for route in sorted(routes, key=lambda one: not one.instance):
        chosen.setdefault((route.protocol, route.port), route)
    for route in chosen.values():
        with suppress(OSError):  # a port below 1024, or too many of them
            if not route.instance:
                held.enter_context(_socket(route, LOOPBACK)).bind((LOOPBACK, route.port))
    return [route for route in chosen.values() if route.instance]


def environment_before_the_run(definition: Definition) -> dict[str, str]:
    """For a process that only imports the locustfile: all published ports are closed. Errors: TargetNotStarted."""
    variables = {PROJECT_VARIABLE: "swarmproof-not-started"}
    if spans := [[one.protocol, one.ports.start, one.ports.stop] for one in definition.real.published]:
        if obstacle := why_unavailable():
            _refuse_if_in_use(routes_of(definition), obstacle)
        else:
            variables[CLOSED_VARIABLE] = json.dumps(spans)
    return variables


def learn_ports_in_use(definition: Definition, engine: Engine) -> None:
    """The running stack may have other ports than the file says: random ones, or from another shell's variables."""
    for project in definition.real.projects:
        with suppress(EngineError):  # the start reports that
            wanted = {"label": [f"com.docker.compose.project={project}"]}
            for container in engine.call("GET", "/containers/json", filters=wanted):
                service = container["Labels"].get("com.docker.compose.service", "")
                for port in container.get("Ports") or ():
                    entry = {"published": port.get("PublicPort"), "target": port["PrivatePort"]}
                    entry |= {"protocol": port["Type"], "host_ip": port.get("IP", "")}
                    definition.real.published.append(published_by(service, entry))


def _refuse_if_in_use(routes: Sequence[Route], why: str) -> None:
    if used := [f"{one.port} ({one.service})" for one in routes if _is_in_use(one)]:
        raise TargetNotStarted(
            f"the load could reach your real stack, since ports that the compose file publishes are in use: "
            f"{_some(used)}. Stop what listens there. The run cannot redirect them: {why}"
        )


def _socket(route: Route, host: str) -> socket.socket:
    kind = socket.SOCK_DGRAM if route.protocol == "udp" else socket.SOCK_STREAM
    return socket.socket(socket.AF_INET6 if ":" in host else socket.AF_INET, kind)


def _is_in_use(route: Route) -> bool:
    """A TCP port also cannot be bound for a while after its server has stopped, so a connection decides."""
    for host in {LOOPBACK, "::1", route.host or LOOPBACK}:
        try:
            with _socket(route, host) as probe:
                probe.bind((host, route.port))
        except OSError as error:
            if route.protocol == "udp":
                if error.errno == errno.EADDRINUSE:
                    return True
            elif error.errno in (errno.EADDRINUSE, errno.EACCES) and accepts(host, route.port):
                return True
    return False


def proxy_exceptions() -> dict[str, str]:
    """Variables for the load: a proxy from `http_proxy` would connect to the machine's real ports on its behalf."""
    if any(name.lower() in ("http_proxy", "https_proxy", "all_proxy") for name in os.environ):
        listed = os.environ.get("no_proxy") or os.environ.get("NO_PROXY") or ""
        if listed != "*":
            return dict.fromkeys(("no_proxy", "NO_PROXY"), f"{listed},localhost,{LOOPBACK}".lstrip(","))
    return {}
