"""Free ports for targets, outside the range that the kernel gives to outgoing connections.

A client that keeps connecting to a dead node whose port lies in the ephemeral range can be given that very port as its
own, and is then connected to itself, or holds the port when the node comes back. So target ports are taken below it.
"""

import atexit
import errno
import os
import random
import socket
import sys
import threading
from collections import deque
from collections.abc import Callable, Iterable
from contextlib import ExitStack
from pathlib import Path

from swarmproof.targets.runtime.errors import TargetNotStarted

EPHEMERAL_RANGE = Path("/proc/sys/net/ipv4/ip_local_port_range")
EPHEMERAL_START_ELSEWHERE = 49152  # IANA's, which macOS and the BSDs use
LOWEST = 15000  # above the well-known development ports
ATTEMPTS = 2000
#: A process keeps so many of its latest ports from other processes.
MAX_RESERVED = 64

_given: set[int] = set()
_claims: dict[int, socket.socket] = {}
_reserved: deque[socket.socket] = deque()
_lock = threading.Lock()


def _bound(host: str, port: int) -> socket.socket:
    """Bind as a server would, but do not listen: a child that is just being started has a copy of every socket."""
    probe = socket.socket(socket.AF_INET6 if ":" in host else socket.AF_INET)
    try:
        if os.name == "posix":
            probe.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        if ":" in host:
            probe.setsockopt(socket.IPPROTO_IPV6, socket.IPV6_V6ONLY, 1)
        probe.bind((host, port))
    except BaseException:
        probe.close()
        raise
    return probe


def is_free(port: int, host: str = "127.0.0.1") -> bool:
    """Whether a server could listen on `port` now (a TIME_WAIT left by an earlier one does not count)."""
    try:
        _bound(host, port).close()
    except OSError:
        return False
    return True


def _take_name(name: str, keep: Callable[[socket.socket], None]) -> bool:
    """Return False if another process has the name. It is this one's until the socket given to `keep` is closed."""
    if sys.platform != "linux":  # only Linux has abstract names
        return True
    holder = socket.socket(socket.AF_UNIX)
    try:
        holder.bind(f"\0swarmproof-{name}")
    except OSError as error:
        holder.close()
        return error.errno != errno.EADDRINUSE
    keep(holder)
    return True


@atexit.register
def _release_names() -> None:
    for holder in (*_claims.values(), *_reserved):
        holder.close()


def _reserve(holder: socket.socket) -> None:
    _reserved.append(holder)
    if len(_reserved) > MAX_RESERVED:
        _reserved.popleft().close()


def claim(port: int) -> bool:
    """Return whether this process may use a well-known port, which no other swarmproof then gets until it exits.

    Seconds pass before a server listens on the port, so two runs that start together would both find it free.
    """
    if not is_free(port):
        return False
    with _lock:
        return port in _claims or _take_name(f"port-{port}", lambda holder: _claims.update({port: holder}))


def require_free(name: str, port: int, host: str = "127.0.0.1") -> None:
    if not is_free(port, host):
        remedy = "stop the program that uses it or choose another port"
        raise TargetNotStarted(f"cannot start {name}: port {port} is in use; {remedy}")


def free_ports(count: int, host: str = "127.0.0.1") -> list[int]:
    """`count` different ports that are free now, new in this process, and not recently chosen by another run."""
    start = ephemeral_start()
    if start - LOWEST < 1000:  # an unusual kernel setting: let the kernel choose, it knows best
        return _kernels_choice(count, host)
    found: list[int] = []
    with _lock:
        for _ in range(ATTEMPTS):
            # Not seeded: two runs with one seed may stand beside each other.
            port = random.SystemRandom().randrange(LOWEST, start)
            if port in _given or not is_free(port, host) or not _take_name(f"chosen-{port}", _reserve):
                continue
            _given.add(port)
            found.append(port)
            if len(found) == count:
                return found
    return found + _kernels_choice(count - len(found), host)


def withhold(ports: Iterable[int]) -> None:
    """Keep `free_ports` from giving these out."""
    with _lock:
        _given.update(ports)


def ephemeral_start() -> int:
    try:
        return int(EPHEMERAL_RANGE.read_text().split()[0])
    except OSError, ValueError, IndexError:
        return EPHEMERAL_START_ELSEWHERE


def _kernels_choice(count: int, host: str) -> list[int]:
    with ExitStack() as held:
        servers = [held.enter_context(_bound(host, 0)) for _ in range(count)]
        return [server.getsockname()[1] for server in servers]
