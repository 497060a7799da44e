"""Addresses on this machine. Locust's processes need these too, so nothing of the supervisor is imported here."""

import socket
from typing import Final
from urllib.parse import urlsplit

from swarmproof.targets.runtime.node import FailedProbe

LOOPBACK: Final = "127.0.0.1"
LOOPBACK_NAMES: Final = (LOOPBACK, "localhost", "::1")
CONNECT_TIMEOUT_S: Final = 1.0
_PORT_OF_SCHEME: Final = {"http": 80, "ws": 80, "https": 443, "wss": 443}


def port_of(host: str) -> int | None:
    """The port of a URL on this machine, None for others and for what is no URL."""
    try:
        url = urlsplit(host)
        return (url.port or _PORT_OF_SCHEME.get(url.scheme)) if url.hostname in LOOPBACK_NAMES else None
    except ValueError:
        return None


def accepts(host: str, port: int, timeout_s: float = CONNECT_TIMEOUT_S) -> bool:
    """Whether something accepts TCP connections there."""
    return bool(probe_port(host, port, timeout_s))


def probe_port(host: str, port: int, timeout_s: float = CONNECT_TIMEOUT_S) -> bool | FailedProbe:
    """As `accepts`, with the reason for a failure."""
    try:
        with socket.create_connection((host, port), timeout_s):
            return True
    except (OSError, UnicodeError) as error:  # UnicodeError: a name that no resolver is even asked for
        return FailedProbe.from_error(error)
