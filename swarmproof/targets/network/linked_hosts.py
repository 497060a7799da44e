"""Hosts whose server has a link in front of it: clients that were told its own port go through the link."""

from collections.abc import Mapping
from urllib.parse import urlsplit

from swarmproof.targets.runtime.sockets.loopback import port_of as port_of  # noqa: PLC0414


def through_links(host: str, links: Mapping[int, int]) -> str:
    """`host` with the port of the link where `links` has one for its own; it may list several, between commas."""
    return ",".join(
        _through_link(part, links) if "://" in part else _through_link(f"//{part}", links).removeprefix("//")
        for part in host.split(",")
    )


def _through_link(host: str, links: Mapping[int, int]) -> str:
    port = port_of(host)
    if port is None or port not in links:
        return host
    url = urlsplit(host)
    place, _, _ = url.netloc.rpartition(f":{port}") if url.port else (url.netloc, "", "")
    return url._replace(netloc=f"{place}:{links[port]}").geturl()
