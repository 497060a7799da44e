"""One redis-py connection to one server, as the URL describes it, and what that server reports about itself.

This module and those built on it import redis-py, which is optional: import them where they are used.
"""

import inspect
from contextlib import suppress
from typing import Any, Final
from urllib.parse import urlencode

import redis
from redis.backoff import NoBackoff
from redis.connection import parse_url
from redis.exceptions import ResponseError
from redis.retry import Retry

from swarmproof.targets.stores.store import Node
from swarmproof.targets.stores.tls import Tls, parse_switch

CONNECT_WITHIN_S: Final = 1.0
_MINIMA: Final = {"db": 0, "socket_timeout": 0.002, "socket_connect_timeout": 0.002, "health_check_interval": 0}
# redis-py would take any other word than "false" for true.
_SWITCHES: Final = ("socket_keepalive", "decode_responses", "retry_on_timeout")
LIBRARY_PARAMETERS: Final = (*_MINIMA, *_SWITCHES, "protocol", "client_name")
# No CLIENT SETINFO, at which some proxies close the connection. Later versions of redis-py renamed the arguments.
_ANONYMOUS: Final = dict.fromkeys(
    ["driver_info"] if "driver_info" in inspect.signature(redis.Redis).parameters else ["lib_name", "lib_version"]
)


class NotSent(Exception):
    """The command did not leave this process."""


class _TlsConnection(redis.Connection):
    """redis-py's own class loads the system's authorities for each connection, and trusts them beside the given CA."""

    def __init__(self, tls: Tls, **arguments: Any) -> None:
        super().__init__(**arguments)  # type: ignore[no-untyped-call]
        self._context = tls.context()

    def _connect(self) -> Any:
        with super()._connect() as plain:  # type: ignore[no-untyped-call]
            return self._context.wrap_socket(plain, server_hostname=self.host)


def library_arguments(node: Node) -> dict[str, Any]:
    """The database and the query as arguments of a connection. Raises ValueError."""
    database = node.database.removesuffix("/")
    if database and not database.isdecimal():
        raise ValueError(f"the Redis database must be a number, not {node.database!r}")
    given = {name: text for name, text in node.parameters.items() if name in LIBRARY_PARAMETERS}
    found: dict[str, Any] = parse_url(f"redis:///{database}?{urlencode(given)}")  # type: ignore[no-untyped-call]
    for name, text in given.items():
        if name in _SWITCHES:
            found[name] = parse_switch(name, text)
        elif not text or (name in _MINIMA and not _MINIMA[name] <= found[name] < 2**31):
            raise ValueError(f"the parameter {name} is empty or out of range")
    if database and found["db"] != int(database):
        raise ValueError("the path and the parameter db name different databases")
    if str(found.setdefault("protocol", 2)) not in ("2", "3"):
        raise ValueError("the parameter protocol must be 2 or 3")
    if found.pop("retry_on_timeout", False):
        raise ValueError("the parameter retry_on_timeout would repeat writes without recording them; remove it")
    return found


def open_connection(node: Node) -> Any:
    """A client that is connected and never retries."""
    arguments: dict[str, Any] = {
        "host": node.host,
        "port": node.port,
        "username": node.user or None,
        "password": node.password or ("" if node.user else None),
        "socket_timeout": node.timeout_s,
        "socket_connect_timeout": min(node.timeout_s or CONNECT_WITHIN_S, CONNECT_WITHIN_S),
        "retry": Retry(NoBackoff(), 0),
        **_ANONYMOUS,
        **library_arguments(node),
    }
    if node.tls is not None:
        arguments.update(connection_class=_TlsConnection, tls=node.tls)
    client = redis.Redis(connection_pool=redis.ConnectionPool(**arguments), single_connection_client=True)
    client.auto_close_connection_pool = True
    return client


def address_of(client: Any) -> tuple[str, int]:
    """The server of a client from `open_connection`."""
    arguments = client.get_connection_kwargs()
    return arguments["host"], arguments["port"]


def text_of(value: Any) -> str:
    """Replies are bytes or text, depending on decode_responses."""
    return value.decode(errors="replace") if isinstance(value, bytes) else str(value)


def info(client: Any, section: str) -> dict[str, Any]:
    """A section of INFO; empty for a user who may not run it, as with -@dangerous."""
    if is_key_proxy(client):
        return {}
    try:
        return dict(client.info(section))
    except ResponseError as error:
        if isinstance(error, redis.exceptions.NoPermissionError) or "unknown command" in str(error):
            return {}
        raise


def hello(client: Any) -> dict[str, str]:
    """The server's `mode` and `role`, which HELLO gives every user. Empty before Redis 6."""
    with suppress(ResponseError):
        reply = client.execute_command("HELLO", client.get_connection_kwargs().get("protocol") or 2)
        pairs = reply.items() if isinstance(reply, dict) else zip(reply[::2], reply[1::2], strict=True)
        return {text_of(name): text_of(value) for name, value in pairs}
    return {}


def mode_of(client: Any) -> str:
    """standalone, cluster or sentinel. Call it first on a new connection, which it may replace."""
    try:
        return _reported_mode(client)
    except redis.ConnectionError as error:
        if isinstance(error, redis.AuthenticationError | redis.BusyLoadingError):
            raise
    client.ping()  # on a new connection: a server that is down fails here too
    try:
        return _reported_mode(client)
    except redis.ConnectionError:
        client.ping()
        client.is_key_proxy = True
        return "standalone"


def is_key_proxy(client: Any) -> bool:
    """Whether `mode_of` found a proxy like twemproxy, which closes the connection at a command without a key."""
    return bool(getattr(client, "is_key_proxy", False))


def refuse_key_proxy(client: Any) -> None:
    """Raises PermissionError."""
    if is_key_proxy(client):
        raise PermissionError(
            "this proxy passes only commands with keys, so memory cannot be checked and the run's keys stay; "
            "name a server behind it, or accept both with --no-preflight and fill_memory=true"
        )


def _reported_mode(client: Any) -> str:
    return str(hello(client).get("mode") or info(client, "server").get("redis_mode", "standalone"))


def replication_of(client: Any) -> dict[str, Any]:
    """INFO replication, or at least its `role`."""
    found = info(client, "replication") or hello(client)
    if "role" not in found:
        raise PermissionError("cannot distinguish a master from a replica: the user needs the command INFO or HELLO")
    return found
