"""Lets a master whose workers run in pods reach what they reach, for its final reads and the script's listeners.

Its connections to the load's hosts, to cluster names and to names that this machine does not know go through the
supervisor's gateway. Addresses stay as they are written, so TLS and the Host header are those of the workers. Libraries
that connect in C, such as libpq, are not covered.
"""

import base64
import errno
import inspect
import ipaddress
import os
import re
import socket
from collections.abc import Callable, Sequence
from contextlib import suppress
from typing import Any, Final
from urllib.parse import urlsplit

import gevent
import gevent.socket

from swarmproof.load.locust_adapter.attempts.sockets import redirect_connections
from swarmproof.load.locust_adapter.connections.name_lookups import intercept_resolver
from swarmproof.load.startup.host_table import REMOTE_NAMES

#: Reserved, so no server has one of them. They stand for names between the lookup and the connection.
_PLACEHOLDERS: Final = ipaddress.ip_network("240.0.0.0/16")
_CLUSTER_NAME: Final = re.compile(r".*\.(svc|cluster\.local)\.?")
_CLUSTER_SUFFIXES: Final = (".svc", ".cluster.local")
#: The gateway answers sooner, if only with an error.
_ANSWER_WITHIN_S: Final = 30.0
_MAX_REPLY_BYTES: Final = 100


def reach_through(gateway_url: str, hosts: Sequence[str]) -> None:
    """Redirect this process's TCP connections from now on. `hosts` are the names and addresses that the users load."""
    access = _Access(gateway_url, hosts)
    connect = inspect.unwrap(gevent.socket.socket.connect)  # the gateway itself is reached directly

    def redirected_connect(original: Callable[..., None], self: socket.socket, address: Any) -> None:
        if destination := access.destination(self, address):
            access.connect(self, connect, *destination)
        else:
            original(self, address)

    def redirected_connect_ex(original: Callable[..., int], self: socket.socket, address: Any) -> int:
        if not (destination := access.destination(self, address)):
            return original(self, address)
        try:
            access.connect(self, connect, *destination)
        except OSError as error:
            return error.errno or errno.ETIMEDOUT
        return 0

    intercept_resolver(access.look_up)
    redirect_connections(redirected_connect, redirected_connect_ex)
    if any(name.lower() in ("http_proxy", "https_proxy", "all_proxy") for name in os.environ):
        known = os.environ.get("no_proxy") or os.environ.get("NO_PROXY")
        direct = "*" if known == "*" else ",".join(filter(None, (known, *hosts, *_CLUSTER_SUFFIXES)))
        os.environ.update(no_proxy=direct, NO_PROXY=direct)


class _Access:
    def __init__(self, gateway_url: str, hosts: Sequence[str]) -> None:
        gateway = urlsplit(gateway_url)
        self._gateway = (str(gateway.hostname), gateway.port)
        self._login = base64.b64encode(f"{gateway.username}:{gateway.password}".encode()).decode()
        self._hosts = {host.lower() for host in hosts}
        self._placeholders: dict[str, str] = {}

    def look_up(
        self, original: Callable[..., Any], host: Any, port: Any, family: int = 0, *rest: Any, **named: Any
    ) -> Any:
        name = (host.decode() if isinstance(host, bytes) else host or "").lower()
        if name not in self._hosts and not _CLUSTER_NAME.fullmatch(name):
            try:
                return original(host, port, family, *rest, **named)
            except socket.gaierror as error:
                if not name or error.errno not in (socket.EAI_NONAME, socket.EAI_AGAIN):
                    raise
        if name not in self._placeholders:
            self._placeholders[name] = str(_PLACEHOLDERS[len(REMOTE_NAMES) + 1])
            REMOTE_NAMES[self._placeholders[name]] = name
        return original(_for_family(self._placeholders[name], family), port, family, *rest, **named)

    def destination(self, sock: socket.socket, address: Any) -> tuple[str, int] | None:
        """The host and port that a pod must connect to; None for a connection that stays on this machine."""
        if sock.family not in (socket.AF_INET, socket.AF_INET6) or sock.type != socket.SOCK_STREAM:
            return None
        host = socket.getaddrinfo(address[0] or None, None, sock.family, socket.SOCK_STREAM)[0][4][0]
        name = REMOTE_NAMES.get(str(host).removeprefix("::ffff:"))
        return (name, address[1]) if name else None

    def connect(self, sock: socket.socket, original: Callable[..., None], host: str, port: int) -> None:
        """Use the descriptor itself, because the socket may be one for TLS, or one that does not block."""
        with suppress(BlockingIOError):
            original(sock, (_for_family(self._gateway[0], sock.family), self._gateway[1]))
        descriptor, within_s = sock.fileno(), sock.gettimeout() or _ANSWER_WITHIN_S
        gevent.socket.wait_write(descriptor, within_s)
        authority = f"[{host}]:{port}" if ":" in host else f"{host}:{port}"
        request = f"CONNECT {authority} HTTP/1.1\r\nProxy-Authorization: Basic {self._login}\r\n\r\n"
        os.write(descriptor, request.encode())
        reply = b""
        while not reply.endswith(b"\r\n\r\n"):  # by the byte, because the server may speak first
            gevent.socket.wait_read(descriptor, within_s)
            if not (byte := os.read(descriptor, 1)) or len(reply) > _MAX_REPLY_BYTES:
                raise ConnectionAbortedError(errno.ECONNABORTED, "the connection to the workers' pods has ended")
            reply += byte
        if (outcome := reply.split()[2].decode()) == "EAI_NONAME":
            raise socket.gaierror(socket.EAI_NONAME, f"{host} is not known in the workers' pods")
        if outcome != "OK":
            code = getattr(errno, outcome, errno.EIO)
            raise OSError(code, os.strerror(code))


def _for_family(address: str, family: int) -> str:
    return f"::ffff:{address}" if family == socket.AF_INET6 else address
