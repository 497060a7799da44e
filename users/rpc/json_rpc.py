"""The user for JSON-RPC 2.0 over WebSocket or TCP. Its calls are those of `MethodClient` in user.py."""

from typing import ClassVar

from swarmproof.users.rpc.json_rpc_client import JsonRpcClient
from swarmproof.users.rpc.user import RpcUser


class JsonRpcUser(RpcUser):
    """An abstract user for a JSON-RPC server at a ws://, wss://, tcp:// or tls:// host.

        class Guest(JsonRpcUser):
            def on_connect(self):
                self.client.call("login", [TOKEN])

            @task
            def add(self):
                self.client.call("add", [2, 3], expect=5)

    `self.client` sends calls and notifications, and receives pushes.
    """

    abstract = True
    schemes = ("ws", "wss", "tcp", "tls")
    client_class = JsonRpcClient
    client: JsonRpcClient
    #: How messages are delimited without WebSocket: "lines" or "content-length".
    framing: ClassVar[str] = "lines"
