"""JSON-RPC 2.0 over WebSocket or TCP."""

from typing import ClassVar, Final

from swarmproof.load.connections.transport import Endpoint
from swarmproof.load.options import OptionMistake
from swarmproof.protocols.calls.framing import ContentLength, Framing, Lines
from swarmproof.protocols.calls.json_rpc import JsonRpcCodec
from swarmproof.users.rpc.user import MethodClient, RpcUser

_FRAMINGS: Final[dict[str, type[Framing]]] = {"lines": Lines, "content-length": ContentLength}


class JsonRpcClient(MethodClient):
    """`self.client` of a `JsonRpcUser`."""

    request_type = "jsonrpc"

    def __init__(self, user: "JsonRpcUser", endpoint: Endpoint) -> None:
        if user.framing not in _FRAMINGS:
            raise OptionMistake(f"framing must be {' or '.join(map(repr, _FRAMINGS))}, not {user.framing!r}")
        super().__init__(user, endpoint)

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
