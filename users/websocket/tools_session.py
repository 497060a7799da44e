"""Reads the messages of a tool-call server: the hello, then replies, pushes and the streams of calls."""

import contextlib
from typing import Any, Final, NamedTuple

from websockets.frames import CloseCode

from swarmproof.client.connections import request_ids
from swarmproof.client.connections.transport import Endpoint
from swarmproof.protocols.calls.messages import ErrorReply, Push, as_bytes, with_received
from swarmproof.protocols.errors import RemoteProtocolError
from swarmproof.protocols.json_text import TOO_MANY_DIGITS
from swarmproof.protocols.tool_call import (
    CallResult,
    Event,
    HelloAck,
    Progress,
    Refused,
    ServerMessage,
    StreamChunk,
    StreamComplete,
    ToolList,
    decode_extended_message,
    decode_server_message,
    encode_hello,
    salvage_request_id,
)
from swarmproof.protocols.websocket import Binary, Closed, Opened, Pong, Text
from swarmproof.users.websocket.user import WebSocketSession

PING_BYTES: Final = 8
# Calls whose streams are gathered at a time: more than any depth; those that timed out are forgotten first.
MAX_GATHERED: Final = 20_000
# Of one call. Its result is checked against the count, so dropping what exceeds this fails the call.
MAX_STREAM_CHARS: Final = 32 * 1024 * 1024
HELLO_REFUSED: Final = "hello refused"
SECOND_HELLO_ACK: Final = "second hello_ack"
OUT_OF_TURN: Final = "message out of turn"
_BEFORE_RESULT: Final = (Progress, StreamChunk, StreamComplete)


class Gathered:
    """What a call has been sent before its result."""

    __slots__ = ("chars", "chunks", "completed", "progress")

    def __init__(self) -> None:
        self.progress: list[str] = []
        self.chunks: list[str] = []
        self.chars = 0
        self.completed = 0


class ToolAnswer(NamedTuple):
    """One reply: the end of a call, a tool list, a pong, or a message that none of them is (`fault`)."""

    request_id: str | None
    result: CallResult | ToolList | Refused | None
    fault: RemoteProtocolError | None
    gathered: Gathered | None
    text: str | bytes

    @property
    def received_message(self) -> str | bytes:
        """The message as it arrived, under the name that it has in a `ReceivedReply`."""
        return self.text


class ToolSession(WebSocketSession):
    """WebSocket, then hello; after that, texts as replies. Progress and chunks are gathered for their call."""

    def __init__(self, endpoint: Endpoint, session_id: str, token: str) -> None:
        super().__init__(endpoint)
        self.session_id = session_id
        self._token = token
        self._refusal: RemoteProtocolError | None = None
        self._gathered: dict[str, Gathered | None] = {}

    @property
    def error(self) -> RemoteProtocolError | None:  # type: ignore[override]
        return self._ws.error or self._refusal

    def means_overload(self, closed: Closed) -> bool:
        """The protocol uses 1008 for too many connections of one address."""
        return closed.code == CloseCode.POLICY_VIOLATION or super().means_overload(closed)

    def expect(self, request_id: str, *, is_reference: bool = True) -> None:
        """A call goes out. A reference tool's progress and chunks are gathered; those of other tools are pushes."""
        if is_reference:
            self._gathered[request_id] = Gathered()
        else:
            self._gathered[request_id] = None
            # An application's tool may outlast the timeout, and its arguments may get an error without an id.
            self.answers_always, self.names_requests = False, True
        if len(self._gathered) > MAX_GATHERED:
            del self._gathered[next(iter(self._gathered))]

    def receive_data(self, data: bytes) -> list[ToolAnswer | ErrorReply | Push]:
        replies: list[ToolAnswer | ErrorReply | Push] = []
        for event in self._receive(data):
            if isinstance(event, Text):
                answer = self._hear(event.data)
                if answer is not None:
                    replies.append(answer)
                continue
            self._has_chatter = True
            if isinstance(event, Opened):
                self._on_opened()
                if self._ws.open:  # at its limit of connections, the server's close comes in the same read
                    self._ws.send_text(encode_hello(self.session_id, self._token))
            elif isinstance(event, Pong):
                if not self._take_pong(event) and len(event.data) == PING_BYTES:
                    replies.append(ToolAnswer(event.data.hex(), None, None, None, event.data))
            elif isinstance(event, Binary):
                fault = RemoteProtocolError("binary message in a text dialect")
                replies.append(ToolAnswer(None, None, fault, None, event.data))
            elif isinstance(event, Closed) and not self.finished:
                self.note_close(event)
        return replies

    def _hear(self, text: str) -> ToolAnswer | ErrorReply | Push | None:
        try:
            message = decode_server_message(text)
        except RemoteProtocolError as fault:
            if fault.reason == TOO_MANY_DIGITS:
                self.finished = TOO_MANY_DIGITS
                return None
            extended = self._read_extended(text, fault)
            if isinstance(extended, ToolAnswer | Push):
                return extended
            message = extended
        if isinstance(message, HelloAck):
            if self.ready:
                # Under a name that no call has: it answers none, not even the oldest.
                out_of_turn = RemoteProtocolError(OUT_OF_TURN, "a second hello_ack")
                return ToolAnswer(SECOND_HELLO_ACK, None, out_of_turn, None, text)
            if message.ok:
                self.session_id = message.session_id
                self.ready = True
            else:
                self._refusal = RemoteProtocolError(HELLO_REFUSED, message.error)
            return None
        if isinstance(message, _BEFORE_RESULT):
            gathered = self._gathered.get(message.request_id)
            if gathered is None:
                return self._as_push(message, text)
            self._gather(gathered, message)
            return None
        request_id = message.request_id
        if request_id is None and self.names_requests and isinstance(message, Refused):
            return with_received(
                ErrorReply(None, message.error.message, message.error.code, message.error.details), text
            )
        return ToolAnswer(request_id, message, None, self._gathered.pop(request_id or "", None), text)

    def _read_extended(self, text: str, fault: RemoteProtocolError) -> ServerMessage | ToolAnswer | Push:
        """Read what the reference server would not send. That is a fault if it answers a reference tool."""
        request_id = salvage_request_id(text) or ""
        if self._gathered.get(request_id) is None:
            with contextlib.suppress(RemoteProtocolError):
                message = decode_extended_message(text)
                return Push(message.op, message.message) if isinstance(message, Event) else message
        return ToolAnswer(request_id if request_id in self._gathered else None, None, fault, None, text)

    def _as_push(self, message: Progress | StreamChunk | StreamComplete, text: str) -> ToolAnswer | Push | None:
        if message.request_id not in self._gathered:  # a call that is over, or none of ours
            return ToolAnswer(message.request_id, None, RemoteProtocolError(OUT_OF_TURN), None, text)
        if isinstance(message, Progress):
            return Push("progress", message.message)
        return Push("stream_chunk", message.chunk) if isinstance(message, StreamChunk) else None

    @staticmethod
    def _gather(gathered: Gathered, message: Progress | StreamChunk | StreamComplete) -> None:
        if isinstance(message, StreamComplete):
            gathered.completed += 1
            return
        said = message.message if isinstance(message, Progress) else message.chunk
        gathered.chars += len(said)
        if gathered.chars > MAX_STREAM_CHARS:
            return
        (gathered.progress if isinstance(message, Progress) else gathered.chunks).append(said)

    def identify(self, request_id: Any) -> int | None:
        return request_ids.from_hex(request_id)

    def example(self, reply: Any) -> bytes:
        return as_bytes(reply.text if isinstance(reply, ToolAnswer) else reply.payload)
