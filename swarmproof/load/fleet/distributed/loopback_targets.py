"""Detects workers on other machines that would send a loopback target's load to their own 127.0.0.1."""

import os
import socket
from collections.abc import Iterable
from pathlib import Path
from typing import TYPE_CHECKING, Final

from swarmproof.load.options.run_settings import RunSettings
from swarmproof.targets.runtime.sockets.loopback import accepts, port_of

if TYPE_CHECKING:
    from locust.env import Environment

ADVICE: Final = "start the workers on the master's machine, or load an address that they can reach"


def loopback_ports(addresses: Iterable[str]) -> list[int]:
    """The ports on loopback in addresses such as `kv://127.0.0.1:9001,127.0.0.1:9002`."""
    ports = set()
    for address in addresses:
        scheme, _, nodes = (address if "://" in address else f"tcp://{address}").partition("://")
        ports |= {port_of(f"{scheme}://{node}") for node in nodes.split(",")}
    return sorted(port for port in ports if port is not None)


def this_network() -> str:
    """Return an id that is equal in all processes that share a loopback interface."""
    try:
        return Path("/proc/sys/kernel/random/boot_id").read_text("ascii").strip() + os.readlink("/proc/self/ns/net")
    except OSError:
        return socket.gethostname()


def hosts_of(environment: Environment) -> list[str]:
    """The addresses that the user classes load."""
    options, found = environment.parsed_options, set()
    for user in environment.user_classes:
        host = getattr(options, getattr(user, "host_option", ""), "") or environment.host or user.host
        if host and isinstance(host, str):
            port = RunSettings.of(options).ports.get(user.__name__)
            found.add(f"{host}:{port}" if port else host)
    return sorted(found)


def unreachable_ports(environment: Environment) -> list[int]:
    """In a worker: return the users' loopback ports if the master is remote and none accepts connections.

    A port that accepts connections is assumed to be a tunnel to the target, and the result is then empty.
    """
    if RunSettings.of(environment.parsed_options).master_network in ("", this_network()):
        return []
    ports = loopback_ports(hosts_of(environment))
    return [] if any(accepts("localhost", port) for port in ports) else ports
