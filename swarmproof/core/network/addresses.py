"""A parsed `--host`, and the written form of an address."""

from typing import NamedTuple


class Host(NamedTuple):
    """The result of `parse_host`: at least one (host, port), and a `path` of "", "/path?query" or "?query"."""

    scheme: str
    addresses: list[tuple[str, int]]
    path: str

    @property
    def url(self) -> str:
        """The host written out again, as a user would give it."""
        return f"{self.scheme}://{','.join(format_address(*pair) for pair in self.addresses)}{self.path}"


def format_address(host: str, port: int) -> str:
    """`host:port`, an IPv6 host in brackets."""
    return f"[{host}]:{port}" if ":" in host else f"{host}:{port}"
