"""A session of kazoo at one server, with the URL's login and TLS, and the command `srvr`, which needs no session."""

import socket
import time
from contextlib import suppress
from typing import Any, Final

from swarmproof.core.network.addresses import format_address
from swarmproof.targets.stores.store import Node

# After as much silence a session is lost. Servers grant 2 to 20 of their ticks.
SESSION_S: Final = 4.0
CONNECT_WITHIN_S: Final = 5.0
# A server closes all connections during an election, too.
ELECTION_S: Final = 2.0
ANSWER_BYTES: Final = 64 * 1024


def open_session(node: Node) -> Any:
    """A started KazooClient. With a login, the znodes that it creates are accessible to that login only."""
    from kazoo.client import KazooClient
    from kazoo.security import CREATOR_ALL_ACL

    was_dropped = False

    class Handler(_handler_class()):  # type: ignore[misc]
        def create_connection(self, *_: Any, **__: Any) -> socket.socket:
            nonlocal was_dropped
            was_dropped = not unused
            return unused.pop() if unused else _open_socket(node)

    handler = Handler()
    client = KazooClient(
        format_address(node.host, node.port),
        timeout=SESSION_S,
        handler=handler,
        auth_data=[("digest", f"{node.user}:{node.password}")] if node.user else None,
        default_acl=CREATOR_ALL_ACL if node.user else None,
    )
    # kazoo connects in the background and reports any failure, also a bad certificate, as a timeout.
    unused: list[socket.socket] = [_open_socket(node)]
    try:
        began, connected = time.monotonic(), client.start_async()
        while not connected.wait(0.05):
            waited_s = time.monotonic() - began
            if was_dropped and waited_s > ELECTION_S:
                needs = "TLS" if node.tls is None else "a client certificate that it trusts"
                raise ConnectionError(f"the server closes the connection; it may lack a quorum, or need {needs}")
            if waited_s > _connect_timeout_s(node):
                raise handler.timeout_exception("Connection time-out")
    except BaseException:
        while unused:
            unused.pop().close()
        close_session(client)
        raise
    return client


def close_session(client: Any) -> None:
    """End the session and free the client's sockets."""
    try:
        client.stop()
    finally:
        # It refuses when `stop` was interrupted, and that would hide the end of a user from Locust.
        with suppress(Exception):
            client.close()


def server_status(node: Node) -> str:
    """The answer to `srvr`. Raises OSError."""
    with _open_socket(node) as connection:
        connection.sendall(b"srvr")
        said = b""
        while len(said) < ANSWER_BYTES and (part := connection.recv(4096)):
            said += part
    return said.decode("utf-8", "replace")


def _connect_timeout_s(node: Node) -> float:
    return min(node.timeout_s or CONNECT_WITHIN_S, CONNECT_WITHIN_S)


def _open_socket(node: Node) -> socket.socket:
    connection = socket.create_connection((node.host, node.port), _connect_timeout_s(node))
    connection.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
    if node.tls is None:
        return connection
    return node.tls.context().wrap_socket(connection, server_hostname=node.parameters.get("tls_hostname", node.host))


def _handler_class() -> Any:
    """How kazoo waits: in greenlets where users are, in threads elsewhere."""
    from gevent import monkey

    if monkey.is_module_patched("socket"):
        from kazoo.handlers.gevent import SequentialGeventHandler

        return SequentialGeventHandler
    from kazoo.handlers.threading import SequentialThreadingHandler

    return SequentialThreadingHandler
