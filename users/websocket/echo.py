"""Users of a WebSocket echo server: text and binary messages that must come back as they went.

An echo names nothing, so each message starts with its request id (16 hex digits in text, 8 bytes in binary):
that tells a duplicate or a reply on the wrong connection from a damaged one. Messages too short for an id are
matched by their order.
"""

import random
from typing import Any, ClassVar, Final, NamedTuple

from swarmproof.client.base import Client, first_difference
from swarmproof.client.connections.hooks import ConnectionHooks
from swarmproof.client.connections.session import ProtocolSession
from swarmproof.client.connections.transport import Endpoint
from swarmproof.client.engine.connection import EngineConnection
from swarmproof.client.engine.state import EngineRequest
from swarmproof.client.payloads import random_text
from swarmproof.client.recording.failures import RequestFailure
from swarmproof.core.tuples import new_tuple
from swarmproof.load import options
from swarmproof.records.measurements.violations import PAYLOAD, TYPE
from swarmproof.users.websocket.echo_engine import WebSocketEchoEngineConnection
from swarmproof.users.websocket.user import WebSocketSession, WebSocketUser

TEXT_ID_CHARS: Final = 16
BINARY_ID_BYTES: Final = 8
# Filler of text messages: every character is one byte, so that sizes are what the option says.
_FILLER: Final = "abcdefghijklmnopqrstuvwxyz0123456789"
_FILLER_POOL_CHARS: Final = 65_536

options.offer("payload_bytes", "depth", "message", "timeout", "connect_deadline", "engine")


class EchoReply(NamedTuple):
    """One message from the server; `request_id` None where it has no room for one."""

    request_id: int | None
    payload: str | bytes


class EchoSession(WebSocketSession):
    """Messages as replies. An echo server answers in order, so a message whose id is damaged is the oldest's."""

    answers_in_order = True

    def __init__(self, endpoint: Endpoint, has_ids: bool) -> None:
        super().__init__(endpoint)
        self.matches_by_id = self._has_ids = has_ids

    def read(self, payload: str | bytes) -> EchoReply:
        if not self._has_ids:
            return EchoReply(None, payload)
        if type(payload) is bytes:
            return new_tuple(EchoReply, (int.from_bytes(payload[:BINARY_ID_BYTES], "big"), payload))
        try:
            return new_tuple(EchoReply, (int(payload[:TEXT_ID_CHARS], 16), payload))
        except ValueError:
            return EchoReply(None, payload)

    def example(self, reply: EchoReply) -> bytes:
        return as_bytes(reply.payload)


class WebSocketEchoClient(Client):
    """`self.client` of a `WebSocketEchoUser`: sends random messages of `--payload-bytes` and checks their echoes."""

    request_type = "websocket"

    def __init__(self, user: WebSocketEchoUser, endpoint: Endpoint) -> None:
        self._size_bytes: int = user.payload_bytes(user.environment.parsed_options)
        self.has_ids = self._size_bytes >= TEXT_ID_CHARS
        self._filler = "".join(random.choices(_FILLER, k=_FILLER_POOL_CHARS))
        super().__init__(user, endpoint)
        self.recording.compares_replies = (
            self.has_ids and type(self) is WebSocketEchoClient
        )  # a subclass may check less

    def text(self) -> str | None:
        """Send a random text message and return its echo, or None after recording a failure."""
        reply = self.perform("echo text", str, self._size_bytes)
        return None if reply is None else reply.payload

    def binary(self) -> bytes | None:
        """Send a random binary message and return its echo, or None after recording a failure."""
        reply = self.perform("echo binary", bytes, self._size_bytes)
        return None if reply is None else reply.payload

    def _session(self) -> ProtocolSession:
        return EchoSession(self.connection.endpoint, self.has_ids)

    def _encode(self, request_id: int, request: type) -> tuple[int, bytes, str | bytes]:
        message: str | bytes
        if request is bytes:
            start = request_id.to_bytes(BINARY_ID_BYTES, "big") if self.has_ids else b""
            message = start + random.randbytes(self._size_bytes - len(start))
        else:
            message = request_id.to_bytes(BINARY_ID_BYTES).hex() if self.has_ids else ""  # faster than formatting
            message += self._random_text(self._size_bytes - len(message))
        session: Any = self.connection.session
        return request_id, session.frame(message), message

    def _random_text(self, size: int) -> str:
        if size > _FILLER_POOL_CHARS // 2:
            return random_text(size)
        start = int(random.random() * (_FILLER_POOL_CHARS - size))
        return self._filler[start : start + size]

    def _check(self, name: str, reply: EchoReply, expected: str | bytes) -> RequestFailure | None:
        got = reply.payload
        if got == expected:
            return None
        sent = as_bytes(expected)
        if type(got) is not type(expected):
            kinds = {str: "text", bytes: "binary"}
            detail = f"{kinds[type(got)]} message instead of a {kinds[type(expected)]} one"
            return self._violation(TYPE, name, sent, as_bytes(got), detail, sent=sent)
        return self._violation(PAYLOAD, name, sent, as_bytes(got), first_difference(sent, as_bytes(got)), sent=sent)


class CompressedEchoEngineConnection(EngineConnection):
    """Echoes in the engine, by the client's own methods: what compressed replies look like cannot be foretold."""

    __slots__ = ()

    first_name = "echo text"

    def next_request(self, intended_ns: int) -> EngineRequest:
        client = self.client
        kind = client.user.next_kind()
        return EngineRequest("echo text" if kind is str else "echo binary", kind, client._size_bytes, intended_ns)


class WebSocketEchoUser(ConnectionHooks, WebSocketUser):
    """An abstract user for a WebSocket echo server. Tasks call `self.echo()`, or `self.client.text` and `binary`."""

    abstract = True
    client_class: ClassVar[type[Client]] = WebSocketEchoClient
    host = "ws://127.0.0.1:8080"
    client: WebSocketEchoClient

    def configure(self, parsed_options: Any) -> None:
        self.echo_message_kind: str = options.value(parsed_options, "message")

    def engine_connection_class(self) -> type[EngineConnection]:
        is_compressed = options.value(self.environment.parsed_options, "compression")
        return CompressedEchoEngineConnection if is_compressed else WebSocketEchoEngineConnection

    def next_kind(self) -> type:
        """Return the next message's type, `str` or `bytes`, according to `--message`; "both" picks one at random."""
        return (
            str
            if self.echo_message_kind == "text" or (self.echo_message_kind == "both" and random.random() < 0.5)
            else bytes
        )

    def echo(self) -> None:
        """Echo one message of the kind that `--message` asks for."""
        if self.next_kind() is str:
            self.client.text()
        else:
            self.client.binary()


def as_bytes(payload: str | bytes) -> bytes:
    return payload.encode("utf-8", "surrogatepass") if type(payload) is str else bytes(payload)  # type: ignore[arg-type]
