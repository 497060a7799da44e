"""Host names that the supervisor has decided for the load, as /etc/hosts would, such as those of an Ingress."""

import json
import os
from collections.abc import Callable
from typing import Any, Final

#: A JSON object that maps a name to its address, or to "" if the load must not reach it.
VARIABLE: Final = "SWARMPROOF_HOST_TABLE"
#: The names that this process reaches through its workers, by the placeholder address to which each resolves.
REMOTE_NAMES: Final[dict[str, str]] = {}


def is_placeholder(address: str) -> bool:
    """Whether a looked-up address is a placeholder, to which only gevent's own `connect` methods can connect."""
    return address.removeprefix("::ffff:") in REMOTE_NAMES


def install() -> None:
    """Call it after gevent has patched the standard library, and before the locustfile is imported."""
    if not (table := json.loads(os.environ.get(VARIABLE, "{}"))):
        return
    import socket

    from swarmproof.load.locust_adapter.connections.name_lookups import intercept_lookups

    def getaddrinfo(look_up: Callable[..., Any], host: Any, *arguments: Any, **options: Any) -> Any:
        name = (host.decode() if isinstance(host, bytes) else str(host)).lower().rstrip(".")
        if table.get(name) == "":
            raise socket.gaierror(socket.EAI_NONAME, f"{name} is a host of the real stack, not of this run")
        return look_up(table.get(name, host), *arguments, **options)

    intercept_lookups(getaddrinfo)
