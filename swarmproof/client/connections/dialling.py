"""A connected socket for one address, or for the first of several that answers.

A name often has two addresses, and the first may be one that this machine cannot reach: nothing comes back, not even a
refusal. So the next one is tried soon, beside it (RFC 8305, "happy eyeballs").
"""

import errno
import socket
import sys
from collections.abc import Sequence
from typing import Any, Final

import gevent
import gevent.socket
from gevent.queue import Empty, SimpleQueue

from swarmproof.core.portable import system
from swarmproof.load.locust_adapter.connections.missing_ipv6 import is_lack_of_ipv6, no_ipv6
from swarmproof.load.startup.host_table import is_placeholder

# How long an address is tried before the next one is, too (RFC 8305, section 5).
NEXT_ADDRESS_AFTER_S: Final = 0.25

#: The family of an address, and the address as `connect` takes it.
Address = tuple[int, Any]


def connect_to(family: int, address: Any, *, at_once: bool = False) -> socket.socket:
    """A connected cooperative socket. Raises OSError. With `at_once`, it yields only if it has to wait."""
    sock = gevent.socket.socket(family, socket.SOCK_STREAM)
    try:
        problem = (sock if is_placeholder(address[0]) else sock._sock).connect_ex(address)
        if problem in (errno.EINPROGRESS, errno.EWOULDBLOCK):
            if not (at_once and _is_connected(sock)):
                gevent.socket.wait_write(sock.fileno())
            problem = sock.getsockopt(socket.SOL_SOCKET, socket.SO_ERROR)
        if problem:
            raise no_ipv6() if is_lack_of_ipv6(problem, family) else system.socket_error(problem)
    except BaseException:
        sock.close()
        raise
    cooperative: socket.socket = sock
    return cooperative


def _is_connected(sock: socket.socket) -> bool:
    """On loopback, Linux completes the handshake within `connect`. Windows names the peer before that is done."""
    try:
        return sys.platform == "linux" and bool(sock.getpeername())
    except OSError:
        return False


def connect_to_any(addresses: Sequence[Address]) -> socket.socket:
    """Connected to the first that answers, in their order. Raises OSError when all have refused."""
    if len(addresses) == 1:
        return connect_to(*addresses[0])
    ended: Any = SimpleQueue()  # sockets, and errors
    is_over = False

    def attempt(address: Address) -> None:
        try:
            sock = connect_to(*address)
        except OSError as error:
            ended.put(error)
            return
        if is_over:
            sock.close()
        else:
            ended.put(sock)

    attempts: list[Any] = []
    failed = 0
    try:
        while True:
            is_last = len(attempts) == len(addresses)
            if not is_last:
                attempts.append(gevent.spawn(attempt, addresses[len(attempts)]))
            try:
                outcome = ended.get(timeout=None if is_last else NEXT_ADDRESS_AFTER_S)
            except Empty:
                continue
            if not isinstance(outcome, OSError):
                connected: socket.socket = outcome
                return connected
            failed += 1
            if failed == len(addresses):
                raise outcome
    finally:
        is_over = True
        gevent.killall(attempts, block=False)
        while not ended.empty():
            left = ended.get()
            if not isinstance(left, OSError):
                left.close()
