"""The forms in which a user class writes its host, and how another address is written in the same form.

https://user@shop.example.com/api     a URL
localhost:50051    n1:9092,n2:9092    names with ports, as gRPC and Kafka take them
localhost                             a name alone, as for MQTT: the port is a separate attribute
"""

import re
from collections.abc import Sequence
from typing import Final, NamedTuple, Self

_NODE: Final = r"(?:[\w.-]+|\[[0-9A-Fa-f:.]+\])(?::[0-9]{1,5})?"
_HOST: Final = re.compile(
    # A third slash is gRPC's: dns:///localhost:50051
    rf"(?:(?P<scheme>[A-Za-z][\w+.-]*)://(?P<before>/|[^/?#]*@)?)?(?P<nodes>{_NODE}(?:,{_NODE})*)(?P<rest>[/?#].*)?"
)
_BARE_IPV6: Final = re.compile(r"[0-9A-Fa-f]*:[0-9A-Fa-f]*:[0-9A-Fa-f:.]*")
_WITHOUT_TLS: Final = {"https": "http", "wss": "ws", "grpcs": "grpc", "tls": "tcp"}
_WITH_TLS: Final = {plain: secure for secure, plain in _WITHOUT_TLS.items()}
#: The schemes that a command's address gets by default. They do not say which protocol its clients speak.
_GENERIC: Final = ("tcp", "http", "https")
#: The other schemes whose URLs are only addresses.
_BARE: Final = ("ws", "wss", "grpc", "grpcs")
# TLS setting -> its query parameters: ours first, then those of PyMySQL, redis-py, RabbitMQ, Celery, NATS and etcdctl.
_TLS_PARAMETERS: Final = {
    "enabled": ("tls", "ssl", "use_ssl", "usessl"),
    "ca": ("tls_ca", "ssl_ca", "ssl_ca_certs", "cacertfile", "ca_certs", "cacert", "tlsca"),
    "cert": ("tls_cert", "ssl_cert", "ssl_certfile", "certfile", "cert", "tlscert"),
    "key": ("tls_key", "ssl_key", "ssl_keyfile", "keyfile", "key", "tlskey"),
    "key_password": ("tls_key_password", "ssl_key_password", "ssl_password"),
    "verify": ("tls_verify", "ssl_verify_cert", "ssl_cert_reqs", "verify"),
    "check_hostname": ("tls_check_hostname", "ssl_verify_identity", "ssl_check_hostname"),
}
_TLS_SETTINGS: Final = {name: setting for setting, names in _TLS_PARAMETERS.items() for name in names}


class Node(NamedTuple):
    """`name` is as written: in front of a port, an IPv6 address has brackets."""

    name: str
    port: int | None

    def __str__(self) -> str:
        return self.name if self.port is None else f"{self.name}:{self.port}"


class HostForm(NamedTuple):
    """`before`: between `://` and the nodes, such as `user@`. `rest`: the path, query and fragment."""

    scheme: str
    before: str
    nodes: tuple[Node, ...]
    rest: str

    @classmethod
    def parse(cls, text: str) -> Self | None:
        """None for any other form, such as a connection string of keywords."""
        if _BARE_IPV6.fullmatch(text):
            return cls("", "", (Node(text, None),), "")
        if not (found := _HOST.fullmatch(text)):
            return None
        parts = (re.split(r":(?=[0-9]+$)", node) for node in found["nodes"].split(","))
        nodes = tuple(Node(name, int(port[0]) if port else None) for name, *port in parts)
        return cls(found["scheme"] or "", found["before"] or "", nodes, found["rest"] or "")

    def __str__(self) -> str:
        start = f"{self.scheme}://{self.before}" if self.scheme else ""
        return f"{start}{','.join(map(str, self.nodes))}{self.rest}"

    @property
    def is_name_only(self) -> bool:
        return not (self.scheme or self.rest) and len(self.nodes) == 1 and self.nodes[0].port is None

    def at(self, target: HostForm) -> HostForm:
        """This host, moved to the nodes of `target`. What the target's URL states itself takes precedence."""
        if self.is_name_only:
            return self._replace(nodes=(Node(target.nodes[0].name.strip("[]"), None),))
        if not self.scheme:
            return self._replace(nodes=target.nodes if len(self.nodes) > 1 else target.nodes[:1])
        scheme = without_tls(self.scheme)  # a command speaks TLS only if its plan says so
        if target.scheme == "https" or (target.scheme == "tls" and scheme in _WITH_TLS):
            scheme = _WITH_TLS.get(scheme, scheme)
        elif target.scheme not in _GENERIC:
            if without_tls(target.scheme) != scheme or target.scheme not in _BARE:
                return target  # a store's URL is complete, with its user and database
            scheme = target.scheme
        rest = target.rest if target.rest.strip("/") else self.rest
        if scheme in ("ws", "tcp") and self.scheme in _WITHOUT_TLS:
            rest = split_tls_query(rest)[0] if scheme == "ws" else ""
        return HostForm(scheme, target.before or self.before, target.nodes, rest)


def tls_setting_of(parameter: str) -> str | None:
    """Return the TLS setting that a query parameter names, if any."""
    return _TLS_SETTINGS.get(parameter.lower().replace("-", "_"))


def split_tls_query(url: str) -> tuple[str, str]:
    """Separate the client's TLS parameters from a WebSocket URL. Aliases such as `key` may be meant for the server."""
    start, _, query = url.partition("?")
    fields = query.split("&")
    prefixed = [field for field in fields if field.lower().replace("-", "_").startswith(("tls_", "ssl_"))]
    ours = [field for field in prefixed if tls_setting_of(field.partition("=")[0])]
    if not ours:
        return url, ""
    others = "&".join(field for field in fields if field not in ours)
    return f"{start}?{others}" if others else start, "&".join(ours)


def without_tls(scheme: str) -> str:
    return _WITHOUT_TLS.get(scheme, scheme)


def with_scheme(address: str, schemes: Sequence[str]) -> str:
    """Return a target's address with the first of a client's `schemes`, and with TLS if the address has it.

    An address whose scheme names another protocol, or one of the client's, stays as it is. tcp:// does not count as
    one of the client's, because every command has it by default.
    """
    scheme, _, rest = address.partition("://") if "://" in address else ("tcp", "", address)
    plain = without_tls(schemes[0]) if schemes else ""
    if plain not in _WITH_TLS or scheme not in (*_GENERIC, "tls") or (scheme != "tcp" and scheme in schemes):
        return address
    return f"{_WITH_TLS[plain] if scheme in _WITHOUT_TLS or plain not in schemes else plain}://{rest}"
