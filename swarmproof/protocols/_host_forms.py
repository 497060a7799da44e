"""The forms in which a user class writes its host, and how another address is written in the same form.

https://user@shop.example.com/api     a URL
localhost:50051    n1:9092,n2:9092    names with ports, as gRPC and Kafka take them
localhost                             a name alone, as for MQTT: the port is a separate attribute
"""

import re
from typing import Final, NamedTuple, Self

_NODE: Final = r"(?:[\w.-]+|\[[0-9A-Fa-f:.]+\])(?::[0-9]{1,5})?"
_HOST: Final = re.compile(
    # A third slash is gRPC's: dns:///localhost:50051
    rf"(?:(?P<scheme>[A-Za-z][\w+.-]*)://(?P<before>/|[^/?#]*@)?)?(?P<nodes>{_NODE}(?:,{_NODE})*)(?P<rest>[/?#].*)?"
)
_BARE_IPV6: Final = re.compile(r"[0-9A-Fa-f]*:[0-9A-Fa-f]*:[0-9A-Fa-f:.]*")
_WITHOUT_TLS: Final = {"https": "http", "wss": "ws", "grpcs": "grpc"}
_WITH_TLS: Final = {plain: secure for secure, plain in _WITHOUT_TLS.items()}
#: The schemes that a command's address gets by default. They do not say which protocol its clients speak.
_GENERIC: Final = ("tcp", "http", "https")
#: The other schemes whose URLs are only addresses.
_BARE: Final = ("ws", "wss", "grpc", "grpcs")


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

    def at(self, target: "HostForm") -> "HostForm":
        """This host, moved to the nodes of `target`. What the target's URL states itself takes precedence."""
        if self.is_name_only:
            return self._replace(nodes=(Node(target.nodes[0].name.strip("[]"), None),))
        if not self.scheme:
            return self._replace(nodes=target.nodes if len(self.nodes) > 1 else target.nodes[:1])
        scheme = _WITHOUT_TLS.get(self.scheme, self.scheme)  # a command speaks TLS only if its plan says so
        if target.scheme == "https":
            scheme = _WITH_TLS.get(scheme, scheme)
        elif target.scheme not in _GENERIC:
            if _WITHOUT_TLS.get(target.scheme, target.scheme) != scheme or target.scheme not in _BARE:
                return target  # a store's URL is complete, with its user and database
            scheme = target.scheme
        rest = target.rest if target.rest.strip("/") else self.rest
        return HostForm(scheme, target.before or self.before, target.nodes, rest)
