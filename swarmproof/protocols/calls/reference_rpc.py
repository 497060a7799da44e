"""The client's side of the reference server's RPC, a dialect of JSON-RPC whose replies must have an exact format."""

from dataclasses import dataclass
from operator import attrgetter
from typing import Any, Final, NamedTuple

from swarmproof.core.tuples import new_tuple
from swarmproof.protocols.calls.codec import parse_json
from swarmproof.protocols.calls.json_rpc import JsonRpcCodec
from swarmproof.protocols.calls.messages import ErrorReply, Push, Reply, error_reply, with_received
from swarmproof.protocols.errors import LocalProtocolError, RemoteProtocolError
from swarmproof.protocols.json_text import TOO_MANY_DIGITS
from swarmproof.protocols.rpc import (
    Dialect,
    RpcReply,
    decode_reply,
    encode_notification,
    encode_reply,
    encode_request_bytes,
)
from swarmproof.protocols.websocket_events import INVALID_UTF8

_OTHER: Final[dict[Dialect, Dialect]] = {"call": "jsonrpc", "jsonrpc": "call"}


class OtherDialect(RemoteProtocolError):
    """A well-formed reply of the other dialect, from a server that has never used the chosen one."""


@dataclass(slots=True)
class DialectsSeen:
    """In which dialects the server has answered one user, on any of its connections."""

    chosen: bool = False
    other: bool = False


class RpcAnswer(NamedTuple):
    """One message of the server: either a well-formed `reply`, or the `fault` that makes it malformed."""

    request_id: str | None
    reply: RpcReply | None
    fault: RemoteProtocolError | None
    text: str | bytes

    @property
    def payload(self) -> Any:
        """The result, under the name that it has in the replies of all dialects."""
        return None if self.reply is None else self.reply.result

    @property
    def received_message(self) -> str | bytes:
        """The message as it arrived, under the name that it has in a `ReceivedReply`."""
        return self.text

    def as_message(self) -> Reply | ErrorReply:
        """Return a well-formed reply as the other codecs do."""
        if self.reply is not None and self.reply.error is not None:
            return error_reply(self.request_id, self.reply.error)
        return Reply(self.request_id, self.payload)


class RpcResult(RpcAnswer):
    """A well-formed reply with an id and without an error."""

    __slots__ = ()

    payload = property(attrgetter("reply.result"))


class ReferenceRpcCodec(JsonRpcCodec):
    """A malformed reply is returned with its fault, so that it fails one request instead of the connection."""

    def __init__(self, dialect: Dialect, seen: DialectsSeen) -> None:
        super().__init__()
        self._dialect: Dialect = dialect
        self._seen = seen
        #: Whether an error without an id is legal: the script has sent a message that the server may not understand.
        self.allows_null_id = False

    def encode(self, request_id: int | str, request: tuple[Any, ...]) -> bytes:
        """A request is (method, params), and a notification (method, params, False)."""
        if len(request) == 2:
            return encode_request_bytes(request_id, request[0], request[1], self._dialect)
        if self._dialect != "jsonrpc":
            raise LocalProtocolError("notifications need --dialect jsonrpc")
        return encode_notification(request[0], request[1]).encode()

    def decode(self, data: bytes, is_text: bool) -> Any:
        """Return an `RpcAnswer`, a `Push`, or an `ErrorReply` without an id."""
        try:
            text = data.decode() if is_text else data
        except UnicodeDecodeError as error:
            raise RemoteProtocolError(INVALID_UTF8, f"{error.reason} at byte {error.start}") from None
        try:
            reply = decode_reply(data, self._dialect)
        except RemoteProtocolError as fault:
            if fault.reason == TOO_MANY_DIGITS:
                raise
            return self._read_other(data, text, fault)
        if type(reply) is not RpcReply:
            return RpcAnswer(None, None, RemoteProtocolError("reply is a batch nobody asked for"), text)
        if reply.id is not None:
            self._seen.chosen = True
            return new_tuple(RpcResult if reply.error is None else RpcAnswer, (str(reply.id), reply, None, text))
        # Null is what a server answers to a request that it could not read.
        if self._dialect == "call" and (mismatch := self._mismatch(data)):
            return RpcAnswer(None, None, mismatch, text)
        answer = RpcAnswer(None, reply, None, text)
        return with_received(answer.as_message(), text) if self.allows_null_id and reply.error is not None else answer

    def _read_other(self, data: bytes, text: str | bytes, fault: RemoteProtocolError) -> RpcAnswer | Push:
        try:
            message = parse_json(data)
        except RemoteProtocolError:
            message = None
        if not isinstance(message, dict):
            return RpcAnswer(None, None, fault, text)
        if "result" not in message and "error" not in message and (push := self.read_request(message)):
            return push
        # With its id, a malformed reply fails its request and no other.
        request_id = message["id"] if isinstance(message.get("id"), str) else None
        return RpcAnswer(request_id, None, self._mismatch(data) or fault, text)

    def _mismatch(self, data: bytes) -> OtherDialect | None:
        if self._seen.chosen:
            return None
        other = _OTHER[self._dialect]
        try:
            decode_reply(data, other)
        except RemoteProtocolError:
            return None
        self._seen.other = True
        return OtherDialect(f"the server answers in another dialect: set --dialect {other}")

    def respond(self, request_id: Any, result: Any) -> None:
        self.outbox.append(encode_reply(RpcReply(request_id, result, None, self._dialect == "jsonrpc")).encode())

    def reject(self, request_id: Any) -> None:
        if self._dialect == "jsonrpc":  # the other dialect defines no requests of the server
            super().reject(request_id)
