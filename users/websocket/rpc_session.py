"""Reads the messages of an RPC server as replies and pushes, and notices a server of the other dialect."""

from dataclasses import dataclass
from functools import partial
from typing import Any, Final, NamedTuple

from swarmproof.load.connections import request_ids
from swarmproof.load.connections.transport import Endpoint
from swarmproof.protocols.calls.codec import parse_json
from swarmproof.protocols.calls.json_rpc import NO_SUCH_METHOD
from swarmproof.protocols.calls.messages import ErrorReply, Push, as_bytes, error_reply
from swarmproof.protocols.errors import RemoteProtocolError
from swarmproof.protocols.json_text import TOO_MANY_DIGITS
from swarmproof.protocols.rpc import Dialect, RpcReply, decode_reply, encode_reply
from swarmproof.users.websocket.user import WebSocketSession

_OTHER: Final[dict[Dialect, Dialect]] = {"call": "jsonrpc", "jsonrpc": "call"}


class OtherDialect(RemoteProtocolError):
    """A well-formed reply of the other dialect, from a server that has never used the chosen one."""


@dataclass(slots=True)
class DialectsSeen:
    """In which dialects the server has answered one user, on any of its connections."""

    chosen: bool = False
    other: bool = False


class RpcAnswer(NamedTuple):
    """One text message of the server: a reply, or why it is none (`reply` None, the `fault` set)."""

    request_id: str | None
    reply: RpcReply | None
    fault: RemoteProtocolError | None
    text: str | bytes

    @property
    def payload(self) -> Any:
        """The result, under the name that it has in the replies of all dialects."""
        return None if self.reply is None else self.reply.result


class RpcSession(WebSocketSession):
    """Messages as RPC replies. A malformed one still belongs to a request: the framing around it is whole."""

    #: Set by the client when the server does not know `echo`, `add` or `get_time`.
    lacks_methods = False

    def __init__(self, endpoint: Endpoint, dialect: Dialect, seen: DialectsSeen | None = None) -> None:
        super().__init__(endpoint)
        self._dialect: Dialect = dialect
        self._seen = seen or DialectsSeen()

    def read(self, payload: str | bytes) -> RpcAnswer | ErrorReply | Push | None:
        try:
            reply = decode_reply(payload, self._dialect)
        except RemoteProtocolError as fault:
            if fault.reason == TOO_MANY_DIGITS:
                self.finished = TOO_MANY_DIGITS
                return None
            return self._read_other(payload, fault)
        if type(reply) is not RpcReply:
            return RpcAnswer(None, None, RemoteProtocolError("reply is a batch nobody asked for"), payload)
        if reply.id is not None:
            self._seen.chosen = True
            # An id of another type than we send is an id that we never sent.
            return RpcAnswer(str(reply.id), reply, None, payload)
        # Null is what a server answers to a request that it could not read.
        if self._dialect == "call" and (mismatch := self._mismatch(payload)):
            return RpcAnswer(None, None, mismatch, payload)
        if self.names_requests and reply.error is not None:
            return error_reply(None, reply.error)
        return RpcAnswer(None, reply, None, payload)

    def _read_other(self, payload: str | bytes, fault: RemoteProtocolError) -> RpcAnswer | Push:
        try:
            message = parse_json(as_bytes(payload))
        except RemoteProtocolError:
            message = None
        if not isinstance(message, dict):
            return RpcAnswer(None, None, fault, payload)
        # rpc-websockets names its events in "notification".
        request_id, name = message.get("id"), message.get("method", message.get("notification"))
        if isinstance(name, str) and "result" not in message and "error" not in message:
            push = Push(name, message.get("params"))
            if request_id is not None:
                push.respond = partial(self._respond, request_id)
                if self._dialect == "jsonrpc":
                    push.reject = partial(self._respond, request_id, None, NO_SUCH_METHOD)
            return push
        # With its id, a malformed reply fails its request and no other.
        request_id = request_id if isinstance(request_id, str) else None
        return RpcAnswer(request_id, None, self._mismatch(payload) or fault, payload)

    def _mismatch(self, payload: str | bytes) -> OtherDialect | None:
        if self._seen.chosen:
            return None
        other = _OTHER[self._dialect]
        try:
            decode_reply(payload, other)
        except RemoteProtocolError:
            return None
        self._seen.other = True
        return OtherDialect(f"the server answers in another dialect: set --dialect {other}")

    def _respond(self, request_id: Any, result: Any, error: Any = None) -> None:
        if self._ws.open:
            self._ws.send_text(encode_reply(RpcReply(request_id, result, error, self._dialect == "jsonrpc")))
            self._has_chatter = True

    def notice(self, reply: Any) -> str | None:
        is_mismatch = isinstance(reply, RpcAnswer) and isinstance(reply.fault, OtherDialect)
        return reply.fault.reason if is_mismatch else None

    def identify(self, request_id: Any) -> int | None:
        return request_ids.from_hex(request_id)

    def example(self, reply: Any) -> bytes:
        return as_bytes(reply.text if isinstance(reply, RpcAnswer) else reply.payload)
