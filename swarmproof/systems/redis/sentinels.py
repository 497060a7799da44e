"""Asks Redis Sentinels for the master, with the TLS settings of the nodes."""

import functools
import logging
from contextlib import closing, suppress
from typing import Any, Final

from redis.exceptions import AuthenticationError, NoPermissionError, RedisError

from swarmproof.core.network.addresses import format_address
from swarmproof.protocols.host import parse_addresses
from swarmproof.systems.redis.connection import CONNECT_WITHIN_S, info, open_connection, text_of
from swarmproof.targets.stores.store import Node

PORT: Final = 26379
#: The example in the error message for an invalid list of addresses.
SENTINELS: Final = "127.0.0.1:26379,127.0.0.1:26380"

logger = logging.getLogger(__name__)


class NoSentinel(Exception):
    """None of the Sentinels could be asked."""


def master_address(sentinel: Node, name: str) -> tuple[str, int]:
    """Where this Sentinel sends the clients of the master `name`."""
    with closing(_connect(sentinel)) as client:
        if address := _address(client, name):
            return address
        known = ", ".join(map(text_of, client.sentinel_masters())) or "none"
    raise ValueError(f"the Sentinel monitors no master named {name!r}; it monitors {known}")


def named_masters(sentinels: str, node: Node) -> list[Any]:
    """The masters according to the first Sentinel that answers. Raises NoSentinel."""
    problems = []
    for host, port in parse_addresses(sentinels, sentinels, SENTINELS, PORT):
        try:
            with closing(_connect(node._replace(host=host, port=port, timeout_s=CONNECT_WITHIN_S))) as client:
                return _masters_of(client)
        except RedisError as error:
            problems.append(f"{format_address(host, port)}: {error}")
    raise NoSentinel(f"no Sentinel is available ({problems[0]})")


def sentinels_agree(sentinels: str, node: Node, client: Any) -> bool:
    """Whether they name this node as a master. If none answers, the node's own role counts."""
    try:
        masters = named_masters(sentinels, node)
    except NoSentinel as error:
        _warn_once(f"{error}; using the role that each node reports")
        return True
    # The node may be reached by another address than the Sentinels know, such as a name or a proxy.
    addresses = {(node.host, node.port), client.connection._sock.getpeername()[:2]}
    if any((master["ip"], master["port"]) in addresses for master in masters):
        return True
    return info(client, "server").get("run_id") in [master["runid"] for master in masters]


@functools.lru_cache(maxsize=16)
def _warn_once(text: str) -> None:
    logger.warning("%s", text)


def _connect(node: Node) -> Any:
    """With the Sentinels' own login if the URL has one; else with none, then with that of the nodes."""
    own = (node.parameters.get("sentinel_username", ""), node.parameters.get("sentinel_password", ""))
    logins = [own] if any(own) else [own, (node.user, node.password), ("", node.password)]
    for user, password in dict.fromkeys(logins):
        with suppress(AuthenticationError, NoPermissionError):
            client = open_connection(node._replace(user=user, password=password, database="", parameters={}))
            try:
                _address(client, "")  # a missing login shows only with the first command
            except BaseException:
                client.close()
                raise
            return client
    raise AuthenticationError("the Sentinel refuses the login; set sentinel_password and sentinel_username in the URL")


def _address(sentinel: Any, name: str) -> tuple[str, int] | None:
    found = sentinel.execute_command("SENTINEL", "GET-MASTER-ADDR-BY-NAME", name)
    return (text_of(found[0]), int(found[1])) if found else None


def _masters_of(sentinel: Any) -> list[Any]:
    """Those that it sends clients to. Its list of masters has the old one until all replicas have moved."""
    found = []
    for name, master in sentinel.sentinel_masters().items():
        place = _address(sentinel, name)
        nodes = [master] if (master["ip"], master["port"]) == place else sentinel.sentinel_slaves(name)
        found += [node for node in nodes if (node["ip"], node["port"]) == place]
    return found
