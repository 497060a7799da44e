"""MessagePack-RPC over TCP or WebSocket."""

from swarmproof.protocols.calls.framing import Framing, MsgpackValues
from swarmproof.protocols.calls.msgpack_rpc import MsgpackRpcCodec
from swarmproof.users.rpc.user import MethodClient, RpcUser


class MsgpackRpcClient(MethodClient):
    """`self.client` of a `MsgpackRpcUser`."""

    request_type = "msgpack"

    def _codec(self) -> MsgpackRpcCodec:
        return MsgpackRpcCodec()

    def _framing(self) -> Framing:
        return MsgpackValues()


class MsgpackRpcUser(RpcUser):
    """An abstract user for a MessagePack-RPC server at a tcp://, tls://, ws:// or wss:// host.

    Its client has the methods of `JsonRpcUser`'s. Params are always a list.
    """

    abstract = True
    schemes = ("tcp", "tls", "ws", "wss")
    client_class = MsgpackRpcClient
    client: MsgpackRpcClient
