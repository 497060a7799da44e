"""Free ports for targets, outside the range that the kernel gives to outgoing connections.

A client that keeps connecting to a dead node whose port lies in the ephemeral range can be given that very port as its
own, and is then connected to itself, or holds the port when the node comes back. So target ports are taken below it.
"""

import errno
import random
import socket
import threading
from collections.abc import Iterable
from contextlib import ExitStack
from pathlib import Path

from swarmproof.runtime.errors import TargetNotStarted

EPHEMERAL_RANGE = Path("/proc/sys/net/ipv4/ip_local_port_range")
EPHEMERAL_START_ELSEWHERE = 49152  # IANA's, which macOS and the BSDs use
LOWEST = 15000  # above the well-known development ports
ATTEMPTS = 2000

_given: set[int] = set()
_claims: dict[int, socket.socket] = {}
_lock = threading.Lock()


def is_free(port: int, host: str = "127.0.0.1") -> bool:
    """Whether a server could listen on `port` now (a TIME_WAIT left by an earlier one does not count)."""
    try:
        socket.create_server((host, port), family=socket.AF_INET6 if ":" in host else socket.AF_INET).close()
    except OSError:
        return False
    return True


def _claim(port: int) -> bool:
    """Return whether this process may use a well-known port, which no other swarmproof then gets until it exits.

    Seconds pass before a server listens on the port, so two runs that start together would both find it free.
    """
    if not is_free(port):
        return False
    with _lock:
        if port not in _claims:
            claim = socket.socket(socket.AF_UNIX)
            try:
                claim.bind(f"\0swarmproof-port-{port}")
            except OSError as error:
                claim.close()
                return error.errno != errno.EADDRINUSE  # only Linux has abstract names
            _claims[port] = claim
    return True


def require_free(name: str, port: int, host: str = "127.0.0.1") -> None:
    if not is_free(port, host):
        remedy = "stop the program that uses it or choose another port"
        raise TargetNotStarted(f"cannot start {name}: port {port} is in use; {remedy}")


def free_ports(count: int, host: str = "127.0.0.1") -> list[int]:
    """`count` different ports that are free now and that this process has not given out before."""
    start = _ephemeral_start()
    if start - LOWEST < 1000:  # an unusual kernel setting: let the kernel choose, it knows best
        return _kernels_choice(count, host)
    found: list[int] = []
    with _lock:
        for _ in range(ATTEMPTS):
            # Not seeded: two runs with one seed may stand beside each other.
            port = random.SystemRandom().randrange(LOWEST, start)
            if port in _given or not is_free(port, host):
                continue
            _given.add(port)
            found.append(port)
            if len(found) == count:
                return found
    return found + _kernels_choice(count - len(found), host)


def _withhold(ports: Iterable[int]) -> None:
    """Keep `free_ports` from giving these out."""
    with _lock:
        _given.update(ports)


def _ephemeral_start() -> int:
    try:
        return int(EPHEMERAL_RANGE.read_text().split()[0])
    except (OSError, ValueError, IndexError):
        return EPHEMERAL_START_ELSEWHERE


def _kernels_choice(count: int, host: str) -> list[int]:
    family = socket.AF_INET6 if ":" in host else socket.AF_INET
    with ExitStack() as held:
        servers = [held.enter_context(socket.create_server((host, 0), family=family)) for _ in range(count)]
        return [server.getsockname()[1] for server in servers]
