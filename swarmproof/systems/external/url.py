"""The `url` of an external target. Error messages never quote it, since it may hold a login."""

import re
from typing import Final, NamedTuple
from urllib.parse import SplitResult, urlsplit

from swarmproof.targets.stores.systems import SYSTEMS

#: For each scheme of HTTP: its default port, and the scheme that the link offers.
_WEB: Final = {"http": (80, "http"), "https": (443, "http"), "ws": (80, "ws"), "wss": (443, "ws")}
_HOST: Final = re.compile(r"[\w.-]+|[\da-f:.]+", re.ASCII)
_EXAMPLE: Final = 'such as "https://sandbox.example.com/v1" or "tcp://db.internal:5432"'


class ServiceUrl(NamedTuple):
    parts: SplitResult
    #: In ASCII.
    host: str
    port: int
    #: Whether its scheme has TLS that the link does not end, such as rediss://.
    has_tls_of_client: bool

    @property
    def is_http(self) -> bool:
        return self.parts.scheme in _WEB

    @property
    def uses_tls(self) -> bool:
        """Whether the link speaks TLS to the service."""
        return self.is_http and _WEB[self.parts.scheme][1] != self.parts.scheme

    @property
    def http_host(self) -> str:
        """The `Host` of its requests; empty for other protocols."""
        if not self.is_http:
            return ""
        host = f"[{self.host}]" if ":" in self.host else self.host
        return host if self.port == _WEB[self.parts.scheme][0] else f"{host}:{self.port}"

    @property
    def origin(self) -> str:
        """Without the login, path and query, each of which may hold a key."""
        return self.parts._replace(netloc=self.parts.netloc.rpartition("@")[2], path="", query="", fragment="").geturl()

    def through(self, host: str, port: int) -> str:
        """The URL for clients of a link at this address. It keeps the login, the path and the query."""
        login, at, _ = self.parts.netloc.rpartition("@")
        scheme = _WEB[self.parts.scheme][1] if self.is_http else self.parts.scheme
        return self.parts._replace(scheme=scheme, netloc=f"{login}{at}{host}:{port}").geturl()


def parse_url(text: str) -> ServiceUrl:
    """Errors: ValueError."""
    try:
        parts = urlsplit(text)
        host, port = (parts.hostname or "").encode("idna").decode(), parts.port
    except ValueError:
        raise ValueError(f"write one host and port, with any login percent-encoded, {_EXAMPLE}") from None
    if not (parts.scheme and _HOST.fullmatch(host)) or port == 0 or re.search(r"[\s{}]", text):
        raise ValueError(f"write a URL with a scheme and one host, and without references, {_EXAMPLE}")
    if parts.scheme in ("udp", "unix") or parts.scheme.endswith("+srv"):
        raise ValueError(f"a link carries TCP to one host and port, which {parts.scheme}:// does not give")
    default, has_tls = (_WEB[parts.scheme][0], False) if parts.scheme in _WEB else _store_defaults(parts.scheme)
    if not (port := port or default):
        raise ValueError(f"{parts.scheme}:// has no default port; add one, {_EXAMPLE}")
    return ServiceUrl(parts, host, port, has_tls)


def _store_defaults(name: str) -> tuple[int | None, bool]:
    """The port of a scheme, and whether it implies TLS."""
    for scheme in (scheme for system in SYSTEMS.usable().values() for scheme in system.schemes):
        if re.fullmatch(scheme.tls_aliases, name):
            return scheme.tls_port or scheme.port, True
        if name == scheme.name or re.fullmatch(scheme.aliases, name):
            return scheme.port, False
    return None, False
