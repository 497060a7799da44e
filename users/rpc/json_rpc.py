"""JSON-RPC 2.0 over WebSocket or TCP."""

from typing import ClassVar, Final

from swarmproof.load.client import wants_kernel_times
from swarmproof.load.connections.batched import BatchedConnection
from swarmproof.load.connections.connection import RECV_BYTES
from swarmproof.load.connections.transport import Endpoint
from swarmproof.load.options import OptionMistake
from swarmproof.protocols.calls.framing import ContentLength, Framing, Lines
from swarmproof.protocols.calls.json_rpc import JsonRpcCodec
from swarmproof.users.rpc.json_rpc_fast_path import FastPathClient, JsonRpcConnection
from swarmproof.users.rpc.user import RpcUser

_FRAMINGS: Final[dict[str, type[Framing]]] = {"lines": Lines, "content-length": ContentLength}


class JsonRpcClient(FastPathClient):
    """`self.client` of a `JsonRpcUser`."""

    request_type = "jsonrpc"

    def __init__(self, user: "JsonRpcUser", endpoint: Endpoint) -> None:
        if user.framing not in _FRAMINGS:
            raise OptionMistake(f"framing must be {' or '.join(map(repr, _FRAMINGS))}, not {user.framing!r}")
        super().__init__(user, endpoint)
        is_batched = user.uses_websocket and isinstance(self.connection, BatchedConnection)
        has_hooks = self._has_check or self.connector.has_leader_hint
        self.has_fast_path = is_batched and not has_hooks and self.recording.breaker is None

    def _batched_connection_class(self, user: RpcUser, endpoint: Endpoint) -> type[BatchedConnection]:
        is_plain = user.uses_websocket and not endpoint.tls and endpoint.max_message_bytes >= RECV_BYTES
        return JsonRpcConnection if is_plain and not wants_kernel_times(user) else BatchedConnection

    def _codec(self) -> JsonRpcCodec:
        return JsonRpcCodec()

    def _framing(self) -> Framing:
        return _FRAMINGS[self.user.framing]()


class JsonRpcUser(RpcUser):
    """An abstract user for a JSON-RPC server at a ws://, wss://, tcp:// or tls:// host.

    class Guest(JsonRpcUser):
        def on_connect(self):
            self.client.call("login", [TOKEN])

        @task
        def add(self):
            self.client.call("add", [2, 3], expect=5)
    """

    abstract = True
    schemes = ("ws", "wss", "tcp", "tls")
    client_class = JsonRpcClient
    client: JsonRpcClient
    #: How messages are delimited without WebSocket: "lines" or "content-length".
    framing: ClassVar[str] = "lines"
