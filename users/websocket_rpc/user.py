"""The user for RPC over WebSocket, with `--dialect call` or `jsonrpc`.

Every reply's id and shape are checked. The calls of `self.client` also check the result:

    call(method, params, expect=...)   it matches `expect`
    echo(params)                       it equals the params
    add(a, b)                          it is the sum
    get_time()                         it is within a day of this machine's clock
    error_test()                       the reply is the error -32603, and not "Invalid parameters"

`call` is in users/rpc/user.py. The other calls are in client.py, and their correct results in checks.py.
"""

import random
from typing import Any, ClassVar, Final

from swarmproof.client.base import Client
from swarmproof.client.connections.hooks import PushHooks
from swarmproof.client.engine.connection import EngineConnection
from swarmproof.client.engine.state import EngineRequest
from swarmproof.load import options
from swarmproof.users.websocket.user import WebSocketUser
from swarmproof.users.websocket_rpc.client import WebSocketRpcClient
from swarmproof.users.websocket_rpc.engine import WebSocketRpcEngineConnection

# Summands small enough for any server's integers.
_MAX_SUMMAND: Final = 1_000_000_000

options.offer("payload_bytes", "depth", "dialect", "timeout", "connect_deadline", "engine")


class WebSocketRpcUser(PushHooks, WebSocketUser):
    """An abstract user for RPC over WebSocket. Tasks use `self.client.call(method, params, expect=...)`."""

    abstract = True
    client_class: ClassVar[type[Client]] = WebSocketRpcClient
    host = "ws://127.0.0.1:8082"
    client: WebSocketRpcClient
    # An id, the name of a method, a number, and what JSON puts around them.
    overhead_bytes = 256
    #: Calls in engine mode, with their weights; the tasks are not run then.
    engine_mix: ClassVar[dict[str, int]] = {"echo": 10, "add": 10, "get_time": 2, "error_test": 1}
    #: With False, "Method not found" is also a right answer to `client.error_test`.
    requires_error_test: ClassVar[bool] = True

    def configure(self, parsed_options: Any) -> None:
        self.chosen_payload_bytes: int = self.payload_bytes(parsed_options)

    def engine_connection_class(self) -> type[EngineConnection]:
        is_compressed = options.value(self.environment.parsed_options, "compression")
        return CompressedRpcEngineConnection if is_compressed else WebSocketRpcEngineConnection

    def next_call(self) -> tuple[str, dict[str, Any]]:
        """Return (method, params) for a random method of `engine_mix`, chosen by weight."""
        (method,) = random.choices(list(self.engine_mix), list(self.engine_mix.values()))
        if method == "echo":
            return method, self.random_params()
        return method, dict(zip("ab", self.random_summands(), strict=True)) if method == "add" else {}

    def random_params(self) -> dict[str, Any]:
        """Return params for `echo`: a random `message` of `--payload-bytes` characters and a random `number`."""
        text = random.randbytes((self.chosen_payload_bytes + 1) // 2).hex()[: self.chosen_payload_bytes]
        return {"message": text, "number": random.randrange(_MAX_SUMMAND)}

    def random_summands(self) -> tuple[int, int]:
        """Return two random integers for `add`, each of at most a billion in magnitude."""
        return random.randrange(-_MAX_SUMMAND, _MAX_SUMMAND), random.randrange(-_MAX_SUMMAND, _MAX_SUMMAND)


class CompressedRpcEngineConnection(EngineConnection):
    """Uses the client's encoding and checks in the engine, because compressed replies cannot be predicted."""

    __slots__ = ()

    first_name = "echo"

    def next_request(self, intended_ns: int) -> EngineRequest:
        method, params = self.client.user.next_call()
        return EngineRequest(method, (method, params), 0, intended_ns)
