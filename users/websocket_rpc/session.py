"""The session of a `WebSocketRpcUser`: that of the other RPC users, with the reference server's stricter rules."""

from typing import Any

from swarmproof.client.connections import request_ids
from swarmproof.client.connections.transport import Endpoint
from swarmproof.core.tuples import new_tuple
from swarmproof.protocols.calls.messages import as_bytes
from swarmproof.protocols.calls.reference_rpc import DialectsSeen, OtherDialect, ReferenceRpcCodec, RpcAnswer, RpcResult
from swarmproof.protocols.json_text import load_json
from swarmproof.protocols.rpc import Dialect, RpcReply
from swarmproof.users.rpc.sessions import WebSocketRpcSession


class RpcSession(WebSocketRpcSession):
    """Ids are hexadecimal, and a missing or oversized reply is a violation."""

    answers_always = True
    tolerates_large_messages = False
    #: Set by the client when the server does not know `echo`, `add` or `get_time`.
    lacks_methods = False

    def __init__(self, endpoint: Endpoint, dialect: Dialect, seen: DialectsSeen | None = None) -> None:
        self._seen = seen or DialectsSeen()
        super().__init__(endpoint, ReferenceRpcCodec(dialect, self._seen))
        self._is_jsonrpc = dialect == "jsonrpc"

    def read_single_reply(self, data: bytes) -> RpcResult | None:
        """Take a result with exactly the dialect's members. The codec reads the first one, and all of a subclass."""
        if not self._seen.chosen or type(self) is not RpcSession or (text := self.only_message(data)) is None:
            return None
        try:
            message: Any = load_json(text, True)
            request_id, is_jsonrpc = message["id"], self._is_jsonrpc
            is_of_dialect = message["jsonrpc"] == "2.0" if is_jsonrpc else message["error"] is None
            if is_of_dialect and len(message) == 3 and type(request_id) is str:
                reply = new_tuple(RpcReply, (request_id, message["result"], None, is_jsonrpc))
                return new_tuple(RpcResult, (request_id, reply, None, text.decode()))
        except ValueError, LookupError, TypeError:
            pass
        return None

    def notice(self, reply: Any) -> str | None:
        is_mismatch = isinstance(reply, RpcAnswer) and isinstance(reply.fault, OtherDialect)
        return reply.fault.reason if is_mismatch else None

    def identify(self, request_id: Any) -> int | None:
        return request_ids.from_hex(request_id)

    def example(self, reply: Any) -> bytes:
        return as_bytes(reply.text if isinstance(reply, RpcAnswer) else reply.payload)
