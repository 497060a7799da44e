"""A connection of py-amqp with what that library lacks: RabbitMQ's URL parameters, an SSLContext, and heartbeats."""

import threading
from contextlib import suppress
from typing import Any, Final

import amqp
from amqp.transport import SSLTransport

from swarmproof.core.network.addresses import format_address
from swarmproof.targets.stores.store import Node

# The range of each numeric parameter. 0 is allowed, too: no heartbeats, or the default.
_RANGES: Final = {
    "heartbeat": (1, 65535),
    "connection_timeout": (1, 2**31),
    "channel_max": (3, 65535),  # cleaning up takes three channels
    "frame_max": (4096, 2**31),
}
_MECHANISMS: Final = ("PLAIN", "AMQPLAIN", "EXTERNAL")


def check_parameters(node: Node) -> None:
    """Raises ValueError for a value that cannot be used."""
    for name in _RANGES:
        _number(node, name)
    if _mechanism(node) not in _MECHANISMS:
        raise ValueError("the parameter auth_mechanism must be plain, amqplain or external")
    if _mechanism(node) == "EXTERNAL" and (node.user or node.password or not (node.tls and node.tls.cert)):
        raise ValueError("auth_mechanism=external needs a client certificate, and takes no user or password")
    if "server_name_indication" in node.parameters and not (node.tls and node.parameters["server_name_indication"]):
        raise ValueError("the parameter server_name_indication needs amqps:// and a host name")


def _mechanism(node: Node) -> str:
    return node.parameters.get("auth_mechanism", "plain").upper()


def _number(node: Node, name: str) -> int:
    text = node.parameters.get(name, "0")
    low, high = _RANGES[name]
    if not text.isdecimal() or not (int(text) == 0 or low <= int(text) <= high):
        raise ValueError(f"the parameter {name} must be 0 or a whole number from {low} to {high}")
    return int(text)


class _TlsTransport(SSLTransport):  # type: ignore[misc]
    def _wrap_socket(self, sock: Any, context: Any, name: str) -> Any:
        return context.wrap_socket(sock, server_hostname=name, do_handshake_on_connect=False)

    def _shutdown_transport(self) -> None:
        """Do not wait for the close_notify of a server that may be paused."""


class AmqpConnection(amqp.Connection):  # type: ignore[misc]
    """One connection to one server, with publisher confirms. `account`: the default user and password."""

    def __init__(self, node: Node, account: str, connect_timeout_s: float) -> None:
        self._node = node
        self._ended = threading.Event()
        super().__init__(
            format_address(node.host, node.port),
            node.user or account,
            node.password or account,
            login_method=_mechanism(node),
            virtual_host=node.database or "/",
            client_properties={"connection_name": node.parameters.get("name", "swarmproof")},
            connect_timeout=_number(node, "connection_timeout") / 1000 or connect_timeout_s,
            heartbeat=_number(node, "heartbeat"),
            confirm_publish=True,
        )

    def open_channel(self) -> Any:
        """Connect, and return the first channel."""
        try:
            self.connect()
            # Two heartbeat periods of silence mean that the server is gone.
            limits_s = [limit for limit in (self._node.timeout_s, 2 * self.heartbeat) if limit]
            self.transport.sock.settimeout(min(limits_s, default=None))
            if self.heartbeat:
                self._start_heartbeats()
            return self.channel()
        except BaseException:
            self.collect()
            raise

    def collect(self) -> None:
        self._ended.set()
        super().collect()

    def Transport(self, host: str, connect_timeout: float, *arguments: Any, **options: Any) -> Any:
        node = self._node
        if node.tls is None:
            return super().Transport(host, connect_timeout, *arguments, **options)
        name = node.parameters.get("server_name_indication", node.host)
        return _TlsTransport(host, connect_timeout, ssl={"context": node.tls.context(), "name": name})

    def _on_tune(self, channel_max: int, frame_max: int, heartbeat: int) -> None:
        """The library would take the server's limits, whatever the client asks for."""

        def lower(name: str, offered: int) -> int:
            return min(filter(None, (offered, _number(self._node, name))), default=0)

        super()._on_tune(lower("channel_max", channel_max), lower("frame_max", frame_max), heartbeat)

    def _start_heartbeats(self) -> None:
        """The server closes a silent connection. In a load process the thread is a greenlet."""
        write, lock = self._frame_writer, threading.Lock()

        def write_frame(*frame: Any) -> None:
            with lock:
                write(*frame)

        def beat() -> None:
            with suppress(Exception):  # the next request finds the connection broken
                sent = self.bytes_sent
                while not self._ended.wait(self.heartbeat / 4):
                    if self.bytes_sent == sent:
                        self.send_heartbeat()
                    sent = self.bytes_sent

        self.frame_writer = write_frame
        threading.Thread(target=beat, name="amqp-heartbeat", daemon=True).start()
