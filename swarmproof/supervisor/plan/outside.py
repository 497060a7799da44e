"""The literal addresses in a plan. A private network has no route to those that are outside it."""

import re
from collections.abc import Iterable, Iterator
from typing import Final, NamedTuple

from swarmproof.supervisor.plan.schema import Plan
from swarmproof.targets.stores.systems import SYSTEMS
from swarmproof.targets.tables import TargetTable

LOCAL_HOSTS: Final = ("127.0.0.1", "localhost")
_WEB_PORTS: Final = {"http": 80, "ws": 80, "https": 443, "wss": 443}
_URL: Final = re.compile(r"\b([a-z][a-z0-9+]{0,30})://(?:[^\s/]*@)?([^\s/?#'\";]+)")
_AUTHORITY: Final = re.compile(r"([\w.-]+|\[[\w:]+\])(?::(\d{1,5}))?")
_LOCAL: Final = re.compile(r"(?<![\w.-])(127\.0\.0\.1|localhost):(\d{1,5})\b")


class Address(NamedTuple):
    host: str
    port: int | None


def addresses_in(text: str) -> Iterator[Address]:
    """Those of URLs, and loopback ones with a port. Addresses that contain a placeholder are the plan's own."""
    yield from (Address(host, int(port)) for host, port in _LOCAL.findall(text))
    for scheme, authorities in _URL.findall(text):
        for found in filter(None, map(_AUTHORITY.fullmatch, authorities.split(","))):
            yield Address(found[1].lower(), int(found[2]) if found[2] else _default_port(scheme))


def load_addresses(plan: Plan) -> list[Address]:
    host = plan.load.host or ""
    return list(addresses_in(host if "://" in host else f"tcp://{host}"))


def local_ports(plan: Plan) -> set[int]:
    """The loopback ports that it names, other than those that it assigns to its targets."""
    addresses = [*_addresses(plan), *addresses_in(plan.prometheus.url if plan.prometheus else "")]
    named = {one.port for one in addresses if one.host in LOCAL_HOSTS and one.port and one.port < 1 << 16}
    return named - assigned_ports(plan.target)


def assigned_ports(targets: Iterable[TargetTable]) -> set[int]:
    tables = [table.model_dump(include={"port", "ports"}) for table in targets]
    return {port for table in tables for port in (table.get("port"), *(table.get("ports") or ())) if port}


def remote_hosts(plan: Plan) -> list[str]:
    """Names without a dot are left out: most are aliases within a program's configuration."""
    hosts = {one.host for one in _addresses(plan)} - {"0.0.0.0"}
    return sorted(host for host in hosts if "." in host and not host.startswith("127."))


def _addresses(plan: Plan) -> list[Address]:
    texts = [*plan.load.env.values(), *map(str, plan.load.options.values())]
    texts += [text for table in plan.target for _, text in (*table.templates(), *table.file_templates())]
    texts += [value for fault in plan.faults() for _, value in fault.options]
    external = [Address(*address) for table in plan.target if (address := table.outside_address)]
    return [*load_addresses(plan), *external, *(address for text in texts for address in addresses_in(text))]


def _default_port(name: str) -> int | None:
    schemes = (scheme for system in SYSTEMS.usable().values() for scheme in system.schemes)
    ports = (scheme.port for scheme in schemes if name == scheme.name or re.fullmatch(scheme.aliases, name))
    return _WEB_PORTS.get(name) or next(ports, None)
