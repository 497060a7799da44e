"""The session of a `WebSocketRpcUser`: that of the other RPC users, with the reference server's stricter rules."""

from typing import Any

from swarmproof.load.connections import request_ids
from swarmproof.load.connections.transport import Endpoint
from swarmproof.protocols.calls.messages import as_bytes
from swarmproof.protocols.calls.reference_rpc import DialectsSeen, OtherDialect, ReferenceRpcCodec, RpcAnswer, RpcResult
from swarmproof.protocols.errors import RemoteProtocolError
from swarmproof.protocols.rpc import Dialect
from swarmproof.users.rpc.sessions import WebSocketRpcSession


class RpcSession(WebSocketRpcSession):
    """Ids are hexadecimal, and a missing or oversized reply is a violation."""

    answers_always = True
    tolerates_large_messages = False
    #: Set by the client when the server does not know `echo`, `add` or `get_time`.
    lacks_methods = False

    def __init__(self, endpoint: Endpoint, dialect: Dialect, seen: DialectsSeen | None = None) -> None:
        super().__init__(endpoint, ReferenceRpcCodec(dialect, seen or DialectsSeen()))

    def read_single_reply(self, data: bytes) -> RpcResult | None:
        # A subclass may want to see the bytes.
        if type(self) is not RpcSession or (text := self.only_message(data)) is None:
            return None
        try:
            answer: Any = self.codec.decode(text, True)
        except RemoteProtocolError:
            return None
        return answer if type(answer) is RpcResult else None

    def notice(self, reply: Any) -> str | None:
        is_mismatch = isinstance(reply, RpcAnswer) and isinstance(reply.fault, OtherDialect)
        return reply.fault.reason if is_mismatch else None

    def identify(self, request_id: Any) -> int | None:
        return request_ids.from_hex(request_id)

    def example(self, reply: Any) -> bytes:
        return as_bytes(reply.text if isinstance(reply, RpcAnswer) else reply.payload)
